#include "peer/execution/lender.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <memory>
#include <utility>

#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/probe/python_env.h"

namespace gpl::peer {
namespace {

constexpr Duration probe_every = seconds(300);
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

}  // namespace

Lender::Lender(Dependencies deps, ClusterEvents& events, probe::Configuration configuration,
               Lending lending, std::function<void()> looked)
    : deps_(std::move(deps)),
      configuration_(std::move(configuration)),
      added_roots_(read_added_roots(deps_.local)),
      lending_(std::move(lending)),
      looked_(std::move(looked)) {
  events.tick.subscribe(ticket_, [this] { look(); });
  deps_.data.changed.subscribe(ticket_, [this] { look(); });
}

void Lender::start() {
  again_ = deps_.local.loop.after(probe_every, [this] { start(); });
  if (std::exchange(probing_, true)) return;
  deps_.pool.ask(
      ticket_,
      [configured = configuration_, added = added_roots_, lending = lending_, ends = ends_] {
        probe::Configuration configuration = configured;
        for (const std::string& root : added)
          if (::access(root.c_str(), F_OK) == 0) configuration.environments.push_back(root);
        PeerOffer offer = probe_offer(configuration, lending, ends.get());
        const std::int64_t stamp = probe::stamp_of(offer.environments);
        return std::pair(std::move(offer), stamp);
      },
      [this, asked = added_roots_](std::pair<PeerOffer, std::int64_t> found) {
        // It lacks one that was added meanwhile, and would take that back.
        if (asked != added_roots_) {
          probing_ = false;
          return start();
        }
        stamp_ = found.second;
        probed_as(std::move(found.first));
      },
      Pool::Length::lengthy);
}

/// On the pool: they may lie on a server that does not answer.
void Lender::look_at_environments() {
  if (!probed_ || probing_ || std::exchange(stamping_, true)) return;
  deps_.pool.ask(
      ticket_, [environments = probed_->environments] { return probe::stamp_of(environments); },
      [this](std::int64_t stamp) {
        stamping_ = false;
        if (stamp != stamp_) start();
      },
      Pool::Length::lengthy);
}

void Lender::add_environment(PythonEnvironment environment) {
  const auto is_it = [&](const PythonEnvironment& each) { return each.root == environment.root; };
  if (probed_ && std::any_of(probed_->environments.begin(), probed_->environments.end(), is_it))
    return;
  remember_environment(environment.root);
  if (!probed_) return;  // the first probe is repeated, and then includes it
  probed_->environments.push_back(std::move(environment));
  probed_ = fitted(std::move(*probed_));
  tell();
}

/// Queued jobs depend on these environments, so they must outlive this process.
void Lender::remember_environment(const std::string& root) {
  if (std::ranges::count(added_roots_, root) > 0) return;
  if (added_roots_.size() >= max_added_roots) added_roots_.erase(added_roots_.begin());
  added_roots_.push_back(root);
  std::string bytes;
  for (const std::string& each : added_roots_) bytes += each + '\0';
  const Result<posix::Fd> directory = posix::open_folder(deps_.local.state_folder + "/peer");
  const Status written = directory.ok()
                             ? posix::replace_file_at(directory.value().get(), added_roots_file,
                                                      bytes, posix::Durability::synced)
                             : Status(directory.error());
  if (!written.ok()) deps_.local.note(written.error().message);
}

void Lender::probed_as(PeerOffer offer) {
  probing_ = false;
  if (probed_ && same_for_placing(*probed_, offer)) return;
  const bool first = !std::exchange(probed_, std::move(offer)).has_value();
  if (first)
    if (const Status fine = check_limits(*probed_, lending_); !fine.ok())
      deps_.local.note(fine.error().message);
  tell();
  if (first) looked_();
}

void Lender::tell() {
  if (!probed_) return;
  offered_ = offer_now();
  deps_.keeper.send(wire::to_keeper::OfferChanged{*offered_});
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
  if (probed_ && offered_ && !(offer_now() == *offered_)) tell();
}

PeerOffer Lender::offer_now() const {
  PeerOffer offer =
      apply_limits(*probed_, lending_, local_minute_of_day(posix::wall_clock()), is_draining());
  offer.feature_level = std::min(offer.feature_level, configuration_.max_feature_level);
  offer.version = GPL_VERSION;
  offer.retiring_keeper = deps_.keeper.outdated();
  *offer.ephemeral = ephemeral_;
  offer.data = deps_.data.latest();
  offer.others = deps_.neighbours.taken(offer.host, probed_->host, deps_.local.loop.now());
  if (disk_full_since_ && offer.closed.empty()) offer.closed = "out of disk space";
  if (leaving_ && (offer.closed.empty() || ephemeral_)) offer.closed = leaving_word;
  return offer;
}

Status Lender::set_draining(bool draining) {
  Status status = peer::set_draining(deps_.local.state_folder, draining);
  if (status.ok()) tell();
  return status;
}

bool Lender::is_draining() const { return peer::is_draining(deps_.local.state_folder); }

void Lender::set_leaving(bool leaving) {
  leaving_ = leaving;
  tell();
}

}  // namespace gpl::peer
