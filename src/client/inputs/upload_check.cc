#include "gpl/client/upload_check.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "client/environments/python_files.h"
#include "gpl/artifact/upload_gate.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/project_notes.h"
#include "gpl/config/project_file.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/locked_environment.h"
#include "gpl/probe/pixi_project.h"

namespace gpl::client {
namespace {

/// The key of these permissions in the file trusted-projects.
constexpr const char* upload_permission = "upload";

std::string project_file_directory() {
  const auto file = config::find_project_file();
  return file.ok() && file.value() ? file.value()->root : "";
}

std::string project_top_with(const std::string& source, const std::string& file_directory) {
  if (const auto top = artifact::work_tree_above(source); top && !is_home_or_root(*top))
    return top->substr(0, top->size() - 1);
  return file_directory.empty() ? source : file_directory;
}

/// Describes the origins of one submission to the gate, and reports the result.
class UploadCheck {
 public:
  UploadCheck(const SubmissionRequest& request, const std::string& temp_directory,
              const std::string& file_directory = project_file_directory())
      : request_(request),
        source_(request.source),
        temp_directory_(temp_directory),
        top_(project_top_with(request.source, file_directory)),
        trust_(config::user_folders().value_or({}), file_directory.empty() ? top_ : file_directory),
        gate_(top_, {temp_directory, request.git_folder}) {}

  void check_tree(const std::vector<artifact::Entry>& entries) {
    const JobSpec& spec = request_.job.spec;
    if (!request_.skips_directory) {
      for (const std::string& path : spec.stage) gate_.check_path(named("stage", path));
      // A rerun reads the batch script again.
      if (*spec.batch)
        gate_.check_path(namer_of(spec.command.front()) == Namer::earlier_job
                             ? named("", spec.command.front())
                             : Origin{source_ / spec.command.front(), Trust::typed});
    }
    Origins origins = {{"", {source_, Trust::found}}};
    for (std::size_t level = 1; level <= depth_of(layout_of(spec).directory); ++level)
      origins[stored_path(level, "")] = {std::string(ancestor_of(source_.native(), level)) + "/",
                                         Trust::found};
    for (const std::string& path : spec.stage)
      if (const std::string stored = staged_path_of(source_, path);
          !split_level(stored).rest.empty() && !request_.skips_directory)
        origins[stored] = named("stage", path);
    for (const DataWish& module : request_.modules)
      origins[module.name] = {source_ / module.path, Trust::found};
    if (request_.python) add_declared(".gpl/sources/", request_.python->sources, origins);
    for (const auto& [name, value] : spec.env)
      if (name == "PYTHONPATH")
        for (std::size_t number = 0; const std::string_view entry : split(value, ':'))
          origins[".gpl/path/" + std::to_string(++number)] =
              named("env env_file", std::string(entry));
    for (const DataWish& wish : request_.data) {
      // It replaces everything below its name.
      std::erase_if(origins,
                    [&](const auto& each) { return each.first.starts_with(wish.name + "/"); });
      origins[wish.name] =
          wish.job.empty() ? named("data image", wish.path) : Origin{temp_directory_, Trust::found};
    }
    gate_.check_tree(entries, origins);
  }

  /// The names are those of `python_files`.
  void check_python(const std::vector<artifact::Entry>& entries) {
    if (entries.empty() || !request_.python) return;
    Origins origins = {{"", environment_origin()}};
    if (!request_.python->interpreter.empty())
      origins["interpreter"] = declared_by_environment(request_.python->interpreter);
    add_declared("sites/", request_.python->sites, origins);
    add_declared("sources/", request_.python->sources, origins);
    gate_.check_tree(entries, origins);
  }

  void check_activation() {
    const Requirement& needs = request_.job.requirement;
    const auto check = [&](const std::string& directory, const std::string& name) {
      if (const auto pixi = probe::read_pixi_environment(directory, name))
        for (const std::string& script : pixi->scripts)
          gate_.check_path(script_origin(script, pixi->manifest));
    };
    if (needs.python && !needs.python->activation->empty())
      check(source_, std::filesystem::path(needs.python->environment.root).filename());
    if (const LockedEnvironment* locked = needs.locked->get(); locked && uses_pixi(*locked))
      check(source_ / project_prefix(*locked), pixi_environment_name(*locked));
  }

