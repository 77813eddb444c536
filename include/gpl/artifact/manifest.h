#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"

namespace gpl::artifact {

/// One file, folder or link of a tree.
struct TreeEntry {
  std::string path;  ///< bytes, relative to the tree's root, parts separated by '/'
  EntryType type = EntryType::file;
  std::uint32_t mode = 0;        ///< of a file or folder: the 0777 bits; set-id bits do not travel
  std::int64_t mtime_ns = 0;     ///< of a file: since 1970; else 0
  std::uint64_t size_bytes = 0;  ///< of a file
  std::vector<Digest> chunks;    ///< of a file: chunk_count(size_bytes)
  std::string link_target;       ///< of a link: bytes
  friend bool operator==(const TreeEntry&, const TreeEntry&) = default;
};

/// A tree: its entries by path bytes, each path once, and of every path all its folders.
struct Manifest {
  std::vector<TreeEntry> entries;
  /// Null when there is none.
  const TreeEntry* find(std::string_view path) const;
  friend bool operator==(const Manifest&, const Manifest&) = default;
};

/// What a manifest may have at most; a tree that needs more is refused by encode_manifest.
constexpr std::size_t max_tree_entries = 4'000'000;
constexpr std::size_t max_manifest_bytes = std::size_t{512} << 20U;
/// What Linux can name: PATH_MAX and NAME_MAX.
constexpr std::size_t max_path_bytes = 4095;
constexpr std::size_t max_name_bytes = 255;

/// Success when this is a tree that can be made anywhere: paths of 1 to 4095 bytes without empty
/// parts, ".", "..", NUL or parts of over 255 bytes, ordered, with their folders; nothing below a
/// file or link; sizes and chunks agree. Else Code::invalid, or too_large.
Status check_manifest(const Manifest& manifest);

/// Code::too_large if these entries are sure to exceed the limits of a manifest. Reads no file.
Status check_tree_size(const std::vector<Entry>& entries);

/// The flat encoding of this tree. Errors as of check_manifest. The format (numbers big-endian):
///
///   "gpltree" u8 version = 1, then for each entry
///   u8 type (1 file, 2 folder, 3 link)  u16 path size  path
///   file:   u16 mode  i64 mtime_ns  u64 size_bytes  chunk_count(size_bytes) ids of 32 bytes
///   folder: u16 mode
///   link:   u16 target size  target
Result<std::string> encode_manifest(const Manifest& manifest);

/// The tree of an encoding that may come from anybody. Takes exactly what encode_manifest gives.
/// Code::invalid or too_large with the offset and what is wrong there; unsupported for a later
/// version's.
Result<Manifest> decode_manifest(std::string_view bytes);

/// A tree as it is stored and sent. The root of a small tree is its flat encoding. The entries of a
/// large one are split into pages, which are ordinary chunks, so similar trees share most of them.
/// Its root is then "gplpage" u8 version = 1, and the ID and u32 size of each page. A page is a run
/// of entries as in the flat encoding.
struct EncodedTree {
  std::string root;
  std::vector<Chunk> pages = {};  ///< in order; a store may have the others
  Digest id() const { return digest_of(root); }
};

/// Equal trees get equal IDs. Errors as of check_manifest.
Result<EncodedTree> encode_tree(const Manifest& manifest);

struct PageRef {
  Digest id;
  std::uint32_t size_bytes = 0;
};
/// Empty for a flat root. Code::invalid or too_large.
Result<std::vector<PageRef>> pages_of(std::string_view root);
/// False for a file above 256 GiB, whose entry might not fit into a chunk.
inline bool fits_into_page(const TreeEntry& entry) { return entry.chunks.size() <= 65'536; }
/// Replaces some pages, by index, with runs of entries that fit. The result must be a valid tree.
Result<EncodedTree> replace_pages(const std::vector<PageRef>& pages,
                                  const std::map<std::size_t, Manifest>& runs);
/// For a page of a tree that `visit_entries` has accepted.
Result<Manifest> decode_page(std::string_view page);

using EntryVisitor = std::function<Status(TreeEntry&&)>;
using PageLoader = std::function<Result<Chunk>(const Digest&)>;
/// Checks a tree that may come from anybody, and passes its entries on in order. It holds one page
/// at a time. Errors are those of decode_manifest and of the two functions.
Status visit_entries(std::string_view root, const PageLoader& load, const EntryVisitor& visit);

}  // namespace gpl::artifact
