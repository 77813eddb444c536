#include "gpl/artifact/appended_text.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <string_view>

#include "gpl/artifact/extendable_file.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"

namespace gpl::artifact {
namespace {

bool has_text_at(int file, std::uint64_t offset, int text, std::uint64_t size_bytes) {
  constexpr std::uint64_t block_bytes = std::uint64_t{1} << 20U;
  for (std::uint64_t at = 0; at < size_bytes; at += block_bytes) {
    const std::uint64_t size = std::min(block_bytes, size_bytes - at);
    const std::optional<std::string> own = read_exactly(file, offset + at, size);
    if (!own || own != read_exactly(text, at, size)) return false;
  }
  return true;
}

}  // namespace

std::optional<AppendedText> appended_text_of(const std::string& output_path) {
  constexpr std::string_view infix = ".gpl-append-";
  const std::size_t at = output_path.rfind(infix);
  if (at == std::string::npos || at == 0 || output_path[at - 1] == '/') return std::nullopt;
  const auto offset = number_in<std::uint64_t>(output_path.substr(at + infix.size()));
  if (!offset) return std::nullopt;
  return AppendedText{output_path.substr(0, at), *offset};
}

Result<bool> append_text(const std::string& from, const Entry& entry, const std::string& to,
                         const Sparing& sparing) {
  const std::optional<AppendedText> text = appended_text_of(entry.path);
  if (struct stat status{}; !text || entry.type != EntryType::file ||
                            ::lstat((to + "/" + text->path).c_str(), &status) != 0)
    return false;
  if (!WriteGate(to, sparing.gate).allows(text->path))
    return Error{Code::denied, "it is one of git's own files"};
  const std::optional<ExtendableFile> file = ExtendableFile::open(to, text->path, sparing.links);
  if (!file) return Error{Code::denied, "it is a link, read-only, or not your own"};
  const posix::Fd source = open_own_file(AT_FDCWD, from + "/" + entry.path);
  if (!source.valid()) return posix::io_error("the text cannot be read");
  if (has_text_at(file->descriptor(), text->offset, source.get(), entry.size_bytes)) return true;
  if (file->entry().size_bytes != text->offset || sparing.protects(text->path, file->entry()))
    return Error{Code::busy, "it changed after the job was submitted"};
  Status written = file->append(source.get(), 0, file->entry().mode, entry.mtime_ns);
  SyncBatch batch;
  batch.add_file(to, text->path);
  if (written.ok()) written = batch.sync();
  if (written.ok()) return true;
  (void)!::ftruncate(file->descriptor(), static_cast<off_t>(text->offset));
  return Error{Code::io, "it " + written.error().message};
}

}  // namespace gpl::artifact
