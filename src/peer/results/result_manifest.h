#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/wire/client_message.h"

/// The output files of one attempt on disk, in the attempt's directory or in that of a second copy:
///
///   files/    the files
///   manifest  a checksum, a Record that names the attempt, and the encoded wire::Results
///   marks     one line for each later change: a FileMark's letter and the file's position
///
/// All functions block.
namespace gpl::peer {

/// The hashes of a file must fit into one message.
inline constexpr std::uint64_t max_output_file_bytes = std::uint64_t{1} << 40U;

enum class FilePresence : std::uint8_t { stored, not_copied, evicted, damaged };
enum class FileMark : char { fetched = 'f', delivered = 'd', evicted = 'e', damaged = 'x' };

struct AttemptResults {
  JobId job;
  Fence attempt;
  PeerId worker;  ///< of a second copy; PeerId{} if these are the originals
  /// Ordered by path. They have `stored`, without holders, only if `has_manifest`.
  std::vector<wire::ResultFile> files;
  std::vector<FilePresence> presence;  ///< one for each file
  std::vector<wire::MissingFiles> problems;
  Instant kept_until;  ///< shown to users; expiry does not depend on dates
  bool has_manifest = false;
  bool is_adopted = false;                ///< originals that an ephemeral worker handed over
  bool has_all_files = false;             ///< a copy that includes the undeclared files
  std::vector<std::string> removed = {};  ///< staged paths that the attempt deleted
  std::vector<wire::ResultFile> directories = {};  ///< that it created; without `stored`

  bool is_empty() const {
    return files.empty() && problems.empty() && removed.empty() && directories.empty();
  }
  /// Appends one ResultFile::is_removed for each of `removed`, and then the directories.
  void list_changes(std::vector<wire::ResultFile>& listing) const;

  bool is_copy() const { return worker != PeerId{}; }
  /// Whether the attempt ran on another peer.
  bool is_received() const { return is_copy() || is_adopted; }
  /// Returns the file's position.
  std::optional<std::size_t> find(const std::string& path) const;
  wire::FileUse use_of(std::size_t file) const;
  void apply(FileMark mark, std::size_t file);
};

/// The inputs for the manifest of an attempt that ran on this peer.
struct ManifestRequest {
  JobId job;
  Fence attempt;
  std::vector<std::string> declared;  ///< the patterns of `--out`
  /// Why the files may have lost data since the attempt ended. Empty if they cannot have.
  std::string doubt;
  bool declares_edits = false;  ///< the job is a development session
};

/// Hashes the collected files in `directory` and writes the manifest, unless it has one. Does not
/// sync. Without files and problems, it writes nothing.
Result<AttemptResults> create_manifest(const std::string& directory, const ManifestRequest& request,
                                       const std::function<bool()>& interrupted);

/// Does not sync. Removes the marks of an earlier manifest.
Status write_manifest(const std::string& directory, const AttemptResults& results);

/// Reads the manifest and applies the marks. Fails with Code::not_found if there is none, and with
/// Code::invalid if it is damaged or belongs to another attempt.
Result<AttemptResults> read_manifest(const std::string& directory, const Fence& attempt);

/// Lists collected files whose manifest is missing or damaged. Fails with Code::not_found if the
/// attempt was not collected.
Result<AttemptResults> read_without_manifest(const std::string& directory, const Fence& attempt);

/// Does not sync: a lost mark makes a file count as not fetched, or be found missing again.
Status append_marks(const std::string& directory, FileMark mark,
                    const std::vector<std::size_t>& files);

}  // namespace gpl::peer
