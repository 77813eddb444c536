#include "gang/conductor.h"

#include <sys/wait.h>

#include <algorithm>
#include <cstring>

#include "gpl/core/one_of.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/gang/report_line.h"

namespace gpl::gang {
namespace {

/// The last line that says something; rather one that names an error than a warning after that.
std::string telling_line(std::string_view text) {
  constexpr std::size_t most_lines = 5;
  constexpr std::size_t longest = 300;
  const std::vector<std::string_view> lines = split(trimmed(text), '\n');
  std::string_view found = lines.empty() ? "" : lines.back();
  for (std::size_t i = lines.size() - std::min(lines.size(), most_lines); i < lines.size(); ++i)
    if (lines[i].find("Error: ") != text.npos) found = lines[i];
  if (std::none_of(found.begin(), found.end(), is_alphanumeric)) return "";
  return ", " + std::string(trimmed(found).substr(0, longest));
}

}  // namespace

Conductor::Conductor(posix::Loop& loop, const wire::GangPlan& plan, Links& links)
    : loop_(loop),
      plan_(plan),
      links_(links),
      deadline_(loop.after(plan.gang.start_timeout, [this] { give_up(timeout_message()); })) {
  // The job counts as running meanwhile, and a blocked port would stay unnoticed for minutes.
  constexpr Duration min_timeout_for_notice = seconds(10);
  if (plan.gang.start_timeout < min_timeout_for_notice) return;
  const Duration delay =
      seconds(std::min<std::int64_t>(plan.gang.start_timeout.count_ms / 10'000, 30));
  notice_ = loop.after(delay, [this, delay] {
    if (deadline_.pending() && !is_decided_ && round_ == 0 && here_.size() < plan_.peers.size())
      report_line("still waiting to start: " + who_is_missing(delay, ""));
  });
}

void Conductor::extend_start() {
  if (is_decided_ || round_ > 0) return;
  deadline_ = loop_.after(plan_.gang.start_timeout, [this] { give_up(timeout_message()); });
}

void Conductor::tell_all(const wire::GangWord& word) {
  for (std::uint32_t node = 0; node < plan_.peers.size(); ++node)
    links_.send({word, node, 0, round_});
}

void Conductor::take(const wire::GangMessage& message) {
  using namespace wire::in_gang;
  if (message.round != round_) return;
  const std::uint32_t node = message.from;
  if (std::holds_alternative<Idle>(message.word)) idle_.insert(node);
  if (is_decided_) return;
  std::visit(Overloaded{[&](const Here&) {
                          if (here_.insert(node).second && here_.size() == plan_.peers.size())
                            offer_port();
                        },
                        [&](const Reached& reached) { take_site(node, reached.from); },
                        [&](const Began& began) {
                          running_[began.rank] = node;
                          // Its launcher tries again.
                          std::erase_if(failures_, [&](const Failure& each) {
                            return each.over.rank == began.rank;
                          });
                        },
                        [&](const Over& over) { take_end(node, over); },
                        [&](const Stop&) { interrupt(); }, [](const auto&) {}},
             message.word);
}

/// Mostly the cluster knows why, and ends the others sooner.
void Conductor::lose(std::uint32_t node) {
  const bool was_idle = !idle_.insert(node).second;
  if (is_decided_ || (was_idle && are_all_idle())) return;
  again_.cancel();
  is_decided_ = true;
  has_lost_ = true;
  words_ = "lost the connection to node " + std::to_string(node) + " (" + plan_.peers[node] + ")";
  deadline_ = loop_.after(seconds(5), [this] { give_up(words_); });
}

void Conductor::offer_port() {
  const Result<std::uint16_t> port = links_.hold_port();
  if (!port.ok()) return give_up(port.error().message);
  const std::vector<std::string> addresses = links_.own_addresses();
  master_ = {addresses[addresses_tried_ % addresses.size()], port.value()};
  ++round_;
  sites_.clear();
  idle_.clear();
  tell_all(wire::in_gang::TryPort{master_.host, master_.port});
}

void Conductor::take_site(std::uint32_t node, const std::optional<wire::NodeSite>& site) {
  if (!site) {
    if (!again_.pending()) ++addresses_tried_;
    again_ = loop_.after(milliseconds(200), [this] { offer_port(); });
    return;
  }
  sites_[node] = *site;
  if (sites_.size() < plan_.peers.size()) return;
  deadline_.cancel();
  links_.free_port();
  wire::in_gang::Go go{{}, master_.port, plan_.is_restarted || has_restarted_};
  for (const auto& [number, each] : sites_) go.sites.push_back(each);
  tell_all(go);
}

void Conductor::take_end(std::uint32_t node, const wire::in_gang::Over& over) {
  if (over.rank) has_any_ended_ |= running_.erase(*over.rank) > 0;
  if (over.wait_status == 0) return;
  if (node == 0 && !has_restarted_ &&
      over.last_words.find("ddress already in use") != std::string::npos &&
      is_taken_by_stranger(master_.port)) {
    report_line("another process took port " + std::to_string(master_.port) + " on " +
                plan_.peers[0] + ". Restarting all ranks with a different port");
    has_restarted_ = true;
    has_any_ended_ = false;
    failures_.clear();
    deadline_ = loop_.after(plan_.gang.start_timeout, [this] { give_up(timeout_message()); });
    return offer_port();
  }
  failures_.push_back({node, over});
  std::stable_partition(failures_.begin(), failures_.end(),
                        [](const Failure& each) { return !each.over.was_stopped; });
  if (!over.is_fatal) return;
  is_decided_ = true;
  tell_all(wire::in_gang::Stop{wait_status()});
}

void Conductor::interrupt() {
  again_.cancel();
  if (std::exchange(is_decided_, true)) return;
  failures_.clear();
  if (!has_any_ended_ || running_.empty()) return;
  std::vector<std::string> names;
  for (const auto& [rank, node] : running_)
    names.push_back("rank " + std::to_string(rank) + " (" + plan_.peers[node] + ")");
  words_ = short_list(names) + (running_.size() == 1 ? " was" : " were") +
           " still running after the other ranks had ended";
}

void Conductor::give_up(std::string why) {
  again_.cancel();
  is_decided_ = true;
  words_ = std::move(why);
  for (std::uint32_t node = 0; node < plan_.peers.size(); ++node) idle_.insert(node);
  tell_all(wire::in_gang::Stop{W_EXITCODE(125, 0)});
}

std::string Conductor::timeout_message() const {
  return "the job did not start: " + who_is_missing(plan_.gang.start_timeout, " (--start-timeout)");
}

std::string Conductor::who_is_missing(Duration waited, const char* source) const {
  std::vector<std::string> names;
  for (std::uint32_t node = 1; node < plan_.peers.size(); ++node)
    if (round_ == 0 ? !here_.contains(node) : !sites_.contains(node))
      names.push_back(plan_.peers[node]);
  return short_list(names) + " did not " +
         (round_ == 0 ? "connect" : "reach " + net::to_text(master_)) + " within " +
         format_duration(waited) + source +
         ". Files may still be transferring, or TCP ports 20000-29999 on " + plan_.peers[0] +
         " may be blocked";
}

int Conductor::wait_status() const {
  return !failures_.empty() ? failures_.front().over.wait_status
         : has_lost_        ? W_EXITCODE(125, 0)
                            : 0;
}

std::string Conductor::last_word() const {
  if (failures_.empty()) return words_;
  auto [status, rank, is_fatal, last_words, was_stopped] = failures_.front().over;
  const bool lacks_jax = last_words.find("coordinator_address should be") != std::string::npos;
  return (rank ? "rank " + std::to_string(*rank) : "the launcher") + " (" +
         plan_.peers[failures_.front().node] + ") ended first: " +
         (WIFSIGNALED(status) ? "signal " + std::to_string(WTERMSIG(status)) + " (" +
                                    ::strsignal(WTERMSIG(status)) + ")"
                              : "exit " + std::to_string(WEXITSTATUS(status))) +
         telling_line(last_words) + ". The other ranks were stopped. For details, run: gpl logs " +
         std::to_string(plan_.job.value) + (*plan_.task ? "." + format_task_id(**plan_.task) : "") +
         (rank ? " --rank " + std::to_string(*rank) : "") +
         (lacks_jax ? "\nJAX did not find the other nodes. Pass --framework jax" : "");
}

}  // namespace gpl::gang
