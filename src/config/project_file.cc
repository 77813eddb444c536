#include "gpl/config/project_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::config {
namespace {

constexpr const char* trusted_projects_file = "/trusted-projects";
constexpr std::size_t max_trusted_projects_bytes = std::size_t{16} << 20U;

/// Anybody can put a file into a directory such as /tmp.
bool is_usable_project_file(const std::string& directory, const char* name) {
  const std::string path = directory + "/" + name;
  struct stat status {};
  if (::lstat(path.c_str(), &status) != 0) return false;
  if (status.st_uid != ::geteuid() &&
      (::stat((directory + "/").c_str(), &status) != 0 || (status.st_mode & 01002U) == 01002U))
    return false;
  return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode);
}

/// Returns nothing for a pyproject.toml that does not concern gpl, even if it is invalid.
Result<std::optional<probe::TomlTable>> read_project_table(const std::string& name,
                                                           std::string_view subject) {
  using Table = std::optional<probe::TomlTable>;
  const bool is_shared = name.ends_with("pyproject.toml");
  const Result<std::string> text = probe::read_toml_file(name);
  if (!text.ok()) return is_shared ? Result<Table>(Table()) : text.error();
  const auto mentions = [&](std::string_view word) {
    return text.value().find(word) != std::string::npos;
  };
  if (is_shared && !mentions("gpl")) return Table();
  Result<probe::TomlTable> parsed = probe::TomlTable::parse(text.value(), name);
  if (parsed.ok())
    return is_shared ? parsed.value().subtable({"tool", "gpl"}) : Table(std::move(parsed).value());
  if (is_shared && !mentions("tool.gpl]") && !mentions("tool.gpl.") && !mentions("tool.gpl ") &&
      !mentions("tool.gpl\n"))
    return Table();
  if (mentions(subject)) return parsed.error();
  return Table(probe::TomlTable::parse("", name).value());
}

}  // namespace

std::string ProjectFile::location_of(std::string_view key) const {
  return name + ":" + std::to_string(table.line_of(key));
}

std::string ProjectFile::read_peers() {
  return joined(
      table.strings("peers", R"(write ["ssh://lab1"])").value_or(std::vector<std::string>()), ",");
}

Result<std::optional<ProjectFile>> find_project_file(std::string_view subject) {
  std::error_code error;
  std::string directory = std::filesystem::current_path(error);
  // A job's copy has the file too, but its nested jobs must not each request the same GPUs again.
  if (error || std::getenv("GPL_JOB_ID") != nullptr) return std::optional<ProjectFile>();
  if (directory == "/") directory.clear();
  const char* home_path = std::getenv("HOME");
  struct stat home {};
  const bool has_home = home_path != nullptr && ::stat(home_path, &home) == 0;
  for (std::string prefix;; prefix += "../", directory.resize(directory.rfind('/'))) {
    for (const char* name : {".gpl.toml", "pyproject.toml"}) {
      if (!is_usable_project_file(directory, name)) continue;
      auto table = read_project_table(prefix + name, subject);
      if (!table.ok()) return table.error();
      if (table.value())
        return std::optional(ProjectFile{directory.empty() ? "/" : directory, prefix + name,
                                         *std::move(table).value()});
    }
    if (struct stat found{}; directory.empty() ||
                             ::stat((directory + "/.git").c_str(), &found) == 0 ||
                             (has_home && ::stat(directory.c_str(), &found) == 0 &&
                              found.st_dev == home.st_dev && found.st_ino == home.st_ino))
      return std::optional<ProjectFile>();
  }
}

ProjectTrust::ProjectTrust(const Folders& folders, std::string root)
    : directory_(folders.configuration),
      root_(std::move(root)),
      lines_("\n" + posix::read_file_at(AT_FDCWD, directory_ + trusted_projects_file,
                                        max_trusted_projects_bytes)
                        .value_or("")) {}

std::string ProjectTrust::line_for(const std::string& key, const std::string& value) const {
  std::string line;
  for (const std::string* field : {&root_, &key, &value}) {
    for (const char c : *field)
      if (static_cast<unsigned char>(c) < ' ' || c == '%')
        line.append("%").append(hex_of_bytes(std::string_view(&c, 1)));
      else
        line += c;
    line += '\t';
  }
  line.back() = '\n';
  return line;
}

bool ProjectTrust::allows(const std::string& key, const std::string& value) const {
  return (lines_ + "\n").find("\n" + line_for(key, value)) != std::string::npos;
}

Status ProjectTrust::allow(const std::string& key, const std::string& value) {
  if (Status made = posix::make_folders(directory_, 0700); !made.ok()) return made;
  const std::string path = directory_ + trusted_projects_file;
  const std::string line = (lines_.ends_with('\n') ? "" : "\n") + line_for(key, value);
  const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!file.valid() || !posix::write_all(file.get(), line).ok())
    return posix::io_error("cannot write " + path);
  lines_ += line;
  return success();
}

Result<std::string> project_peers(const Folders& folders) {
  Result<std::optional<ProjectFile>> found = find_project_file("peers");
  if (!found.ok()) return found.error();
  if (!found.value()) return std::string();
  ProjectFile& file = *found.value();
  std::string peers = file.read_peers();
  if (Status read = file.table.status(); !read.ok()) return read.error();
  if (peers.empty() || ProjectTrust(folders, file.root).allows("peers", peers)) return peers;
  // Ignoring the key would send a command such as `gpl cancel 5` to another cluster.
  return Error{Code::invalid, file.location_of("peers") + ": peers " + printable(peers) +
                                  " needs your permission. Run 'gpl run --trust-project' to allow "
                                  "it, or set GPL_NO_DEFAULT=peers to ignore it"};
}

std::vector<std::string> disabled_defaults(std::vector<std::string> values) {
  if (const char* variable = std::getenv("GPL_NO_DEFAULT")) values.emplace_back(variable);
  std::vector<std::string> names;
  for (const std::string& value : values)
    for (const std::string_view name : split(value, ','))
      if (!name.empty()) std::ranges::replace(names.emplace_back(name), '_', '-');
  return names;
}

}  // namespace gpl::config