  Status conclude(const Voice& voice) {
    std::vector<std::string> notices;
    for (const auto& [path, link] : gate_.notable())
      notices.push_back("a link that git tracks uploads " + describe(path, link));
    say_once(top_, notices, voice);
    if (request_.consent.trusts_project) {
      const Result<bool> allowed = allow(gate_.refused(), voice);
      return allowed.ok() ? accept() : Status(allowed.error());
    }
    std::vector<std::string> paths;
    std::string message = "these uploads from outside the project need your permission:\n";
    for (const auto& [path, cause] : gate_.refused()) {
      if (trust_.allows(upload_permission, path)) continue;
      paths.push_back(path);
      message += "  " + printable(describe(path, cause)) + "\n";
    }
    if (paths.empty()) return accept();
    record_refusal(top_, paths);
    return Error{Code::invalid,
                 message +
                     "The repository or a job may have chosen them. Run 'gpl run --trust-project' "
                     "to allow them, or remove what leads there"};
  }

  Result<bool> allow_with_last_refusal(const Voice& voice) {
    artifact::UploadGate::Exits exits = gate_.refused();
    // After a refusal, the user has agreed only to the paths that it listed.
    artifact::UploadGate::Exits listed;
    for (const std::string& path : take_refusal(top_)) listed.emplace(path, exits[path]);
    return allow(listed.empty() ? exits : listed, voice);
  }

 private:
  using Origin = artifact::UploadOrigin;
  using Origins = artifact::UploadGate::Origins;
  using Trust = Origin::Trust;
  using Namer = UploadConsent::Namer;

  Status accept() const {
    for (const auto& [link, target] : gate_.accepted()) record_accepted_link(top_, link, target);
    return success();
  }

  Namer namer_of(const std::string& path) const {
    const auto found = request_.consent.paths.find(source_ / path);
    return found == request_.consent.paths.end() ? Namer::nobody : found->second;
  }

  /// Whether the user has allowed this value for one of these keys of the project file.
  bool is_permitted(std::string_view keys, const std::string& path) const {
    std::error_code missing;
    const std::string real = std::filesystem::canonical(source_ / path, missing);
    return std::ranges::any_of(split(keys, ' '), [&](std::string_view key) {
      return trust_.allows(std::string(key), path) || trust_.allows(std::string(key), real);
    });
  }

  Origin named(std::string_view keys, const std::string& path) const {
    if (is_permitted(keys, path)) return {source_ / path, Trust::permitted};
    Origin origin{source_ / path, Trust::found};
    switch (namer_of(path)) {
      case Namer::user:
        origin.trust = Trust::typed;
        break;
      case Namer::project:
        origin.trust = Trust::project;
        break;
      case Namer::earlier_job:
        origin.is_accepted = [top = top_](const std::string& link, const std::string& target) {
          return is_accepted_link(top, link, target);
        };
        break;
      case Namer::nobody:
        break;
    }
    return origin;
  }

  Origin script_origin(const std::filesystem::path& script,
                       const std::filesystem::path& manifest) const {
    Origin origin{script, Trust::found};
    // A job of a repository could have returned even an untracked manifest.
    if (path_inside(top_, manifest) && artifact::is_work_tree(AT_FDCWD, top_ + "/"))
      origin.trust = Trust::project;
    else if (!path_inside(manifest.parent_path(), script.lexically_normal()))
      origin.declared_by.push_back(manifest);
    return origin;
  }

