#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/requirement.h"
#include "gpl/core/shared_bytes.h"
#include "gpl/core/submitter.h"
#include "gpl/core/time.h"

/// Uploads, transfers and listings of trees and chunks.
namespace gpl::wire {

/// Bringing in a tree, as artifact::Intake does it. Which of these chunks are not there yet?
/// Answered with ChunksMissing.
struct AskChunks {
  std::vector<ContentId> chunks;
  Added<std::uint64_t> upload_bytes = {};  ///< refuses the request if these would not fit
  /// Asks the peer to forward this tree's large files to the likely second holder of such a job.
  /// `upload_bytes` then applies to that holder.
  Added<std::optional<Requirement>> forward_for = {};
};
/// Not answered: one that is refused (it is not what it says) ends the intake, and CommitTree is
/// refused for its reason.
struct PutChunks {
  ByteChain bundle;  ///< artifact::Bundle
  /// If set, the bundle holds only chunk number `index` of a large file (artifact::FilePosition).
  Added<ContentId> file = {};
  Added<std::uint32_t> index = {};
};
/// A piece of the tree's manifest; not answered.
struct PutManifest {
  std::string piece;
};
/// That was all. Answered with TreeKept once the tree is whole and survives a power loss, or
/// ChunksMissing, or Refused. A tree that is kept is safe from being collected for as long as this
/// connection lives.
struct CommitTree {};
/// Of a tree that is whole there: its encoded manifest. Answered with TreePiece, or Refused.
struct FetchManifest {
  ContentId tree;
  std::uint64_t offset = 0;
};
/// How far a tree has come on its way to a peer.
struct Transfer {
  ContentId tree;
  std::string peer;
  std::uint64_t here_bytes = 0;
  std::uint64_t all_bytes = 0;  ///< that it lacked
};
/// A chunk of an output file.
struct ChunkLocation {
  Fence attempt;
  std::string path;
  std::uint64_t index = 0;  ///< within the file
};

/// Where the requested chunks of a job's output files are.
struct ResultChunks {
  JobId job;
  PeerId holder;                         ///< the peer that is asked relays the request to this one
  std::vector<ChunkLocation> locations;  ///< one for each chunk
  bool verify = false;                   ///< the holder checks each hash before it sends the chunk
  Added<bool> source = {};               ///< the paths are those of the submitted files
};

/// As many as are one bundle. Answered with ChunksAre, or Refused. A client must set `results`.
struct FetchChunks {
  std::vector<ContentId> chunks;
  Transfer transfer = {};  ///< the asker's
  Added<std::optional<ResultChunks>> results = {};
  /// The asker can wait for another source. It gets Again while this one sends the same bundle to
  /// another peer.
  Added<bool> can_wait = {};
};

/// Answered with TreeKept if it is kept for a job that the asker may read; else with Done.
struct AskTree {
  ContentId tree;
};
/// For peers. Answered with PartsAre.
struct AskParts {
  ContentId tree;
};
/// Who fetches these trees from the asked peer just now. Answered with Transfers.
struct AskTransfers {
  std::vector<ContentId> trees;
  /// Asks instead whether that peer itself is receiving this job's files: one blank row means yes.
  Added<std::optional<JobId>> job = {};
};
/// Of all peers that can be reached. Answered with DataSets: those that were meant.
struct AskData {
  enum class Action : std::uint8_t { list = 0, remove = 1, pin = 2, unpin = 3 };
  Action action = Action::list;
  ContentId tree;               ///< but for a list
  Added<bool> with_usage = {};  ///< for a list: each peer also measures its state directory
  /// With `remove`, instead of `tree`: the inputs of all ended jobs, unless they are pinned.
  Added<bool> all_unused = {};
};
/// Deletes the contents of a person's homes on system workers. Answered with DataSets, whose
/// `usage` has the homes that were cleared.
struct ClearHome {
  std::string person;     ///< "": the caller. Only an administrator may name another person
  std::string peer;       ///< its name; "": all that can be reached
  Submitter caller = {};  ///< only from a peer that passes the request on
};
/// Whether there is a Python environment in that folder. Answered with EnvironmentFound.
struct FindEnvironment {
  std::string folder;
  /// With these packages, on the asked peer. "": with any, on every peer, which offers it from now
  /// on.
  std::string packages;
  Added<std::string> contents = {};  ///< PythonEnvironment::contents, with `packages`
};
struct TreeKept {
  ContentId tree;
};
struct ChunksMissing {
  std::vector<ContentId> chunks;
  Added<std::uint64_t> free_bytes = {};  ///< for uploads; only if no chunk was named
};
struct TreePiece {
  std::string data;
  bool last = false;
};
struct ChunksAre {
  ByteChain bundle;  ///< artifact::Bundle
  /// For `FetchChunks::results`: the ascending positions of the chunks that are missing or damaged.
  /// The bundle has the others, in order.
  Added<std::vector<std::uint32_t>> unreadable = {};
};

/// The parts of a tree are its chunks, each once and in order, cut into bundles that are as full as
/// can be.
struct PartsAre {
  bool whole = false;
  std::string
      parts;  ///< of one that is on its way there, a byte each: '-' not, '>' coming, '+' there
};
struct Transfers {
  std::vector<Transfer> transfers;
};
struct HeldData {
  DataSet set;
  std::string peer;
  Instant used_at;
  bool pinned = false;
};
/// The home directory of a generated account.
struct HomeUsage {
  std::string person;
  std::uint64_t bytes = 0;
};
/// The space that a peer's state directory takes on its disk.
struct DiskUsage {
  std::string peer;
  std::uint64_t inputs_bytes = 0;  ///< trees and checkpoints, stored and unpacked
  std::uint64_t jobs_bytes = 0;    ///< private copies, and the output and files of ended attempts
  std::uint64_t copies_bytes = 0;  ///< second copies of other peers' results
  std::uint64_t other_bytes = 0;
  std::uint64_t free_bytes = 0;
  bool is_complete = true;  ///< otherwise measuring took too long, and the sizes are lower bounds
  std::uint64_t caches_bytes = 0;            ///< the cache directories of jobs
  Added<std::vector<HomeUsage>> homes = {};  ///< outside the state directory; the largest first
};
inline std::uint64_t homes_bytes(const DiskUsage& usage) {
  std::uint64_t bytes = 0;
  for (const HomeUsage& home : *usage.homes) bytes += home.bytes;
  return bytes;
}
inline std::uint64_t total_bytes(const DiskUsage& usage) {
  return usage.inputs_bytes + usage.jobs_bytes + usage.copies_bytes + usage.caches_bytes +
         usage.other_bytes + homes_bytes(usage);
}
struct DataSets {
  std::vector<HeldData> held;
  std::vector<std::string> problems;  ///< for a person: what was not done, and why
  Added<std::vector<DiskUsage>> usage = {};
};
struct EnvironmentFound {
  std::string peer;        ///< the id of one that has it; "": none
  bool is_askers = false;  ///< machine
};

}  // namespace gpl::wire
