#include "gpl/client/job_platform.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "client/environments/locked_python.h"
#include "client/environments/python_files.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/probe/elf_file.h"

namespace gpl::client {
namespace {

/// Returns the local file that becomes `path` in the job's directory, or "".
std::string source_of_staged(const SubmissionRequest& request, const std::string& path) {
  const std::string relative = std::filesystem::path(path).lexically_normal();
  for (const DataWish& wish : request.data)
    if (relative == wish.name || relative.starts_with(wish.name + "/"))
      return wish.job.empty() ? wish.path + relative.substr(wish.name.size()) : "";
  // A link to a system program, or a part of the Python environment, is the worker's own.
  std::error_code error;
  std::string real = std::filesystem::canonical(request.source + "/" + relative, error);
  if (error ||
      !path_inside(std::string(ancestor_of(request.source, project_levels(request.job.spec))),
                   real) ||
      (request.python && path_inside(request.python->environment.root, real)))
    return "";
  return real;
}

/// Returns how closely `other` replaces `own`: 2 for equal versions of all packages, 1 if it has
/// all of the frameworks, and otherwise 0.
int python_similarity(const PythonEnvironment& own, const PythonEnvironment& other) {
  if (other.python.empty()) return 0;
  if (own.packages == other.packages) return 2;
  const auto is_there = [&](const auto& entry) { return other.frameworks.contains(entry.first); };
  return !own.frameworks.empty() && std::ranges::all_of(own.frameworks, is_there) ? 1 : 0;
}

/// Requires that `other` has all frameworks of `own`.
std::string format_other_frameworks(const PythonEnvironment& own, const PythonEnvironment& other) {
  std::vector<std::string> differences;
  for (const auto& [name, build] : own.frameworks)
    if (const std::string& version = other.frameworks.at(name).version; version != build.version)
      differences.push_back(joined({name, version, "instead of", build.version}, " "));
  return differences.empty() ? "the same frameworks" : in_words(differences);
}

/// `.venv/bin/python` becomes `python`, which the other environment provides.
std::vector<std::string> without_environment_path(const SubmissionRequest& request) {
  std::vector<std::string> command = request.job.spec.command;
  const auto program = (std::filesystem::path(request.source) / command.front()).lexically_normal();
  if (program.parent_path() == request.python->environment.root + "/bin" ||
      program.filename() == "uv")
    command.front() = program.filename();
  return command;
}

std::string format_suggestion(const SubmissionRequest& request,
                              const std::vector<std::string>& options,
                              const std::vector<std::string>& command) {
  if (request.invocation.empty()) return " pass " + shell_words(options);
  return "\n  " + shell_words(request.invocation) + " " + shell_words(options) + " -- " +
         shell_words(command);
}

bool would_accept(Session& session, Requirement requirement, const std::string& environment) {
  requirement.python = {};
  requirement.environment = environment;
  const auto response =
      session.ask_for<wire::Explained>(wire::AskExplanation{std::nullopt, requirement});
  return response.ok() && response.value().explanation.verdict != Verdict::never;
}

std::string suggest_worker_environment(Session& session, const SubmissionRequest& request) {
  const auto status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return "";
  std::vector<std::string> command = without_environment_path(request);
  if (command.size() > 2 && command[0] == "uv" && command[1] == "run") return "";
  for (const int similarity : {2, 1})
    for (const wire::PeerSummary& peer : status.value().peers)
      for (const PythonEnvironment& other : peer.view.environments) {
        if (python_similarity(request.python->environment, other) != similarity) continue;
        // Another machine may have a different environment of the same name.
        Requirement there = request.job.requirement;
        std::vector<std::string> options = {"--environment", other.name};
        if (there.on.empty() && !is_gang(request.job))
          options.insert(options.end(), {"--on", there.on = peer.view.name});
        // A path that exists here would name the local environment.
        const bool is_shadowed =
            other.name.starts_with('/') && ::access(other.name.c_str(), F_OK) == 0;
        if (is_shadowed || (!there.on.empty() && !is_meant(there.on, peer.view)) ||
            !would_accept(session, there, other.name))
          continue;
        return "\n" + peer.view.name + " has an environment with " +
               (similarity == 2 ? "the same package versions"
                                : format_other_frameworks(request.python->environment, other)) +
               ". To use it:" + format_suggestion(request, options, command);
      }
  return "";
}

std::string suggest_uv(Session& session, SubmissionRequest request) {
  std::vector<std::string> command = without_environment_path(request);
  const bool uses_uv = command.front() == "uv";
  if (request.job.spec.calls || (uses_uv && std::ranges::count(command, "run") == 0)) return "";
  // The worker need not have the frameworks, only the kind of GPU that they imply.
  std::vector<std::string> options = {"--environment", "none"};
  Requirement& needs = request.job.requirement;
  for (const FrameworkWish& wish : std::exchange(needs.frameworks, {})) {
    if (!wish.backend || needs.kind || needs.gpus == 0) continue;
    needs.kind = wish.backend;
    options.insert(options.end(), {"--gpu", std::string(name_of(*wish.backend))});
  }
  for (auto at = request.invocation.begin(); request.invocation.end() - at > 1;)
    at = *at == "--framework" || *at == "--integration" ? request.invocation.erase(at, at + 2)
                                                        : at + 1;
  if (!would_accept(session, needs, "")) return "";

  const auto has_file = [&](const char* name) {
    return ::access((request.source + "/" + name).c_str(), R_OK) == 0;
  };
  const PythonEnvironment& own = request.python->environment;
  std::string text = "\nto install the packages with uv, which the worker must have:";
  // --isolated keeps the environment out of the job's output files.
  if (uses_uv) {
    std::erase_if(command,
                  [](const auto& word) { return word == "--isolated" || word == "--no-sync"; });
    command.insert(std::ranges::find(command, "run") + 1, "--isolated");
  } else if (has_file("uv.lock") && has_file("pyproject.toml")) {
    command.insert(command.begin(), {"uv", "run", "--isolated", "--locked"});
  } else {
    command.insert(command.begin(),
                   {"uv", "run", "--no-project", "--python", minor_of(own.python_version),
                    "--with-requirements", "requirements.txt"});
    if (!has_file("requirements.txt"))
      text += "\n  uv pip list --format freeze --exclude-editable --python " +
              shell_words({own.root}) + " > requirements.txt";
  }
  if (request.invocation.empty())
    return text + "\n  pass " + shell_words(options) +
           ", and change the command to: " + shell_words(command);
  return text + format_suggestion(request, options, command);
}

}  // namespace

void detect_platform(SubmissionRequest& request) {
  Requirement& requirement = request.job.requirement;
  *requirement.built_for = {};
  const JobSpec& spec = request.job.spec;
  if (spec.staging == StagingMode::none || spec.calls || spec.command.empty()) return;
  if (*requirement.guard_id != 0) return;  // This machine may have an emulator.
  const bool has_image = *requirement.image && (*requirement.image)->is_staged;
  const std::string path =
      has_image ? std::string(ContainerImage::staged_path) : spec.command.front();
  if (path.starts_with('/') || path.find('/') == std::string::npos) return;
  const std::string source = source_of_staged(request, path);
  if (std::error_code error; !std::filesystem::is_regular_file(source, error)) return;
  const posix::Fd file(::open(source.c_str(), O_RDONLY | O_CLOEXEC));
  if (auto platform = platform_of_executable(
          posix::read_bytes(file.get(), executable_header_bytes).value_or("")))
    *requirement.built_for = std::move(*platform);
  // --platform linux leaves the architecture to the program.
  if (Boxed<Platform>& typed = *requirement.platform; typed && *requirement.built_for &&
                                                      typed->arch.empty() &&
                                                      typed->os == (*requirement.built_for)->os)
    typed = {};
}

Status prefer_suitable_gpus(Session& session, SubmissionRequest& request, const Voice& voice) {
  Requirement& requirement = request.job.requirement;
  const std::string& program = request.job.spec.command.front();
  std::optional<FrameworkBuild> code;
  if (*requirement.gpu_code && request.skips_directory) code = **requirement.gpu_code;
  *requirement.gpu_code = {};
  if (requirement.gpus == 0 || !*requirement.checks_builds || !*requirement.built_for)
    return success();
  if (!request.skips_directory)
    code = probe::ElfFile(source_of_staged(request, program)).cuda_build();
  if (!code) return success();
  *requirement.gpu_code = *code;
  const auto said =
      session.ask_for<wire::Explained>(wire::AskExplanation{std::nullopt, requirement});
  if (!said.ok()) return said.error();
  if (for_nodes(said.value().explanation, least_peers(request.job.shape)).verdict != Verdict::never)
    return success();
  *requirement.gpu_code = {};
  for (const PeerAnswer& peer : said.value().explanation.peers)
    for (const Reason& reason : peer.fit.reasons)
      if (reason.subject == "program") {
        voice.say("warning: no GPU suits " + printable(program) +
                  ", so it may fail: " + reason.text);
        return success();
      }
  return success();
}

std::string suggest_other_python(Session& session, const SubmissionRequest& request,
                                 const Explanation& refusal) {
  if (!request.python || std::ranges::none_of(refusal.peers, cannot_receive_python)) return "";
  if (*request.job.requirement.built_for)
    return "\nif the program does not need Python:" +
           format_suggestion(request, {"--environment", "none"}, request.job.spec.command);
  return suggest_worker_environment(session, request) + suggest_uv(session, request);
}

}  // namespace gpl::client
