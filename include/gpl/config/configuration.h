#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/lending_hours.h"
#include "gpl/core/requirement.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl::config {

/// What the owner lets others have of this machine. What is not said is lent whole.
struct Lending {
  /// Ids ("cuda:0"), kinds ("rocm") and UUIDs of MIG slices. Nothing: all; empty: none.
  std::optional<std::vector<std::string>> devices;
  std::optional<int> cpus;                    ///< from 0
  std::optional<std::uint64_t> memory_bytes;  ///< from 1
  LendingHours hours;
  std::vector<Label> labels;  ///< by key, which are unlike
  friend bool operator==(const Lending&, const Lending&) = default;
};

/// All labels together: they travel with every report of the machine.
inline constexpr std::size_t most_label_bytes = 4096;

/// How this machine finds its cluster, and is found. Addresses are as the owner wrote them: net
/// reads them.
struct Meeting {
  std::vector<std::string> peers;  ///< HOST:PORT of some of the cluster
  std::string listen;              ///< ADDR:PORT; empty: not said
  bool mdns = true;                ///< look on the local network, and be seen there
  /// The ssh:// entries of `peers`. Only client commands use them.
  std::vector<std::string> ssh_peers = {};
  friend bool operator==(const Meeting&, const Meeting&) = default;
};

/// The kernel's PID_MAX_LIMIT.
inline constexpr std::uint32_t highest_process_limit = 4'194'304;

/// What gpl.toml(5) sets. A default-made one is that of a machine without the file.
struct Configuration {
  /// Globs of the variables that jobs get from the submitter and from the worker; see `matches`.
  std::vector<std::string> forward_env;
  std::string notify;                ///< the default of --notify
  bool same_path = false;            ///< the default of --same-path
  bool omits_project_files = false;  ///< the default of --no-project-files
  /// Roots of Python environments that are looked at besides those found where they usually are.
  std::vector<std::string> environments;
  Lending lending;
  Meeting meeting;
  bool overlay = true;  ///< private copies of large trees may be overlays
  /// Jobs cannot open the device nodes of cards that they were not given. If unset, only the system
  /// worker hides them.
  std::optional<bool> hide_other_gpus;
  /// Jobs that exceed a limit are killed. If unset, only the system worker kills them.
  std::optional<bool> enforce_limits;
  std::uint32_t max_processes = 16'384;     ///< of one attempt, including threads; 0: no limit
  std::optional<Duration> max_grace;        ///< see ResourceLimits
  Duration queue_idle_time = seconds(300);  ///< after which the private queue's peer exits
  bool votes = true;                        ///< the machine may become a voter
  bool evict_inputs = false;  ///< a full disk may cost the last copy of an ended job's inputs
  /// Each owner's jobs run under a separate account. If unset, the system worker isolates them.
  std::optional<bool> isolate_jobs;
  bool sample_gpus = true;
  bool prefetch = true;                   ///< the files of queued GPU jobs
  Duration gpu_idle_after = seconds(60);  ///< a held GPU that is unused for this long is flagged
  BusyGpus busy_gpus = BusyGpus::automatic;
  /// The runtimes that --image may use, the preferred one first.
  std::optional<std::vector<ContainerRuntime>> container_runtimes;
  bool has_devices = false;                     ///< the file sets `devices`, even if to all of them
  std::optional<Duration> gpu_idle_limit = {};  ///< for all jobs; a job may set a shorter one
  /// For the cache directories of all owners together. See attempt::CacheLimits.
  std::optional<std::uint64_t> max_cache_bytes = {};
  friend bool operator==(const Configuration&, const Configuration&) = default;
};

/// Reads gpl.toml. A missing file is the default; one that cannot be read, is not TOML, or has a
/// key that is unknown or wrong is an error with the file and, where there is one, the line. A key
/// that a later version has is Code::unsupported.
Result<Configuration> read_configuration(const std::filesystem::path& path);

/// What follows --offer, and the configuration's `devices`: `all`, `none`, or ids and kinds of
/// devices with commas between, as in Lending. Code::invalid for what can be no device's name.
Result<std::optional<std::vector<std::string>>> parse_lent_devices(std::string_view text);

/// Parses "warn" or "enforce", and returns true for the latter. Code::invalid otherwise.
Result<bool> parse_limit_mode(std::string_view text);
/// Parses a number from 0 to `highest_process_limit`. Code::invalid otherwise.
Result<std::uint32_t> parse_process_limit(std::string_view text);

}  // namespace gpl::config
