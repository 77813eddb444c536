#include "peer/execution/preparation/locked_environments.h"

#include <algorithm>
#include <utility>

#include "gpl/attempt/cached_environment.h"
#include "gpl/core/environment_builds.h"

namespace gpl::peer {

void LockedEnvironments::find(const JobRecord& job, const std::optional<Isolation>& isolation,
                              Callback callback) {
  lookups_.ask(
      [state_directory = local_.state_folder,
       owner = attempt::cache_key(job.submitter, isolation ? &*isolation : nullptr),
       asked = **job.description->requirement.locked]() -> Result<Found> {
        const LockedEnvironment locked =
            *asked.compiles_for_gpu ? attempt::with_own_toolchain(asked) : asked;
        const auto cache = attempt::JobCache::open_locked(
            state_directory, owner, attempt::CachedEnvironment::name_of(locked));
        if (!cache.ok()) return cache.error();
        const attempt::CachedEnvironment environment(cache.value()->path(), locked);
        return Found{cache.value(), environment.is_complete(), environment.last_error(),
                     locked.key};
      },
      [this, id = job.id, key = (*job.description->requirement.locked)->key,
       callback = std::move(callback)](const Result<Found>& found) {
        if (found.ok()) {
          if (pins_.empty()) release_ = local_.loop.after(seconds(1), [this] { release_pins(); });
          Pin& pin = pins_[found.value().cache->path() + key];
          pin.cache = found.value().cache;
          pin.needed_at[id] = local_.loop.now();
        }
        callback(found);
      });
}

void LockedEnvironments::release_pins() {
  // A job is queued for a moment between its build and its assignment.
  static constexpr Duration grace = seconds(10);
  const PeerId self = local_.identity.peer;
  const Moment now = local_.loop.now();
  if (const ClusterState* state = replicated_.known_state()) {
    const auto is_here = [&](AttemptId id) { return state->find_placed(id)->peer == self; };
    for (auto& [path, pin] : pins_)
      for (auto at = pin.needed_at.begin(); at != pin.needed_at.end();) {
        const JobRecord* job = state->find_job(at->first);
        const bool is_live = job != nullptr && !job->has_ended();
        if (is_live && (running_build(*state, *job, self) != nullptr ||
                        std::ranges::any_of(state->placed_of(job->id), is_here)))
          at->second = now;
        at = is_live && now < at->second + grace ? std::next(at) : pin.needed_at.erase(at);
      }
  }
  std::erase_if(pins_, [](const auto& entry) { return entry.second.needed_at.empty(); });
  if (!pins_.empty()) release_ = local_.loop.after(seconds(1), [this] { release_pins(); });
}

}  // namespace gpl::peer
