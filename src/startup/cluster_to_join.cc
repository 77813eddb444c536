#include "startup/cluster_to_join.h"

#include "gpl/peer/cluster_search.h"

namespace gpl::startup {
namespace {

constexpr Duration others_answer_within = seconds(2);
constexpr Duration silent_search = seconds(2);

/// What of a cluster with this key is there, looked for until it is found, a signal came, or
/// `at_most` has passed.
std::optional<peer::FoundCluster> search(posix::Loop& loop, Service& service,
                                         const Announcement& announcement,
                                         std::optional<Duration> at_most) {
  std::optional<peer::FoundCluster> found;
  std::optional<net::PeerAddress> sighted;
  const peer::ClusterSearch searching = peer::search_cluster(
      loop, *service.options.key, service.options.seeds, service.options.mdns,
      [&](peer::FoundCluster cluster) {
        found = std::move(cluster);
        loop.stop();
      },
      [&](const std::string& note) { announcement.report_progress(note); },
      [&](const Error& error) {
        service.refusal = error;
        loop.stop();
      },
      [&](const net::PeerAddress& address) { sighted = address; });
  posix::Timer limit;
  posix::Timer word;
  if (at_most) {
    limit = loop.after(*at_most, [&] { loop.stop(); });
  } else {
    word = loop.after(silent_search, [&] {
      announcement.report_progress(
          sighted ? net::to_text(*sighted) +
                        " was found by mDNS, but does not respond; still trying. "
                        "Open TCP port " +
                        std::to_string(sighted->port) + " in its firewall"
          : service.options.seeds.empty()
              ? "no peer with this cluster key found on the local network yet; still "
                "searching. If multicast is blocked, use: gpl worker --join=HOST:PORT"
              : "none of the listed peers has responded yet; still trying");
    });
  }
  loop.run();
  return found;
}

}  // namespace

Status choose_cluster(posix::Loop& loop, Service& service, const Announcement& announcement) {
  const Result<std::optional<peer::Identity>> known =
      peer::read_identity(service.options.state_folder);
  if (!known.ok()) return known.error();
  if (known.value() || service.options.join) return success();
  if (!service.may_found) {
    const auto found = search(loop, service, announcement, std::nullopt);
    if (!found)
      return service.refusal.value_or(Error{Code::busy, "interrupted before a cluster was found"});
    service.options.join = found->cluster;
    service.options.seeds.push_back(found->seed);
    return success();
  }
  if (service.new_key || (!service.options.mdns && service.options.seeds.empty())) return success();
  const auto found = search(loop, service, announcement, others_answer_within);
  if (service.told_to_end)
    return Error{Code::busy, "interrupted while checking for an existing cluster"};
  if (!found) return service.refusal ? Status(*service.refusal) : success();
  return Error{Code::busy, "cluster " + peer::short_name(found->cluster) +
                               " already uses this key (found " + found->name + " at " +
                               net::to_text(found->seed) + "). Run 'gpl worker --join' to join it"};
}

}  // namespace gpl::startup
