#include <algorithm>
#include <set>
#include <utility>

#include "core/place/build_fit.h"
#include "core/place/device_fit.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

std::string upper(std::string_view word) {
  std::string text(word);
  for (char& c : text) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return text;
}

bool usable_device(const PeerView& peer, AcceleratorKind kind) {
  return *peer.awaits_gpus ||
         std::ranges::any_of(peer.accelerators, [&](const Accelerator& device) {
           return device.kind == kind && is_serviceable(device);
         });
}

std::string in_environment(const PythonEnvironment& environment) {
  return "environment " + environment.name;
}

// "~/venvs/jax has 0.4.30": of the other environments, the first that has it.
std::string elsewhere(const FrameworkWish& wish, const PeerView& peer) {
  for (const PythonEnvironment& environment : peer.environments) {
    if (const FrameworkBuild* build = find_build(environment, wish.name)) {
      return environment.name + " has " + (build->version.empty() ? "it" : build->version);
    }
  }
  return "";
}

std::string environments_looked_at(const PeerView& peer) {
  const std::size_t count = peer.environments.size();
  if (count == 0) return "no Python environment found";
  return counted(count, "environment") + " searched";
}

std::vector<std::string> frameworks_looked_for() {
  std::vector<std::string> names;
  for (const FrameworkVariant& variant : framework_variants())
    if (names.empty() || names.back() != variant.framework) names.emplace_back(variant.framework);
  return names;
}

// `environment` is the one that comes nearest; nullptr when there is none.
Reason missing(const FrameworkWish& wish, const PeerView& peer,
               const PythonEnvironment* environment) {
  const std::string other = elsewhere(wish, peer);
  std::string where = environments_looked_at(peer);
  if (environment != nullptr && !other.empty()) where = in_environment(*environment) + "; " + other;
  Reason reason;
  reason.code = ReasonCode::framework_missing;
  reason.subject = wish.shown_name();
  reason.asked = wish.specifiers.to_string();
  std::string change = wish.shown_name() + (reason.asked.empty() ? "" : " " + reason.asked);
  change += " is installed";
  if (environment != nullptr && peer.environments.size() > 1)
    change += " in environment '" + environment->name + "'";
  static const std::vector<std::string> known = frameworks_looked_for();
  if (std::ranges::count(known, wish.name) == 0) {
    where = "or not detected: gpl detects only " + joined(known, ", ");
    change = "you omit --framework " + wish.name;
  }
  reason.text = "framework '" + wish.name + "' not installed (" + where + ")";
  reason.remedies = {{std::move(change), "", 20}};
  return reason;
}

// Whether the release that it leads to would do: 1.13.0a0 looks like a 1.13 and comes before it.
bool only_a_prerelease(const FrameworkWish& wish, const FrameworkBuild& build) {
  Result<Version> version = Version::parse(build.version);
  if (!version.ok() || !version.value().is_prerelease()) return false;
  version.value().pre.reset();
  version.value().dev.reset();
  return wish.specifiers.contains(version.value());
}

Reason wrong_version(const FrameworkWish& wish, const FrameworkBuild& build,
                     const PythonEnvironment& environment) {
  Reason reason;
  reason.code = ReasonCode::framework_version;
  reason.subject = wish.shown_name();
  reason.asked = wish.specifiers.to_string();
  reason.has = build.version.empty() ? "unknown" : build.version;
  reason.text = wish.name + " " + (build.version.empty() ? "of unknown version" : build.version) +
                " does not satisfy " + reason.asked + " (" + in_environment(environment) +
                (only_a_prerelease(wish, build) ? "; it is a pre-release)" : ")");
  reason.remedies = {{wish.name + " " + reason.asked, "it has " + reason.has}};
  return reason;
}

