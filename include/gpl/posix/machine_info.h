#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace gpl::posix {

bool is_macos();

/// The number of CPUs on which this process may run.
int allowed_cpus();
/// 0 if it is unknown.
std::uint64_t physical_memory_bytes();

/// Changes with each start of the machine. Empty if it is unknown.
std::string boot_id();
/// Normally 32 hexadecimal digits. Empty if the machine has none.
std::string machine_id();

/// Paths at which the Linux kernel describes the machine. Directories end in a slash.
struct KernelFiles {
  std::string memory;
  std::string own_cgroups;
  std::string release;
  std::string binary_formats;
  std::string nvidia_gpus;
  std::string own_mounts = {};
};
/// Returns nothing on other back ends.
std::optional<KernelFiles> kernel_files();

/// Whether a binfmt_misc handler accepts files that start with `header`, which must not be a whole
/// program. The handler is not started. False on other back ends, and if the test is not permitted.
bool has_binary_handler(std::string_view header);

}  // namespace gpl::posix
