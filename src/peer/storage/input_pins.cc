#include "peer/storage/input_pins.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/text.h"
#include "peer/base/job_news.h"

namespace gpl::peer {
namespace {

constexpr std::string_view input_pin_prefix = "inputs-";

artifact::Pin input_pin(JobId job, const ContentId& tree) {
  return {artifact::Digest::from_bytes(tree).value_or(artifact::Digest()),
          std::string(input_pin_prefix) + std::to_string(job.value)};
}

artifact::Pin input_pin(JobId job, const Fence& attempt, const ContentId& tree) {
  artifact::Pin pin = input_pin(job, tree);
  pin.owner += "-" + attempt::AttemptFolder::name_of(attempt);
  return pin;
}

}  // namespace

InputPins::InputPins(TreePins& pins, ReplicatedState& replicated, ClusterEvents& events)
    : pins_(pins), replicated_(replicated) {
  events.tick.subscribe(ticket_, [this] { unpin_ended(); });
}

Status InputPins::restore(const artifact::ChunkStore& store) {
  const Result<std::vector<artifact::Pin>> all = store.pins();
  if (!all.ok()) return all.error();
  for (const artifact::Pin& found : all.value()) {
    if (!found.owner.starts_with(input_pin_prefix)) continue;
    const std::vector<std::string_view> parts = split(found.owner, '-');
    const auto job = number_in<std::uint64_t>(parts[1]);
    if (job) note_fetch(JobId{*job});
    if (const auto attempt = attempt::AttemptFolder::fence_of(std::string(parts.back()));
        job && attempt)
      of_attempts_.emplace(JobId{*job}, *attempt, found.id.bytes());
    else if (job)
      trees_[JobId{*job}].emplace(found.id.bytes());
  }
  return success();
}

void InputPins::pin(JobId job, const ContentId& tree, std::function<void(Status)> done) {
  trees_[job].insert(tree);
  pins_.pin(input_pin(job, tree), std::move(done));
}

void InputPins::pin(JobId job, const Fence& attempt, const ContentId& tree,
                    std::function<void(Status)> done) {
  of_attempts_.emplace(job, attempt, tree);
  pins_.pin(input_pin(job, attempt, tree), std::move(done));
}

void InputPins::unpin(const Fence& staged) {
  std::erase_if(of_attempts_, [&](const auto& entry) {
    const auto& [job, attempt, tree] = entry;
    if (attempt == staged) pins_.unpin(input_pin(job, attempt, tree));
    return attempt == staged;
  });
}

std::set<ContentId> InputPins::pinned_for(JobId job) const {
  const auto found = trees_.find(job);
  std::set<ContentId> trees = found != trees_.end() ? found->second : std::set<ContentId>();
  for (const auto& [owner, attempt, tree] : of_attempts_)
    if (owner == job) trees.insert(tree);
  return trees;
}

bool InputPins::take_fetch(JobId job) {
  const bool was_fetched = fetched_for_.erase(job) > 0;
  return std::exchange(may_have_earlier_copies_, false) || was_fetched;
}

/// The chunks stay in the store as a cache, for example for a rerun.
void InputPins::unpin_ended() {
  while (!fetched_for_.empty() && has_ended(replicated_.known_state(), *fetched_for_.begin()) &&
         replicated_.known_job(*fetched_for_.begin()) == nullptr)
    fetched_for_.erase(fetched_for_.begin());
  std::erase_if(of_attempts_, [this, state = replicated_.known_state()](const auto& entry) {
    const auto& [job, attempt, tree] = entry;
    if (state == nullptr || attempt.attempt >= state->next_attempt() ||
        state->find_under_way(attempt) != nullptr)
      return false;
    pins_.unpin(input_pin(job, attempt, tree));
    return true;
  });
  std::erase_if(trees_, [this](const auto& entry) {
    if (!has_ended(replicated_.known_state(), entry.first)) return false;
    for (const ContentId& tree : entry.second) pins_.unpin(input_pin(entry.first, tree));
    return true;
  });
}

}  // namespace gpl::peer
