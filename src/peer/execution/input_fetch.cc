#include "peer/execution/input_fetch.h"

#include <algorithm>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/core/copies.h"
#include "gpl/core/text.h"
#include "gpl/transfer/sink_target.h"
#include "peer/base/task_ranges.h"

namespace gpl::peer {
namespace {

/// After this long without a holder, the job goes back into the queue.
constexpr Duration input_holder_timeout = seconds(3);

std::uint64_t count_lacking_bytes(const artifact::ChunkStore& store, const SelectedInput& input) {
  std::uint64_t bytes = 0;
  for (const artifact::TreeEntry& entry : input.entries) {
    std::uint64_t left = entry.size_bytes;
    for (const artifact::Digest& chunk : entry.chunks) {
      const std::uint64_t size = std::min(left, artifact::chunk_size_bytes);
      left -= size;
      if (chunk != artifact::zero_chunk_id() && !store.has(chunk) && !store.outputs().find(chunk))
        bytes += size;
    }
  }
  return bytes;
}

/// Whether the input is the checkpoint of a job that started from scratch and failed before saving.
bool has_nothing_to_resume(const JobDescription& job, const JobInput& input,
                           const JobRecord& producer, const wire::Results& results) {
  const CheckpointWish* its = producer.description->checkpoint.get();
  const auto is_harmless = [](const wire::MissingFiles& missing) {
    return missing.message.empty() || missing.cause == wire::MissingFiles::Cause::interrupted;
  };
  return job.checkpoint && job.checkpoint->folder == input.name && its != nullptr &&
         its->folder == input.path && producer.failed_count > 0 && producer.checkpoints.empty() &&
         !producer.rules->hides_given && !*its->is_given &&
         std::ranges::all_of(*results.missing, is_harmless) &&
         std::ranges::none_of(results.files, [&](const wire::ResultFile& file) {
           return !file.is_folder && artifact::covers(*its, file.path);
         });
}

/// A listing does not count files that --out has delivered as missing, but an input needs them.
void add_absent_holders(const InputFetch::Dependencies& deps, const ClusterState& state,
                        const wire::AskResults& request, wire::Results& results) {
  wire::MissingFiles away{{}, wire::MissingFiles::Cause::unreachable, ""};
  const auto may_return = [&](PeerId peer) {
    return peer != deps.local.identity.peer && state.find_peer(peer) != nullptr &&
           !deps.mesh.is_up(peer) && !state.roster().is_ephemeral(peer);
  };
  for (const TaskRange& ids : selected_ids(*request.tasks)) {
    for (const StoredTasks& row : state.stored(request.job, ids))
      if (may_return(row.worker)) away.tasks.push_back(row.tasks);
    for (const StoredTasks& row : state.stored_files(request.job, ids))
      if (may_return(row.worker) ||
          std::ranges::any_of(copies_of(row, CopyKind::files), may_return))
        away.tasks.push_back(row.tasks);
  }
  if (const JobRecord* producer = state.find_job(request.job))
    for (const command::Checkpoint& saved : producer->checkpoints)
      if (std::ranges::any_of(saved.holders, may_return))
        away.tasks.push_back({saved.attempt.task, saved.attempt.task});
  away.tasks = merge_task_ranges(std::move(away.tasks));
  await_copies(results, away.tasks);
  results.missing->push_back(std::move(away));
}

}  // namespace

InputFetch::InputFetch(Dependencies deps, JobId id, std::shared_ptr<const JobDescription> job,
                       std::deque<JobInput> inputs, Done done)
    : deps_(deps),
      id_(id),
      job_(std::move(job)),
      inputs_(std::move(inputs)),
      done_(std::move(done)) {
  if (!inputs_.empty()) deps_.pins.note_fetch(id_);
  deps_.pool.ask(
      ticket_, [&store = deps_.store] { return store.intake(); },
      [this](Result<artifact::Intake> intake) {
        if (!intake.ok()) return finish(intake.error());
        fetched_.intake = std::make_shared<artifact::Intake>(std::move(intake).value());
        next_input();
      });
}

void InputFetch::next_input() {
  if (inputs_.empty()) return finish(std::move(fetched_));
  listed_.clear();
  unlisted_.assign(input().layers->begin(), input().layers->end());
  unlisted_.push_back({input().job, input().path, input().name, *input().tasks});
  list_next();
}

void InputFetch::list_next() {
  if (unlisted_.empty()) return select();
  const InputLayer& layer = unlisted_.front();
  const JobRecord* producer = deps_.replicated.known_job(layer.job);
  if (producer == nullptr) return listed(Error{Code::busy, "the write-ahead log is not open"});
  wire::AskResults request{layer.job, std::nullopt};
  if (layer.is_source) {
    request.source = true;
    request.below = layer.path;
    request.tasks = layer.tasks;
    const auto found = [this](Result<wire::Results> source) {
      // The next search must not destroy this one within its callback.
      deps_.local.loop.post(ticket_.guard([this, source = std::move(source)] {
        if (source.ok())
          return listed(std::make_shared<const MergedResults>(MergedResults{source.value(), {}}));
        listed(Error{source.error().code == Code::busy || source_search_->may_return()
                         ? Code::busy
                         : Code::invalid,
                     source.error().message});
      }));
    };
    source_search_.emplace(deps_.search, *deps_.replicated.known_state(), *producer, true, request,
                           found);
    return;
  }
  if (const auto known = listings_.find(layer.job); known != listings_.end())
    return listed(known->second);

  request.so_far = true;
  request.only_stored = true;
  if (*input().is_by_task) request.tasks = layer.tasks;
  // A job that has been given back for its input does not hold its resources again meanwhile.
  const JobRecord* job = deps_.replicated.known_job(id_);
  const bool is_patient = job == nullptr || job->refused_by.empty();
  const auto found = [this, request](Result<MergedResults> merged) {
    if (!merged.ok()) return listed(Error{Code::busy, merged.error().message});
    add_absent_holders(deps_, *deps_.replicated.state(), request, merged.value().results);
    const auto listing = std::make_shared<const MergedResults>(std::move(merged).value());
    if (!*request.tasks) listings_[request.job] = listing;
    listed(listing);
  };
  search_.emplace(deps_.search, request, is_patient ? input_holder_timeout : Duration{},
                  std::vector<wire::ResultFile>(), found);
}

void InputFetch::listed(Result<std::shared_ptr<const MergedResults>> listing) {
  const InputLayer layer = std::move(unlisted_.front());
  unlisted_.pop_front();
  const JobRecord* producer = deps_.replicated.known_job(layer.job);
  if (producer == nullptr) listing = Error{Code::busy, "the write-ahead log is not open"};
  if (!listing.ok())
    return finish(input_error(listing.error().code, input(), listing.error().message));
  ListedLayer& entry =
      listed_.emplace_back(ListedLayer{layer, *producer, std::move(listing).value()});
  for (const JobId id : layer.redone_by)
    if (const JobRecord* rerun = deps_.replicated.known_job(id))
      entry.reruns.push_back(rerun->description);
  const bool insists_on_task =
      layer.tasks && layer.tasks->count() == 1 &&
      std::ranges::contains(job_->after, Dependency{layer.job, After::any});
  if (!entry.reruns.empty() || *producer->pruned_count > 0)
    for (const EndedTasks& ended : deps_.replicated.known_state()->ended(layer.job, layer.tasks)) {
      if (is_pruned(ended.outcome) && !insists_on_task)
        entry.pruned.push_back(ended.tasks);
      else if (ended.outcome != Outcome{Exited{0}} && !entry.reruns.empty())
        entry.failed.push_back(ended.tasks);
    }
  list_next();
}

void InputFetch::select() {
  if (input().layers->empty() &&
      has_nothing_to_resume(*job_, input(), listed_.back().job, listed_.back().listing->results)) {
    deps_.local.tell(name_of_job(id_) + " starts without a checkpoint, because " +
                     name_of_job(input().job) + " saved none");
    inputs_.pop_front();
    return next_input();
  }
  deps_.pool.ask(
      ticket_,
      [wanted = input(), job = job_, layers = std::move(listed_), &store = deps_.store,
       intake = *input().is_by_task ? nullptr : fetched_.intake]() -> Result<Plan> {
        const bool needs_success =
            !std::ranges::contains(job->after, Dependency{wanted.job, After::any});
        Result<LayeredInput> selected =
            wanted.path.empty()
                ? select_unsaved(*job->checkpoint, (*wanted.tasks)->first, layers.back())
            : wanted.is_overlay() ? select_overlay(layers.back())
                                  : combine_layers(wanted, layers, needs_success);
        if (!selected.ok()) return std::move(selected).error();
        return plan(std::move(selected).value(), store, intake.get());
      },
      [this](Result<Plan> planned) {
        if (!planned.ok()) return finish(planned.error());
        plan_ = std::move(planned).value();
        if (deps_.prefetch_pin && !deps_.pulls.has_spare_room(plan_.lacking_bytes))
          return finish(Error{Code::io, "the disk has no space to spare"});
        if (plan_.lacking_bytes > 0)
          if (std::optional<Error> full = deps_.disk.lacks_room(plan_.lacking_bytes))
            return finish(std::move(*full));
        pull_next();
      },
      Pool::Length::lengthy);
}

Result<InputFetch::Plan> InputFetch::plan(LayeredInput input, const artifact::ChunkStore& store,
                                          artifact::Intake* shares) {
  constexpr std::uint64_t min_shared_bytes = 2 * artifact::chunk_size_bytes;
  Plan planned{std::move(input)};
  planned.lacking_bytes = count_lacking_bytes(store, planned.input.selected);
  if (shares == nullptr || planned.lacking_bytes < min_shared_bytes) return planned;
  std::map<PeerId, SelectedInput> by_holder;
  for (const LayeredInput::Part& part : planned.input.parts)
    for (const wire::ResultFile& file : part.files)
      if (const std::vector<PeerId>& holders = (*file.stored)->holders; !holders.empty()) {
        std::vector<artifact::TreeEntry>& entries = by_holder[holders.front()].entries;
        entries.push_back(tree_entry_of(file, std::to_string(entries.size())));
      }
  for (auto& [holder, files] : by_holder) {
    if (count_lacking_bytes(store, files) < min_shared_bytes) continue;
    std::ranges::sort(files.entries, {}, &artifact::TreeEntry::path);
    const Result<artifact::Digest> tree = shares->put_tree({std::move(files.entries)});
    if (!tree.ok()) return tree.error();
    planned.shared.push_back({ContentId(tree.value().bytes()), holder});
  }
  if (const auto committed = shares->commit(); !committed.ok()) return committed.error();
  return planned;
}

/// Whatever a pull leaves missing, the download fetches from any holder, or explains.
void InputFetch::pull_next() {
  if (plan_.shared.empty()) return download_next();
  const SharedTree next = std::move(plan_.shared.back());
  plan_.shared.pop_back();
  const auto pulled = [this](const Status& status) {
    // A download would not yield to other transfers.
    status.ok() || !deps_.prefetch_pin ? pull_next() : finish(status.error());
  };
  deps_.pulls.set_job(pin_, id_);
  deps_.pulls.bring(next.tree, next.holder, pin_, ticket_.guard(pulled),
                    next.holder == deps_.local.identity.peer, {.is_output = true});
}

void InputFetch::download_next() {
  if (plan_.input.parts.empty()) return complete_input();
  const LayeredInput::Part& part = plan_.input.parts.back();
  download_.emplace(
      deps_.download, part.job, part.files, std::make_shared<transfer::SinkTarget>(fetched_.intake),
      input_holder_timeout, [this](const transfer::Failures& failures) { downloaded(failures); },
      part.is_source);
}

void InputFetch::downloaded(const transfer::Failures& failures) {
  for (std::size_t file = 0; file < failures.size(); ++file) {
    const std::optional<Error>& failure = failures[file];
    if (!failure) continue;
    const Code code = failure->code == Code::not_found ? Code::invalid
                      : failure->code == Code::busy    ? Code::busy
                                                       : Code::io;
    return finish(input_error(code, input(),
                              plan_.input.parts.back().files[file].path + " " + failure->message));
  }
  plan_.input.parts.pop_back();
  download_next();
}

void InputFetch::complete_input() {
  for (const std::string& warning : plan_.input.warnings)
    fetched_.remark += "gpl: warning: " + printable(warning) + "\n";
  fetched_.inputs.push_back(std::move(plan_.input.selected));
  inputs_.pop_front();
  next_input();
}

void InputFetch::finish(Result<Fetched> result) {
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace gpl::peer
