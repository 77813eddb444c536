#include "client/environments/python_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "gpl/artifact/folder.h"
#include "gpl/client/taken_files.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/probe/editable_paths.h"

namespace gpl::client {
namespace {

constexpr std::size_t most_script_bytes = std::size_t{1} << 20U;

bool is_interpreter_name(std::string_view name) {
  return name.starts_with("python") && name.find_first_not_of("0123456789.", 6) == name.npos;
}

/// The environment's bin is first on a job's PATH. pip writes three lines for sh where a path is
/// long or has blanks.
std::string with_any_python(std::string script, const std::string& root) {
  if (!script.starts_with("#!") || script.starts_with("#!/usr/bin/python")) return script;
  std::size_t end = script.find('\n');
  if (script.starts_with("#!/bin/sh\n'''exec'"))
    end = script.find('\n', script.find("\n' '''") + 1);
  if (end == script.npos) return script;
  const std::string head = script.substr(0, end);
  if (head.ends_with("sh"))
    probe::replace_each(script, root + "/", "${VIRTUAL_ENV:-$CONDA_PREFIX}/");
  const std::size_t python = head.find("/bin/python");
  if (python == head.npos) return script;
  const std::size_t flags = head.find('\n') == head.npos ? head.find(" -", python) : head.npos;
  return (flags == head.npos ? "#!/usr/bin/env python3"
                             : "#!/usr/bin/env -S python3" + head.substr(flags)) +
         script.substr(end);
}

/// Gathers the entries; used once.
class PythonFiles {
 public:
  PythonFiles(const probe::LocalPython& python, const std::string& temp_folder)
      : python_(python),
        root_(python.environment.root),
        temp_folder_(temp_folder),
        site_("lib/python" + minor_of(python.environment.python_version) + "/site-packages") {}

  Result<std::vector<artifact::Entry>> gather(const std::string& project,
                                              const std::vector<artifact::Ignored>& ignored,
                                              const std::vector<std::string>& packages) {
    Status done = add_environment();
    for (std::size_t i = 0; done.ok() && i < python_.sources.size(); ++i) {
      const std::string& source = python_.sources[i];
      if (const auto above =
              package_place(packages, project, std::filesystem::canonical(source, ignored_))) {
        moved_[source] = probe::in_job_directory(*above);
        continue;
      }
      done = add_source(source, project, is_ignored_source(source, project, ignored),
                        "sources/" + std::to_string(i));
    }
    for (auto& [path, entry] : entries_)
      if (done.ok() && entry.type == artifact::EntryType::file) done = make_movable(entry);
    if (!done.ok()) return std::move(done).error();
    std::vector<artifact::Entry> ordered;
    ordered.reserve(entries_.size());
    for (auto& [path, entry] : entries_) ordered.push_back(std::move(entry));
    return ordered;
  }

 private:
  using Kind = probe::LocalPython::Kind;

  Status add_environment() {
    const bool is_whole = python_.kind != Kind::installation;
    if (is_whole && !python_.sites.empty() &&
        !std::filesystem::exists(root_ + "/" + site_, ignored_))
      return Error{Code::unsupported,
                   "the environment has no " + site_ +
                       " directory. Only the standard CPython layout is supported"};
    Status done = is_whole                    ? add_folder(root_, root_, "")
                  : root_.starts_with("/usr") ? success()
                                              : add_folder(root_ + "/bin", root_ + "/bin", "bin/");
    if (done.ok() && !python_.interpreter.empty())
      done = add_folder(python_.interpreter, python_.interpreter, "interpreter/");
    std::string lines;
    for (std::size_t i = 0; done.ok() && i < python_.sites.size(); ++i) {
      const std::string& site = python_.sites[i];
      if (is_whole && path_inside(root_, site)) continue;
      const std::string place = "sites/" + std::to_string(i);
      lines += "import site, sys; site.addsitedir(sys.prefix + '/" + place + "')\n";
      done = add_folder(site, site, place + "/");
    }
    if (!done.ok() || lines.empty()) return done;
    artifact::Entry more;
    more.path = site_ + "/zz-gpl-sites.pth";
    more.mode = 0644;
    add_folders_of(more.path);
    return write_anew(entries_[more.path] = more, lines);
  }

