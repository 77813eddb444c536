#include "client/environments/uv_comparison.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "client/environments/inert_environment.h"
#include "gpl/core/text.h"
#include "gpl/probe/package_queries.h"

namespace gpl::client {
namespace {

/// Returns the plan for the command's selection with further options.
using UvPlanner = std::function<Result<probe::UvPlan>(std::vector<std::string>)>;

/// The packages that `needed` leaves alone, but that `built` removes, replaces or adds.
std::vector<std::string> differences_of(const probe::UvPlan& built, const probe::UvPlan& needed,
                                        const probe::LockFile& lock) {
  std::vector<std::string> names;
  for (const std::string& name : built.removals)
    if (std::ranges::count(lock.packages, name, &probe::LockedPackage::name) > 0)
      names.push_back(name);
  for (const auto& [name, version] : built.additions)
    if (!needed.additions.contains(name)) names.push_back(name);
  return names;
}

/// `uv run` keeps the packages that it does not select, but a build starts from nothing. This adds
/// extras and groups while one of them brings the build closer to what is installed.
void keep_installed_extras(const UvProject& project, const UvPlanner& plan_with,
                           const probe::UvPlan& needed, LockComparison& result) {
  constexpr std::size_t max_queries = 128;
  std::vector<std::string> candidates;
  if (const probe::LockedPackage* package = project.selected_package()) {
    for (const auto& each : package->extras) candidates.push_back("--extra=" + each.first);
    for (const auto& each : package->groups) candidates.push_back("--group=" + each.first);
  }
  // A package in another version is closer than a missing one.
  const auto distance = [](const probe::UvPlan& plan) {
    return 2 * (plan.removals.size() + plan.additions.size()) - plan.replaced.size();
  };
  probe::UvPlan best = needed;
  std::size_t queries = 0;
  while (!candidates.empty() && !differences_of(best, needed, project.lock).empty()) {
    const std::vector<std::string> chosen = result.options;
    const std::size_t before = distance(best);
    for (const std::string& candidate : std::exchange(candidates, {})) {
      if (++queries > max_queries) break;
      std::vector<std::string> options = chosen;
      options.push_back(candidate);
      // uv rejects a conflict.
      const Result<probe::UvPlan> plan = plan_with(options);
      if (!plan.ok() || distance(plan.value()) >= before ||
          !std::ranges::includes(plan.value().additions, needed.additions))
        continue;
      candidates.push_back(candidate);
      if (distance(plan.value()) >= distance(best)) continue;
      best = plan.value();
      result.options = std::move(options);
    }
  }
  result.not_kept = differences_of(best, needed, project.lock);
}

/// A build would lose the extensions that an editable package has compiled in place.
bool is_built_in_place(const UvProject& project, const probe::UvPlan& plan,
                       const std::string& name) {
  const auto package = std::ranges::find(project.lock.packages, name, &probe::LockedPackage::name);
  return package != project.lock.packages.end() &&
         package->source == probe::LockedPackage::Source::editable &&
         (plan.replaced.contains(name) || &*package == project.selected_package());
}

}  // namespace

LockComparison compare_as_uv_run(const UvProject& project, const probe::LocalPython& python,
                                 const std::string& untrusted, const UvRunOptions& run) {
  const Result<InertEnvironment> inert = InertEnvironment::open(python, untrusted);
  const UvPlanner plan_with = [&](std::vector<std::string> options) -> Result<probe::UvPlan> {
    if (!inert.ok()) return inert.error();
    const std::string& root = inert.value().root();
    std::ranges::copy(project.selection, std::back_inserter(options));
    options.push_back("--python=" +
                      (project.python.empty() ? root + "/bin/python" : project.python));
    if (!run.is_editable) options.emplace_back("--no-editable");
    return probe::plan_uv_sync(project.directory, root, options);
  };
  const Result<probe::UvPlan> plan = plan_with({});
  LockComparison result;
  if (!plan.ok()) {
    result = compare_with_lock(project, python);
    if (plan.error().message.starts_with("error: No interpreter found") && !project.python.empty())
      result.missing.insert(result.missing.begin(), "Python " + project.python);
    else if (plan.error().code == Code::invalid)
      result.complaint = "uv reports an " + plan.error().message;
    else if (project.lock.has_conflicts || !inert.ok())
      result.complaint =
          "gpl cannot fully check " + python.environment.name + ": " + plan.error().message;
    return result;
  }
  const probe::UvPlan& needed = plan.value();
  if (needed.replaces_python) result.missing.push_back("Python " + project.python);
  for (const auto& [name, version] : needed.additions)
    if (!is_built_in_place(project, needed, name))
      result.missing.push_back(version.empty() ? name : joined({name, version}, " "));
    else if (needed.replaced.contains(name))  // unlike after `uv sync --no-install-project`
      result.outdated_builds.push_back(name);
  if (run.is_exact && !needed.removals.empty() && result.missing.empty())
    result.complaint = "'uv run --exact' would remove " +
                       counted(needed.removals.size(), "package") + ", such as " +
                       *needed.removals.begin();
  if (result.missing.empty() || run.is_exact) return result;
  result.unlisted = unlisted_packages(project.lock, probe::installed_package_names(python.sites));
  if (needed.replaces_python)
    result.options = compare_with_lock(project, python).options;
  else if (result.unlisted.empty())
    keep_installed_extras(project, plan_with, needed, result);
  return result;
}

}  // namespace gpl::client
