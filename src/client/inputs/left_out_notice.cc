// The line that names the files that a job does not get.
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/project_notes.h"
#include "gpl/core/job_paths.h"
#include "gpl/probe/glob.h"

namespace gpl::client {
namespace {

bool is_cache_or_environment(const std::string& source, const artifact::Ignored& item) {
  static const std::vector<std::string_view> names = split(
      "__pycache__ *.pyc *.egg-info .eggs .cache .*_cache .ipynb_checkpoints .hypothesis .coverage "
      ".tox .nox "
      ".venv .pixi .direnv node_modules .DS_Store .idea .vscode *.swp *~ *.o .gitignore .gplignore "
      ".gpl.toml *.gpl-*",
      ' ');
  // pixi's own .gitignore ignores the entries of that directory one by one.
  if (("/" + item.path).find("/.pixi/") != std::string::npos) return true;
  const std::string name = item.path.substr(item.path.rfind('/') + 1);
  if (std::ranges::any_of(names, [&](std::string_view glob) { return probe::matches(glob, name); }))
    return true;
  const std::string path = source + "/" + relative_path(item.path);
  return item.is_folder &&
         std::ranges::any_of(
             std::array{"/CACHEDIR.TAG", "/pyvenv.cfg", "/conda-meta"},
             [&](const char* mark) { return ::access((path + mark).c_str(), F_OK) == 0; });
}

/// Several ignored files of a directory take one flag, unless that would send more.
std::vector<std::string> paths_to_stage(const std::filesystem::path& source,
                                        const std::vector<const artifact::Ignored*>& items,
                                        const std::vector<artifact::Ignored>& all) {
  std::map<std::string_view, int> counts;
  for (const artifact::Ignored* item : items) ++counts[ancestor_of(item->path, 1)];
  for (const artifact::Ignored& item : all)
    if (std::error_code gone; item.rule == artifact::Ignored::decrypted ||
                              is_symlink(source / relative_path(item.path), gone) ||
                              (item.is_folder && !item.path.ends_with("__pycache__")))
      for (std::string_view above = item.path; !above.empty();)
        counts.erase(above = ancestor_of(above, 1));
  std::set<std::string> paths;
  for (const artifact::Ignored* item : items) {
    const std::string_view parent = ancestor_of(item->path, 1);
    paths.insert(relative_path(
        counts[parent] > 1 && !split_level(parent).rest.empty() ? parent : item->path));
  }
  return {paths.begin(), paths.end()};
}

}  // namespace

void announce_left_out(const SubmissionRequest& request, const artifact::Selection& selection,
                       const Voice& voice) {
  constexpr std::size_t max_named = 8;
  const JobDescription& job = request.job;
  if (voice.is_quiet() || request.skips_directory || job.spec.staging == StagingMode::none) return;
  const artifact::PathPatterns outputs(job.spec.outputs);
  // These reach the job in another way.
  std::set<std::string> data;
  std::set<std::string> packages;
  for (const DataWish& wish : request.data)
    if (wish.job.empty()) data.insert(staged_path_of(request.source, wish.path));
  if (*job.line_use == LineUse::file)
    for (const std::string& path : job.spec.stage) data.emplace(ancestor_of(stored_path(path), 1));
  if (request.python)
    for (const std::string& path : request.python->sources)
      packages.insert(stored_path_at(request.source, path));
  if (request.tools) packages.insert(stored_path_at(request.source, request.tools->root));
  std::vector<const artifact::Ignored*> items;
  std::vector<std::string> names;
  for (const artifact::Ignored& item : selection.ignored) {
    const auto is_inside = [&](const std::string& path) {
      return (path + "/").starts_with(item.path + "/");
    };
    // A .gplignore has no other purpose than to keep files from jobs.
    if (item.rule.find(".gplignore") != std::string::npos ||
        is_cache_or_environment(request.source, item) || data.contains(item.path) ||
        std::ranges::any_of(packages, is_inside) ||
        std::ranges::count(outputs.literal_paths(), relative_path(item.path)) > 0 ||
        (job.checkpoint && !*job.checkpoint->is_pattern &&
         artifact::covers(*job.checkpoint, item.path)))
      continue;
    items.push_back(&item);
    names.push_back(relative_path(item.path) + (item.is_folder ? "/" : "") +
                    (item.rule == artifact::Ignored::decrypted ? " (which git may decrypt)" : ""));
  }
  const std::string state = names.empty() ? "" : artifact::digest_of(joined(names, "\n")).hex();
  if (read_note(request.source, "left out") == state) return;
  write_note(request.source, "left out", state);
  if (names.empty()) return;
  const std::vector<std::string> paths = paths_to_stage(request.source, items, selection.ignored);
  std::vector<std::string> flags;
  for (std::size_t i = 0; i < std::min(paths.size(), max_named); ++i)
    flags.insert(flags.end(),
                 {"--stage",
                  (paths[i].starts_with('-') || paths[i].starts_with('~') ? "./" : "") + paths[i]});
  if (names.size() > max_named) {
    names[max_named] = "and " + std::to_string(names.size() - max_named) + " more (see --dry-run)";
    names.resize(max_named + 1);
  }
  voice.say("not sent to the job: " + printable(joined(names, ", ")) + ". To send " +
            (paths.size() > max_named ? "the first ones"
             : items.size() == 1      ? "it"
                                      : "them") +
            ", add " + printable(shell_words(flags)));
}

}  // namespace gpl::client
