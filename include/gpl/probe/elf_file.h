#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>
#include "gpl/core/environment.h"
#include "gpl/posix/file.h"

namespace gpl::probe {

/// Reads facts from a 64-bit little-endian ELF file. Any other file has none. All methods block.
class ElfFile {
 public:
  explicit ElfFile(const std::string& path);

  /// Returns fewer bytes at the end of the file.
  std::string read(std::uint64_t offset, std::size_t size) const;
  /// The dynamic loader, or "".
  std::string interpreter() const;
  /// The linker's hash of the program, or else the first bytes of its code and data.
  std::string build_id() const;
  /// The libraries that the file needs (DT_NEEDED), such as "libcudart.so.12".
  std::vector<std::string> dependencies() const;
  /// The lists of directories in which it looks for them first (DT_RPATH and DT_RUNPATH).
  std::vector<std::string> search_paths() const;
  /// The CUDA release and the targets of the embedded GPU code.
  std::optional<FrameworkBuild> cuda_build() const;

 private:
  struct Section {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
  };
  std::vector<std::string> dynamic_strings(std::initializer_list<std::uint64_t> tags) const;
  Section find_section(std::string_view name) const;
  std::string start_of(std::string_view section) const;

  posix::Fd file_;
  std::string header_;
  std::string sections_;
  std::string names_;
};

}  // namespace gpl::probe
