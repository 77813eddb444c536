#include "gpl/artifact/manifest.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/core/bytes.h"
#include "gpl/core/text.h"

namespace gpl::artifact {
namespace {

constexpr std::string_view manifest_magic = "gpltree";
constexpr unsigned char version = 1;
constexpr std::size_t manifest_header_bytes = manifest_magic.size() + 1;
constexpr std::string_view paged_header = "gplpage\1";
constexpr std::size_t page_ref_bytes = Digest::size_bytes + sizeof(std::uint32_t);

const char* wrong_with_name(std::string_view name) {
  if (name.empty()) return "a path has an empty component";
  if (name == "." || name == "..") return "a path has a \".\" or \"..\" component";
  if (name.size() > max_name_bytes) return "a name is longer than 255 bytes";
  return nullptr;
}

const char* wrong_with_path(std::string_view path) {
  if (path.size() > max_path_bytes) return "a path is longer than 4095 bytes";
  if (path.find('\0') != std::string_view::npos) return "a path has a NUL byte";
  for (std::size_t begin = 0;;) {
    const std::size_t end = std::min(path.find('/', begin), path.size());
    if (const char* wrong = wrong_with_name(path.substr(begin, end - begin))) return wrong;
    if (end == path.size()) return nullptr;
    begin = end + 1;
  }
}

const char* wrong_with_target(std::string_view target) {
  if (target.empty()) return "a link's target is empty";
  if (target.size() > max_path_bytes) return "a link's target is longer than 4095 bytes";
  if (target.find('\0') != std::string_view::npos) return "a link's target has a NUL byte";
  return nullptr;
}

const char* wrong_with_fields(const TreeEntry& entry) {
  const bool is_file = entry.type == EntryType::file;
  const bool is_link = entry.type == EntryType::symlink;
  if (entry.mode > (is_link ? 0U : 0777U)) return "a mode has bits outside 0777";
  if (!is_file && (entry.mtime_ns != 0 || entry.size_bytes != 0 || !entry.chunks.empty()))
    return "an entry that is not a file has content";
  if (!is_link && !entry.link_target.empty()) return "an entry that is not a link has a target";
  if (entry.size_bytes > static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max()))
    return "a file's size exceeds 2^63 - 1 bytes";
  if (is_file && entry.chunks.size() != chunk_count(entry.size_bytes))
    return "a file's size and its number of chunks do not agree";
  return is_link ? wrong_with_target(entry.link_target) : nullptr;
}

std::string_view parent_of(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string_view::npos ? std::string_view() : path.substr(0, slash);
}

/// Looks at a tree's entries one after the other.
class TreeCheck {
 public:
  /// Returns the problem with the next entry, or null. Requires that the earlier ones were valid.
  const char* wrong_with(const TreeEntry& entry) {
    if (const char* wrong = wrong_with_path(entry.path)) return wrong;
    if (previous_ >= entry.path) return "the paths are out of order or contain a duplicate";
    if (!has_folder(parent_of(entry.path)))
      return "a path's parent is missing or is not a directory";
    if (const char* wrong = wrong_with_fields(entry)) return wrong;
    previous_ = entry.path;
    if (entry.type == EntryType::directory) folders_.push_back(entry.path);
    return nullptr;
  }

 private:
  bool has_folder(std::string_view path) {
    if (path.empty() || (last_ < folders_.size() && folders_[last_] == path)) return true;
    const auto at = std::lower_bound(folders_.begin(), folders_.end(), path);
    last_ = static_cast<std::size_t>(at - folders_.begin());
    return at != folders_.end() && *at == path;
  }

  std::string previous_;
  std::vector<std::string> folders_;  // sorted
  std::size_t last_ = 0;
};

void append_text(std::string& bytes, std::string_view text) {
  append_big_endian(bytes, static_cast<std::uint16_t>(text.size()));
  bytes += text;
}

void append_entry(std::string& bytes, const TreeEntry& entry) {
  bytes += static_cast<char>(entry.type);
  append_text(bytes, entry.path);
  switch (entry.type) {
    case EntryType::file:
      append_big_endian(bytes, static_cast<std::uint16_t>(entry.mode));
      append_big_endian(bytes, static_cast<std::uint64_t>(entry.mtime_ns));
      append_big_endian(bytes, entry.size_bytes);
      for (const Digest& id : entry.chunks) bytes += id.bytes();
      break;
    case EntryType::directory:
      append_big_endian(bytes, static_cast<std::uint16_t>(entry.mode));
      break;
    case EntryType::symlink:
      append_text(bytes, entry.link_target);
      break;
  }
}

/// Takes entries off the front of an encoding. Once something is wrong, it stays so.
class TreeReader {
 public:
  TreeReader(std::string_view bytes, std::size_t at) : bytes_(bytes), at_(at) {}

  bool at_end() const { return at_ == bytes_.size(); }
  std::size_t at() const { return at_; }

