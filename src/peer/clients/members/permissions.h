#pragma once

#include <sys/types.h>
#include <optional>

#include "gpl/auth/handshake.h"
#include "gpl/core/cluster_state.h"
#include "gpl/wire/client_message.h"

/// Maps a connection to its rights, and rights to the requests that they allow.
namespace gpl::peer {

/// The facts that a handshake has proved.
struct RemoteIdentity {
  PublicKey key;
  auth::Role role = auth::Role::member;
  auth::Purpose purpose = auth::Purpose::client;
  bool is_signed = false;
};

struct Caller {
  enum class Rights {
    all,             ///< an administrator, the peer's account, root, or a holder of the cluster key
    own,             ///< a user: submitting, and their own jobs
    looking,         ///< an observer
    worker,          ///< a peer with the role worker: fetching what its jobs need
    worker_account,  ///< the account that runs such a peer: observing, and that machine itself
    joining,         ///< redeeming a ticket
    none,
  };
  Submitter submitter;
  Rights rights = Rights::own;
  /// Another peer. It has checked the rights of its own clients, and is answered from here alone.
  bool is_peer = false;
  std::optional<RemoteIdentity> remote = {};  ///< absent on a Unix socket
  PeerId worker = {};                         ///< with Rights::worker
  wire::Refused refusal = {};                 ///< with Rights::none
  std::string user_name = {};                 ///< of a user of the system worker, if it is known
  std::optional<Error> submit_error = {};     ///< why this caller's jobs are refused
  pid_t pid = 0;                              ///< of a client on the Unix socket, if it is known
};

/// Whether the owner of an earlier job may still submit jobs.
bool has_access(const Submitter& owner, const Roster& roster, Instant now);

/// `self` is the peer to which the connection was made.
Caller identify_caller(const RemoteIdentity& remote, const Roster& roster, PeerId self,
                       Instant now);

/// Checks the type of the request. Its handler checks who owns the job.
Status check_permission(const Caller& caller, const wire::Question& request);

/// For a request that `check_permission` allows a worker: whether the worker's jobs need it.
bool is_needed_by_worker(const ClusterState& state, PeerId worker, const wire::Question& request);

/// Whether the worker may learn the hashes in a listing, which are enough to fetch the files.
bool needs_content(const ClusterState& state, PeerId worker, const wire::AskResults& request);

}  // namespace gpl::peer
