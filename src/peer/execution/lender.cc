#include "peer/execution/lender.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <utility>

#include "gpl/config/job_environment.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/device_visibility.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/probe/python_env.h"
#include "peer/execution/drain_deadlines.h"

namespace gpl::peer {
namespace {

constexpr Duration probe_every = seconds(300);
/// After this long, the CPUs are offered although the first probe of the cards is still running.
constexpr Duration first_cards_timeout = seconds(4);
/// An ephemeral worker's idle timeout starts with its first offer.
constexpr Duration ephemeral_first_cards_timeout = seconds(45);
/// In the peer's directory: the roots that `add_environment` was given, each ended by a NUL byte.
constexpr const char* added_roots_file = "environments";
constexpr std::size_t max_added_roots = 256;

std::vector<std::string> read_added_roots(const LocalPeer& local) {
  const Result<std::string> bytes = posix::read_file_at(
      AT_FDCWD, local.state_folder + "/peer/" + added_roots_file, max_added_roots * (PATH_MAX + 1));
  if (!bytes.ok()) {
    if (bytes.error().code != Code::not_found) local.note(bytes.error().message);
    return {};
  }
  std::vector<std::string> roots;
  for (const std::string_view root : split(bytes.value(), '\0'))
    if (!root.empty()) roots.emplace_back(root);
  return roots;
}

struct ProbedMachine {
  PeerOffer offer;
  std::int64_t stamp = 0;  ///< of its environments
  std::vector<EnvironmentVariable> job_variables;
  config::RuntimeChoice runtimes;
};

}  // namespace

Lender::Lender(Dependencies deps, ClusterEvents& events, config::Configuration configuration,
               Lending lending, std::function<void()> looked)
    : deps_(std::move(deps)),
      configuration_(std::move(configuration)),
      added_roots_(read_added_roots(deps_.local)),
      lending_(std::move(lending)),
      looked_(std::move(looked)) {
  if (auto stored = read_drain_deadlines(deps_.local.state_folder); stored.ok())
    deadlines_ = std::move(stored).value();
  else
    deps_.local.note(stored.error().message + ". Drains have no deadline until it is set again");
  events.tick.subscribe(ticket_, [this] { look(); });
  deps_.data.changed.subscribe(ticket_, [this] { look(); });
  deps_.cards.changed.subscribe(ticket_, [this] { compose(); });
}

void Lender::start() {
  if (configuration_.isolate_jobs == true)
    isolation_.emplace(deps_.local, deps_.pool, [this] { probed_ ? tell() : compose(); }).look();
  cards_overdue_ = deps_.local.loop.after(
      deps_.local.is_ephemeral ? ephemeral_first_cards_timeout : first_cards_timeout, [this] {
        are_cards_overdue_ = true;
        if (!probed_) compose();
      });
  probe_machine();
}

void Lender::probe_machine() {
  again_ = deps_.local.loop.after(probe_every, [this] { probe_machine(); });
  if (std::exchange(probing_, true)) return;
  deps_.pool.ask(
      ticket_,
      [configured = configuration_, added = added_roots_, lending = lending_,
       is_ephemeral = deps_.local.is_ephemeral, state = deps_.local.state_folder] {
        const config::RuntimeUser user =
            config::is_system_state(state)    ? config::RuntimeUser::system_worker
            : config::is_private_queue(state) ? config::RuntimeUser::private_queue
                                              : config::RuntimeUser::worker;
        config::Configuration configuration = configured;
        for (const std::string& root : added)
          if (::access(root.c_str(), F_OK) == 0) configuration.environments.push_back(root);
        PeerOffer offer = probe_offer(configuration, lending);
        const std::int64_t stamp = probe::stamp_of(offer.environments);
        return ProbedMachine{std::move(offer), stamp,
                             config::worker_variables(configuration, is_ephemeral),
                             config::choose_runtimes(configuration, user)};
      },
      [this, asked = added_roots_](ProbedMachine found) {
        probing_ = false;
        // It lacks one that was added meanwhile, and would take that back.
        if (asked != added_roots_) return probe_machine();
        stamp_ = found.stamp;
        const bool has_other_runtimes = runtimes_.set_choice(std::move(found.runtimes));
        if (!has_other_runtimes && machine_ == found.offer && job_variables_ == found.job_variables)
          return;
        machine_ = std::move(found.offer);
        job_variables_ = std::move(found.job_variables);
        compose();
      },
      Pool::Length::lengthy);
}

/// On the pool: they may lie on a server that does not answer.
void Lender::look_at_environments() {
  if (!machine_ || probing_ || std::exchange(stamping_, true)) return;
  deps_.pool.ask(
      ticket_, [environments = machine_->environments] { return probe::stamp_of(environments); },
      [this](std::int64_t stamp) {
        stamping_ = false;
        if (stamp != stamp_) probe_machine();
      },
      Pool::Length::lengthy);
}

void Lender::add_environment(PythonEnvironment environment, std::function<void()> saved) {
  const auto is_it = [&](const PythonEnvironment& each) { return each.root == environment.root; };
  const bool is_known = machine_ && std::ranges::any_of(machine_->environments, is_it);
  if (!is_known) remember_environment(environment.root);
  files_.submit([] {}, std::move(saved));
  if (is_known || !machine_) return;  // the first probe is repeated, and then includes it
  machine_->environments.push_back(std::move(environment));
  compose();
}

/// Queued jobs depend on these environments, so they must outlive this process.
void Lender::remember_environment(const std::string& root) {
  if (std::ranges::count(added_roots_, root) > 0) return;
  if (added_roots_.size() >= max_added_roots) added_roots_.erase(added_roots_.begin());
  added_roots_.push_back(root);
  std::string bytes;
  for (const std::string& each : added_roots_) bytes += each + '\0';
  files_.ask(
      [path = deps_.local.state_folder + "/peer", bytes]() -> Status {
        const Result<posix::Fd> directory = posix::open_folder(path);
        if (!directory.ok()) return directory.error();
        return posix::replace_file_at(directory.value().get(), added_roots_file, bytes,
                                      posix::Durability::synced);
      },
      [this](const Status& written) {
        if (!written.ok()) deps_.local.note(written.error().message);
      });
}

/// Joins the machine and its cards, and publishes the result.
void Lender::compose() {
  const LiveCards& cards = deps_.cards;
  const bool may_lack_cards = are_cards_overdue_ && deps_.replicated.known_state() != nullptr;
  if (!machine_ || (!probed_ && !cards.is_probed() && !may_lack_cards)) return;
  if (isolation_ && !isolation_->is_checked()) return;
  PeerOffer whole = *machine_;
  runtimes_.describe(whole.host);
  whole.accelerators = cards.all();
  whole.problems.insert(whole.problems.begin(), cards.problems().begin(), cards.problems().end());
  whole.awaits_gpus = cards.awaits_gpus();
  const bool is_first = !std::exchange(probed_, fitted(std::move(whole))).has_value();
  if (cards.is_probed() && !std::exchange(are_limits_checked_, true))
    if (const Status fine = check_limits(*probed_, lending_); !fine.ok())
      deps_.local.note(fine.error().message);
  tell();
  if (is_first) looked_();
}

void Lender::tell() {
  if (!probed_) return;
  offered_ = offer_now();
  deps_.keeper.send(wire::to_keeper::OfferChanged{*offered_, job_variables_});
  deps_.offer_changed(*offered_);
}

/// While the disk is full nothing more is taken on, by whomever it would be placed.
void Lender::look() {
  const auto full = deps_.disk.shortage();
  if (full.has_value() != disk_full_since_.has_value()) {
    disk_full_since_ = full ? std::optional(deps_.local.loop.now()) : std::nullopt;
    deps_.local.note(full ? full->message
                          : "disk space is available again in " + deps_.local.state_folder);
  }
  look_at_environments();
  if (const ClusterState* state = deps_.replicated.known_state())
    paths_.poll(*state, deps_.local.identity.peer, isolation_.has_value());
  if (isolation_) isolation_->look();
  if (!probed_) compose();
  if (probed_ && offered_ && !(offer_now() == *offered_)) tell();
}

PeerOffer Lender::offer_now() const {
  PeerOffer offer =
      apply_limits(*probed_, lending_, local_minute_of_day(posix::wall_clock()), is_draining());
  deps_.cards.keep_offered(offer.accelerators);
  if (deps_.cards.trusts_preceding_cards())
    mark_certain_indexes(offer.accelerators, probed_->accelerators);
  offer.version = GPL_VERSION;
  offer.retiring_keeper = deps_.keeper.outdated();
  *offer.ephemeral = ephemeral_;
  offer.data = deps_.data.latest();
  offer.links = deps_.links;
  offer.path_checks = paths_.results();
  for (const DrainDeadline& deadline : deadlines_)
    if (deadline.device.empty() ? offer.closed == draining_word
                                : has_drained_card(offer.accelerators, deadline.device))
      offer.deadlines->push_back(deadline);
  offer.others = deps_.neighbours.taken(offer.host, probed_->host, deps_.local.loop.now());
  if (disk_full_since_ && offer.closed.empty()) offer.closed = disk_full_word;
  if (isolation_ && offer.closed.empty() && !is_leaving()) offer.closed = isolation_->problem();
  if (is_shutting_down_ && offer.closed.empty()) offer.closed = "shutting down";
  offer.is_leaving = is_leaving() && !ephemeral_;
  if (is_leaving() && (offer.closed.empty() || ephemeral_)) offer.closed = leaving_word;
  return offer;
}

void Lender::set_draining(bool draining, std::function<void(const Status&)> done) {
  files_.ask([directory = deps_.local.state_folder,
              draining] { return peer::set_draining(directory, draining); },
             [this, done = std::move(done)](const Status& saved) {
               if (saved.ok()) tell();
               done(saved);
             });
}

void Lender::set_deadline(const std::string& device, std::optional<DrainDeadline> deadline,
                          std::function<void(const Status&)> done) {
  const auto is_replaced = [&](const DrainDeadline& each) { return each.device == device; };
  if (std::erase_if(deadlines_, is_replaced) == 0 && !deadline) return done(success());
  if (deadline) deadlines_.push_back(*std::move(deadline));
  tell();
  files_.ask([directory = deps_.local.state_folder,
              all = deadlines_] { return write_drain_deadlines(directory, all); },
             std::move(done));
}

bool Lender::is_draining() const { return peer::is_draining(deps_.local.state_folder); }

void Lender::shut_down() {
  if (!std::exchange(is_shutting_down_, true) && probed_) tell();
}

void Lender::begin_leaving() {
  ++leave_requests_;
  tell();
}

void Lender::end_leaving() {
  --leave_requests_;
  tell();
}

}  // namespace gpl::peer
