#include <fcntl.h>
#include <sys/stat.h>

#include <filesystem>
#include <nlohmann/json.hpp>
#include <set>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/conda_environment.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

constexpr std::size_t max_conda_record_bytes = std::size_t{256} << 20U;
constexpr std::size_t max_relocated_bytes = std::size_t{2} << 30U;

/// conda and pixi record the placeholder. micromamba records only that the hash has changed.
bool has_prefix(const nlohmann::json& row) {
  return row.contains("prefix_placeholder") ||
         (row.contains("sha256") && row.contains("sha256_in_prefix") &&
          row["sha256"] != row["sha256_in_prefix"]);
}

std::set<std::string> files_with_prefix(const std::string& folder) {
  const SystemRoot root(folder);
  std::set<std::string> paths = {"conda-meta/state"};
  for (const std::string scripts : {"etc/conda/activate.d/", "etc/conda/env_vars.d/"})
    for (const std::string& name : root.names("/" + scripts)) paths.insert(scripts + name);
  // The records do not mark the scripts that an installer writes for Python's entry points.
  for (const std::string& name : root.names("/bin"))
    if (root.read("/bin/" + name, 2).value_or("").starts_with("#!")) paths.insert("bin/" + name);
  for (const std::string& name : root.names("/conda-meta")) {
    if (!name.ends_with(".json")) continue;
    const auto record =
        nlohmann::json::parse(root.read("/conda-meta/" + name, max_conda_record_bytes).value_or(""),
                              nullptr, /*allow_exceptions=*/false);
    if (!record.contains("paths_data") || !record["paths_data"].contains("paths")) continue;
    for (const nlohmann::json& row : record["paths_data"]["paths"])
      if (has_prefix(row) && row.contains("_path") && row["_path"].is_string())
        paths.insert(row["_path"].get<std::string>());
  }
  return paths;
}

/// Leaves longer names alone: /envs/a is not the start of /envs/ab.
std::string with_new_root(std::string_view text, const std::string& from, const std::string& to) {
  std::string result;
  for (std::size_t at = text.find(from); at != std::string_view::npos; at = text.find(from)) {
    result += text.substr(0, at);
    text.remove_prefix(at + from.size());
    const bool continues =
        !text.empty() && (is_alphanumeric(text[0]) || text[0] == '_' || text[0] == '-');
    result += continues ? from : to;
  }
  return result.append(text);
}

/// The installer replaced a long placeholder and filled the rest of each C string with NULs.
std::string with_new_root_padded(std::string bytes, const std::string& from,
                                 const std::string& to) {
  for (std::size_t at = bytes.find(from); at != std::string::npos; at = bytes.find(from, at)) {
    const std::size_t end = bytes.find('\0', at);
    if (end == std::string::npos) break;
    const std::size_t room = std::min(bytes.find_first_not_of('\0', end), bytes.size()) - at - 1;
    std::string moved = with_new_root(std::string_view(bytes).substr(at, end - at), from, to);
    if (moved.size() > room) {
      at = end;
      continue;
    }
    if (moved.size() < end - at) moved.resize(end - at, '\0');
    bytes.replace(at, moved.size(), moved);
    at += moved.size();
  }
  return bytes;
}

/// Apple Silicon kills a process that loads code with an outdated signature.
Status sign_again(const std::string& path, std::string_view bytes) {
  const bool is_mach_o =
      bytes.starts_with("\xcf\xfa\xed\xfe") || bytes.starts_with("\xca\xfe\xba\xbe");
  if (!is_mach_o || !posix::is_macos()) return success();
  posix::ToolRun codesign(posix::command_here({"/usr/bin/codesign", "-s", "-", "-f", path}));
  if (codesign.failure() != 0) return posix::io_error("cannot run codesign", codesign.failure());
  if (codesign.wait_for_status() == 0) return success();
  return Error{Code::io, "cannot sign " + path + ": " + std::string(trimmed(codesign.err()))};
}

Status relocate_file(const std::filesystem::path& path, const std::string& from,
                     const std::string& to) {
  struct stat status;
  if (::lstat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return success();
  const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, max_relocated_bytes);
  if (!bytes.ok()) return bytes.error().code == Code::too_large ? success() : bytes.error();
  const std::string moved = bytes.value().find('\0') == std::string::npos
                                ? with_new_root(bytes.value(), from, to)
                                : with_new_root_padded(bytes.value(), from, to);
  if (moved == bytes.value()) return success();
  const Result<posix::Fd> folder = posix::open_folder(path.parent_path());
  if (!folder.ok()) return folder.error();
  if (Status put = posix::replace_file_at(folder.value().get(), path.filename(), moved); !put.ok())
    return put;
  if (Status is_signed = sign_again(path, moved); !is_signed.ok()) return is_signed;
  if (::chmod(path.c_str(), status.st_mode & 0777U) == 0) return success();
  return posix::io_error("cannot set the mode of " + path.string());
}

}  // namespace

Status relocate_conda(const std::string& folder, const std::string& old_root,
                      const std::string& new_root) {
  if (old_root.size() < 2 || old_root == new_root) return success();
  std::error_code missing;
  const std::string top = std::filesystem::canonical(folder, missing).string() + "/";
  for (const std::string& name : files_with_prefix(folder)) {
    // The records come from the submitter, and may name paths or links that lead elsewhere.
    const std::filesystem::path path = std::filesystem::canonical(top + name, missing);
    if (missing || !path.string().starts_with(top)) continue;
    if (Status moved = relocate_file(path, old_root, new_root); !moved.ok()) return moved;
  }
  return success();
}

}  // namespace gpl::probe
