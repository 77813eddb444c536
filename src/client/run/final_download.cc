// Downloads the results of a job that `gpl run`, `gpl attach` or a Python call has waited for.
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <set>

#include "gpl/artifact/appended_text.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/download_paths.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_words.h"
#include "gpl/client/peer_run.h"
#include "gpl/client/point_directories.h"
#include "gpl/client/tree_changes.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {
namespace {

using PathSet = std::set<std::string>;  ///< in the relative form

/// Returns the paths that tasks or nodes wrote with different content.
PathSet find_contested_paths(const JobFiles& files) {
  std::map<std::string_view, const wire::ResultFile*> first_versions;
  PathSet paths;
  for (const wire::ResultFile& file : files.listed()) {
    const auto [at, is_new] = first_versions.try_emplace(file.path, &file);
    const std::optional<wire::StoredFile>& first = *at->second->stored;
    if (!is_new && !(first && *file.stored && first->content == (*file.stored)->content))
      paths.insert(relative_path(file.path));
  }
  return paths;
}

/// Returns the local files that the job received and then changed or deleted. If the source cannot
/// be listed, every local file counts as received.
PathSet find_changed_inputs(JobFiles& files, const std::string& target) {
  // Also by their real paths, because a worker could reach a file through a link or a parent.
  std::multimap<std::string, const wire::ResultFile*> changed;
  std::error_code error;
  PathSet paths;
  for (const auto* rows : {&files.listed(), &files.removed(), &files.made_directories()})
    for (const wire::ResultFile& file : *rows) {
      const std::string path = artifact::changed_path(file.path);
      const std::filesystem::path local = target + "/" + relative_path(path);
      struct stat status = {};
      const bool exists = ::lstat(local.c_str(), &status) == 0;
      if (!exists && errno != ENOTDIR) continue;
      // A file in the place of a directory, or the reverse, implies a deletion.
      if (!exists || *file.is_removed || (S_ISDIR(status.st_mode) && !file.is_folder) ||
          files.source() == nullptr) {
        paths.insert(relative_path(path));
        continue;
      }
      changed.emplace(path, &file);
      if (const auto parent = std::filesystem::canonical(local.parent_path(), error); !error)
        changed.emplace(stored_path_at(target, (parent / local.filename()).native()), &file);
    }
  if (changed.empty()) return paths;
  for (const wire::ResultFile& input : files.source()->listed())
    for (auto [at, end] = changed.equal_range(input.path); at != end; ++at)
      if (const wire::ResultFile& file = *at->second;
          file.path != input.path || !*file.stored || !*input.stored ||
          (*file.stored)->content != (*input.stored)->content || file.mode != input.mode)
        paths.insert(relative_path(artifact::changed_path(file.path)));
  return paths;
}

void report_changed_inputs(const PathSet& paths, JobId job, const Voice& voice) {
  std::size_t level = 0;
  for (const std::string& path : paths) level = std::max(level, split_level(path).level);
  const std::string pattern = paths.size() == 1 ? pattern_argument(*paths.begin())
                              : level == 0      ? "."
                                                : relative_path(stored_path(level, ""));
  voice.complain(name_of_job(job) + " changed your " + *paths.begin() +
                 (paths.size() > 1 ? " and " + counted(paths.size() - 1, "other path") : "") +
                 " on a machine with the role worker. Such a change is downloaded only if --out "
                 "names it. To accept it now, run: " +
                 shell_words({"gpl", "get", job_argument(job), pattern}));
}

artifact::Sparing final_sparing(JobId job, const Attachment& attachment, const JobFiles& files) {
  artifact::Sparing sparing =
      sparing_for_out(job, job_argument(job), attachment.taken_at, attachment.follows_links,
                      attachment.is_own ? attachment.spec.outputs : std::vector<std::string>(),
                      attachment.typed_outputs, attachment.target_folder);
  for (const auto* rows : {&files.listed(), &files.removed(), &files.made_directories()})
    if (attachment.downloads_changes &&
        std::ranges::any_of(*rows, is_above, &wire::ResultFile::path))
      sparing.parents = {project_levels_above(attachment.target_folder), true, true};
  return sparing;
}

/// `staying` is left out of a download of all changes.
Results download_changes(Session& session, JobFiles& files, JobId job, const Attachment& attachment,
                         const PathSet& staying, bool deletes, const Voice& voice) {
  const JobSpec& spec = attachment.spec;
  const artifact::PathPatterns declared(with_equivalent_patterns(spec.outputs));
  const auto selects = [&](const std::string& path) {
    return attachment.downloads_changes
               ? !staying.contains(path) && !staying.contains(artifact::changed_path(path))
               : declared.matches(artifact::changed_path(path));
  };
  const artifact::Sparing sparing = final_sparing(job, attachment, files);
  if (Status placed =
          PointDirectories(session, job).place(files, attachment.target_folder, selects);
      !placed.ok()) {
    voice.complain("cannot download the job's output files: " + placed.error().message);
    return {.brought = {}, .kept = {}, .complete = false};
  }
  TreeChanges changes(files, attachment.target_folder, sparing, selects, deletes);
  files.set_program(program_of(spec));
  int caught_signal = 0;
  const auto bring = [&](const std::vector<artifact::Entry>& wanted) {
    changes.make_way(wanted);
    Result<artifact::Delivered> brought =
        files.bring(wanted, attachment.target_folder, attachment.on_terminal, sparing);
    caught_signal = files.caught_signal();
    for (const std::string& warning : files.take_warnings()) voice.complain(warning);
    if (attachment.only_looks || caught_signal != 0) return brought;
    if (const Status reported = files.report_use(wire::FileUse::delivered); !reported.ok())
      voice.complain("the files were downloaded, but the peer still lists them as kept: " +
                     reported.error().message);
    return brought;
  };
  std::vector<artifact::Entry> entries = files.entries();
  if (spec.calls)
    std::erase_if(entries, [](const artifact::Entry& entry) { return is_value_path(entry.path); });
  Results results = bring_results(std::move(entries), spec, selects, bring, voice, caught_signal);
  results.caught_signal = caught_signal;
  if (caught_signal != 0 ||
      !changes.finish(results.brought, results.complete && files.lacking().empty(), voice))
    results.complete = false;
  return results;
}

/// Reports each --out that matches no change. Returns false if that leaves the user without a
/// required path, or with only an earlier result. The worker cannot tell the latter, nor judge a
/// path that tasks, nodes or attempts share.
bool check_named_outputs(const Attachment& attachment, const JobFiles& files, JobId job,
                         const Voice& voice) {
  const JobSpec& spec = attachment.spec;
  const auto any_matches = [&](const std::vector<std::string>& patterns) {
    const artifact::PathPatterns spellings(with_equivalent_patterns(patterns));
    const auto matches = [&](const wire::ResultFile& file) {
      return spellings.matches(artifact::changed_path(file.path));
    };
    return std::ranges::any_of(files.listed(), matches) ||
           std::ranges::any_of(files.made_directories(), matches);
  };
  bool is_whole = true;
  for (const std::string& output : attachment.required_outputs) {
    // A placeholder is a wildcard in `outputs`.
    if (!std::ranges::contains(spec.outputs, output) || any_matches({output})) continue;
    const std::string path = relative_path(output);
    struct stat status = {};
    if (::lstat((attachment.target_folder + "/" + path).c_str(), &status) == 0 &&
        (!S_ISREG(status.st_mode) || files.listed().empty() || any_matches(spec.outputs)))
      continue;
    voice.complain(name_of_job(job) + " did not write " + in_quotes(path) + ", which --out names");
    is_whole = false;
  }
  for (const std::string& pattern : attachment.typed_outputs)
    if ((spec.calls || pattern.find_first_of("*?[") != pattern.npos) && !any_matches({pattern}))
      voice.complain("--out '" + relative_path(pattern) + "' matches no new or changed file");
  return is_whole;
}

void report_kept(const Results& results, const RunReport& report, bool are_contested,
                 const std::vector<std::string>* staged, const Voice& voice) {
  const std::string get = "'gpl get " + job_argument(report.job) +
                          (results.needs_follow_links ? " --follow-links" : "") +
                          (are_contested ? " --per-task'" : "'");
  if (results.caught_signal != 0)
    return voice.complain("the download was interrupted. Complete it with " + get);
  if (results.kept.size() == results.withheld.size()) return;
  const std::string text =
      count_kept(results.kept, staged) + (results.kept.size() == 1 ? " was kept" : " were kept") +
      (report.peer.empty() ? "" : " on " + report.peer) + " (" + name_some(results.kept) + ")";
  if (are_contested)
    voice.complain(text + ", because tasks or nodes wrote different versions. Fetch with " + get);
  else
    voice.say(text + ". Fetch with " + get);
}

}  // namespace

