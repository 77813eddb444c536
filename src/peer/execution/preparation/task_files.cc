#include "peer/execution/preparation/task_files.h"

#include <algorithm>

#include "gpl/attempt/task_lines.h"
#include "gpl/core/job_paths.h"
#include "peer/storage/stored_lines.h"

namespace gpl::peer {

SelectedInput TaskFiles::Index::files_of(TaskId task) const {
  SelectedInput own{
      stored_path(attempt::line_at(lines, array_task_of(task).value).value_or("")), {}, {}};
  if (const artifact::TreeEntry* top = files.find(own.name)) own.entries.push_back(*top);
  for (auto at =
           std::ranges::lower_bound(files.entries, own.name + "/", {}, &artifact::TreeEntry::path);
       at != files.entries.end() && is_at_or_below(at->path, own.name); ++at)
    own.entries.push_back(*at);
  return own;
}

TaskFiles::TaskFiles(const InputFetch::Dependencies& deps, ClusterEvents& events) : deps_(deps) {
  events.tick.subscribe(ticket_, [this] {
    std::erase_if(known_, [this](const auto& entry) {
      const PeerId holder = entry.second->holder;
      return has_ended(deps_.replicated.known_state(), entry.first) ||
             (holder != deps_.local.identity.peer && !deps_.mesh.is_up(holder));
    });
  });
}

void TaskFiles::find(const JobRecord& job, Done done) {
  if (const auto known = known_.find(job.id); known != known_.end()) return done(known->second);
  const auto [entry, is_new] = searches_.try_emplace(job.id);
  Search& search = entry->second;
  search.waiters.push_back(std::move(done));
  if (!is_new) return;
  search.job = job.description;
  const ContentId tree = tree_of(*job.description, DataSet::Kind::task_files);
  if (deps_.trees.is_pinned(tree) || !deps_.trees.is_restored())
    search.holders.push_back(deps_.local.identity.peer);
  if (job.submitter.peer != deps_.local.identity.peer && deps_.mesh.is_up(job.submitter.peer))
    search.holders.push_back(job.submitter.peer);
  std::ranges::copy(deps_.trees.likely_holders(tree), std::back_inserter(search.holders));
  ask_next(job.id);
}

void TaskFiles::ask_next(JobId job) {
  Search& search = searches_.at(job);
  if (search.holders.empty()) {
    const JobRecord* record = deps_.replicated.known_job(job);
    const auto is_member = [this](PeerId peer) {
      return deps_.replicated.known_state()->find_peer(peer) != nullptr;
    };
    const bool may_return = record == nullptr || is_member(record->submitter.peer) ||
                            std::ranges::any_of(*record->input_copies, is_member);
    return finish(job, Error{may_return ? Code::busy : Code::invalid,
                             "no reachable machine has the files of --each-file"});
  }
  const PeerId holder = search.holders.front();
  search.holders.pop_front();
  const ContentId tree = tree_of(*search.job, DataSet::Kind::task_files);
  const auto fetched = [this, job, holder](Result<artifact::EncodedTree> manifest) {
    manifest.ok() ? decode(job, holder, std::move(manifest).value()) : ask_next(job);
  };
  if (holder == deps_.local.identity.peer)
    return deps_.pool.ask(
        ticket_,
        [&store = deps_.store, tree]() -> Result<artifact::EncodedTree> {
          Result<std::string> root = store.encoded_tree(*artifact::Digest::from_bytes(tree));
          if (!root.ok()) return root.error();
          return artifact::EncodedTree{std::move(root).value()};
        },
        fetched);
  search.fetch.emplace(
      ManifestFetch::Dependencies{deps_.local.loop, deps_.pool, deps_.download.bulk, &deps_.store},
      holder, tree, PullLimits().silence, fetched);
}

void TaskFiles::decode(JobId job, PeerId holder, artifact::EncodedTree manifest) {
  deps_.pool.ask(
      ticket_,
      [&store = deps_.store, tree = searches_.at(job).job->tree, holder,
       manifest = std::move(manifest)]() -> Result<std::shared_ptr<const Index>> {
        Result<artifact::Manifest> files = store.decode(manifest);
        Result<std::string> lines = files.ok() ? read_stored_lines(store, tree) : files.error();
        if (!lines.ok()) return lines.error();
        return std::make_shared<const Index>(
            Index{std::move(files).value(), std::move(lines).value(), holder});
      },
      [this, job](const Result<std::shared_ptr<const Index>>& index) {
        // Another holder may have a page that is missing here.
        const bool may_find = !index.ok() && index.error().code == Code::not_found &&
                              !searches_.at(job).holders.empty();
        may_find ? ask_next(job) : finish(job, index);
      },
      Pool::Length::lengthy);
}

void TaskFiles::finish(JobId job, const Result<std::shared_ptr<const Index>>& index) {
  const std::vector<Done> waiters = std::move(searches_.extract(job).mapped().waiters);
  if (index.ok()) known_[job] = index.value();
  for (const Done& waiter : waiters) waiter(index);
}

}  // namespace gpl::peer
