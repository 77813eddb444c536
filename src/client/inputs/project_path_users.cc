// Finds what in a job contains the absolute path of its project.
#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "client/environments/python_files.h"
#include "gpl/artifact/path_search.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/project_notes.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/bytes.h"
#include "gpl/core/command_line.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/probe/elf_file.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t max_path_search_bytes = std::uint64_t{256} << 20U;
constexpr std::uint64_t min_path_search_cost_bytes = 4096;
constexpr std::uint64_t min_remembered_cost_bytes = 16 * min_path_search_cost_bytes;
constexpr int max_unpacked_files = 64;
constexpr int max_unpacked_archives = 4;

// The bits of a finding.
constexpr std::uint64_t names_project = 1;
constexpr std::uint64_t finding_bits = 7;

class PathUsers {
 public:
  explicit PathUsers(const SubmissionRequest& request)
      : request_(request), top_(ancestor_of(request.source, project_levels(request.job.spec))) {
    // gpl already leads the paths of an environment to the job's own.
    const char* conda = std::getenv("CONDA_PREFIX");
    const std::string root = request.python     ? request.python->environment.root
                             : conda != nullptr ? conda
                                                : "";
    if (root.starts_with(top_ + "/")) environment_ = root;
  }

  void search_options() {
    const JobSpec& spec = request_.job.spec;
    std::string command =
        joined({spec.command.begin() + (*spec.batch ? 1 : 0), spec.command.end()}, "\n");
    for (const auto& [path, bytes] : request_.attachments) command.append("\n").append(bytes);
    if (const Grid* grid = grid_of(request_.job))
      for (const GridAxis& axis : grid->axes) command += "\n" + joined(axis.values, "\n");
    if (!spec.calls) add(*spec.batch ? "the batch script" : "the command", find_in(command));
    for (const auto& [name, value] : spec.env)
      if (name != "PYTHONPATH" && name != "PWD" && name != "OLDPWD" && !name.starts_with("GPL_"))
        add("the variable " + name, find_in(value));
  }

  void search_files(const std::vector<artifact::Entry>& entries) {
    const std::string subject = "paths " + top_ + " " + environment_;
    const std::string note = read_note(request_.source, subject);
    for (std::size_t at = 0; at + sizeof(std::uint64_t) <= note.size(); at += sizeof(std::uint64_t))
      known_.push_back(read_big_endian<std::uint64_t>(note, at));
    // Data must not use up the budget before the directory's own files.
    for (const bool is_own : {true, false})
      for (const artifact::Entry& entry : entries)
        if (entry.source.empty() == is_own && !is_generated(entry.path)) search_entry(entry);
    if (read_bytes_ < min_remembered_cost_bytes && unpacked_files_ + unpacked_archives_ == 0)
      return;
    std::ranges::sort(current_);
    std::string text;
    for (const std::uint64_t each : current_) append_big_endian(text, each);
    write_note(request_.source, subject, text);
  }

  /// Looks for a program that the command names, and that loads libraries from the project's path.
  bool search_programs(const std::vector<artifact::Entry>& entries) {
    const std::string command = joined(request_.job.spec.command, "\n");
    for (const artifact::Entry& entry : entries)
      if (entry.type == artifact::EntryType::file && (entry.mode & 0100U) != 0 &&
          command.contains(base_name(entry.path)))
        add(entry.path, find_in(joined(probe::ElfFile(source_of(entry)).search_paths(), ":")));
    return !users_.empty();
  }

  /// Returns "" if nothing contains the path.
  std::string format_users() const {
    constexpr std::size_t max_named = 3;
    constexpr std::size_t max_name_bytes = 200;
    if (users_.empty()) return "";
    std::vector<std::string> names;
    for (const std::string& user : users_) names.push_back(user.substr(0, max_name_bytes));
    return short_list(names, "", max_named);
  }

 private:
  static bool is_generated(const std::string& path) {
    return path.starts_with(".gpl/") || path.ends_with(".gitmodules") ||
           path.find(".git/") != std::string::npos ||
           path.find("__pycache__/") != std::string::npos;
  }

  std::string source_of(const artifact::Entry& entry) const {
    return entry.source.empty() ? request_.source + "/" + entry.path : entry.source;
  }

  std::uint64_t find_in(std::string_view text) const {
    return artifact::mentions_path(text, top_, environment_) ? names_project : 0;
  }

  void add(const std::string& user, std::uint64_t finding) {
    if ((finding & names_project) != 0) users_.push_back(relative_path(user));
  }

