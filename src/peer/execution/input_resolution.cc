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
#include "peer/base/task_ranges.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {

InputResolution::InputResolution(Dependencies deps, const JobRecord& job, InputTarget target,
                                 ContentId base, bool again, Done done)
    : deps_(deps),
      id_(job.id),
      job_(job.description),
      target_(target),
      base_(std::move(base)),
      done_(std::move(done)) {
  std::vector<ContentId> trees = {base_};
  std::erase(trees, ContentId());
  if (deps_.prefetch_pin) trees.clear();  // the prefetch has them, and pins nothing for the job
  base_pin_ = deps_.trees.bring(job, trees, again, ticket_.guard([this](const Status& brought) {
    brought.ok() ? fetch() : finish(brought.error());
  }));
}

InputResolution::~InputResolution() { deps_.pulls.release(base_pin_); }

const CheckpointWish* InputResolution::restored_checkpoint() const {
  return target_ == InputTarget::beside_checkpoint ? &*job_->checkpoint : nullptr;
}

void InputResolution::fetch() {
  const CheckpointWish* checkpoint = restored_checkpoint();
  std::deque<JobInput> inputs;
  for (const JobInput& input : *job_->spec.inputs)
    if (is_value_input(job_->spec, input) == (target_ == InputTarget::arguments) &&
        !*input.is_by_task && (checkpoint == nullptr || !artifact::covers(*checkpoint, input.name)))
      inputs.push_back(input);
  fetch_.emplace(deps_, id_, job_, std::move(inputs),
                 [this](const Result<InputFetch::Fetched>& fetched) {
                   fetched.ok() ? store_tree(fetched.value()) : finish(fetched.error());
                 });
}

void InputResolution::store_tree(const InputFetch::Fetched& fetched) {
  const auto compose = [job = job_, checkpoint = restored_checkpoint(), base = base_,
                        inputs = fetched.inputs, intake = fetched.intake,
                        &store = deps_.store]() -> Result<ContentId> {
    const Result<artifact::Manifest> own = load_or_empty(store, base);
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
      [this, remark = fetched.remark, intake = fetched.intake](const Result<ContentId>& tree) {
        if (!tree.ok()) return finish(tree.error());
        const auto done = ticket_.guard([this, tree, remark, intake](const Status& pinned) {
          pinned.ok() ? finish(Resolved{tree.value(), remark}) : finish(pinned.error());
        });
        if (deps_.prefetch_pin)
          return deps_.pulls.bring(tree.value(), std::nullopt, *deps_.prefetch_pin, done, true);
        deps_.pins.pin(id_, tree.value(), done);
      },
      Pool::Length::lengthy);
}

void InputResolution::finish(Result<Resolved> tree) {
  std::exchange(done_, nullptr)(std::move(tree));
}

}  // namespace gpl::peer
