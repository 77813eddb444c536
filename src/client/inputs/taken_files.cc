#include "gpl/client/taken_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <initializer_list>
#include <map>
#include <utility>

#include "gpl/artifact/placed_entries.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/project_layout.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_notes = 5;

std::string from_environment(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

bool same_folder(const std::string& one, const std::string& other) {
  struct stat a;
  struct stat b;
  return !other.empty() && ::stat(one.c_str(), &a) == 0 && ::stat(other.c_str(), &b) == 0 &&
         a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

std::string sentence(const artifact::Note& note) {
  const bool left_out = note.kind == artifact::Note::Kind::left_out;
  const std::string subject = note.path == "." ? "directory '.'" : relative_path(note.path);
  return (left_out ? "not staged: " : "") + subject + " " + note.reason;
}

using artifact::Entry;
using artifact::EntryType;
using Entries = std::map<std::string, Entry>;

/// Whether `text` is JOB:PATH[=NAME]. Only a job number and "last" hide a local path.
bool names_a_job(std::string_view text, const std::string& directory) {
  const std::string job(text.substr(0, text.find(':')));
  if (job.empty() || job.size() == text.size()) return false;
  if (job == "last" || std::ranges::all_of(job, is_digit)) return true;
  const auto exists = [&](std::string_view path) {
    struct stat status{};
    return ::lstat((directory + "/" + std::string(path)).c_str(), &status) == 0;
  };
  // URLs and HOST:/PATH are not jobs either.
  if (job.find('/') != std::string::npos || text.substr(job.size()).starts_with(":/") ||
      exists(text) || exists(text.substr(0, text.rfind('='))))
    return false;
  return is_job_name(job) || names_private_jobs(job) || job.find('.') != std::string::npos;
}

std::string_view without_slashes(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  return path;
}

Entry folder_entry(std::string path, std::uint32_t mode) {
  Entry entry;
  entry.path = std::move(path);
  entry.type = EntryType::directory;
  entry.mode = mode;
  return entry;
}

// Makes room for `name`: what was selected at it goes, and the folders above it are there.
Status clear(Entries& entries, const std::string& name) {
  std::erase_if(entries, [&](const auto& entry) {
    return entry.first == name || entry.first.starts_with(name + "/");
  });
  for (std::size_t slash = name.find('/'); slash != std::string::npos;
       slash = name.find('/', slash + 1)) {
    const std::string above = name.substr(0, slash);
    const auto [at, fresh] = entries.try_emplace(above, folder_entry(above, 0755));
    // Such a link would lead nowhere on another machine.
    if (const std::string& target = at->second.link_target;
        target.starts_with('/') ||
        (std::filesystem::path(split_level(above).rest).parent_path() / target)
            .lexically_normal()
            .string()
            .starts_with("../"))
      at->second = folder_entry(above, 0755);
    if (at->second.type != EntryType::directory) {
      std::string words = "--data: " + above;
      words += " is not a directory, so the data cannot be placed at " + name +
               ". Choose another place with PATH=NAME";
      return Error{Code::invalid, std::move(words)};
    }
  }
  return success();
}

/// Moves the entries out of the selection, and drops its remarks about `name`.
Entries take_entries(artifact::Selection& selection, const std::string& name,
                     bool keeps_ignored = false) {
  Entries entries;
  for (Entry& entry : selection.entries) {
    const std::string key = entry.path;
    entries.insert_or_assign(key, std::move(entry));
  }
  selection.entries.clear();
  std::erase_if(selection.notes, [&](const artifact::Note& note) {
    return note.path == name ||
           (note.kind == artifact::Note::Kind::link &&
            (name.starts_with(note.path + "/") || note.path.starts_with(name + "/")));
  });
  std::erase_if(selection.ignored, [&](const artifact::Ignored& each) {
    return !keeps_ignored && is_at_or_below(each.path, name);
  });
  return entries;
}

Status add_folder(Entries& entries, std::vector<artifact::Note>& notes, const std::string& path,
                  const std::string& name, std::uint32_t mode) {
  artifact::SelectionOptions all;
  all.always = {"."};
  all.only_always = true;
  Result<artifact::Selection> inside = artifact::select(path, all);
  // Of links that lead out, what they lead to is meant: a snapshot of Hugging Face's is all links.
  for (std::size_t i = 0; inside.ok() && i < inside.value().notes.size(); ++i)
    if (inside.value().notes[i].kind == artifact::Note::Kind::link)
      all.always.push_back(inside.value().notes[i].path);
  if (all.always.size() > 1)
    if (auto followed = artifact::select(path, all); followed.ok()) inside = std::move(followed);
  if (!inside.ok()) return std::move(inside).error();
  entries.insert_or_assign(name, folder_entry(name, mode));
  for (Entry& entry : inside.value().entries) {
    if (entry.type == EntryType::file && entry.source.empty()) {
      entry.source = path + "/" + entry.path;
    }
    entry.path = name + "/" + entry.path;
    const std::string key = entry.path;
    entries.insert_or_assign(key, std::move(entry));
  }
  for (artifact::Note& note : inside.value().notes) {
    note.path = path + "/" + note.path;
    notes.push_back(std::move(note));
  }
  return success();
}

/// Returns the stored path under which a job can have the data as it is here, or "".
std::string own_path_of(const DataWish& wish) {
  if (!wish.job.empty()) {
    const std::string path = std::filesystem::path(wish.path).lexically_normal();
    return lies_in_a_folder(path) && !artifact::is_scaffolding(path) &&
                   !is_at_or_below(path, ".gpl")
               ? path
               : "";
  }
  const std::string path =
      job_path_of(std::filesystem::path(wish.path).lexically_normal().native());
  return path.starts_with('/') ? "" : std::string(without_slashes(path));
}

}  // namespace

Result<DataWish> parse_data(std::string_view text, const std::string& directory) {
  DataWish wish;
  std::string_view path = text;
  const std::size_t colon = path.find(':');
  if (names_a_job(text, directory)) {
    wish.job = path.substr(0, colon);
    path.remove_prefix(colon + 1);
  }
  const bool is_there = wish.job.empty() && ::access(std::string(path).c_str(), F_OK) == 0;
  const std::size_t equals = is_there ? path.npos : path.rfind('=');
  const bool is_named = equals != path.npos;
  wish.path = without_slashes(path.substr(0, equals));
  wish.name = is_named ? without_slashes(path.substr(equals + 1))
                       : std::string_view(wish.path).substr(wish.path.rfind('/') + 1);
  if (wish.name.starts_with("./")) wish.name.erase(0, 2);
  if (const std::string stored = job_path_of(wish.name);
      is_named && !artifact::is_scaffolding(stored))
    wish.name = stored;
  if (!wish.job.empty())
    wish.path = wish.path.starts_with('/') ? job_path_of(wish.path) : stored_path(wish.path);
  if (wish.path.empty()) {
    return Error{Code::invalid, "--data '" + std::string(text) + "': the path is empty"};
  }
  if (const std::string own = is_named ? "" : own_path_of(wish); !own.empty() && own != wish.name) {
    if (lies_in_a_folder(wish.name)) wish.alias = wish.name;
    wish.name = own;
  }
  if (!lies_in_a_folder(wish.name) && (wish.name != "." || is_named || !wish.job.empty())) {
    return Error{
        Code::invalid,
        "--data '" + std::string(text) + "': '" + wish.name +
            "' is not a path inside the job's directory. Use PATH=NAME with a relative NAME"};
  }
  return wish;
}

Status add_data(artifact::Selection& selection, const std::string& path, const std::string& name) {
  char real[PATH_MAX];
  struct stat status;
  if (::realpath(path.c_str(), real) == nullptr || ::stat(real, &status) != 0) {
    Error error = posix::io_error(
        (name == ContainerImage::staged_path ? "--image: cannot read " : "--data: cannot read ") +
        path);
    if (path.find(':') < path.find('/'))
      error.message += ". In JOB:PATH, PATH must be relative to that job's directory";
    return error;
  }
  if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode)) {
    return Error{Code::invalid, "--data: " + path + " is not a regular file or a directory"};
  }
  Entries entries = take_entries(selection, name);
  Status done = clear(entries, name);
  if (done.ok() && S_ISDIR(status.st_mode)) {
    done = add_folder(entries, selection.notes, real, name, status.st_mode & 0777U);
  } else if (done.ok()) {
    Entry file = artifact::entry_of(name, status);
    file.source = real;
    entries.insert_or_assign(name, std::move(file));
  }
  for (auto& [key, entry] : entries) selection.entries.push_back(std::move(entry));
  return done;
}

