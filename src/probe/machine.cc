#include "gpl/probe/machine.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/record.h"
#include "gpl/probe/container_runtimes.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

std::string from_environment(const char* name, const std::string& otherwise) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : otherwise;
}

constexpr const char* uptime_file = "uptime";
constexpr std::size_t most_uptime_bytes = 4096;

// The directories of this process's cgroup and its ancestors, innermost first. `controller` names a
// version 1 hierarchy, or is empty for version 2.
std::vector<std::string> group_folders(const SystemRoot& root, const std::string& controller = "") {
  const std::string mount = "/sys/fs/cgroup" + (controller.empty() ? "" : "/" + controller);
  std::vector<std::string> folders;
  const std::optional<posix::KernelFiles> kernel = posix::kernel_files();
  const std::string text = kernel ? sysfs_text(root, kernel->own_cgroups).value_or("") : "";
  for (const std::string_view line : lines_with_text(text)) {
    const std::vector<std::string_view> fields = split(line, ':');
    if (fields.size() < 3 || !fields[2].starts_with('/') ||
        std::ranges::count(split(fields[1], ','), controller) == 0)
      continue;
    std::string path(line.substr(fields[0].size() + fields[1].size() + 2));
    // Of a namespace that this process has left, the mount shows another part.
    if (path.find("/..") != std::string::npos) path = "/";
    for (; path.size() > 1; path.resize(path.rfind('/'))) folders.push_back(mount + path);
  }
  folders.push_back(mount);  // in a container its own group
  return folders;
}

}  // namespace

std::string host_name() {
  utsname names;
  if (::uname(&names) != 0) return "localhost";
  const std::string name = names.nodename;
  return name.substr(0, name.find('.'));
}

std::string boot_id() {
  const std::string id = posix::boot_id();
  return id.empty() ? "unknown" : id;
}

namespace {

std::string machine_id() {
  std::string id = posix::machine_id();
  const bool plain =
      std::all_of(id.begin(), id.end(), [](unsigned char c) { return std::isxdigit(c) != 0; });
  if (plain && id.size() == 32) return id;
  return "host-" + host_name();
}

std::optional<User> listed_user(uid_t uid) {
  std::vector<char> room(16384);
  passwd entry;
  passwd* found = nullptr;
  if (::getpwuid_r(uid, &entry, room.data(), room.size(), &found) != 0 || found == nullptr)
    return std::nullopt;
  return User{uid, entry.pw_name, entry.pw_dir, entry.pw_shell};
}

/// Each command asks several times about this process's own user, and a peer once for each job.
std::optional<User> find_user(uid_t uid) {
  if (uid != ::geteuid()) return listed_user(uid);
  static const std::optional<User> own = listed_user(uid);
  return own && own->uid == uid ? own : listed_user(uid);
}

constexpr const char* pmset_path = "/usr/bin/pmset";

// Model names such as "Mac14,2" do not show whether a Mac is a laptop.
bool pmset_lists_battery() {
  const ProbeRequest request{{{pmset_path, "-g", "batt"}, {}, "/"}, 2000};
  return run_probes({request}).front().out.find("InternalBattery") != std::string::npos;
}

std::string root_folder() {
  struct stat status;
  if (::stat("/", &status) != 0) return "unknown";
  return std::to_string(status.st_dev) + ":" + std::to_string(status.st_ino);
}

}  // namespace

Machine this_machine() { return {machine_id(), host_name(), boot_id(), root_folder()}; }

std::string user_name(uid_t uid) {
  const std::optional<User> user = find_user(uid);
  return user ? user->name : "uid " + std::to_string(uid);
}

std::vector<std::string> own_environment() {
  std::vector<std::string> entries;
  for (char** entry = ::environ; entry != nullptr && *entry != nullptr; ++entry)
    entries.emplace_back(*entry);
  return entries;
}

std::string working_folder() {
  const std::unique_ptr<char, decltype(&std::free)> folder(::getcwd(nullptr, 0), &std::free);
  return folder == nullptr || folder.get()[0] != '/' ? "/" : folder.get();
}

User current_user() {
  const uid_t uid = ::geteuid();
  if (std::optional<User> user = find_user(uid)) return std::move(*user);
  return User{uid, from_environment("USER", std::to_string(uid)), from_environment("HOME", "/"),
              from_environment("SHELL", "/bin/sh")};
}

BootMoment boot_moment() { return {boot_id(), posix::boot_clock()}; }