  void add_folders_of(const std::string& path) {
    for (std::size_t slash = path.rfind('/'); slash != path.npos;
         slash = path.rfind('/', slash - 1)) {
      artifact::Entry folder;
      folder.path = path.substr(0, slash);
      folder.type = artifact::EntryType::directory;
      folder.mode = 0755;
      if (!entries_.try_emplace(folder.path, folder).second) return;
    }
  }

  bool stays(const std::string& prefix, const std::string& name) const {
    if (name == "__pycache__" || name == ".git") return true;
    if (python_.kind == Kind::conda)
      return prefix.empty() && (name == "pkgs" || name == "envs" || name.starts_with('.'));
    if (prefix == "bin/")
      return is_interpreter_name(name) || to_lower(name.substr(0, name.find('.'))) == "activate";
    // `python -m venv .` makes one of a project's folder.
    return prefix.empty() && name != "bin" && name != "lib" && name != "lib64" &&
           name != "include" && name != "share" && name != "etc" && name != "nltk_data";
  }

  /// All in `folder`, which lies in `top`, as `prefix`NAME.
  Status add_folder(const std::string& top, const std::string& folder, const std::string& prefix) {
    const Result<artifact::Folder> read = artifact::Folder::read(AT_FDCWD, folder);
    if (!read.ok())
      return Error{read.error().code, "cannot read " + folder + ": " + read.error().message};
    add_folders_of(prefix);
    open_.push_back(folder);
    for (const posix::FolderName& each : read.value().names) {
      struct stat status;
      if (stays(prefix, each.name) ||
          ::fstatat(read.value().fd.get(), each.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0)
        continue;
      if (Status added = add(top, folder + "/" + each.name, prefix + each.name, status);
          !added.ok())
        return added;
    }
    open_.pop_back();
    return success();
  }

  Status add(const std::string& top, const std::string& source, const std::string& path,
             struct stat status) {
    if (S_ISDIR(status.st_mode)) return add_folder(top, source, path + "/");
    if (S_ISREG(status.st_mode))
      (entries_[path] = artifact::entry_of(path, status)).source = source;
    if (!S_ISLNK(status.st_mode)) return success();
    const std::filesystem::path real = std::filesystem::canonical(source, ignored_);
    if (path_inside(top, real)) {
      (entries_[path] = artifact::entry_of(path, status)).link_target =
          real.lexically_relative(std::filesystem::path(source).parent_path());
      return success();
    }
    const bool leads_back = std::any_of(open_.begin(), open_.end(), [&](const std::string& folder) {
      return path_inside(real, folder).has_value();
    });
    if (leads_back || is_home_or_root(real) || ::lstat(real.c_str(), &status) != 0)
      return success();
    return add(real, real, path, status);
  }

  Status add_source(const std::string& source, const std::string& project, bool is_left_out,
                    const std::string& place) {
    const std::string real = std::filesystem::canonical(source, ignored_);
    if (const auto below = path_inside(project, real);
        below && !is_left_out && !path_inside(root_, real)) {
      moved_[source] =
          "__import__('os').environ.get('GPL_FOLDER', '.') + " + probe::python_literal(*below);
      return success();
    }
    moved_[source] = "__import__('sys').prefix + '/" + place + "'";
    Result<artifact::Selection> files = select_source(real, root_, is_left_out);
    if (!files.ok()) return files.error();
    add_folders_of(place + "/");
    for (artifact::Entry& entry : files.value().entries) {
      if (entry.path.find("__pycache__") != std::string::npos) continue;
      if (entry.source.empty()) entry.source = real + "/" + entry.path;
      entry.path.insert(0, place + "/");
      struct stat link;
      if (entry.type != artifact::EntryType::symlink || ::lstat(entry.source.c_str(), &link) != 0)
        entries_[entry.path] = entry;
      else if (Status added = add(real, entry.source, entry.path, link); !added.ok())
        return added;
    }
    return success();
  }

  Status make_movable(artifact::Entry& entry) {
    const std::string_view name = std::string_view(entry.path).substr(entry.path.rfind('/') + 1);
    const bool is_script = entry.path.starts_with("bin/") && !python_.environment.python.empty();
    const bool may_find_sources = !moved_.empty() && probe::may_locate_sources(name);
    if ((!is_script && !may_find_sources) || entry.size_bytes > most_script_bytes) return success();
    const Result<std::string> text = posix::read_file_at(AT_FDCWD, entry.source, most_script_bytes);
    if (!text.ok()) return text.error();
    const std::string moved = is_script ? with_any_python(text.value(), root_)
                                        : probe::with_moved_sources(text.value(), moved_);
    return moved == text.value() ? success() : write_anew(entry, moved);
  }

  /// With the mode and time that it had: the tree is the same each time.
  Status write_anew(artifact::Entry& entry, const std::string& text) {
    const std::string path = temp_folder_ + "/python-" + std::to_string(++written_);
    const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(entry.mtime_ns)};
    struct stat status;
    if (!file.valid() || !posix::write_all(file.get(), text).ok() ||
        ::fchmod(file.get(), entry.mode & 07777U) != 0 || ::futimens(file.get(), times) != 0 ||
        ::fstat(file.get(), &status) != 0)
      return posix::io_error("cannot write " + path);
    entry = artifact::entry_of(entry.path, status);
    entry.source = path;
    return success();
  }