  /// Null, or what is wrong.
  const char* read(TreeEntry& entry) {
    const auto type = number<std::uint8_t>();
    if (type < std::to_underlying(EntryType::file) || type > std::to_underlying(EntryType::symlink))
      return "an entry has an unknown type";
    entry.type = EntryType{type};
    entry.path = text();
    switch (entry.type) {
      case EntryType::file:
        entry.mode = number<std::uint16_t>();
        entry.mtime_ns = static_cast<std::int64_t>(number<std::uint64_t>());
        entry.size_bytes = number<std::uint64_t>();
        read_chunks(entry);
        break;
      case EntryType::directory:
        entry.mode = number<std::uint16_t>();
        break;
      case EntryType::symlink:
        entry.link_target = text();
        break;
    }
    return cut_short_ ? "it ends in the middle of an entry" : nullptr;
  }

 private:
  std::string_view take(std::uint64_t size) {
    if (cut_short_ || size > bytes_.size() - at_) {
      cut_short_ = true;
      return {};
    }
    at_ += size;
    return bytes_.substr(at_ - size, size);
  }
  template <class T>
  T number() {
    const std::string_view taken = take(sizeof(T));
    return taken.empty() ? T{0} : read_big_endian<T>(taken, 0);
  }
  std::string text() { return std::string(take(number<std::uint16_t>())); }

  // What is asked for is there before anything is allocated for it.
  void read_chunks(TreeEntry& entry) {
    const std::uint64_t count = chunk_count(entry.size_bytes);
    const std::string_view ids = take(count * Digest::size_bytes);
    entry.chunks.reserve(ids.size() / Digest::size_bytes);
    for (std::size_t i = 0; i < ids.size(); i += Digest::size_bytes)
      entry.chunks.push_back(*Digest::from_bytes(ids.substr(i, Digest::size_bytes)));
  }

  std::string_view bytes_;
  std::size_t at_;
  bool cut_short_ = false;
};

Error wrong_at(std::size_t offset, std::string_view what, Code code = Code::invalid) {
  return {code,
          "the manifest is damaged at byte " + std::to_string(offset) + ": " + std::string(what)};
}

Error too_many_entries() {
  return {Code::too_large,
          "the tree has more than " + std::to_string(max_tree_entries) +
              " files and directories. Pack them into an archive, or select fewer"};
}

Status check_header(std::string_view bytes) {
  if (bytes.size() > max_manifest_bytes)
    return wrong_at(max_manifest_bytes,
                    "it is larger than " + format_memory_size(max_manifest_bytes), Code::too_large);
  if (bytes.size() < manifest_header_bytes ||
      bytes.substr(0, manifest_magic.size()) != manifest_magic)
    return wrong_at(0, "the manifest header is missing");
  const auto found = static_cast<unsigned char>(bytes[manifest_magic.size()]);
  if (found == version) return success();
  return Error{Code::unsupported, "the manifest has format version " + std::to_string(found) +
                                      ", but this gpl supports only version " +
                                      std::to_string(version) + ". Upgrade gpl on this machine"};
}

Error manifest_too_large() {
  return {Code::too_large,
          "the tree is too large: its manifest exceeds " + format_memory_size(max_manifest_bytes) +
              ", which describes at most 64 TiB of files, including holes in sparse files"};
}

void append_page_ref(std::string& root, const PageRef& page) {
  root += page.id.bytes();
  append_big_endian(root, page.size_bytes);
}

/// A page ends where the hash of a path says so. An added or removed file then changes one page.
/// Returns false once the pages exceed the size of a manifest.
bool append_pages(EncodedTree& tree, const Manifest& run) {
  constexpr std::uint64_t mean_page_entries = 256;
  constexpr std::size_t full_page_bytes = std::size_t{256} << 10U;
  std::string page;
  std::size_t bytes = manifest_header_bytes;
  for (const TreeEntry& entry : run.entries) {
    append_entry(page, entry);
    if (page.size() < full_page_bytes && quick_sum(entry.path) % mean_page_entries != 0 &&
        &entry != &run.entries.back())
      continue;
    bytes += page.size();
    if (bytes > max_manifest_bytes) return false;
    append_page_ref(tree.root, {tree.pages.emplace_back(Chunk::of(std::string(page))).id(),
                                static_cast<std::uint32_t>(page.size())});
    page.clear();
  }
  return true;
}

}  // namespace

Status check_tree_size(const std::vector<Entry>& entries) {
  if (entries.size() > max_tree_entries) return too_many_entries();
  std::uint64_t bytes = manifest_header_bytes;
  std::string encoded;
  TreeEntry bare;
  for (const Entry& entry : entries) {
    bare.type = entry.type;
    encoded.clear();
    append_entry(encoded, bare);
    bytes += encoded.size() + entry.path.size() + entry.link_target.size();
    if (entry.type == EntryType::file) bytes += chunk_count(entry.size_bytes) * Digest::size_bytes;
    if (bytes > max_manifest_bytes) return manifest_too_large();
  }
  return success();
}

