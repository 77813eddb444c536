#include "doctor/gpu_check_round.h"

#include <poll.h>

#include <algorithm>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/views/json.h"

namespace gpl::doctor {
namespace {

/// The reason codes, in the output of `gpl run --explain --json`, of the peer that was requested.
std::string reason_codes_in(const Json& explanation) {
  std::vector<std::string> all;
  for (const Json& peer : explanation.value("peers", Json::array())) {
    std::set<std::string> codes;
    for (const Json& reason : peer.value("reasons", Json::array()))
      codes.insert(reason.value("code", ""));
    if (!codes.contains(std::string(name_of(ReasonCode::other_peer))))
      all.insert(all.end(), codes.begin(), codes.end());
  }
  return joined(all, ", ");
}

}  // namespace

std::vector<GpuCheck> GpuCheckRound::run() {
  check_each_card();
  check_all_reduce();
  return std::move(checks_);
}

bool GpuCheckRound::wait_until(const std::function<bool()>& is_done) {
  const Instant deadline = posix::awake_clock() + plan_.step_timeout;
  for (;;) {
    if (interrupted_by_ == 0) interrupted_by_ = signals_.take_one();
    if (interrupted_by_ != 0) return false;
    if (is_done()) return true;
    if (posix::awake_clock() >= deadline) return false;
    ::poll(nullptr, 0, 10);
  }
}

/// Returns why a job with these options would not start at once.
std::optional<GpuCheck> GpuCheckRound::check_room(std::vector<std::string> options) {
  options.insert(options.end(), {"--explain", "--json"});
  const auto started = GpuCheckJob::start(plan_.directory, options);
  if (!started.ok())
    return GpuCheck{GpuCheck::Status::failed, "cannot run a job", started.error().message};
  GpuCheckJob& query = *started.value();
  if (!wait_until([&] { return query.has_ended(); }))
    return GpuCheck{GpuCheck::Status::failed, "'gpl run --explain' timed out"};
  const Json explanation = Json::parse(query.output(), nullptr, /*allow_exceptions=*/false);
  // In a very large cluster, only the end of the explanation is read. Then the job itself tells.
  if (!explanation.is_object() && !query.output().empty()) return std::nullopt;
  if (!explanation.is_object())
    return GpuCheck{GpuCheck::Status::failed, "cannot run a job", query.last_message()};
  if (explanation.value("verdict", "") == "fits") return std::nullopt;
  return GpuCheck{GpuCheck::Status::skipped,
                  "no job can start on it now (" + reason_codes_in(explanation) + ")"};
}

/// Starts a job and adds it to `holders_`, or returns why that was not possible.
std::optional<GpuCheck> GpuCheckRound::acquire(std::size_t gpus) {
  if (interrupted_by_ != 0) return GpuCheck{GpuCheck::Status::skipped, "interrupted"};
  // The job's own limit matters only if this process is killed.
  const auto steps = static_cast<std::int64_t>(2 * plan_.all_cards + plan_.frameworks.size() + 2);
  std::vector<std::string> options = plan_.run_options;
  options.insert(options.end(),
                 {"--gpus", std::to_string(gpus), "--time-limit",
                  format_duration(milliseconds(plan_.step_timeout.count_ms * steps))});
  if (std::optional<GpuCheck> obstacle = check_room(options)) return obstacle;
  auto started = GpuCheckJob::start(plan_.directory, options);
  if (!started.ok())
    return GpuCheck{GpuCheck::Status::failed, "cannot run a job", started.error().message};
  Holder holder{std::move(started).value(), {}};
  GpuCheckJob& job = *holder.job;
  wait_until([&] { return job.has_ended() || !job.cards().empty(); });
  const std::vector<std::string> ids = job.cards();
  if (ids.empty())
    return GpuCheck{GpuCheck::Status::failed,
                    job.has_ended()
                        ? "the job could not start"
                        : "the job did not start within " + format_duration(plan_.step_timeout),
                    job.last_message()};
  for (const CheckedCard& card : plan_.cards)
    if (std::ranges::count(ids, card.id) > 0) holder.cards.push_back(card);
  if (holder.cards.size() != ids.size()) holder.cards.clear();
  for (const CheckedCard& card : holder.cards) covered_.push_back(card.id);
  holders_.push_back(std::move(holder));
  held_gpus_ += gpus;
  return std::nullopt;
}

void GpuCheckRound::release() {
  for (const Holder& holder : holders_)
    if (holder.job != nullptr) holder.job->stop();
  holders_.clear();
  const std::size_t gpus = std::exchange(held_gpus_, 0);
  std::vector<std::string> options = plan_.run_options;
  if (gpus == 0 || std::ranges::count(options, "--local") > 0) return;
  // `gpl run` can exit before the cluster has recorded the end of its job and freed its cards.
  options.insert(options.end(), {"--gpus", std::to_string(gpus)});
  const Instant deadline = posix::awake_clock() + seconds(5);
  while (interrupted_by_ == 0 && check_room(options) && posix::awake_clock() < deadline)
    ::poll(nullptr, 0, 50);
}

void GpuCheckRound::record(GpuCheck check, std::string_view name,
                           const std::vector<CheckedCard>& cards) {
  check.name = name;
  for (const CheckedCard& card : cards) check.cards.push_back(card.id);
  checks_.push_back(std::move(check));
}

/// Runs the probe in all jobs at once, and drops those that cannot go on.
void GpuCheckRound::run_step(const probe::FrameworkProbe& probe, std::string_view name,
                             const Judge& judge) {
  if (interrupted_by_ != 0) return;
  for (const Holder& holder : holders_) holder.job->request(probe);
  wait_until([&] {
    return std::ranges::all_of(holders_, [](const Holder& holder) {
      return holder.job->has_ended() || holder.job->response();
    });
  });
  if (interrupted_by_ != 0) return;
  for (Holder& holder : holders_) {
    const std::optional<probe::FrameworkProbeAnswer> answer = holder.job->response();
    GpuCheck check{GpuCheck::Status::failed,
                   "timed out after " + format_duration(plan_.step_timeout)};
    if (answer)
      check = judge(holder, *answer);
    else if (holder.job->has_ended())
      check = {GpuCheck::Status::failed, "the job ended early", holder.job->last_message()};
    if (check.status == GpuCheck::Status::failed && check.detail.empty())
      check.detail = holder.job->probe_messages();
    // A job that sees the wrong card would compute on somebody else's.
    if (!answer || (name == "identity" && check.status == GpuCheck::Status::failed))
      holder.job.reset();
    record(std::move(check), name, holder.cards);
  }
  std::erase_if(holders_, [](const Holder& holder) { return holder.job == nullptr; });
}

void GpuCheckRound::check_identities() {
  std::erase_if(holders_, [](const Holder& holder) { return holder.cards.empty(); });
  if (holders_.empty()) return;
  const probe::FrameworkProbe* runtime = probe::runtime_probe(plan_.cards.front().device.kind);
  if (runtime != nullptr && holders_.front().job->has_python())
    return run_step(*runtime, "identity", [](const Holder& holder, const auto& answer) {
      return judge_identity(holder.cards, answer);
    });
  for (const Holder& holder : holders_)
    record({GpuCheck::Status::not_checked,
            runtime == nullptr ? "gpl cannot query this vendor's runtime"
                               : "the job has no python3 to query the runtime with"},
           "identity", holder.cards);
}

void GpuCheckRound::check_frameworks() {
  check_identities();
  for (const probe::FrameworkProbe& probe : probe::framework_probes()) {
    const auto build = plan_.frameworks.find(std::string(probe.name));
    if (build == plan_.frameworks.end()) continue;
    run_step(probe, probe.name, [&](const Holder& holder, const auto& answer) {
      return judge_computation(holder.cards, build->second, answer);
    });
  }
  release();
}

std::vector<CheckedCard> GpuCheckRound::uncovered_cards() const {
  std::vector<CheckedCard> cards = plan_.cards;
  std::erase_if(cards,
                [&](const CheckedCard& card) { return std::ranges::count(covered_, card.id) > 0; });
  return cards;
}

std::size_t GpuCheckRound::count_whole_cards() const {
  return static_cast<std::size_t>(std::ranges::count(plan_.cards, false, &CheckedCard::is_slice));
}

void GpuCheckRound::check_each_card() {
  std::optional<GpuCheck> obstacle;
  while (!obstacle && !uncovered_cards().empty() && holders_.size() < plan_.all_cards)
    obstacle = acquire(1);
  check_frameworks();
  // With fewer free CPUs than cards, not every card can have a job of its own.
  if (obstacle && obstacle->status == GpuCheck::Status::skipped && !covered_.empty() &&
      count_whole_cards() > 1 && !acquire(count_whole_cards()))
    check_frameworks();
  for (const CheckedCard& card : uncovered_cards())
    record(obstacle.value_or(GpuCheck{GpuCheck::Status::skipped, "no job was assigned to it"}),
           "job", {card});
}

void GpuCheckRound::check_all_reduce() {
  const AcceleratorKind kind = plan_.cards.front().device.kind;
  const auto torch = plan_.frameworks.find("torch");
  if (count_whole_cards() < 2 || probe::runtime_probe(kind) == nullptr ||
      torch == plan_.frameworks.end() || std::ranges::count(torch->second.backends, kind) == 0)
    return;
  const probe::FrameworkProbe& probe = probe::all_reduce_probe();
  std::optional<GpuCheck> obstacle = acquire(2);
  if (!obstacle && holders_.back().cards.empty())
    obstacle = {GpuCheck::Status::skipped, "the job was assigned a GPU that is not free"};
  if (obstacle) record(*obstacle, probe.name, plan_.cards);
  check_identities();
  run_step(probe, probe.name, [](const Holder&, const probe::FrameworkProbeAnswer& answer) {
    return answer.error.empty() ? GpuCheck{GpuCheck::Status::passed, "the sum is correct"}
                                : GpuCheck{GpuCheck::Status::failed, "failed", answer.error};
  });
  release();
}

}  // namespace gpl::doctor
