#include "peer/execution/input_resolution.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/chunk.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/copies.h"
#include "gpl/core/text.h"
#include "gpl/transfer/sink_target.h"
#include "peer/base/task_ranges.h"
#include "peer/storage/checkpoint_tree.h"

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
      if (chunk != artifact::zero_chunk_id() && !store.has(chunk)) bytes += size;
    }
  }
  return bytes;
}

wire::Results results_of_tasks(const wire::Results& all, TaskRange tasks) {
  wire::Results some;
  for (const wire::ResultFile& file : all.files)
    if (selects_id(tasks, file.task)) some.files.push_back(file);
  const auto overlaps = [&](const TaskRange& each) {
    return selects_id(tasks, each.first) || each.contains(tasks.first);
  };
  for (const wire::MissingFiles& missing : *all.missing)
    if (missing.tasks.empty() || std::ranges::any_of(missing.tasks, overlaps))
      some.missing->push_back(missing);
  return some;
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
         producer.feature_level() >= decltype(its->is_given)::added_in && !*its->is_given &&
         std::ranges::all_of(*results.missing, is_harmless) &&
         std::ranges::none_of(results.files, [&](const wire::ResultFile& file) {
           return !file.is_folder && artifact::covers(*its, file.path);
         });
}

}  // namespace

InputResolution::InputResolution(Dependencies deps, const JobRecord& job, InputTarget target,
                                 ContentId base, bool again, Done done)
    : deps_(deps),
      id_(job.id),
      job_(job.description),
      target_(target),
      base_(std::move(base)),
      done_(std::move(done)) {
  is_inherited_ = std::ranges::any_of(job.checkpoints, [&](const command::Checkpoint& saved) {
    return saved.tree == base_ && *saved.is_inherited;
  });
  std::vector<ContentId> trees = {base_};
  if (is_inherited_ && job_->tree != base_) trees.push_back(job_->tree);
  std::erase(trees, ContentId());
  base_pin_ = deps_.trees.bring(job, trees, again, ticket_.guard([this](const Status& brought) {
    brought.ok() ? open_intake() : finish(brought.error());
  }));
}

InputResolution::~InputResolution() { deps_.pulls.release(base_pin_); }

const CheckpointWish* InputResolution::restored_checkpoint() const {
  return target_ == InputTarget::directory && job_->checkpoint && base_ != job_->tree
             ? &*job_->checkpoint
             : nullptr;
}

void InputResolution::open_intake() {
  deps_.pool.ask(
      ticket_, [&store = deps_.store] { return store.intake(); },
      [this](Result<artifact::Intake> intake) {
        if (!intake.ok()) return finish(intake.error());
        intake_ = std::make_shared<artifact::Intake>(std::move(intake).value());
        next_input();
      });
}

void InputResolution::next_input() {
  const std::size_t count = job_->spec.inputs->size();
  const CheckpointWish* checkpoint = restored_checkpoint();
  const auto is_skipped = [&] {
    return is_value_input(job_->spec, input()) != (target_ == InputTarget::arguments) ||
           (checkpoint != nullptr && artifact::covers(*checkpoint, input().name));
  };
  while (next_ < count && is_skipped()) ++next_;
  if (next_ == count) return store_tree();
  if (listing_ && listed_job_ == input().job) return select();
  wire::AskResults request{input().job, std::nullopt};
  request.so_far = true;
  request.only_stored = true;
  // A job that has been given back for its input does not hold its resources again meanwhile.
  const JobRecord* job = deps_.replicated.known_job(id_);
  const bool is_patient = job == nullptr || job->refused_by.empty();
  search_.emplace(deps_.search, request, is_patient ? input_holder_timeout : Duration{},
                  std::vector<wire::ResultFile>(),
                  [this](Result<MergedResults> merged) { listed(std::move(merged)); });
}

void InputResolution::listed(Result<MergedResults> merged) {
  const ClusterState* state = deps_.replicated.state();
  if (!merged.ok() || state == nullptr)
    return finish(
        input_error(Code::busy, input(),
                    merged.ok() ? "the write-ahead log is not open" : merged.error().message));
  // A listing does not count files that --out has delivered as missing, but an input needs them.
  wire::Results& results = merged.value().results;
  wire::MissingFiles away{{}, wire::MissingFiles::Cause::unreachable, ""};
  const auto may_return = [&](PeerId peer) {
    return peer != deps_.local.identity.peer && state->find_peer(peer) != nullptr &&
           !deps_.mesh.is_up(peer) && !state->roster().is_ephemeral(peer);
  };
  for (const StoredTasks& row : state->stored(input().job))
    if (may_return(row.worker)) away.tasks.push_back(row.tasks);
  for (const StoredTasks& row : state->stored_files(input().job))
    if (may_return(row.worker) || std::ranges::any_of(copies_of(row, CopyKind::files), may_return))
      away.tasks.push_back(row.tasks);
  if (const JobRecord* producer = state->find_job(input().job))
    for (const command::Checkpoint& saved : producer->checkpoints)
      if (std::ranges::any_of(saved.holders, may_return))
        away.tasks.push_back({saved.attempt.task, saved.attempt.task});
  away.tasks = merge_task_ranges(std::move(away.tasks));
  await_copies(results, away.tasks);
  results.missing->push_back(std::move(away));
  listed_job_ = input().job;
  listing_ = std::make_shared<const wire::Results>(std::move(results));
  select();
}