Reason wrong_build(const FrameworkWish& wish, const FrameworkBuild& build,
                   const PythonEnvironment& environment) {
  const std::string kind(name_of(*wish.backend));
  std::vector<std::string> has;
  for (const AcceleratorKind each : build.backends) has.emplace_back(name_of(each));
  Reason reason;
  reason.code = ReasonCode::framework_backend;
  reason.subject = wish.shown_name();
  reason.asked = kind;
  reason.has = has.empty() ? "cpu" : joined(has, ", ");
  const std::string what = wish.name + (build.version.empty() ? "" : " " + build.version);
  reason.text = wish.shown_name() + ": " + what + " is a build for " +
                (has.empty() ? "the CPU only" : joined(has, ", ")) + " (" +
                in_environment(environment) + ")";
  reason.remedies = {{"its " + wish.name + " is a build for " + kind, "it has " + what, 20}};
  return reason;
}

// Why no device of the kind can be used, where that is known and --gpus does not already say it.
std::string why_no_device(const Requirement& requirement, const PeerView& peer,
                          AcceleratorKind kind) {
  if (requirement.gpus > 0) return "";
  std::vector<std::string> why;
  for (const Accelerator& device : peer.accelerators) {
    if (device.kind != kind) continue;
    why.push_back(device_id(kind, device.index) + ": " +
                  (device.problems.empty() ? "unusable" : device.problems.front()));
  }
  if (const std::string failure = probe_failure(peer, kind); !failure.empty()) {
    why.push_back(failure);
  }
  return why.empty() ? "" : " (" + joined(why, "; ") + ")";
}

Reason no_device(const Requirement& requirement, const FrameworkWish& wish, const PeerView& peer) {
  const std::string kind(name_of(*wish.backend));
  Reason reason;
  reason.code = ReasonCode::framework_device;
  reason.subject = wish.shown_name();
  reason.asked = kind;
  reason.text = wish.shown_name() + ": no " + upper(kind) + " device is usable" +
                why_no_device(requirement, peer, *wish.backend);
  const bool there =
      std::any_of(peer.accelerators.begin(), peer.accelerators.end(),
                  [&](const Accelerator& each) { return each.kind == wish.backend; });
  reason.remedies = {
      {"it has a usable " + upper(kind) + " device", "", there ? 30 : Remedy::out_of_reach}};
  return reason;
}

// Everything about one framework that one environment does not have.
void judge_framework(const FrameworkWish& wish, const PeerView& peer,
                     const PythonEnvironment& environment, std::vector<Reason>& reasons) {
  if (const FrameworkBuild* build = find_build(environment, wish.name)) {
    const Result<Version> version = Version::parse(build->version);
    if (!wish.specifiers.empty() && (!version.ok() || !wish.specifiers.contains(version.value()))) {
      reasons.push_back(wrong_version(wish, *build, environment));
    }
    const bool drives = wish.backend && std::find(build->backends.begin(), build->backends.end(),
                                                  *wish.backend) != build->backends.end();
    if (wish.backend && !drives) reasons.push_back(wrong_build(wish, *build, environment));
  } else {
    reasons.push_back(missing(wish, peer, &environment));
  }
}

// Of the GPUs that the job may get there, now or once they are free.
std::set<AcceleratorKind> kinds_offered(const Requirement& requirement, const PeerView& peer) {
  std::set<AcceleratorKind> kinds;
  for (const Accelerator& device : peer.accelerators)
    if (requirement.gpus > 0 && is_serviceable(device) &&
        requirement.kind.value_or(device.kind) == device.kind)
      kinds.insert(device.kind);
  return kinds;
}

