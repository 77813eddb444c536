#include "gpl/startup/unit_limits.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/config/configuration.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "startup/service_manager.h"

namespace gpl::startup {
namespace {

/// From systemd.resource-control(5) and systemd.exec(5). Niceness, CPU affinity, the umask and
/// resource limits are absent, because jobs get them from the worker.
constexpr std::string_view restricting_properties =
    "MemoryMax,MemoryHigh,MemorySwapMax,MemoryZSwapMax,MemoryLimit,TasksMax,Slice,"
    "CPUQuotaPerSecUSec,CPUWeight,CPUShares,AllowedCPUs,AllowedMemoryNodes,"
    "IOWeight,IODeviceWeight,IOReadBandwidthMax,IOWriteBandwidthMax,IOReadIOPSMax,IOWriteIOPSMax,"
    "BlockIOWeight,BlockIOReadBandwidth,BlockIOWriteBandwidth,DeviceAllow,DevicePolicy,"
    "IPAddressAllow,IPAddressDeny,SocketBindDeny,RestrictNetworkInterfaces,RestrictAddressFamilies,"
    "PrivateNetwork,NetworkNamespacePath,PrivateDevices,ProtectHome,ProtectSystem,"
    "InaccessiblePaths,ReadOnlyPaths,NoExecPaths,BindReadOnlyPaths,TemporaryFileSystem,"
    "SystemCallFilter";

/// How systemctl shows a property that restricts nothing.
constexpr std::string_view unrestricted_values[] = {
    "", "infinity", "[not set]", "no", "auto", "~", "system.slice", "system-gpl\\x2dhelper.slice"};

using PropertyNames = std::set<std::string>;

/// Returns those of the properties that the unit sets, or nothing if systemd has not loaded it.
std::optional<PropertyNames> query_set_properties(const std::string& unit,
                                                  const std::string& properties) {
  const ManagerResponse response =
      ask_manager({"systemctl", "show", "--property=LoadState," + properties, unit}, seconds(5));
  const std::vector<std::string_view> lines = split(response.out, '\n');
  if (!response.ok || std::ranges::count(lines, "LoadState=loaded") == 0) return std::nullopt;
  PropertyNames names;
  for (const std::string_view line : lines)
    if (const std::size_t equals = line.find('=');
        equals != line.npos &&
        std::ranges::count(unrestricted_values, line.substr(equals + 1)) == 0)
      names.emplace(line.substr(0, equals));
  return names;
}

}  // namespace

std::optional<Finding> check_unit_limits() {
  // Without isolation, jobs stay in the worker's unit.
  if (::access(config::system_home, F_OK) != 0 ||
      config::read_configuration("/etc/gpl/gpl.toml").value_or({}).isolate_jobs == false)
    return std::nullopt;
  const std::string properties(restricting_properties);
  const auto worker = query_set_properties("gpl-worker.service", properties);
  if (!worker) return std::nullopt;
  // Any instance has the settings of the template. Showing one does not start it.
  const auto jobs = query_set_properties("gpl-helper@check.service", properties);
  if (!jobs) return std::nullopt;
  std::vector<std::string> settings;
  for (const std::string& name : *worker)
    if (!jobs->contains(name))
      settings.push_back(name == "CPUQuotaPerSecUSec" ? "CPUQuota=" : name + "=");
  if (settings.empty()) return std::nullopt;
  return Finding{
      Finding::Level::warn, "units",
      "these settings of gpl-worker.service do not restrict jobs: " + joined(settings, " ") +
          ". Add them with 'sudo systemctl edit gpl-helper@.service'. See ISOLATION in "
          "gpl-worker(1)"};
}

}  // namespace gpl::startup
