#include "gpl/probe/directory_identity.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/machine_info.h"
#include "gpl/probe/machine.h"

namespace gpl::probe {
namespace {

/// The addresses at which other machines may have mounted a directory of this one.
std::string own_server_addresses() {
  constexpr std::size_t max_addresses = 32;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return "";
  std::vector<std::string> found;
  for (const ifaddrs* each = all; each != nullptr && found.size() < max_addresses;
       each = each->ifa_next) {
    const sockaddr* address = each->ifa_addr;
    std::array<char, INET6_ADDRSTRLEN> buffer = {};
    if (address != nullptr && address->sa_family == AF_INET)
      ::inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, buffer.data(),
                  buffer.size());
    if (address != nullptr && address->sa_family == AF_INET6)
      ::inet_ntop(AF_INET6, &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr,
                  buffer.data(), buffer.size());
    const std::string_view text = buffer.data();
    if (!text.empty() && text != "::1" && !text.starts_with("127.") && !text.starts_with("fe80:"))
      found.emplace_back(text);
  }
  ::freeifaddrs(all);
  return joined(found, ",");
}

std::string unescape_mount_field(std::string_view field) {
  std::string text;
  for (TextCursor in(field); !in.at_end();) {
    text += in.take_while([](char c) { return c != '\\'; });
    if (in.take('\\')) text += number_in<char>(in.take_while(is_digit, 3), 8).value_or('?');
  }
  return text;
}

/// "host:/export" or "//host/share".
bool names_file_server(std::string_view source) {
  return source.starts_with("//") || source.find(':') < source.find('/');
}

/// Two boots of one machine cannot overlap. A restarted container has a new boot ID, but the same
/// boot time.
bool are_concurrent_boots(const DirectoryIdentity& one, const DirectoryIdentity& other) {
  const auto [earlier, later] = std::minmax(one.booted_at, other.booted_at);
  return later - earlier > 1 && later < std::min(one.examined_at, other.examined_at);
}

int compare_directory(const std::string& path, const DirectoryIdentity& wanted) {
  const std::optional<DirectoryIdentity> found = identify_directory(path);
  if (!found) return errno;
  return is_same_directory(wanted, *found) ? 0 : EXDEV;
}

}  // namespace

std::string DirectoryIdentity::to_text() const {
  return joined({std::to_string(inode), std::to_string(device), std::to_string(volume),
                 is_remote ? "remote" : "local", boot, machine, origin, servers,
                 std::to_string(booted_at), std::to_string(examined_at)},
                "\n");
}

DirectoryIdentity DirectoryIdentity::from_text(std::string_view text) {
  TextCursor in(text);
  const auto field = [&] {
    std::string line(in.take_while([](char c) { return c != '\n'; }));
    in.take('\n');
    return line;
  };
  const auto number = [&] { return number_in<std::uint64_t>(field()).value_or(0); };
  return {number(), number(), number(), field() == "remote", field(), field(), field(),
          field(),  number(), number()};
}

void DirectoryIdentity::read_mount(std::string_view table, std::string_view path) {
  // A line is: ID PARENT DEVICE ROOT MOUNT_POINT OPTIONS [TAG...] - TYPE SOURCE OPTIONS
  constexpr std::size_t min_fields = 10;
  const std::string inside = std::string(path) + "/";
  std::vector<std::string_view> mount;
  std::size_t longest = 0;
  for (const std::string_view line : split(table, '\n')) {
    std::vector<std::string_view> fields = split(line, ' ');
    if (fields.size() < min_fields) continue;
    const std::string point = fields[4] == "/" ? "" : unescape_mount_field(fields[4]);
    if (point.size() < longest || !inside.starts_with(point + "/")) continue;
    longest = point.size();
    mount = std::move(fields);
  }
  if (mount.empty()) return;
  const std::string_view source = mount[mount.size() - 2];
  const std::string_view type = mount[mount.size() - 3];
  is_remote =
      is_remote || names_file_server(source) ||
      std::ranges::count(
          split("virtiofs wekafs gfs2 ocfs2 fuse.ceph-fuse fuse.daos fuse.quobyte", ' '), type) > 0;
  if (!is_remote) return;
  origin = printable(
      std::string(source).append(mount[3] == "/" ? "" : mount[3]).append(path.substr(longest)));
  for (const std::string_view option : split(mount.back(), ','))
    if (TextCursor in(option); in.take("addr=")) servers = in.rest();
}