// One of the frameworks that compute on devices has to drive the job's: of those that it names,
// else of the GPU builds in an environment that is meant. Without any, the GPU is for something
// else, such as CTranslate2 beside a CPU-only onnxruntime.
std::optional<Reason> cannot_drive(const Requirement& requirement,
                                   const PythonEnvironment& environment, AcceleratorKind kind) {
  std::vector<std::string> names;
  for (const FrameworkWish& wish : requirement.frameworks) {
    if (wish.backend) return std::nullopt;  // it has said which
    if (computes_on_devices(wish.name)) names.push_back(wish.name);
  }
  if (names.empty() && (requirement.python || !requirement.environment.empty()))
    for (const auto& [name, build] : environment.frameworks)
      if (computes_on_devices(name) && !build.backends.empty()) names.push_back(name);
  std::optional<Reason> reason;
  for (const std::string& name : names) {
    const FrameworkBuild* build = find_build(environment, name);
    if (build == nullptr) continue;
    if (std::find(build->backends.begin(), build->backends.end(), kind) != build->backends.end())
      return std::nullopt;
    reason = wrong_build({name, kind, {}}, *build, environment);
    reason->subject = name;
    reason->text = name + " " + build->version + " in " + environment.name +
                   " cannot use this machine's " + upper(name_of(kind)) + " GPUs";
  }
  return reason;
}

/// The mismatches of the environment's builds, if they rule out all cards that the job could get.
std::vector<Reason> mismatches_of_all_cards(const Requirement& requirement, const PeerView& peer,
                                            const PythonEnvironment& environment) {
  std::vector<Reason> reasons;
  if (!*requirement.checks_builds) return reasons;
  const std::set<AcceleratorKind> kinds = kinds_offered(requirement, peer);
  for (const Accelerator& card : peer.accelerators) {
    if (!is_serviceable(card) || !kinds.contains(card.kind) ||
        cannot_drive(requirement, environment, card.kind))
      continue;
    std::optional<Reason> mismatch = check_builds(requirement, environment, peer, card);
    if (!mismatch && is_unrequested_integrated(requirement, peer, card)) continue;
    if (!mismatch) return {};
    if (std::ranges::count(reasons, mismatch->has, &Reason::has) == 0)
      reasons.push_back(std::move(*mismatch));
  }
  return reasons;
}

std::vector<Reason> judge_environment(const Requirement& requirement, const PeerView& peer,
                                      const PythonEnvironment& environment) {
  std::vector<Reason> reasons;
  if (environment.python.empty()) {
    Reason reason;
    reason.code = ReasonCode::environment_without_python;
    reason.subject = "environment";
    reason.has = environment.name;
    reason.text = in_environment(environment) + " has no Python interpreter";
    reason.remedies = {{in_environment(environment) + " has a Python interpreter", "", 20}};
    reasons.push_back(std::move(reason));
  }
  for (const FrameworkWish& wish : requirement.frameworks) {
    judge_framework(wish, peer, environment, reasons);
  }
  const std::set<AcceleratorKind> kinds = kinds_offered(requirement, peer);
  const auto is_useless = [&](AcceleratorKind kind) {
    return cannot_drive(requirement, environment, kind).has_value();
  };
  if (!kinds.empty() && std::all_of(kinds.begin(), kinds.end(), is_useless))
    reasons.push_back(*cannot_drive(requirement, environment, *kinds.begin()));
  return reasons.empty() ? mismatches_of_all_cards(requirement, peer, environment) : reasons;
}

std::string_view without_slashes(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  return path;
}

bool is_named(const Requirement& requirement, const PythonEnvironment& environment) {
  const std::string_view asked = without_slashes(requirement.environment);
  return asked.empty() || asked == environment.name || asked == environment.root;
}

Reason no_such_environment(const Requirement& requirement, const PeerView& peer) {
  std::vector<std::string> names;
  for (const PythonEnvironment& environment : peer.environments) names.push_back(environment.name);
  Reason reason;
  reason.code = ReasonCode::environment_missing;
  reason.subject = "environment";
  reason.asked = requirement.environment;
  reason.has = joined(names, ", ");
  const std::string there = names.empty() ? "it has none" : "it has " + reason.has;
  reason.text = "environment '" + requirement.environment + "' not found; " + there;
  std::vector<std::string> wanted;
  for (const FrameworkWish& wish : requirement.frameworks) wanted.push_back(wish.shown_name());
  reason.remedies = {{"environment '" + requirement.environment + "' is installed" +
                          (wanted.empty() ? "" : " with " + in_words(wanted)),
                      there, 20}};
  return reason;
}

