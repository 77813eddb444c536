#include "attempt/keeper/path_lookups.h"

#include <unistd.h>

#include <csignal>
#include <string>
#include <utility>

#include "attempt/attempt_launch.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"

namespace gpl::attempt {

bool PathLookups::are_known(const AttemptOrder& order) {
  constexpr Duration lifetime = seconds(2);
  const Tests tests = path_tests_of(order, site_);
  if (tests.empty()) return true;
  if (!lookups_.contains(tests)) forget_old_lookups();
  Lookup& lookup = lookups_[tests];
  if (site_.family.has(lookup.child)) return false;
  if (const posix::Fd pipe = std::move(lookup.results); pipe.valid()) {
    const std::string results = posix::read_bytes(pipe.get(), tests.size()).value_or("");
    for (std::size_t i = 0; i < results.size(); ++i)
      site_.tested_paths[tests[i]] = results[i] == '1';
    if (results.size() == tests.size()) lookup.valid_until = site_.loop.now() + lifetime;
  }
  if (site_.loop.now() < lookup.valid_until) return true;
  if (start(tests, lookup)) return false;
  // The job will fail for the same reason, which is better than waiting forever.
  for (const PathTest& test : tests) site_.tested_paths.erase(test);
  return true;
}

bool PathLookups::start(const Tests& tests, Lookup& lookup) {
  Result<posix::Pipe> pipe = posix::make_pipe();
  const pid_t pid = pipe.ok() ? ::fork() : -1;
  if (pid < 0) return false;
  if (pid == 0) {
    const int output = pipe.value().write.get();
    posix::signal_when_parent_ends(SIGKILL);
    posix::close_descriptors_but({output});
    posix::set_process_title("gpl-lookup");
    std::string results;
    for (const PathTest& test : tests) results += passes(test) ? '1' : '0';
    ::_exit(posix::write_all(output, results).ok() ? 0 : 1);
  }
  lookup.child = site_.family.add(pid);
  site_.family.let_stay(lookup.child);
  lookup.results = std::move(pipe.value().read);
  return true;
}

void PathLookups::forget_old_lookups() {
  constexpr std::size_t max_lookups = 256;
  if (lookups_.size() < max_lookups) return;
  std::erase_if(lookups_, [&](const auto& each) {
    if (site_.family.has(each.second.child)) return false;
    for (const PathTest& test : each.first) site_.tested_paths.erase(test);
    return true;
  });
}

}  // namespace gpl::attempt
