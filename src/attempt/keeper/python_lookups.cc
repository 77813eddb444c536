#include "attempt/keeper/python_lookups.h"

#include <unistd.h>

#include <csignal>
#include <type_traits>
#include <utility>

#include "attempt/attempt_launch.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"

namespace gpl::attempt {
namespace {

constexpr Duration python_lookup_lifetime = seconds(2);
constexpr std::size_t max_python_lookups = 256;
static_assert(std::is_trivially_copyable_v<PythonFiles>);

}  // namespace

bool PythonLookups::is_known(const AttemptOrder& order) {
  const std::optional<PythonPlace> place = python_place_of(order, site_.offer);
  if (!place || place->root.starts_with(site_.options.state_folder + "/") ||
      site_.groundwork.contains({order.fence.placing(), order.allocation.environment}))
    return true;
  if (lookups_.size() >= max_python_lookups)
    std::erase_if(lookups_, [&](const auto& each) {
      const bool is_stale =
          !site_.family.has(each.second.child) && each.second.valid_until <= site_.loop.now();
      if (is_stale) site_.python_files.erase(each.first);
      return is_stale;
    });
  Lookup& lookup = lookups_[*place];
  if (site_.family.has(lookup.child)) return false;
  if (const posix::Fd result = std::move(lookup.result); result.valid())
    if (PythonFiles files; ::read(result.get(), &files, sizeof files) == sizeof files) {
      site_.python_files[*place] = files;
      lookup.valid_until = site_.loop.now() + python_lookup_lifetime;
    }
  if (site_.loop.now() < lookup.valid_until) return true;
  if (start(*place, lookup)) return false;
  // The job will fail for the same reason, which is better than waiting forever.
  site_.python_files.erase(*place);
  return true;
}

bool PythonLookups::start(const PythonPlace& place, Lookup& lookup) {
  Result<posix::Pipe> pipe = posix::make_pipe();
  const pid_t pid = pipe.ok() ? ::fork() : -1;
  if (pid < 0) return false;
  if (pid == 0) {
    const int result = pipe.value().write.get();
    posix::signal_when_parent_ends(SIGKILL);
    posix::close_descriptors_but({result});
    posix::set_process_title("gpl-lookup");
    const PythonFiles files = inspect_python(place);
    ::_exit(::write(result, &files, sizeof files) < 0 ? 1 : 0);
  }
  lookup.child = site_.family.add(pid);
  site_.family.let_stay(lookup.child);
  lookup.result = std::move(pipe.value().read);
  return true;
}

}  // namespace gpl::attempt
