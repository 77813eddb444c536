#pragma once

#include <memory>
#include <string>

#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/config/folders.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// Whether a command uses the private queue if there is no cluster.
enum class QueueUse {
  never,
  if_present,
  create,    ///< for work that outlives the command
  attached,  ///< for work that the command waits for. It may get a child peer
};

/// How the user named a cluster on the command line.
struct ClusterChoice {
  bool local = false;  ///< --local: the private queue, whatever else there is
  std::string peers;   ///< --peers, or GPL_PEERS; empty: not named
  /// Only the peer of this machine is meant: no other one will do.
  bool only_here = false;
  /// Use this machine's peer even if it has the role worker.
  bool prefers_here = false;
  /// If false, ssh:// works only over a shared connection that is already open.
  bool may_log_in = true;
  /// If no peers are named, those of the current directory's project apply.
  bool uses_project = false;
  QueueUse queue = QueueUse::never;
  /// Attached work in the private queue ignores the limits that gpl.toml sets on lending.
  bool is_plain = false;
};

/// A session with a peer; null if there is none, and `choice.queue` creates none. In order:
/// --local; the peers that were named; the system worker, if probe::uses_system_worker; the socket
/// in the user's state folder; where there is a cluster key, `peers` of gpl.toml, then those that
/// announce themselves on the local network. Without a key and a peer on this machine this costs a
/// few access(2). A machine that belongs to a cluster (its identity file, or a cluster key) never
/// runs a job by itself in silence: when nobody answers this is Code::not_found, with what was
/// tried. Code::denied for a key that is missing (of named peers), is none, or is refused;
/// Code::invalid for what is no HOST:PORT. The ssh:// entries of gpl.toml apply if the user has no
/// peer on this machine. The private queue comes last, and only as `choice.queue` allows.
Result<std::unique_ptr<Session>> find_cluster(const ClusterChoice& choice,
                                              const config::Folders& folders, const Voice& voice);

/// The same for a command that needs a cluster: Code::not_found, with the way to one, when there is
/// none.
Result<std::unique_ptr<Session>> need_cluster(const ClusterChoice& choice,
                                              const config::Folders& folders, const Voice& voice);

/// Connects over the network with this proof, to the named peers or to those that the proof knows,
/// gpl.toml lists or multicast DNS finds. Code::not_found lists the attempts.
Result<std::unique_ptr<Session>> connect_with(const Proof& proof, const ClusterChoice& choice,
                                              const config::Folders& folders, const Voice& voice);

}  // namespace gpl::client