// How far an environment is from doing: by effort, then by how many frameworks it has not at all.
std::pair<int, int> distance_of(const std::vector<Reason>& reasons) {
  int effort = 0;
  int missing_count = 0;
  for (const Reason& reason : reasons) {
    for (const Remedy& remedy : reason.remedies) effort += remedy.effort;
    if (reason.code == ReasonCode::framework_missing) ++missing_count;
  }
  return {effort, missing_count};
}

// The environment that lacks nothing, into `placement`; else what the nearest lacks.
std::vector<Reason> judge_environments(const Requirement& requirement, const PeerView& peer,
                                       Placement& placement) {
  std::optional<std::vector<Reason>> nearest;
  for (std::size_t i = 0; i < peer.environments.size(); ++i) {
    if (!is_named(requirement, peer.environments[i])) continue;
    std::vector<Reason> lacks = judge_environment(requirement, peer, peer.environments[i]);
    if (lacks.empty()) {
      placement.environment = i;
      return {};
    }
    if (!nearest || distance_of(lacks) < distance_of(*nearest)) nearest = std::move(lacks);
  }
  if (nearest) return *nearest;
  if (!requirement.environment.empty()) return {no_such_environment(requirement, peer)};
  std::vector<Reason> reasons;
  for (const FrameworkWish& wish : requirement.frameworks) {
    reasons.push_back(missing(wish, peer, nullptr));
  }
  return reasons;
}

// "--environment '~/venvs/llm' (torch 2.4.0+cu121)": one of the peer's that has what the job's own
// lacks.
std::string other_environment(const Requirement& requirement, const PeerView& peer,
                              const Reason& lack) {
  const std::string framework = lack.subject.substr(0, lack.subject.find('.'));
  for (const PythonEnvironment& other : peer.environments) {
    const FrameworkBuild* build = find_build(other, framework);
    if (build == nullptr || !judge_environment(requirement, peer, other).empty()) continue;
    if (requirement.gpus > 0 && computes_on_devices(framework) && build->backends.empty()) continue;
    // A shell would make the caller's home of a ~.
    const std::string name =
        other.name.find_first_of("~ ") == std::string::npos ? other.name : "'" + other.name + "'";
    return joined({"--environment", name, "(" + framework, build->version + ")"}, " ");
  }
  return "";
}

bool is_older_libc(const std::string& has, const std::string& needed) {
  const Result<Version> one = Version::parse(has);
  const Result<Version> other = Version::parse(needed);
  return one.ok() && other.ok() && one.value() < other.value();
}

Platform platform_of_python(const JobPython& python) {
  return make_platform(python.os->empty() ? "linux" : *python.os, python.arch);
}

bool is_for_other_platform(const JobPython& python, const HostFacts& host) {
  return !python.arch.empty() && !satisfies(host, platform_of_python(python));
}

// Why the job's own cannot come to a peer that does not have it.
std::optional<Reason> cannot_travel(const JobPython& python, const PeerView& peer) {
  const auto because = [&](ReasonCode code, const std::string& what, const std::string& asked,
                           const std::string& has) {
    return Reason{
        .code = code,
        .text = in_environment(python.environment) + " " + what,
        .subject = "environment",
        .asked = asked,
        .has = has,
        .remedies = {{"you pass --environment with one of its environments, or --environment none",
                      "", 20}}};
  };
  if (is_for_other_platform(python, peer.host))
    return because(ReasonCode::environment_architecture,
                   "is built for " + to_string(platform_of_python(python)) +
                       ", but the machine is " + to_string(platform_of(peer.host)),
                   python.arch, peer.host.arch);
  if (!python.travels)
    return because(ReasonCode::environment_stayed,
                   "is not installed there and was not uploaded with the job",
                   python.environment.name, "");
  if (is_older_libc(peer.host.libc, python.libc))
    return because(ReasonCode::environment_libc,
                   "needs glibc " + python.libc + " for " + python.libc_for +
                       ", but the machine has " + peer.host.libc,
                   python.libc, peer.host.libc);
  if (python.has_interpreter || interpreter_for(python, peer.environments) != nullptr)
    return std::nullopt;
  std::set<std::string> versions;
  for (const PythonEnvironment& each : peer.environments)
    if (!each.python.empty()) versions.insert(minor_of(each.python_version));
  const std::string has = joined({versions.begin(), versions.end()}, ", ");
  const std::string minor = minor_of(python.environment.python_version);
  return because(ReasonCode::environment_interpreter,
                 "needs Python " + minor + ", but the machine has " + (has.empty() ? "none" : has),
                 minor, has);
}

