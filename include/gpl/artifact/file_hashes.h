#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

/// Hashes of files that stay where they are, instead of moving into a store. A file's hash is the
/// IDs of its chunks, concatenated, so that each chunk can be verified on its own.
namespace gpl::artifact {

/// Returns the hash of each file and the target of each link in `entries`, which are below the
/// directory `root`. Reads on all CPUs and skips holes. With `start_sync`, it also starts writing
/// each file to disk, so that a later sync has less to wait for. Fails if a file cannot be read or
/// is shorter than its entry, and with Code::busy once `interrupted` returns true on any thread.
Result<std::vector<std::string>> hash_files(const std::string& root,
                                            const std::vector<Entry>& entries,
                                            bool start_sync = false,
                                            const std::function<bool()>& interrupted = {});

/// Returns the ID of one chunk in a file's hash, or nothing if the file has no such chunk.
std::optional<Digest> chunk_id_at(std::string_view hash, std::uint64_t index);

/// Returns the size of one chunk of a file. Requires index < chunk_count(file_bytes).
std::uint64_t chunk_size_at(std::uint64_t file_bytes, std::uint64_t index);

/// Opens a file of this user for reading, even if its mode forbids that. Follows no final link. On
/// failure the descriptor is invalid and errno is set.
posix::Fd open_own_file(int directory, const std::string& path);

/// Reads one chunk of a file that should have `file_bytes`. Returns nothing if the file is too
/// short or cannot be read.
std::optional<SharedBytes> read_chunk_at(int file, std::uint64_t file_bytes, std::uint64_t index);

}  // namespace gpl::artifact