  /// The environment's root is a real path, so this finds what in the project could have led there.
  Origin environment_origin() const {
    const UploadConsent& consent = request_.consent;
    Origin origin{request_.python->environment.root, Trust::found};
    const auto is_root = [&](const std::filesystem::path& path) {
      std::error_code missing;
      return std::filesystem::equivalent(path, origin.path, missing);
    };
    const probe::EnvironmentSearch search = probe::own_environment_search();
    if (path_inside(top_, origin.path) || consent.environment_namer == Namer::user ||
        is_root(search.virtual_env) || is_root(search.conda_prefix) ||
        is_permitted("environment", origin.path))
      return origin;
    if (consent.environment_namer == Namer::project) {
      if (!is_permitted("environment", consent.environment)) origin.trust = Trust::project;
      return origin;
    }
    if (!consent.environment.empty()) origin.declared_by.push_back(source_ / consent.environment);
    const char* of_uv = std::getenv("UV_PROJECT_ENVIRONMENT");
    for (std::filesystem::path at = source_; at.has_relative_path(); at = at.parent_path()) {
      for (const char* name : {".venv", of_uv})
        if (std::error_code missing;
            name != nullptr &&
            (is_root(at / name) || (name == of_uv && exists(at / name, missing))))
          origin.declared_by.push_back(at / name);
      origin.declared_by.push_back(at / ".pixi/envs");
      std::error_code error;
      for (std::filesystem::directory_iterator each(at / ".pixi/envs", error); each != end(each);
           each.increment(error))
        origin.declared_by.push_back(each->path());
    }
    return origin;
  }

  /// pyvenv.cfg, .pth files and the metadata of editable installs name further directories.
  Origin declared_by_environment(const std::string& path) const {
    Origin origin = environment_origin();
    const std::filesystem::path root = std::exchange(origin.path, path);
    for (const char* name : {"pyvenv.cfg", "bin/python3", "bin/python", "bin/pypy3",
                             "Lib/site-packages", "lib", "lib64", "local/lib"})
      origin.declared_by.push_back(root / name);
    std::ranges::copy(request_.python->sites, std::back_inserter(origin.declared_by));
    return origin;
  }

  void add_declared(const std::string& prefix, const std::vector<std::string>& paths,
                    Origins& origins) const {
    for (std::size_t i = 0; i < paths.size(); ++i)
      origins[prefix + std::to_string(i)] = declared_by_environment(paths[i]);
  }

  std::string describe(const std::string& path, const std::string& cause) const {
    if (cause.empty()) return path;
    return path + " (through " +
           (cause.starts_with(top_ + "/") ? cause.substr(top_.size() + 1) : cause) + ")";
  }

  Result<bool> allow(const artifact::UploadGate::Exits& exits, const Voice& voice) {
    bool has_allowed = false;
    for (const auto& [path, cause] : exits) {
      if (trust_.allows(upload_permission, path)) continue;
      if (Status saved = trust_.allow(upload_permission, path); !saved.ok()) return saved.error();
      voice.say("allowed the upload of " + describe(path, cause));
      has_allowed = true;
    }
    return has_allowed;
  }

  const SubmissionRequest& request_;
  std::filesystem::path source_;
  std::string temp_directory_;
  std::string top_;
  config::ProjectTrust trust_;
  artifact::UploadGate gate_;
};

}  // namespace

std::string project_top(const std::string& source) {
  return project_top_with(source, project_file_directory());
}

Status check_uploads(const SubmissionRequest& request, const std::vector<artifact::Entry>& tree,
                     const std::vector<artifact::Entry>& python, const std::string& temp_directory,
                     const Voice& voice) {
  if (python.empty() && std::ranges::all_of(tree, &std::string::empty, &artifact::Entry::source))
    return success();
  UploadCheck check(request, temp_directory);
  check.check_tree(tree);
  check.check_python(python);
  return check.conclude(voice);
}

Status check_activation_scripts(const SubmissionRequest& request, const Voice& voice) {
  const Requirement& needs = request.job.requirement;
  if ((!needs.python || needs.python->activation->empty()) &&
      (!*needs.locked || (*needs.locked)->activation.empty()))
    return success();
  UploadCheck check(request, "");
  check.check_activation();
  return check.conclude(voice);
}

Result<bool> allow_uploads(SubmissionRequest request, const Voice& voice) {
  choose_python(request, false, Voice(true));
  const auto temp = attempt::TempFolder::make_at(attempt::TempFolder::plan());
  if (!temp.ok()) return temp.error();
  UploadCheck check(request, temp.value().path());
  check.check_activation();
  // A job reports an environment that cannot be uploaded.
  if (request.python)
    check.check_python(
        python_files(*request.python, request.source, {}, temp.value().path()).value_or({}));
  return check.allow_with_last_refusal(voice);
}

}  // namespace gpl::client
