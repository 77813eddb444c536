#include "gpl/client/project_notes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "gpl/artifact/chunk.h"
#include "gpl/config/folders.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::client {
namespace {

std::string project_note_path(const std::string& project, const std::string& subject) {
  const Result<config::Folders> folders = config::user_folders();
  if (!folders.ok()) return "";
  return folders.value().state + "/projects/" + artifact::digest_of(project + '\0' + subject).hex();
}

void write_project_note(const std::filesystem::path& path, const std::string& text) {
  if (path.empty() || !posix::make_folders(path.parent_path(), 0700).ok()) return;
  if (const Result<posix::Fd> directory = posix::open_folder(path.parent_path()); directory.ok())
    (void)posix::replace_file_at(directory.value().get(), path.filename(), text);
}

}  // namespace

void say_once(const std::string& project, const std::vector<std::string>& lines,
              const Voice& voice) {
  if (voice.is_quiet() || lines.empty()) return;
  const std::string path = project_note_path(project, joined(lines, "\n"));
  if (::access(path.c_str(), F_OK) == 0) return;
  for (const std::string& line : lines) voice.say(line);
  write_project_note(path, "");
}

std::string read_note(const std::string& project, const std::string& subject) {
  constexpr std::size_t max_bytes = std::size_t{16} << 20U;
  return posix::read_file_at(AT_FDCWD, project_note_path(project, subject), max_bytes).value_or("");
}

void write_note(const std::string& project, const std::string& subject, const std::string& text) {
  write_project_note(project_note_path(project, subject), text);
}

void record_accepted_link(const std::string& project, const std::string& link,
                          const std::string& target) {
  if (!is_accepted_link(project, link, target))
    write_project_note(project_note_path(project, link + '\0' + target), "");
}

bool is_accepted_link(const std::string& project, const std::string& link,
                      const std::string& target) {
  return ::access(project_note_path(project, link + '\0' + target).c_str(), F_OK) == 0;
}

void record_refusal(const std::string& project, const std::vector<std::string>& paths) {
  write_project_note(project_note_path(project, ""), joined(paths, std::string_view("\0", 1)));
}

std::vector<std::string> take_refusal(const std::string& project) {
  constexpr Duration lifetime = seconds(3600);
  constexpr std::size_t max_bytes = std::size_t{16} << 20U;
  const std::string path = project_note_path(project, "");
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0) return {};
  const Result<std::string> text = posix::read_file_at(AT_FDCWD, path, max_bytes);
  ::unlink(path.c_str());
  if (!text.ok() || Instant{posix::mtime_ns(status) / 1'000'000} + lifetime < posix::wall_clock())
    return {};
  const std::vector<std::string_view> paths = split(text.value(), '\0');
  return {paths.begin(), paths.end()};
}

}  // namespace gpl::client
