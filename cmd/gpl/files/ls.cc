#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "commands.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/cli/job_groups.h"
#include "gpl/client/download_paths.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_source.h"
#include "gpl/client/job_words.h"
#include "gpl/client/text_table.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow ls_rows[] = {
    {"source", Kind::flag, "", "Options:", "list the files that the job was submitted with"},
    everyone_row,
    {"json", Kind::flag, "", "Options:", "print the list as JSON"},
    local_row,
    peers_row,
};

constexpr const char* ls_help =
    R"(List the files that a job has created or changed, without downloading them.

  gpl ls last
  gpl ls 12 ckpt                    only the files below ckpt
  gpl ls 14.17 '*.json'             only task 17 of array job 14

Usage: gpl ls [OPTIONS] JOB [PATH...]

JOB is a job number, a job name, 'last', or L3 for job 3 of the private queue.
It may still be running. PATH is a file, a directory or a glob.
)";

struct FileListing {
  JobId job;
  std::string name;
  bool has_ended = false;
  bool has_tasks = false;
  std::vector<wire::ResultFile> files = {};
  std::string lacking = {};
};

Result<FileListing> listing_of_job(Call& call, const JobGroup& group,
                                   const std::vector<std::string>& paths) {
  const client::ChosenJob& chosen = group.jobs.front();
  FileListing listing{chosen.job.id, group.prefix + client::selector_of({chosen}),
                      chosen.job.ended_at.has_value()};
  if (call.options.has("source")) {
    const Result<client::JobSource> source = client::list_source(*group.session, chosen.job.id);
    if (!source.ok()) return source.error();
    if (const std::string all = source.value().project_pattern(); paths.empty() && !all.empty())
      complain("job " + listing.name +
               " also had other files of its project. To include them, run: gpl ls --source " +
               listing.name + " " + all);
    const std::vector<std::string> patterns = source.value().with_project_git(paths);
    for (const wire::ResultFile& file : source.value().files.listed())
      if (source.value().selects(patterns, file.path)) listing.files.push_back(file);
    return listing;
  }
  const auto files =
      client::JobFiles::ask(*group.session, client::results_so_far(chosen, paths), chosen.tasks);
  if (!files.ok()) return files.error();
  listing.files = files.value().listed();
  listing.has_tasks =
      chosen.job.tasks > 1 ||
      std::ranges::any_of(listing.files, [](const auto& file) { return file.task != TaskId{}; });
  listing.lacking = files.value().lacking();
  return listing;
}

std::string why_unavailable(const wire::ResultFile& file) {
  return *file.stored ? file.stored->value().unavailable : "";
}

std::string file_listing_json(const FileListing& listing, bool is_source) {
  const auto row = [&](const wire::ResultFile& file) -> Json {
    const std::string reason = why_unavailable(file);
    Json json = {{"task", array_task_of(file.task)},
                 {"path", relative_path(file.path)},
                 {"local_path", is_source ? enclosed_path(file.path) : file.local_path()},
                 {"bytes", file.is_link ? Json(nullptr) : Json(file.size_bytes)},
                 {"modified_ms", file.mtime_ns / 1'000'000},
                 {"unavailable", reason.empty() ? Json(nullptr) : Json(reason)}};
    if (is_node_id(file.task)) json["node"] = node_number_of(file.task);
    return json;
  };
  return to_text(Json{{"schema", 1},
                      {"job", listing.job},
                      {"ended", listing.has_ended},
                      {"complete", listing.lacking.empty()},
                      {"files", list_of(listing.files, row)}});
}

std::string file_listing_table(const FileListing& listing) {
  if (listing.files.empty()) return "";
  client::TextTable table{{"SIZE", "MODIFIED", "PATH"}, {}, false, {"SIZE"}};
  if (listing.has_tasks) table.header.insert(table.header.begin(), "TASK");
  for (const wire::ResultFile& file : listing.files) {
    std::vector<std::string> cells = {
        file.is_link ? "link" : format_file_size(file.size_bytes),
        file.mtime_ns == 0 ? "-" : client::local_time(Instant{file.mtime_ns / 1'000'000}),
        printable(relative_path(file.path))};
    if (listing.has_tasks)
      cells.insert(cells.begin(),
                   std::to_string(listing.job.value) + "." + format_task_id(file.task));
    table.rows.push_back({std::move(cells), printable(why_unavailable(file))});
  }
  return client::to_text(table, terminal_width(), takes_colour());
}

int list_job_files(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.empty())
    return usage_error("ls",
                       "missing JOB, whose files to list. To list jobs, did you mean 'status'?");
  const auto groups = choose_job_groups(call.options, call.voice, {words.front()});
  if (!groups.ok()) return complain_for("ls", groups.error(), 1);
  if (groups.value().front().jobs.size() != 1)
    return usage_error("ls", in_quotes(words.front()) + " must select exactly one job");
  const bool is_source = call.options.has("source");
  const std::vector<std::string> paths =
      client::normalize_typed_patterns({words.begin() + 1, words.end()});
  Result<FileListing> found = listing_of_job(call, groups.value().front(), paths);
  if (!found.ok()) return complain_for("ls", found.error(), 1);
  FileListing& listing = found.value();
  const artifact::PathPatterns patterns(paths);
  if (!paths.empty() && !is_source)
    std::erase_if(listing.files, [&](const auto& file) { return !patterns.matches(file.path); });
  if (const int code = print(call.options.has("json") ? file_listing_json(listing, is_source)
                                                      : file_listing_table(listing));
      code != 0)
    return code;
  if (!listing.lacking.empty()) return complain_for("ls", {Code::not_found, listing.lacking}, 1);
  if (!listing.files.empty()) return 0;
  complain("job " + listing.name + (paths.empty() ? " has no" : " has no matching") +
           (is_source           ? " source files"
            : listing.has_ended ? " output files"
                                : " output files yet"));
  report_failure({Code::not_found, client::last_complaint()});
  return paths.empty() ? 0 : 1;
}

}  // namespace

const Command ls_command = {.name = "ls",
                            .summary = "list a job's output files",
                            .run = list_job_files,
                            .options = ls_rows,
                            .help = ls_help,
                            .takes = Takes::kept_job};

}  // namespace gpl::cmd
