#include "gpl/probe/elf_file.h"
#include <fcntl.h>
#include <unistd.h>
#include <algorithm>
#include <map>
#include <set>
#include "gpl/core/text.h"

namespace gpl::probe {
namespace {

constexpr std::size_t elf_header_bytes = 64;  ///< of the file, and of each section
constexpr std::size_t max_section_start_bytes = 16384;

/// Bytes beyond the end count as zeros.
std::uint64_t little_endian_at(std::string_view bytes, std::size_t offset, std::size_t size) {
  std::uint64_t value = 0;
  for (std::size_t at = std::min(offset + size, bytes.size()); at > offset; --at)
    value = value << 8U | static_cast<unsigned char>(bytes[at - 1]);
  return value;
}

}  // namespace

ElfFile::ElfFile(const std::string& path)
    : file_(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)) {
  const std::string header = read(0, elf_header_bytes);
  if (!header.starts_with("\177ELF\2\1")) return;
  header_ = header;
  const std::uint64_t count = little_endian_at(header, 60, 2);
  const std::uint64_t names_index = little_endian_at(header, 62, 2);
  sections_ = read(little_endian_at(header, 40, 8), count * elf_header_bytes);
  names_ = read(little_endian_at(sections_, names_index * elf_header_bytes + 24, 8),
                max_section_start_bytes);
}

std::string ElfFile::read(std::uint64_t offset, std::size_t size) const {
  std::string bytes(size, '\0');
  const ssize_t count = ::pread(file_.get(), bytes.data(), size, static_cast<off_t>(offset));
  bytes.resize(count > 0 ? static_cast<std::size_t>(count) : 0);
  return bytes;
}

ElfFile::Section ElfFile::find_section(std::string_view name) const {
  for (std::size_t at = 0; at < sections_.size(); at += elf_header_bytes)
    if (const std::uint64_t start = little_endian_at(sections_, at, 4);
        start < names_.size() && name == &names_[start])
      return {little_endian_at(sections_, at + 24, 8), little_endian_at(sections_, at + 32, 8)};
  return {};
}

std::string ElfFile::start_of(std::string_view section) const {
  const Section found = find_section(section);
  return read(found.offset, std::min<std::uint64_t>(found.size, max_section_start_bytes));
}

std::string ElfFile::interpreter() const {
  const std::string path = start_of(".interp");
  return path.substr(0, path.find('\0'));
}

std::string ElfFile::build_id() const {
  const std::string id = start_of(".note.gnu.build-id");
  // A GCC that was built from source does not ask the linker for one.
  return id.empty() ? start_of(".text") + start_of(".rodata") + start_of(".data") : id;
}

/// The loader reads segments, so a library need not have sections.
std::vector<std::string> ElfFile::dependencies() const {
  constexpr std::uint64_t needed = 1;
  return dynamic_strings({needed});
}

std::vector<std::string> ElfFile::search_paths() const {
  constexpr std::uint64_t rpath = 15, runpath = 29;
  return dynamic_strings({rpath, runpath});
}

std::vector<std::string> ElfFile::dynamic_strings(std::initializer_list<std::uint64_t> tags) const {
  constexpr std::size_t segment_bytes = 56, entry_bytes = 16, max_name_bytes = 4096;
  constexpr std::uint64_t load = 1, dynamic = 2, string_table = 5;
  const std::string segments =
      read(little_endian_at(header_, 32, 8), little_endian_at(header_, 56, 2) * segment_bytes);
  std::string entries;
  std::map<std::uint64_t, std::uint64_t, std::greater<>> offsets;  // by address
  for (std::size_t at = 0; at < segments.size(); at += segment_bytes) {
    const std::uint64_t type = little_endian_at(segments, at, 4);
    const std::uint64_t offset = little_endian_at(segments, at + 8, 8);
    if (type == load) offsets[little_endian_at(segments, at + 16, 8)] = offset;
    if (type == dynamic)
      entries = read(offset, std::min<std::uint64_t>(little_endian_at(segments, at + 32, 8),
                                                     max_section_start_bytes));
  }
  std::multimap<std::uint64_t, std::uint64_t> values;  // by tag
  for (std::size_t at = 0; little_endian_at(entries, at, 8) != 0; at += entry_bytes)
    values.emplace(little_endian_at(entries, at, 8), little_endian_at(entries, at + 8, 8));
  const auto strings = values.find(string_table);
  const auto holder =
      strings == values.end() ? offsets.end() : offsets.lower_bound(strings->second);
  std::vector<std::string> names;
  for (const auto& [tag, value] : values) {
    if (!std::ranges::contains(tags, tag) || holder == offsets.end()) continue;
    const std::string name =
        read(holder->second + (strings->second - holder->first) + value, max_name_bytes);
    names.push_back(name.substr(0, name.find('\0')));
  }
  return names;
}

/// The section is a series of containers. Each has a header, and an entry for each target.
std::optional<FrameworkBuild> ElfFile::cuda_build() const {
  constexpr std::uint64_t container_magic = 0xba55ed50;
  constexpr std::uint64_t ptx = 1;
  constexpr std::uint64_t cubin = 2;
  constexpr std::uint64_t cuda_minus_ptx_release = 4;
  constexpr int max_entries = 20'000;
  constexpr std::size_t max_targets = 64;
  const Section section = find_section(".nv_fatbin");
  std::set<std::string> targets;
  FrameworkBuild build;
  std::uint64_t at = 0;
  for (int count = 0; count < max_entries && at < section.size && targets.size() < max_targets;
       ++count) {
    const std::string header = read(section.offset + at, 32);
    const std::uint64_t kind = little_endian_at(header, 0, 2);
    if (little_endian_at(header, 0, 4) == container_magic) {
      at += little_endian_at(header, 6, 2);
      continue;
    }
    if (kind == ptx || kind == cubin)
      targets.insert((kind == ptx ? "compute_" : "sm_") +
                     std::to_string(little_endian_at(header, 28, 4)));
    if (kind == ptx)
      build.backend_version =
          std::to_string(little_endian_at(header, 26, 2) + cuda_minus_ptx_release) + ".0";
    // Zeros pad a container to its alignment.
    at += kind == 0 ? 8 : little_endian_at(header, 4, 4) + little_endian_at(header, 8, 8);
  }
  if (targets.empty()) return std::nullopt;
  constexpr std::string_view note = "Cuda compilation tools, release ";
  const std::string start = start_of(".nv_fatbin");
  if (const std::size_t found = start.find(note); found != std::string::npos)
    build.backend_version = TextCursor(std::string_view(start).substr(found + note.size()))
                                .take_while([](char c) { return is_digit(c) || c == '.'; }, 8);
  build.backends = {AcceleratorKind::cuda};
  build.architectures->assign(targets.begin(), targets.end());
  return build;
}

}  // namespace gpl::probe
