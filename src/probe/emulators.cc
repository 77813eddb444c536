#include "gpl/probe/emulators.h"

#include <algorithm>
#include <climits>
#include <optional>

#include "gpl/core/platform.h"
#include "gpl/core/text.h"
#include "gpl/posix/machine_info.h"
#include "gpl/probe/machine.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

/// The header of a 64-bit little-endian executable without segments. See elf(5).
std::string make_elf_header(unsigned char machine) {
  std::string header = "\177ELF\2\1\1";
  header.resize(executable_header_bytes);
  header[16] = 2;  // e_type: ET_EXEC
  header[18] = static_cast<char>(machine);
  header[20] = 1;  // e_version
  return header;
}

std::vector<std::string> test_known_architectures() {
  std::vector<std::string> found;
  for (unsigned char machine = UCHAR_MAX; machine > 0; --machine) {
    const std::string header = make_elf_header(machine);
    const std::string arch = platform_of_executable(header).value_or(Platform()).arch;
    if (!arch.empty() && arch != architecture() && posix::has_binary_handler(header))
      found.push_back(arch);
  }
  return found;
}

/// Reads the enabled binfmt_misc handlers whose magic bytes are the start of an ELF header.
std::vector<std::string> read_handler_list(const SystemRoot& root, const std::string& directory) {
  constexpr std::string_view before_magic = "\noffset 0\nmagic ";
  std::vector<std::string> found;
  if (sysfs_word(root, directory + "status") != "enabled") return found;
  for (const std::string& name : root.names(directory)) {
    const std::string handler = sysfs_word(root, directory + name);
    const std::size_t at = handler.find(before_magic);
    if (!handler.starts_with("enabled") || at == std::string::npos) continue;
    TextCursor magic(std::string_view(handler).substr(at + before_magic.size()));
    std::string header = bytes_in_hex(magic.take_while(is_alphanumeric));
    header.resize(executable_header_bytes);
    const std::string arch = platform_of_executable(header).value_or(Platform()).arch;
    if (!arch.empty() && std::ranges::count(found, arch) == 0) found.push_back(arch);
  }
  return found;
}

}  // namespace

std::vector<std::string> find_emulated_architectures() {
  const std::optional<posix::KernelFiles> kernel = posix::kernel_files();
  if (!kernel) return {};
  if (const SystemRoot root; root.exists(kernel->binary_formats + "status"))
    return read_handler_list(root, kernel->binary_formats);
  static const std::vector<std::string> tested = test_known_architectures();
  return tested;
}

}  // namespace gpl::probe