Status reserve_for_input(artifact::Selection& selection, const std::string& name,
                         bool is_own_path) {
  Entries entries = take_entries(selection, name, is_own_path);
  Status done = clear(entries, name);
  for (auto& [key, entry] : entries) selection.entries.push_back(std::move(entry));
  return done;
}

Status add_worker_links(artifact::Selection& selection, const JobSpec& spec) {
  for (const WorkerData& data : worker_data_of(spec)) {
    if (data.name.empty()) continue;
    if (!reserve_for_input(selection, data.name).ok())
      return Error{Code::invalid, "--worker-data: cannot create the link " + data.name +
                                      ", because a path above it is not a directory"};
    Entry link;
    link.path = data.name;
    link.type = EntryType::symlink;
    link.mode = 0777;
    link.link_target = data.path;
    selection.entries.insert(
        std::ranges::lower_bound(selection.entries, data.name, {}, &Entry::path), std::move(link));
  }
  return success();
}

Status add_attachments(artifact::Selection& selection, const attempt::Attachments& attachments,
                       std::optional<attempt::TempFolder>& temp) {
  if (!temp && !attachments.empty()) {
    Result<attempt::TempFolder> made = attempt::TempFolder::make_at(attempt::TempFolder::plan());
    if (!made.ok()) return std::move(made).error();
    temp.emplace(std::move(made).value());
  }
  for (const auto& [name, bytes] : attachments) {
    const std::string path = temp->path() + name.substr(name.rfind('/'));
    const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                                name.starts_with(".git/") ? 0700 : 0600));
    if (!file.valid()) return posix::io_error("cannot create " + path);
    if (Status written = posix::write_all(file.get(), bytes); !written.ok()) return written;
    if (Status added = add_data(selection, path, name); !added.ok()) return added;
  }
  return success();
}

void say_notes(const std::vector<artifact::Note>& notes, const Voice& voice) {
  const std::size_t shown = std::min(notes.size(), max_notes);
  for (std::size_t i = 0; i < shown; ++i) voice.say(sentence(notes[i]));
  if (notes.size() > shown) {
    voice.say("and " + std::to_string(notes.size() - shown) + " more warnings about staged files");
  }
}

std::shared_ptr<artifact::GitListing> begin_listing(const std::string& source) {
  return is_home_or_root(source) ? nullptr : artifact::GitListing::begin(source);
}

bool is_home_or_root(const std::string& folder) {
  const std::string homes[] = {"/", from_environment("HOME"), probe::current_user().home};
  return std::any_of(std::begin(homes), std::end(homes),
                     [&](const std::string& home) { return same_folder(folder, home); });
}

}  // namespace gpl::client