  const probe::LocalPython& python_;
  const std::string& root_;
  const std::string& temp_folder_;
  const std::string site_;
  std::map<std::string, artifact::Entry> entries_;
  probe::MovedSources moved_;
  std::vector<std::string> open_;  ///< folders that the walk is in
  std::error_code ignored_;        ///< a path that leads nowhere comes out as ""
  int written_ = 0;
};

}  // namespace

std::optional<std::string> path_inside(const std::string& folder, const std::string& path) {
  if (folder.empty() || !(path + "/").starts_with(folder + "/")) return std::nullopt;
  return path.substr(folder.size());
}

std::optional<std::string> package_place(const std::vector<std::string>& packages,
                                         const std::string& directory,
                                         const std::string& real_path) {
  if (std::ranges::count(packages, real_path) == 0) return std::nullopt;
  return "/" + relative_path(stored_path_at(directory, real_path));
}

bool is_ignored_source(const std::string& source, const std::string& project,
                       const std::vector<artifact::Ignored>& ignored) {
  return std::ranges::any_of(ignored, [&](const artifact::Ignored& each) {
    return path_inside(project + "/" + each.path, source).has_value();
  });
}

Result<artifact::Selection> select_source(const std::string& real_path,
                                          const std::string& environment, bool is_ignored,
                                          artifact::SelectionOptions options) {
  if (is_home_or_root(real_path))
    return Error{Code::too_large, "sys.path contains " + real_path +
                                      ", and a home or root directory is never uploaded"};
  if (const auto below = path_inside(real_path, environment); below && !below->empty())
    options.never = {below->substr(1)};
  if (is_ignored || path_inside(environment, real_path)) options.always = {"."};
  Result<artifact::Selection> files = artifact::select(real_path, options);
  if (files.ok() && !(options.always = built_in_place(files.value())).empty())
    files = artifact::select(real_path, options);
  return files;
}

std::vector<std::string> built_in_place(const artifact::Selection& selection) {
  std::vector<std::string> paths;
  for (const artifact::Ignored& each : selection.ignored)
    if (each.rule.find(".gplignore") == std::string::npos &&
        (each.path.ends_with(".so") || each.path.ends_with(".egg-info") ||
         each.path.ends_with("version.py")))
      paths.push_back(each.path);
  return paths;
}

Result<std::vector<artifact::Entry>> python_files(const probe::LocalPython& python,
                                                  const std::string& project,
                                                  const std::vector<artifact::Ignored>& ignored,
                                                  const std::string& temp_folder,
                                                  const std::vector<std::string>& packages) {
  return PythonFiles(python, temp_folder).gather(project, ignored, packages);
}

}  // namespace gpl::client
