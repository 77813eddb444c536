#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/service_state.h"

/// The client messages for services and port forwarding.
namespace gpl::wire {

/// Requests the attempts to which connections may go. Answered with Routes now and after every
/// change, or with Refused.
struct WatchRoutes {
  std::string service;  ///< all active versions of this service; "": the ordinary job `job`
  JobId job;
  std::optional<TaskId> task;  ///< by default all replicas, or the job's first task
};

struct Route {
  Fence attempt;
  PeerId peer;
  std::string address;  ///< where the responding peer reaches that one; "" if it is itself
  friend bool operator==(const Route&, const Route&) = default;
};

struct Routes {
  std::vector<Route> routes;
  JobId idle_job;  ///< if set, there is no route until WakeService names this job
  bool has_ended = false;
  friend bool operator==(const Routes&, const Routes&) = default;
};

/// Answered with Done or Refused.
struct WakeService {
  JobId job;
};

/// Opens a TCP connection to a port of an attempt. The first TunnelData confirms it. Again means
/// that no byte has reached the job, if it comes first. Done follows when both directions have
/// ended. Any other final response resets the connection.
struct OpenTunnel {
  Fence attempt;
  PeerId peer;             ///< the worker; any other peer relays the request to it
  std::uint16_t port = 0;  ///< 0: the port that gpl gave the attempt
};

/// Sent in both directions, under the number of an OpenTunnel.
struct TunnelData {
  static constexpr std::uint32_t initial_credit = 16 * 1024;
  std::string data;
  std::uint32_t credit = 0;           ///< the receiver may send this many more bytes
  bool is_blocked = false;            ///< the sender has used all its credit
  bool end = false;                   ///< half-close: the sender has no more data
  std::uint32_t returned_credit = 0;  ///< the sender gives up this much of its own credit
};

/// The details of a replica that only its worker has.
struct ReplicaHealth {
  Fence attempt;
  std::uint16_t port = 0;
  bool is_ready = false;
  std::string problem;            ///< why it is not ready: "/health returned 503"
  bool is_exposed = false;        ///< its server can be reached from other machines
  std::uint32_t connections = 0;  ///< open tunnels; the peer fills it in
  friend bool operator==(const ReplicaHealth&, const ReplicaHealth&) = default;
};

/// The names of both enumerations appear in JSON output.
enum class ReplicaPhase { starting, ready, unready, draining, unreachable };
enum class ServicePhase { waiting, starting, serving, unready, failing, idle, stopping, ended };

struct ReplicaSummary {
  std::string peer;
  ReplicaPhase phase = ReplicaPhase::starting;
  ReplicaHealth health;  ///< has more than `attempt` only in a listing with details
};

struct ServiceSummary {
  ServicePhase phase = ServicePhase::waiting;
  std::uint32_t wanted = 0;
  std::uint32_t ready = 0;
  std::uint32_t failures = 0;  ///< consecutive ones, of the replica that has the most
  std::uint64_t restarts = 0;
  JobId replaces;  ///< as in ServiceState
  JobId replaced_by;
  std::optional<ReplicaFailure> last_failure;
  std::vector<ReplicaSummary> replicas;
  std::vector<std::string> last_lines;  ///< of `last_failure`; the client reads them from the log
};

}  // namespace gpl::wire
