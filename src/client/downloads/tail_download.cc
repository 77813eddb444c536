#include "client/downloads/tail_download.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <optional>
#include <utility>
#include <variant>

#include "client/downloads/piece_download.h"
#include "gpl/artifact/extendable_file.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/sync_batch.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_open_extensions = 64;  // two descriptors each; macOS allows 256
constexpr std::uint64_t digest_window_bytes = std::uint64_t{32} << 20U;
constexpr std::uint64_t prefix_sample_bytes = 4096;

struct Extension {
  WantedFile wanted;
  artifact::ExtendableFile local;
  posix::Fd tail = posix::Fd();
  bool is_prefix = true;  ///< until a check fails

  std::uint64_t local_bytes() const { return local.entry().size_bytes; }
  bool grows() const { return local_bytes() < wanted.listed->size_bytes; }
};

std::optional<Extension> open_extension(const TailDownload& download, const WantedFile& file) {
  if (file.listed->is_link) return std::nullopt;
  auto local = artifact::ExtendableFile::open(download.target, file.path, download.sparing.links);
  if (!local || local->entry().size_bytes == 0 ||
      local->entry().size_bytes > file.listed->size_bytes)
    return std::nullopt;
  if (!download.gate.allows(file.path)) return std::nullopt;
  Extension extension{file, *std::move(local)};
  if (extension.grows() && download.sparing.protects(file.path, extension.local.entry()))
    return std::nullopt;
  return extension;
}

/// Compares ranges of local files with the job's by their digests, many at a time.
class PrefixChecks {
 public:
  explicit PrefixChecks(const TailDownload& download) : download_(download) {}

  /// Checks the local bytes from `offset` on. The result is known after `wait_until(0)`.
  void add(Extension& file, std::uint64_t offset) {
    for (; offset < file.local_bytes() && file.is_prefix; offset += wire::piece_limit_bytes) {
      if (!wait_until(digest_window_bytes)) return;
      request(file, offset,
              static_cast<std::uint32_t>(
                  std::min<std::uint64_t>(wire::piece_limit_bytes, file.local_bytes() - offset)));
    }
  }

  /// Returns false after an interruption or the loss of the session.
  bool wait_until(std::uint64_t max_open_bytes) {
    const Status waited = download_.session.run_until(
        [&] { return open_bytes_ <= max_open_bytes || download_.interrupted; });
    return waited.ok() && !download_.interrupted;
  }

 private:
  void request(Extension& file, std::uint64_t offset, std::uint32_t size) {
    wire::FetchFile fetch{download_.job, file.wanted.listed->task, file.wanted.listed->path, offset,
                          size};
    fetch.only_digest = true;
    open_bytes_ += size;
    requests_.push_back(
        download_.session.ask(fetch, [this, &file, offset, size](wire::Answer&& response) {
          open_bytes_ -= size;
          const auto* piece = std::get_if<wire::FilePiece>(&response);
          const auto own = artifact::read_exactly(file.local.descriptor(), offset, size);
          if (piece == nullptr || !own || artifact::digest_of(*own).bytes() != *piece->digest)
            file.is_prefix = false;
        }));
  }

  const TailDownload& download_;
  std::uint64_t open_bytes_ = 0;
  std::list<Asked> requests_;
};

void fetch_tails(const TailDownload& download, std::vector<Extension>& files) {
  // Under the file's own name, a program that watches the target would take the tail for a log.
  const std::string name = std::string(artifact::partial_prefix) + "tail";
  const std::string path = download.scratch + "/" + name;
  std::vector<WantedFile> tails;
  std::vector<Extension*> growing;
  for (Extension& file : files) {
    if (!file.is_prefix || !file.grows()) continue;
    tails.push_back({file.wanted.listed, name, file.local_bytes()});
    growing.push_back(&file);
  }
  PieceDownload pieces(download.session, download.job, tails, download.line, download.interrupted);
  for (std::size_t i = 0; i < tails.size(); ++i) {
    if (pieces.bring(tails[i], download.scratch).ok())
      growing[i]->tail = artifact::open_own_file(AT_FDCWD, path);
    growing[i]->is_prefix = growing[i]->tail.valid();
    ::unlink(path.c_str());
  }
}

/// Whether the local bytes and the tail together have the hashes of the manifest.
bool matches_manifest(const Extension& file) {
  const wire::ResultFile& listed = *file.wanted.listed;
  const std::uint64_t seam = file.local_bytes();
  if (file.grows() &&
      ::lseek(file.tail.get(), 0, SEEK_END) != static_cast<off_t>(listed.size_bytes - seam))
    return false;
  for (std::uint64_t index = 0; index < artifact::chunk_count(listed.size_bytes); ++index) {
    const std::uint64_t start = index * artifact::chunk_size_bytes;
    const std::uint64_t end = start + artifact::chunk_size_at(listed.size_bytes, index);
    const std::uint64_t middle = std::clamp(seam, start, end);
    std::string bytes =
        artifact::read_exactly(file.local.descriptor(), start, middle - start).value_or("");
    if (middle < end)
      bytes += artifact::read_exactly(file.tail.get(), middle - seam, end - middle).value_or("");
    if (artifact::digest_of(bytes) != artifact::chunk_id_at(listed.stored->value().content, index))
      return false;
  }
  return true;
}

/// Returns false if the checks did not finish.
bool fetch_and_verify(const TailDownload& download, std::vector<Extension>& files) {
  PrefixChecks checks(download);
  // A sample rules out most rewritten files before anything is transferred.
  for (Extension& file : files)
    if (file.grows())
      checks.add(file, file.local_bytes() - std::min(file.local_bytes(), prefix_sample_bytes));
  if (!checks.wait_until(0)) return false;
  fetch_tails(download, files);
  // The whole prefix is checked last, because the job may have rewritten the file meanwhile.
  for (Extension& file : files) {
    if (!*file.wanted.listed->stored)
      checks.add(file, 0);
    else if (file.is_prefix)
      file.is_prefix = matches_manifest(file);
  }
  return checks.wait_until(0);
}

bool append_tail(const Extension& file, const artifact::Sparing& sparing) {
  const wire::ResultFile& listed = *file.wanted.listed;
  return file.local
      .append(file.tail.get(), 0, listed.mode,
              sparing.is_provisional ? sparing.provisional(listed.mtime_ns) : listed.mtime_ns)
      .ok();
}

}  // namespace

Result<std::vector<WantedFile>> download_tails(const TailDownload& download,
                                               std::vector<WantedFile>& files) {
  std::vector<WantedFile> extended;
  const std::vector<WantedFile> all = std::exchange(files, {});
  artifact::SyncBatch written;
  for (auto next = all.begin(); next != all.end();) {
    std::vector<Extension> batch;
    for (; next != all.end() && batch.size() < max_open_extensions; ++next) {
      std::optional<Extension> file = open_extension(download, *next);
      file ? batch.push_back(*std::move(file)) : files.push_back(*next);
    }
    const bool is_checked = fetch_and_verify(download, batch);
    for (const Extension& file : batch) {
      const bool is_done = is_checked && file.is_prefix && append_tail(file, download.sparing);
      (is_done ? extended : files).push_back(file.wanted);
      if (is_done && file.grows()) written.add_file(download.target, file.wanted.path);
    }
  }
  if (Status synced = written.sync(); !synced.ok()) return std::move(synced).error();
  return extended;
}

}  // namespace gpl::client