Result<Duration> count_uptime(int folder, const BootMoment& now) {
  const Result<std::string> bytes = posix::read_file_at(folder, uptime_file, most_uptime_bytes);
  if (!bytes.ok() && bytes.error().code != Code::not_found) return bytes.error();
  // A damaged one counts anew: what is kept is kept for longer.
  Result<posix::Record> before = posix::Record::decode(bytes.ok() ? bytes.value() : "");
  if (!before.ok()) before = posix::Record();
  Duration total{before.value().number("total_ms")};
  const Instant last{before.value().number("boot_ms")};
  const bool is_same_boot = before.value().get("boot") == now.boot;
  // Another process may have asked a moment later, and written first.
  const Instant at = is_same_boot ? std::max(now.at, last) : now.at;
  total.count_ms += (at - (is_same_boot ? last : Instant{})).count_ms;
  posix::Record counted;
  counted.add("total_ms", total.count_ms);
  counted.add("boot", now.boot);
  counted.add("boot_ms", at.since_epoch_ms);
  if (Status kept = posix::replace_file_at(folder, uptime_file, counted.encode()); !kept.ok())
    return std::move(kept).error();
  return total;
}

bool has_battery(const SystemRoot& root) {
  if (posix::is_macos() && root.is_executable(pmset_path)) {
    static const bool is_laptop = pmset_lists_battery();
    return is_laptop;
  }
  for (const std::string& name : sysfs_names(root, "/sys/class/power_supply")) {
    const std::string supply = "/sys/class/power_supply/" + name;
    if (sysfs_word(root, supply + "/type") == "Battery" &&
        sysfs_word(root, supply + "/scope") != "Device")
      return true;
  }
  return false;
}

bool is_wireless(const SystemRoot& root) {
  bool has_radio = false;
  for (const std::string& name : root.names("/sys/class/net")) {
    const std::string interface = "/sys/class/net/" + name;
    // A bridge or a tunnel is no device.
    if (!root.exists(interface + "/device") || sysfs_word(root, interface + "/carrier") != "1")
      continue;
    if (!root.exists(interface + "/wireless") && !root.exists(interface + "/phy80211"))
      return false;
    has_radio = true;
  }
  return has_radio;
}

std::optional<std::uint64_t> parse_meminfo(std::string_view text) {
  constexpr std::string_view name = "MemTotal:";
  for (std::string_view line : lines_with_text(text)) {
    if (!line.starts_with(name) || !line.ends_with("kB")) continue;
    line.remove_prefix(name.size());
    line.remove_suffix(2);
    const std::optional<std::uint64_t> kibibytes = parse_number(trimmed(line));
    if (kibibytes && *kibibytes < std::uint64_t{1} << 53) return *kibibytes * 1024;
  }
  return std::nullopt;
}

std::optional<int> parse_cpu_quota(std::string_view text) {
  text = trimmed(text);
  const std::size_t blank = text.find(' ');
  if (blank == std::string_view::npos) return std::nullopt;
  const std::optional<std::uint64_t> quota = parse_number(text.substr(0, blank));
  const std::optional<std::uint64_t> period = parse_number(trimmed(text.substr(blank)));
  if (!quota || !period || *quota == 0 || *period == 0) return std::nullopt;
  const std::uint64_t cpus = *quota / *period + (*quota % *period == 0 ? 0 : 1);
  constexpr std::uint64_t more_than_any_machine_has = 1'000'000;
  return static_cast<int>(std::min(cpus, more_than_any_machine_has));
}

HostFacts host_facts(const SystemRoot& root) {
  HostFacts facts;
  facts.name = host_name();
  utsname names = {};
  if (::uname(&names) == 0) {
    facts.os = to_lower(names.sysname);
    facts.arch = names.machine;
    facts.kernel = names.release;
  }
  facts.cpus = posix::allowed_cpus();
  facts.container_runtimes = find_container_runtimes();
  const std::optional<posix::KernelFiles> kernel = posix::kernel_files();
  facts.memory_bytes =
      kernel ? parse_meminfo(sysfs_text(root, kernel->memory).value_or("")).value_or(0)
             : posix::physical_memory_bytes();
  const auto limit_cpus = [&](const std::string& quota_and_period) {
    facts.cpus = std::min(facts.cpus, parse_cpu_quota(quota_and_period).value_or(facts.cpus));
  };
  const auto limit_memory = [&](const std::string& path) {
    const std::optional<std::uint64_t> limit = sysfs_number(root, path);  // or "max"
    if (limit && *limit > 0) facts.memory_bytes = std::min(facts.memory_bytes, *limit);
  };
  for (const std::string& folder : group_folders(root)) {
    limit_cpus(sysfs_word(root, folder + "/cpu.max"));
    limit_memory(folder + "/memory.max");
  }
  for (const std::string& folder : group_folders(root, "cpu"))
    limit_cpus(sysfs_word(root, folder + "/cpu.cfs_quota_us") + " " +
               sysfs_word(root, folder + "/cpu.cfs_period_us"));
  for (const std::string& folder : group_folders(root, "memory"))
    limit_memory(folder + "/memory.limit_in_bytes");
  return facts;
}

std::string architecture() {
  utsname names = {};
  return ::uname(&names) == 0 ? names.machine : "";
}

}  // namespace gpl::probe
