#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// Decides whether two machines see the same directory, without writing to it. Its timestamps are
/// not used, because they change and NFS caches them. The functions that take a path may block.
namespace gpl::probe {

struct DirectoryIdentity {
  std::uint64_t inode = 0;
  std::uint64_t device = 0;  ///< comparable only within one boot
  std::uint64_t volume = 0;  ///< f_fsid; 0: unknown
  bool is_remote = false;    ///< on a network file system
  std::string boot = {};
  std::string machine = {};  ///< the host name and a part of the machine ID
  std::string origin = {};   ///< if remote: the mount's source and the path below it; "": unknown
  /// The IP addresses of the machine that stores it, separated by commas; "": unknown.
  std::string servers = {};
  // The boot lasted at least from the first to the second time, in seconds since the epoch.
  std::uint64_t booted_at = 0;
  std::uint64_t examined_at = 0;

  /// Jobs store this text. Later releases may only append fields.
  std::string to_text() const;
  static DirectoryIdentity from_text(std::string_view text);
  /// Takes the remote fields for a canonical path from a table in the format of Linux's mountinfo.
  void read_mount(std::string_view table, std::string_view path);
};

/// Sets errno on failure.
std::optional<DirectoryIdentity> identify_directory(const std::string& path);

bool is_same_directory(const DirectoryIdentity& one, const DirectoryIdentity& other);

/// Returns 0 if `path` has this identity, EXDEV if it is another directory, or else an errno value.
int check_directory(const std::string& path, std::string_view identity);

}  // namespace gpl::probe
