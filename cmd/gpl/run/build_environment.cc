// The command of the job that builds a locked environment.

#include "commands.h"
#include "gpl/attempt/cached_environment.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/python_env.h"

namespace gpl::cmd {
namespace {

/// CACHE_DIRECTORY FILE KEY OPTION...
/// Exits with 127 if the tool is not installed, which sends the waiting jobs to other machines.
int build_environment(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.size() < 3) return exit_usage;
  const attempt::CachedEnvironment environment(
      words[0], {words[1], words[2], {words.begin() + 3, words.end()}});
  const Status built =
      environment.build(probe::own_environment_search().folder, probe::own_environment(), false);
  if (built.ok()) return 0;
  return complain_of(built.error(), built.error().code == Code::unsupported ? 127 : 1);
}

}  // namespace

const Command build_environment_command = {
    .name = "__environment", .summary = "", .run = build_environment};

}  // namespace gpl::cmd
