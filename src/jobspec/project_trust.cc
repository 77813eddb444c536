// Decides which settings of a project file need the user's permission. The files that are
// uploaded in the end are judged by client::check_uploads.
#include <algorithm>
#include <filesystem>
#include <set>

#include "gpl/cli/session.h"
#include "gpl/cli/user_files.h"
#include "gpl/client/project_notes.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/env_file.h"
#include "gpl/jobspec/project_defaults.h"
#include "jobspec/option_values.h"
#include "jobspec/project_settings.h"

namespace gpl::jobspec {
namespace {

struct Permission {
  std::string key;
  std::string value;  ///< as ProjectTrust records it
  std::string text;   ///< for the user
};

/// Collects the permissions that a project needs and does not have.
class PermissionCheck {
 public:
  PermissionCheck(const Project& project, const config::ProjectTrust& trust)
      : root_(project.root), trust_(trust) {
    for (const ProjectSetting& setting : project.settings) check(setting);
  }
  const std::vector<Permission>& missing() const { return missing_; }

 private:
  void check(const ProjectSetting& setting) {
    const std::string name = setting.name();
    const std::string& value = setting.value;
    if (value.empty()) return;
    if (name == "peers") return need(setting, "connects to", value);
    if (name == "on") return need(setting, "sends jobs to", value);
    if (name == "exclude") return need(setting, "keeps jobs from", value);
    if (name == "secret") return need(setting, "copies your variable", value);
    if (name == "notify") return need(setting, "runs the command", value);
    if (name == "forward") return need(setting, "opens the local port", value);
    if (name == "env") return check_variable(setting, value);
    if (name == "env-file") return check_env_file(setting);
    if (name == "output-dir") return check_tree(setting, value);
    if (name == "data") {
      const Result<client::DataWish> wish = client::parse_data(value);
      if (!wish.ok()) return;  // it is refused later
      return wish.value().job.empty() ? check_tree(setting, wish.value().path)
                                      : need(setting, "copies the job output", value);
    }
    if (name == "environment" && !lock_file_in(value).empty())
      check_path(setting, lock_file_in(value));
    // A download follows the links that a pattern of --out names.
    else if (setting.option->type == JobOption::Type::path || name == "environment" ||
             name == "out")
      check_path(setting, cli::expand_home(value));
  }

  void need(const ProjectSetting& setting, const std::string& effect, const std::string& value) {
    const std::string key = key_of(setting.name());
    if (!trust_.allows(key, value))
      missing_.push_back(
          {key, value, setting.location + ": " + key + " " + effect + " " + printable(value)});
  }

  /// Resolves links. A path that cannot be resolved counts as outside of the project.
  bool is_outside(const std::filesystem::path& path, std::string& real) const {
    std::error_code error;
    real = std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
    if (error) real = path;
    return error || !(real + "/").starts_with(root_ + "/");
  }

  /// Returns true if the path is inside the project.
  bool check_path(const ProjectSetting& setting, const std::string& path) {
    std::string real;
    if (!is_outside(path, real)) return true;
    need(setting, "names a path outside the project:", real);
    return false;
  }

  /// --data and --output-dir follow the links below the path, and one permission covers them all.
  void check_tree(const ProjectSetting& setting, const std::string& path) {
    if (!check_path(setting, path) || trust_.allows(key_of(setting.name()), path)) return;
    std::set<std::string> seen;
    for (std::vector<std::string> pending = {path}; !pending.empty();) {
      std::error_code error;
      std::filesystem::recursive_directory_iterator entry(
          pending.back(), std::filesystem::directory_options::skip_permission_denied, error);
      pending.pop_back();
      if (error) continue;  // it is not a directory
      bool leads_outside = false;
      for (std::string real; !leads_outside && entry != end(entry); entry.increment(error)) {
        if (!entry->is_symlink(error)) continue;
        leads_outside = is_outside(entry->path(), real);
        // A write would create the missing target of a link, wherever that is.
        if (std::error_code missing; setting.name() == "output-dir" && !entry->exists(missing))
          leads_outside = true;
        if (seen.insert(real).second) pending.push_back(real);
      }
      if (leads_outside || error)
        return need(setting, "follows links out of the project, from", path);
    }
  }

