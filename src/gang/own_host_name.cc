#include "gpl/gang/own_host_name.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/net/address.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/privileges.h"

namespace gpl::gang {
namespace {

bool mount_over_hosts(const std::string& path) {
  if (!posix::enter_mount_namespace() || !posix::bind_mount(path, "/etc/hosts")) return false;
  // The capabilities of a new user namespace would hide this process's /proc entries from the job,
  // whose commands are links to one of them.
  if (::geteuid() != 0) posix::drop_privileges();
  return true;
}

/// A process cannot leave a user namespace in which mounting is then denied, so a child tries it.
bool can_mount_over_hosts(const std::string& path) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(mount_over_hosts(path) ? 0 : 1);
  int status = 1;
  return child > 0 && ::waitpid(child, &status, 0) == child && status == 0;
}

/// Each entry is an address followed by its names.
std::vector<std::vector<std::string>> read_hosts_file() {
  constexpr std::size_t max_hosts_bytes = std::size_t{16} << 20U;
  std::string text = posix::read_file_at(AT_FDCWD, "/etc/hosts", max_hosts_bytes).value_or("");
  std::ranges::replace(text, '\t', ' ');
  std::vector<std::vector<std::string>> entries;
  for (const std::string_view line : split(text, '\n')) {
    std::vector<std::string_view> words = split(line.substr(0, line.find('#')), ' ');
    std::erase(words, "");
    if (words.size() > 1) entries.emplace_back(words.begin(), words.end());
  }
  return entries;
}

bool replace_hosts_file(const HostAddresses& names, const std::string& folder) {
  std::string text;
  for (const auto& [name, address] : names)
    text += joined({address.empty() ? "127.0.1.1" : address, " ", name, "\n"}, "");
  for (std::vector<std::string>& entry : read_hosts_file()) {
    std::erase_if(entry, [&](const std::string& name) { return names.contains(name); });
    if (entry.size() > 1) text.append(joined(entry, " ")).push_back('\n');
  }
  // Nothing can be mounted over an earlier copy once that has been deleted.
  static int copies = 0;
  const std::string path = folder + "/hosts" + std::to_string(copies++);
  return posix::replace_file_at(AT_FDCWD, path, text).ok() && ::chmod(path.c_str(), 0644) == 0 &&
         can_mount_over_hosts(path) && mount_over_hosts(path);
}

}  // namespace

std::string own_host_name() {
  utsname system{};
  return ::uname(&system) == 0 ? system.nodename : "localhost";
}

bool hosts_file_has(const HostAddresses& names) {
  HostAddresses missing = names;
  for (const std::vector<std::string>& entry : read_hosts_file()) {
    for (const std::string& name : entry) {
      if (!names.contains(name)) continue;
      if (!names.at(name).empty() && names.at(name) != entry.front()) return false;
      missing.erase(name);
    }
  }
  return missing.empty();
}

bool resolver_has(const HostAddresses& names) {
  // A lookup cannot be cancelled, and a process with a second thread cannot enter a user namespace.
  const pid_t child = ::fork();
  if (child == 0) {
    const itimerval timeout{{}, {0, 500'000}};
    ::signal(SIGALRM, [](int) { ::_exit(1); });
    ::setitimer(ITIMER_REAL, &timeout, nullptr);
    for (const auto& [name, address] : names)
      if (const auto found = net::resolve(name);
          !found.ok() || (!address.empty() && std::ranges::count(found.value(), address) == 0))
        ::_exit(1);
    ::_exit(0);
  }
  int status = 1;
  return child > 0 && ::waitpid(child, &status, 0) == child && status == 0;
}

bool can_replace_hosts_file() { return can_mount_over_hosts("/etc/hosts"); }

bool make_resolvable(const HostAddresses& names, const std::string& folder) {
  if (hosts_file_has(names)) return true;
  // Other users than root need a user namespace for the file, in which setuid programs do not work.
  if (::geteuid() == 0) return replace_hosts_file(names, folder) || resolver_has(names);
  return resolver_has(names) || replace_hosts_file(names, folder);
}

std::string resolve_own_name_to(const std::string& address, const std::string& folder) {
  const std::string name = own_host_name();
  if (address.starts_with("127.") || name.starts_with("localhost")) return "";
  std::string other_address;
  for (const std::vector<std::string>& entry : read_hosts_file())
    if (std::ranges::count(entry, name) > 0 && entry[0] != address) other_address = entry[0];
  if (other_address.empty() || replace_hosts_file({{name, address}}, folder)) return "";
  return "/etc/hosts maps " + name + " to " + other_address +
         ", so JAX's CPU collectives may not connect. Map it to " + address +
         ", or allow unprivileged user namespaces";
}

}  // namespace gpl::gang