  void search_entry(const artifact::Entry& entry) {
    if (entry.type == artifact::EntryType::symlink &&
        std::ranges::count(worker_data_of(request_.job.spec), entry.path, &WorkerData::name) == 0)
      add(entry.path, find_in(entry.link_target));
    const std::uint64_t cost =
        std::clamp(entry.size_bytes, min_path_search_cost_bytes, artifact::max_searched_bytes);
    const std::uint64_t limit =
        max_path_search_bytes / (cost > artifact::max_searched_bytes / 32 ? 2 : 1);
    if (entry.type != artifact::EntryType::file || entry.size_bytes == 0 ||
        total_bytes_ + cost > limit)
      return;
    total_bytes_ += cost;
    const std::uint64_t state[] = {entry.inode, entry.size_bytes,
                                   static_cast<std::uint64_t>(entry.ctime_ns)};
    std::uint64_t finding =
        artifact::quick_sum({reinterpret_cast<const char*>(state), sizeof state}) & ~finding_bits;
    if (const auto known = std::ranges::lower_bound(known_, finding);
        known != known_.end() && (*known & ~finding_bits) == finding) {
      finding = *known;
    } else {
      read_bytes_ += cost;
      bool is_postponed = false;
      // Each new project would read a shared data set again. A list of paths shows at its start.
      const bool is_outside = !source_of(entry).starts_with(top_ + "/");
      artifact::search_file(
          source_of(entry),
          [&](std::string_view piece) {
            return ((finding |= find_in(piece)) & names_project) != 0 || is_outside;
          },
          [&] {
            // Archives are mostly data, unlike a compressed document such as a scene.
            const bool is_archive = entry.path.ends_with("gz") || entry.path.ends_with(".zst");
            is_postponed = !is_archive && ++unpacked_files_ > max_unpacked_files;
            return is_archive ? ++unpacked_archives_ <= max_unpacked_archives : !is_postponed;
          });
      if (is_postponed) return;
    }
    current_.push_back(finding);
    add(entry.path, finding);
  }

  const SubmissionRequest& request_;
  const std::string top_;
  std::string environment_;
  std::vector<std::string> users_;
  // Each is a hash of a file's state, with its finding in the lowest bits.
  std::vector<std::uint64_t> known_;
  std::vector<std::uint64_t> current_;
  std::uint64_t total_bytes_ = 0;
  std::uint64_t read_bytes_ = 0;
  int unpacked_files_ = 0;
  int unpacked_archives_ = 0;
};

/// The shell's $PWD may lead to the project through a link, which no other machine has.
void use_real_path(JobSpec& spec, const std::string& source) {
  const char* shown = std::getenv("PWD");
  std::string_view alias = shown != nullptr ? shown : "";
  std::string_view real = source;
  std::error_code missing;
  if (alias == real || !alias.starts_with('/') ||
      !std::filesystem::equivalent(alias, real, missing))
    return;
  for (std::size_t level = project_levels(spec);
       level > 0 &&
       std::filesystem::equivalent(ancestor_of(alias, 1), ancestor_of(real, 1), missing);
       --level) {
    alias = ancestor_of(alias, 1);
    real = ancestor_of(real, 1);
  }
  const auto replace = [&](std::string& text) {
    for (std::size_t at = 0; (at = text.find(alias, at)) != text.npos; ++at)
      // The real path may end with the other one, as /nfs/home does with /home.
      if ((at == 0 || std::string_view(" \t\n=:,'\"<>").contains(text[at - 1])) &&
          artifact::mentions_path(std::string_view(text).substr(at, alias.size() + 2), alias)) {
        text.replace(at, alias.size(), real);
        at += real.size() - 1;
      }
  };
  std::ranges::for_each(spec.command, replace);
  for (EnvironmentVariable& variable : spec.env) replace(variable.value);
}

}  // namespace

void notice_project_path(SubmissionRequest& request, const artifact::Selection& selection) {
  Boxed<JobLayout>& layout = *request.job.spec.layout;
  const Requirement& needs = request.job.requirement;
  if (!layout || request.skips_directory || *needs.no_same_path || is_home_or_root(request.source))
    return;
  if (*needs.same_path || !layout->identity->empty())
    use_real_path(request.job.spec, request.source);
  if (*needs.same_path) return;
  PathUsers users(request);
  if (reach_of_files(request) <= layout->project_levels &&
      users.search_programs(selection.entries)) {
    layout->identity = "none";  // No directory has it, so this machine mounts the copy too.
  } else if (!layout->identity->empty()) {
    users.search_options();
    users.search_files(selection.entries);
  }
  layout->path_users = users.format_users();
  layout->contains_path = !layout->path_users.empty();
}

}  // namespace gpl::client