  void check_variable(const ProjectSetting& setting, const std::string& entry) {
    if (entry.find('=') == std::string::npos) return need(setting, "copies your variable", entry);
    TextCursor text(entry);
    if (!text.take("PYTHONPATH=")) return;
    // These directories are uploaded.
    for (const std::string_view directory : split(text.rest(), ':'))
      if (!directory.empty()) check_path(setting, std::string(directory));
  }

  void check_env_file(const ProjectSetting& setting) {
    if (!check_path(setting, setting.value)) return;
    // A pipe cannot be read twice.
    if (std::error_code error; std::filesystem::is_fifo(setting.value, error)) return;
    if (const auto entries = read_env_file(setting.value); entries.ok())
      for (const std::string& entry : entries.value()) check_variable(setting, entry);
  }

  const std::string& root_;
  const config::ProjectTrust& trust_;
  std::vector<Permission> missing_;
};

}  // namespace

Status require_trust(const Project& project) {
  if (project.settings.empty()) return success();
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  const config::ProjectTrust trust(folders.value(), project.root);
  const PermissionCheck check(project, trust);
  if (check.missing().empty()) return success();
  std::string message = "these defaults of the project need your permission:\n";
  for (const Permission& permission : check.missing()) message += "  " + permission.text + "\n";
  return Error{Code::invalid, message +
                                  "Run 'gpl run --trust-project' to allow them, or pass "
                                  "--no-default KEY to ignore one"};
}

Status trust_project(const client::Voice& voice) {
  const Result<Project> project = read_project();
  if (!project.ok()) return project.error();
  const Result<std::string> here = cli::current_folder();
  if (!here.ok()) return here.error();
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  config::ProjectTrust trust(folders.value(), project.value().root);
  const PermissionCheck check(project.value(), trust);
  for (const Permission& permission : check.missing()) {
    if (Status saved = trust.allow(permission.key, permission.value); !saved.ok()) return saved;
    voice.say("allowed " + permission.text);
  }
  client::SubmissionRequest request;
  request.source = here.value();
  for (const ProjectSetting& setting : project.value().settings)
    if (setting.name() == "environment") {
      request.consent.environment = request.job.requirement.environment = setting.value;
      request.consent.environment_namer = client::UploadConsent::Namer::project;
    }
  const Result<bool> has_uploads = client::allow_uploads(std::move(request), voice);
  if (!has_uploads.ok()) return has_uploads.error();
  if (has_uploads.value() || !check.missing().empty()) return success();
  if (project.value().root.empty() && !artifact::work_tree_above(here.value()))
    return Error{Code::invalid,
                 "--trust-project: found no .gpl.toml, and no pyproject.toml with [tool.gpl]"};
  voice.say("the project needs no further permission");
  return success();
}

void announce_labels(const Project& project) {
  std::vector<std::string> labels;
  for (const ProjectSetting& setting : project.settings)
    if (setting.name() == "label") labels.push_back(setting.value);
  if (labels.empty()) return;
  client::say_once(project.root,
                   {"the project's label sends jobs only to machines with " + in_words(labels) +
                    ". To ignore it, pass --no-default label"},
                   client::Voice(false));
}

void announce_job_file(const JobRequest& request, const std::string& file) {
  const std::vector<std::string_view> inputs = split(
      "data stage image environment each-line each-file grid-file launcher env env-file secret",
      ' ');
  Project job;
  for (const OptionOrigin& each : request.origins) {
    if (each.origin != file || std::ranges::count(inputs, each.option) == 0) continue;
    const auto option = std::ranges::find_if(
        job_options, [&](const JobOption& known) { return known.row.name == each.option; });
    job.settings.push_back({&*option, cli::expand_home(each.value), file});
  }
  const Result<std::string> here = cli::current_folder();
  if (job.settings.empty() || !here.ok()) return;
  job.root = client::project_top(here.value());
  const config::ProjectTrust trust(config::user_folders().value_or({}), job.root);
  const PermissionCheck check(job, trust);
  std::vector<std::string> lines;
  lines.reserve(check.missing().size());
  for (const Permission& permission : check.missing()) lines.push_back(permission.text);
  client::say_once(job.root, lines, client::Voice(false));
}

}  // namespace gpl::jobspec
