#include "client/local/local_build.h"

#include "gpl/attempt/cached_environment.h"
#include "gpl/attempt/environment_recipe.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

std::vector<std::string> local_build_variables(const SubmissionRequest& request) {
  std::vector<std::string> variables = probe::own_environment();
  // The key covers these only if they are the job's.
  std::erase_if(variables, [](const std::string& entry) {
    return entry.starts_with("UV_PYTHON=") || entry.starts_with("UV_NO_");
  });
  const auto set = [&](const std::string& name, const std::string& value) {
    std::erase_if(variables,
                  [&](const std::string& entry) { return entry.starts_with(name + "="); });
    variables.push_back(name + "=" + value);
  };
  for (const EnvironmentVariable& variable : request.job.spec.env)
    set(variable.name, variable.value);
  for (const wire::Secret& secret : request.secrets) set(secret.name, secret.value);
  return variables;
}

bool builds_packages(const std::string& directory, const LockedEnvironment& locked) {
  using Source = probe::LockedPackage::Source;
  const Result<attempt::EnvironmentRecipe> recipe = attempt::read_recipe(directory, locked);
  if (!recipe.ok()) return false;
  const probe::LockFile& lock = recipe.value().lock;
  return lock.builds(Source::archive) || lock.builds(Source::directory) ||
         lock.builds(Source::editable);
}

}  // namespace

Result<std::shared_ptr<attempt::JobCache>> build_locally(const SubmissionRequest& request,
                                                         const std::string& state_directory,
                                                         AttemptOrder& order, const Voice& voice) {
  Boxed<LockedEnvironment>& locked = *order.description.requirement.locked;
  if (!locked) return std::shared_ptr<attempt::JobCache>();
  if (LockedEnvironment own = attempt::with_own_toolchain(*locked);
      own.key != locked->key && builds_packages(request.source, own))
    *locked = std::move(own);
  auto cache = attempt::JobCache::open_locked(state_directory, attempt::cache_key({}, nullptr),
                                              attempt::CachedEnvironment::name_of(*locked));
  if (!cache.ok()) return cache;
  const attempt::CachedEnvironment environment(cache.value()->path(), *locked);
  Status built = success();
  if (!environment.is_complete()) {
    voice.say("building the environment from " + relative_path(locked->file));
    built = environment.build(request.source, local_build_variables(request), voice.is_quiet());
  }
  Requirement& requirement = order.description.requirement;
  if (built.ok()) {
    environment.apply_to(order);
    requirement.frameworks
        .clear();  // the lock file has them, and the choice of GPUs would not know
    for (const FrameworkWish& wish : request.job.requirement.frameworks)
      if (wish.backend && requirement.gpus > 0) requirement.kind = wish.backend;
    return cache;
  }
  const std::string failure = "cannot build the environment from " + relative_path(locked->file) +
                              " on " + probe::host_name() + ": " + built.error().message;
  if (!requirement.python) return Error{built.error().code, failure};
  voice.say("warning: " + failure + ". The job uses " + requirement.python->environment.name);
  *requirement.locked = {};
  return cache;
}

}  // namespace gpl::client