void InputResolution::select() {
  const JobRecord* producer = deps_.replicated.known_job(input().job);
  if (producer == nullptr)
    return finish(input_error(Code::busy, input(), "the write-ahead log is not open"));
  if (has_nothing_to_resume(*job_, input(), *producer, *listing_)) {
    deps_.local.tell(name_of_job(id_) + " starts without a checkpoint, because " +
                     name_of_job(producer->id) + " saved none");
    ++next_;
    return next_input();
  }
  deps_.pool.ask(
      ticket_,
      [wanted = input(), job = *producer, listing = listing_,
       &store = deps_.store]() -> Result<Plan> {
        Result<SelectedInput> selected =
            *wanted.tasks ? select_input(wanted, job, results_of_tasks(*listing, **wanted.tasks))
                          : select_input(wanted, job, *listing);
        if (!selected.ok()) return std::move(selected).error();
        const std::uint64_t bytes = count_lacking_bytes(store, selected.value());
        return Plan{std::move(selected).value(), bytes};
      },
      [this](Result<Plan> plan) {
        plan.ok() ? download(std::move(plan).value()) : finish(plan.error());
      },
      Pool::Length::lengthy);
}

void InputResolution::download(Plan plan) {
  if (plan.lacking_bytes > 0)
    if (std::optional<Error> full = deps_.disk.lacks_room(plan.lacking_bytes))
      return finish(std::move(*full));
  const auto selected = std::make_shared<SelectedInput>(std::move(plan.input));
  download_.emplace(deps_.download, input().job, selected->files,
                    std::make_shared<transfer::SinkTarget>(intake_), input_holder_timeout,
                    [this, selected](const transfer::Failures& failures) {
                      downloaded(std::move(*selected), failures);
                    });
}

void InputResolution::downloaded(SelectedInput selected, const transfer::Failures& failures) {
  for (std::size_t file = 0; file < failures.size(); ++file) {
    const std::optional<Error>& failure = failures[file];
    if (!failure) continue;
    const Code code = failure->code == Code::not_found ? Code::invalid
                      : failure->code == Code::busy    ? Code::busy
                                                       : Code::io;
    return finish(input_error(code, input(), selected.files[file].path + " " + failure->message));
  }
  selected.files.clear();
  selected_.push_back(std::move(selected));
  ++next_;
  next_input();
}

void InputResolution::store_tree() {
  const auto compose = [job = job_, checkpoint = restored_checkpoint(), base = base_,
                        is_inherited = is_inherited_, inputs = std::move(selected_),
                        intake = intake_, &store = deps_.store]() -> Result<ContentId> {
    const std::optional<artifact::Digest> base_id = artifact::Digest::from_bytes(base);
    Result<artifact::Manifest> own = base_id ? store.tree(*base_id) : artifact::Manifest();
    if (own.ok() && is_inherited)
      own = with_checkpoint(store, *job, saved_part_of(own.value(), *job->checkpoint));
    if (!own.ok()) return own.error();
    // `job` keeps `checkpoint` alive.
    const artifact::Manifest tree = compose_tree(own.value(), inputs, checkpoint);
    if (const Status valid = artifact::check_manifest(tree); !valid.ok())
      return Error{Code::invalid, "cannot stage the job's inputs: " + valid.error().message};
    const Result<artifact::Digest> id = intake->put_tree(tree);
    if (!id.ok()) return id.error();
    if (const auto committed = intake->commit(); !committed.ok()) return committed.error();
    return ContentId(id.value().bytes());
  };
  deps_.pool.ask(
      ticket_, compose,
      [this](const Result<ContentId>& tree) {
        if (!tree.ok()) return finish(tree);
        deps_.pins.pin(id_, tree.value(), ticket_.guard([this, tree](const Status& pinned) {
          pinned.ok() ? finish(tree) : finish(pinned.error());
        }));
      },
      Pool::Length::lengthy);
}

void InputResolution::finish(Result<ContentId> tree) {
  std::exchange(done_, nullptr)(std::move(tree));
}

}  // namespace gpl::peer
