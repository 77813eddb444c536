#include "peer/results/tree_copies.h"

#include <algorithm>
#include <cstddef>

#include "gpl/core/job.h"
#include "gpl/core/text.h"

namespace gpl::peer {
namespace {

std::vector<ContentId> trees_of_item(const JobRecord& job, const CopyItem& item) {
  return item.kind == CopyKind::checkpoint ? std::vector{item.tree} : trees_of(*job.description);
}

}  // namespace

Holding TreeCopies::holding(const CopyItem& item, TaskId) const {
  const JobRecord* job = deps_.replicated.known_job(item.job);
  if (job == nullptr || !deps_.trees.is_restored()) return Holding::unknown;
  if (transfers_.contains({item.job, item.tree})) return Holding::arriving;
  const bool has_trees = std::ranges::all_of(trees_of_item(*job, item), [&](const ContentId& tree) {
    return deps_.trees.is_pinned_for(item.job, tree);
  });
  const bool needs_secrets =
      item.kind == CopyKind::inputs && !job->has_ended() && !job->description->spec.secrets.empty();
  return has_trees && (!needs_secrets || deps_.secrets.has(job->request)) ? Holding::whole
                                                                          : Holding::absent;
}

bool TreeCopies::is_saturated() const {
  constexpr std::size_t max_tree_transfers = 4;
  return transfers_.size() >= max_tree_transfers;
}

void TreeCopies::fetch(const CopyItem& item, TaskId task, PeerId source) {
  const JobRecord& job = *deps_.replicated.known_job(item.job);
  const Key key{item.job, item.tree};
  const auto [entry, is_new] = transfers_.try_emplace(key);
  if (!is_new) return;
  Transfer& transfer = entry->second;
  transfer.fetch = {item.job, item.kind, item.attempt_at(task), source};
  // The pin is recorded before the callback can end the transfer.
  transfer.pin = deps_.trees.bring(job, trees_of_item(job, item), false,
                                   transfer.ticket.guard([this, key](const Status& status) {
                                     deps_.local.loop.post(transfers_.at(key).ticket.guard(
                                         [this, key, status] { trees_arrived(key, status); }));
                                   }));
}

void TreeCopies::trees_arrived(const Key& key, const Status& status) {
  const JobRecord* job = deps_.replicated.known_job(key.first);
  if (!status.ok() || job == nullptr) return finish(key, status);
  const Transfer& transfer = transfers_.at(key);
  if (transfer.fetch.kind == CopyKind::checkpoint) {
    if (job->description->tree != key.second &&
        std::ranges::count(job->checkpoint_trees(), key.second) == 0)
      deps_.trees.free(job->id, {key.second}, [] {});
    return finish(key, status);
  }
  if (job->has_ended() || job->description->spec.secrets.empty()) return finish(key, status);
  deps_.far.ask_in_turn<wire::SecretsAre>(
      {transfer.fetch.source}, wire::AskSecrets{job->request},
      transfer.ticket.guard(
          [this, key, request = job->request](PeerId, Result<wire::SecretsAre> found) {
            if (!found.ok()) return finish(key, Error{Code::not_found, found.error().message});
            keep_secrets(key, request, std::move(found.value().secrets));
          }));
}

void TreeCopies::keep_secrets(const Key& key, const RequestId& request,
                              std::vector<wire::Secret> secrets) {
  deps_.pool.ask(
      transfers_.at(key).ticket,
      [store = deps_.secrets, request, secrets = std::move(secrets)] {
        return store.keep(request, secrets);
      },
      [this, key, request](const Status& kept) {
        if (const JobRecord* job = deps_.replicated.known_job(key.first);
            job != nullptr && job->has_ended())
          deps_.secrets.remove(request);
        finish(key, kept);
      });
}

void TreeCopies::finish(const Key& key, const Status& status) {
  const CopyFetch fetch = transfers_.extract(key).mapped().fetch;
  if (status.ok()) return changed.publish(fetch.job, {fetch.attempt.task, fetch.attempt.task});
  deps_.local.note("cannot keep a second copy of the " +
                   std::string(fetch.kind == CopyKind::inputs ? "inputs" : "checkpoint") + " of " +
                   name_of_job(fetch.job) + ": " + status.error().message);
  // A source that lacks a tree cannot be told from one that is restarting.
  failed.publish(fetch,
                 status.error().code == Code::io ? CopyFailure::no_room : CopyFailure::refused);
}

void TreeCopies::make_first_copy(const wire::KeepCopy& item, std::optional<PeerId> preferred,
                                 OnCopied done) {
  std::vector<PeerId> peers =
      deps_.mesh.trusted(preferred.value_or(deps_.replicated.consensus().facts().leader));
  if (const ClusterState* state = deps_.replicated.known_state())
    peers = first_copy_candidates(*state, std::move(peers));
  if (peers.empty()) return done(Error{Code::not_found, "no other peer is reachable"});
  deps_.far.ask_in_turn<wire::Done>(
      std::move(peers), item,
      [done = std::move(done)](PeerId peer, const Result<wire::Done>& kept) {
        done(kept.ok() ? Result<PeerId>(peer) : Error{Code::io, kept.error().message});
      });
}

void TreeCopies::share_first_copy(const wire::KeepCopy& item, std::optional<PeerId> preferred,
                                  OnCopied done) {
  const auto [entry, is_new] =
      first_copies_.try_emplace({item.trees, preferred.value_or(PeerId{})});
  entry->second.push_back(std::move(done));
  if (!is_new) return;
  make_first_copy(item, preferred, ticket_.guard([this, at = entry](const Result<PeerId>& holder) {
    const auto waiting = first_copies_.extract(at);
    for (const OnCopied& each : waiting.mapped()) each(holder);
  }));
}

void TreeCopies::cancel(JobId job) {
  for (auto at = transfers_.lower_bound({job, ""});
       at != transfers_.end() && at->first.first == job; at = transfers_.erase(at))
    deps_.pulls.release(at->second.pin);
}

}  // namespace gpl::peer