std::optional<DirectoryIdentity> identify_directory(const std::string& path) {
  constexpr std::size_t max_table_bytes = std::size_t{16} << 20U;
  // The dot triggers an automount.
  struct stat status {};
  if (::stat((path + "/.").c_str(), &status) != 0) return std::nullopt;
  DirectoryIdentity identity{status.st_ino, posix::device_of(status)};
  identity.boot = posix::boot_id();
  const std::int64_t now_ms = posix::wall_clock().since_epoch_ms;
  identity.examined_at = static_cast<std::uint64_t>(now_ms / 1000);
  identity.booted_at =
      static_cast<std::uint64_t>((now_ms - posix::boot_clock().since_epoch_ms) / 1000);
  identity.machine = printable(host_name() + " " + posix::machine_id().substr(0, 8));
  const std::optional<posix::FileSystemKind> kind = posix::file_system_kind(path);
  identity.is_remote = kind == posix::FileSystemKind::network;
  if (const auto files = posix::kernel_files(); files && kind != posix::FileSystemKind::local) {
    std::error_code ignored;
    identity.read_mount(
        posix::read_file_at(AT_FDCWD, files->own_mounts, max_table_bytes).value_or(""),
        std::filesystem::canonical(path, ignored).string());
  }
  if (identity.is_remote) return identity;
  if (struct statvfs volume{}; ::statvfs(path.c_str(), &volume) == 0)
    identity.volume = volume.f_fsid;
  identity.servers = own_server_addresses();
  return identity;
}

bool is_same_directory(const DirectoryIdentity& one, const DirectoryIdentity& other) {
  // The roots and first directories of unrelated file systems have the same numbers.
  constexpr std::uint64_t max_common_inode = 1024;
  const bool has_same_origin = !one.origin.empty() && one.origin == other.origin;
  // With sshfs and some SMB mounts, each client makes up its own inode numbers.
  if (has_same_origin && names_file_server(one.origin)) return true;
  if (one.inode != other.inode) return false;
  const bool is_same_boot = !one.boot.empty() && one.boot == other.boot;
  if (is_same_boot && one.device == other.device) return true;
  // Machines from one disk image agree on inode and volume numbers, and may even have one name.
  if (!one.is_remote && !other.is_remote)
    return one.machine == other.machine &&
           (is_same_boot ? one.volume != 0 && one.volume == other.volume
                         : !are_concurrent_boots(one, other));
  const DirectoryIdentity& client = one.is_remote ? one : other;
  const DirectoryIdentity& second = one.is_remote ? other : one;
  if (has_same_origin || (!client.servers.empty() &&
                          std::ranges::count(split(second.servers, ','), client.servers) > 0))
    return true;
  // Two clients may reach a server at different addresses.
  return one.inode > max_common_inode && (second.is_remote || client.servers.empty());
}

int check_directory(const std::string& path, std::string_view identity) {
  const DirectoryIdentity wanted = DirectoryIdentity::from_text(identity);
  if (compare_directory(path, wanted) == 0) return 0;
  // An NFS client may have cached a missing or replaced entry. Opening its parent revalidates that.
  for (std::size_t end = path.find('/'); end != path.npos; end = path.find('/', end + 1))
    (void)posix::Fd(::open(path.substr(0, end + 1).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return compare_directory(path, wanted);
}

}  // namespace gpl::probe