Status check_manifest(const Manifest& manifest) {
  if (manifest.entries.size() > max_tree_entries) return too_many_entries();
  TreeCheck check;
  for (const TreeEntry& entry : manifest.entries) {
    if (const char* wrong = check.wrong_with(entry))
      return Error{Code::invalid,
                   in_quotes(entry.path) + " cannot be part of a tree: " + std::string(wrong)};
  }
  return success();
}

Result<std::string> encode_manifest(const Manifest& manifest) {
  if (Status checked = check_manifest(manifest); !checked.ok()) return std::move(checked).error();
  std::string bytes(manifest_magic);
  bytes += static_cast<char>(version);
  for (const TreeEntry& entry : manifest.entries) {
    append_entry(bytes, entry);
    if (bytes.size() > max_manifest_bytes) return manifest_too_large();
  }
  return bytes;
}

Result<Manifest> decode_manifest(std::string_view bytes) {
  if (Status fine = check_header(bytes); !fine.ok()) return std::move(fine).error();
  Manifest manifest;
  const Status read = visit_entries(bytes, {}, [&](TreeEntry&& entry) {
    manifest.entries.push_back(std::move(entry));
    return success();
  });
  if (!read.ok()) return read.error();
  return manifest;
}

Result<EncodedTree> encode_tree(const Manifest& manifest) {
  constexpr std::size_t max_flat_entries = 1000;
  if (manifest.entries.size() <= max_flat_entries ||
      !std::ranges::all_of(manifest.entries, fits_into_page)) {
    Result<std::string> flat = encode_manifest(manifest);
    if (!flat.ok()) return std::move(flat).error();
    return EncodedTree{std::move(flat).value()};
  }
  if (Status checked = check_manifest(manifest); !checked.ok()) return std::move(checked).error();
  EncodedTree tree{std::string(paged_header)};
  if (!append_pages(tree, manifest)) return manifest_too_large();
  return tree;
}

Result<EncodedTree> replace_pages(const std::vector<PageRef>& pages,
                                  const std::map<std::size_t, Manifest>& runs) {
  EncodedTree tree{std::string(paged_header)};
  for (std::size_t index = 0; index < pages.size(); ++index) {
    if (!runs.contains(index))
      append_page_ref(tree.root, pages[index]);
    else if (!append_pages(tree, runs.at(index)))
      return manifest_too_large();
  }
  return tree;
}

Result<std::vector<PageRef>> pages_of(std::string_view root) {
  std::vector<PageRef> pages;
  if (!root.starts_with(paged_header)) return pages;
  std::uint64_t bytes = manifest_header_bytes;
  for (std::size_t at = paged_header.size(); at < root.size() || pages.empty();
       at += page_ref_bytes) {
    if (root.size() - at < page_ref_bytes) return wrong_at(at, "its list of pages is cut short");
    const auto size = read_big_endian<std::uint32_t>(root, at + Digest::size_bytes);
    if (size == 0 || size > chunk_size_bytes) return wrong_at(at, "a page has an invalid size");
    bytes += size;
    if (bytes > max_manifest_bytes) return manifest_too_large();
    if (pages.size() == max_tree_entries) return too_many_entries();
    pages.push_back({*Digest::from_bytes(root.substr(at, Digest::size_bytes)), size});
  }
  return pages;
}

Result<Manifest> decode_page(std::string_view page) {
  Manifest part;
  for (TreeReader reader(page, 0); !reader.at_end();)
    if (const char* wrong = reader.read(part.entries.emplace_back()))
      return wrong_at(reader.at(), wrong);
  return part;
}

Status visit_entries(std::string_view root, const PageLoader& load, const EntryVisitor& visit) {
  TreeCheck check;
  std::size_t count = 0;
  const auto read = [&](TreeReader reader) -> Status {
    while (!reader.at_end()) {
      const std::size_t begin = reader.at();
      if (count++ == max_tree_entries) return too_many_entries();
      TreeEntry entry;
      const char* wrong = reader.read(entry);
      if (wrong == nullptr) wrong = check.wrong_with(entry);
      if (wrong != nullptr) return wrong_at(begin, wrong);
      if (Status taken = visit(std::move(entry)); !taken.ok()) return taken;
    }
    return success();
  };
  const Result<std::vector<PageRef>> pages = pages_of(root);
  if (!pages.ok()) return pages.error();
  if (pages.value().empty()) {
    const Status fine = check_header(root);
    return fine.ok() ? read({root, manifest_header_bytes}) : fine;
  }
  for (const PageRef& ref : pages.value()) {
    const Result<Chunk> page = load(ref.id);
    if (!page.ok()) return page.error();
    if (page.value().bytes().size() != ref.size_bytes)
      return wrong_at(0, "a page has another size");
    if (Status fine = read({page.value().bytes(), 0}); !fine.ok()) return fine;
  }
  return success();
}

const TreeEntry* Manifest::find(std::string_view path) const {
  const auto at = std::lower_bound(
      entries.begin(), entries.end(), path,
      [](const TreeEntry& entry, std::string_view other) { return entry.path < other; });
  return at != entries.end() && at->path == path ? &*at : nullptr;
}

}  // namespace gpl::artifact
