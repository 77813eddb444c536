#include "gpl/attempt/output_links.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "gpl/artifact/folder.h"
#include "gpl/artifact/manifest.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

using PathParts = std::vector<std::string_view>;

PathParts path_parts(std::string_view path) {
  PathParts parts = split(path, '/');
  std::erase_if(parts, [](std::string_view part) { return part.empty() || part == "."; });
  return parts;
}

/// Returns the components of `target` below the attempt's `work`. A function runs in the directory
/// of its interpreter, which is a hidden sibling of the attempt's.
std::optional<PathParts> parts_below_work(std::string_view attempt_path, std::string_view target) {
  const PathParts attempt = path_parts(attempt_path);
  PathParts parts = path_parts(target);
  if (!attempt.empty() && parts.size() > attempt.size() && parts[attempt.size()] == "call" &&
      parts[attempt.size() - 1].starts_with(interpreter_prefix))
    parts.erase(parts.begin() + std::ssize(attempt));
  if (attempt.empty() || parts.size() <= attempt.size() || parts[attempt.size()] != "work" ||
      !std::equal(attempt.begin(), attempt.end() - 1, parts.begin()))
    return std::nullopt;
  const std::string_view name = parts[attempt.size() - 1];
  if (name != attempt.back() && (!name.starts_with('.') || name == "..")) return std::nullopt;
  const PathParts below(parts.begin() + std::ssize(attempt) + 1, parts.end());
  int depth = 0;
  for (const std::string_view part : below) {
    depth += part == ".." ? -1 : 1;
    if (depth < 0) return std::nullopt;
  }
  return below;
}

/// Replaces the link in one step, so that a crash cannot lose it.
Status replace_link(const AttemptFolder& attempt, const JobLayout& layout,
                    const artifact::Entry& link) {
  constexpr const char* temporary = "new-link";
  const Result<posix::Fd> work = posix::open_folder(attempt.work_path());
  if (!work.ok()) return work.error();
  const int folder = attempt.descriptor();
  ::unlinkat(folder, temporary, 0);
  if (::symlinkat(link.link_target.c_str(), folder, temporary) == 0 &&
      posix::rename_job_path(folder, temporary, work.value().get(),
                             placed_path(layout.directory, link.path).value_or("")))
    return success();
  const int error = errno;
  ::unlinkat(folder, temporary, 0);
  if (error == EACCES || error == ENAMETOOLONG) return success();
  return posix::io_error("cannot rewrite the symbolic link " + link.path, error);
}

/// Returns the links on the way to `outputs` that leave the directory `work`. Follows none.
std::vector<std::string> outward_links(const std::vector<std::string>& outputs, int work) {
  std::vector<std::string> links;
  for (const std::string& literal : outputs) {
    std::optional<std::string> target;
    std::string path;
    for (std::size_t end = 0; !target && end != std::string::npos;) {
      end = literal.find('/', end + 1);
      path = literal.substr(0, end);
      target = artifact::read_link(work, path.c_str());
    }
    if (target &&
        !lies_in_a_folder(
            (std::filesystem::path(path).parent_path() / *target).lexically_normal().string()))
      links.push_back(path);
  }
  return links;
}

}  // namespace

std::optional<std::string> relative_link_target(const std::string& attempt_path,
                                                const std::string& link_path,
                                                const std::string& target,
                                                const JobLayout& layout) {
  if (!target.starts_with('/')) return std::nullopt;
  std::optional<PathParts> to = parts_below_work(attempt_path, target);
  // A job sees its directory with all links resolved.
  std::error_code ignored;
  if (!to)
    to = parts_below_work(std::filesystem::canonical(attempt_path, ignored).string(), target);
  std::string in_work;
  if (const std::string project = to ? "" : AttemptFolder::project_path_in(attempt_path);
      !project.empty() && (target + "/").starts_with(project + "/")) {
    in_work = attempt_path + "/work/" +
              std::string(ancestor_of(layout.directory, layout.project_levels)) +
              target.substr(project.size());
    to = parts_below_work(attempt_path, in_work);
  }
  if (!to) return std::nullopt;
  const std::string placed = placed_path(layout.directory, link_path).value_or(link_path);
  PathParts from = path_parts(placed);
  from.pop_back();
  const auto [up, down] = std::ranges::mismatch(from, *to);
  std::vector<std::string> steps(static_cast<std::size_t>(from.end() - up), "..");
  steps.insert(steps.end(), down, to->end());
  std::string relative = steps.empty() ? "." : joined(steps, "/");
  if (relative.size() > artifact::max_path_bytes) return std::nullopt;
  return relative;
}

Status make_links_relative(const AttemptFolder& attempt, const JobLayout& layout,
                           std::vector<artifact::Entry>& entries) {
  for (artifact::Entry& entry : entries) {
    auto relative = relative_link_target(attempt.path(), entry.path, entry.link_target, layout);
    if (!relative) continue;
    entry.link_target = std::move(*relative);
    if (Status replaced = replace_link(attempt, layout, entry); !replaced.ok()) return replaced;
  }
  return success();
}

std::vector<std::string> literal_outputs(const JobSpec& spec) {
  if (spec.staging != StagingMode::copy || spec.outputs.empty()) return {};
  const artifact::PathPatterns patterns(spec.outputs);
  std::vector<std::string> paths = patterns.literal_paths();
  std::erase_if(paths, [&](const std::string& path) {
    return split_level(path).level > depth_of(layout_of(spec).directory);
  });
  return paths;
}

bool has_outward_output_links(const std::vector<std::string>& outputs, const std::string& work) {
  if (outputs.empty()) return false;
  const Result<posix::Fd> root = posix::open_folder(work);
  return root.ok() && !outward_links(outputs, root.value().get()).empty();
}

void remove_dangling_output_links(const std::vector<std::string>& outputs,
                                  const std::string& work) {
  if (outputs.empty()) return;
  const Result<posix::Fd> root = posix::open_folder(work);
  if (!root.ok()) return;
  for (const std::string& path : outward_links(outputs, root.value().get()))
    if (::faccessat(root.value().get(), path.c_str(), F_OK, AT_EACCESS) != 0 && errno == ENOENT)
      posix::unlink_job_path(root.value().get(), path);
}

}  // namespace gpl::attempt