std::vector<Reason> judge_own_python(const Requirement& requirement, const PeerView& peer,
                                     Placement& placement) {
  const JobPython& python = *requirement.python;
  // Another platform's framework builds are not worth explaining.
  if (is_for_other_platform(python, peer.host) && !has_python(peer, python))
    return {*cannot_travel(python, peer)};
  std::vector<Reason> reasons = judge_environment(requirement, peer, python.environment);
  for (Reason& reason : reasons) {
    if (reason.code == ReasonCode::framework_missing)
      reason.text = reason.text.substr(0, reason.text.find('(') + 1) +
                    in_environment(python.environment) + ", active at submission)";
    const std::string other = other_environment(requirement, peer, reason);
    if (!other.empty()) {
      reason.text += ": " + other;
      reason.remedies = {{"you pass " + other}};
    } else if (requirement.frameworks.empty() && reason.code != ReasonCode::framework_driver &&
               reason.code != ReasonCode::framework_architecture) {
      reason.text += " (pass --environment none to run without it)";
    }
  }
  if (peer.id == python.peer) return reasons;
  if (const PythonEnvironment* same = same_as(python, peer.environments))
    placement.environment = static_cast<std::size_t>(same - peer.environments.data());
  else if (auto reason = cannot_travel(python, peer); reason && reasons.empty())
    reasons.push_back(std::move(*reason));
  return reasons;
}

}  // namespace

std::string find_obstacle(const ToolEnvironment& tools, const HostFacts& host) {
  if (!satisfies(host, tools.platform)) return "it is built for " + to_string(tools.platform);
  return is_older_libc(host.libc, tools.libc) ? "it needs glibc " + tools.libc : "";
}

void choose_environment(const Requirement& requirement, const PeerView& peer, Placement& placement,
                        std::vector<Reason>& reasons) {
  if (!requirement.wants_environment() && !requirement.python) return;
  // The client checks the frameworks of a locked environment against the lock file.
  const std::vector<Reason> lacks =
      requirement.python    ? judge_own_python(requirement, peer, placement)
      : *requirement.locked ? std::vector<Reason>()
                            : judge_environments(requirement, peer, placement);
  reasons.insert(reasons.end(), lacks.begin(), lacks.end());
  for (const FrameworkWish& wish : requirement.frameworks) {
    if (wish.backend && !usable_device(peer, *wish.backend)) {
      reasons.push_back(no_device(requirement, wish, peer));
    }
  }
}

const PythonEnvironment* environment_of(const Requirement& requirement, const PeerView& peer,
                                        const Placement& placement) {
  if (requirement.python) return &requirement.python->environment;
  return placement.environment ? &peer.environments[*placement.environment] : nullptr;
}

std::optional<AcceleratorKind> kind_for_environment(const Requirement& requirement,
                                                    const PeerView& peer,
                                                    const Placement& placement) {
  const PythonEnvironment* environment = environment_of(requirement, peer, placement);
  if (environment == nullptr) return std::nullopt;
  std::set<AcceleratorKind> kinds = kinds_offered(requirement, peer);
  const std::size_t useless = std::erase_if(kinds, [&](AcceleratorKind kind) {
    return cannot_drive(requirement, *environment, kind).has_value();
  });
  return useless == 0 || kinds.empty() ? std::nullopt : std::optional(*kinds.begin());
}

}  // namespace gpl