Results settle_files(Session& session, const RunReport& report, const Attachment& attachment,
                     const std::vector<std::string>* staged, const Voice& voice) {
  const JobSpec& spec = attachment.spec;
  // Without a private copy the results are where they were made.
  if (spec.staging == StagingMode::none) return {};
  if (report.made_nothing && spec.outputs.empty()) return {};
  const bool wants_files = attachment.downloads_changes || !spec.outputs.empty();
  // It may be much, or the peer waits for who ran it.
  posix::Timer told = session.loop().after(seconds(5), [&] {
    voice.say("waiting for the output files of " + name_of_job(report.job) +
              ". They are still being collected, or their peer is unreachable");
  });
  wire::AskResults request{report.job, std::nullopt, !report.lacks_output};
  request.with_changes = wants_files;
  Result<JobFiles> listing = JobFiles::ask(session, request);
  told.cancel();
  if (!listing.ok()) {
    voice.complain("cannot list the job's output files: " + listing.error().message);
    return {.brought = {}, .kept = {}, .complete = !wants_files};
  }
  JobFiles& files = listing.value();
  const PathSet contested = attachment.downloads_changes ? find_contested_paths(files) : PathSet();
  const PathSet refused = attachment.downloads_changes && files.ran_on_worker()
                              ? find_changed_inputs(files, attachment.target_folder)
                              : PathSet();
  PathSet staying = contested;
  staying.insert(refused.begin(), refused.end());
  Results results = download_changes(session, files, report.job, attachment, staying,
                                     attachment.is_submitted_directory && refused.empty(), voice);
  if (!refused.empty()) {
    report_changed_inputs(refused, report.job, voice);
    results.complete = false;
  }
  if (report.exit_status == 0 && results.complete && files.lacking().empty())
    results.complete = check_named_outputs(attachment, files, report.job, voice);
  // The outcome of a lost job already names the machine, and no files were named.
  const bool is_known = spec.outputs.empty() && !files.missing().empty() &&
                        std::ranges::all_of(files.missing(), [](const wire::MissingFiles& row) {
                          return row.cause == wire::MissingFiles::Cause::interrupted;
                        });
  if (!files.lacking().empty() && !is_known) voice.complain(files.lacking());
  if (!files.lacking().empty() && wants_files) results.complete = false;
  report_environments(results.environments, job_argument(report.job), voice);
  report_withheld(results.withheld, job_argument(report.job), voice);
  if (refused.empty()) report_kept(results, report, !contested.empty(), staged, voice);
  return results;
}

}  // namespace gpl::client
