#pragma once

#include <vector>

#include "core/state/state_change.h"

namespace gpl {

Status apply(State& state, const command::ChangePool& request, Effect& effect);

/// Returns whether the ticket belongs to an allocation, which then records its worker.
bool pool_ticket_redeemed(State& state, const roster_change::Redeem& redeem);
/// Takes the first offer of an ephemeral worker.
void pool_worker_started(State& state, PeerId worker, const PeerOffer& offer);
/// Releases the peer's allocation, and drops the pools that it drove.
void remove_peer_from_pools(State& state, PeerId peer);

/// By ID. The pointers are valid until the next change of a pool.
std::vector<const PoolRecord*> all_pools(const State& state);
/// Checks a record from a snapshot.
bool is_valid_pool(const PoolRecord& pool);

}  // namespace gpl
