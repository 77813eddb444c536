#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/base/pool.h"

namespace gpl::peer {

/// For as long as the cluster knows the job.
artifact::Pin job_pin(JobId job, const ContentId& tree);
/// For a client that has brought the tree in, or has it brought. `client`: TreePins::next_client.
artifact::Pin client_pin(std::uint64_t client, const ContentId& tree);

/// The pins of this peer in its store: job_pin and client_pin. They are set and removed in the
/// order asked, on the pool. No pin need survive a power loss: `restore` sets them anew. The pool
/// and the store must outlive it.
class TreePins {
 public:
  using Done = std::function<void(Status)>;

  TreePins(Pool& pool, const artifact::ChunkStore& store) : store_(store), strand_(pool) {}

  /// The pins that there should be at start: of these jobs those whose trees are whole here, which
  /// `done` is told. Removes those of other jobs and, at the process's start, of all clients.
  using OfJobs = std::vector<std::pair<JobId, ContentId>>;
  using Restored = std::function<void(Result<OfJobs>)>;
  void restore(std::vector<std::pair<JobId, ContentId>> jobs, bool keep_clients, Restored done);
  /// Returns a number for `client_pin` that is unique within this process.
  std::uint64_t next_client() { return ++last_client_; }
  void pin(artifact::Pin pin, Done done);
  void unpin(artifact::Pin pin);

  /// On the loop, once all that was asked before has been done.
  void then(std::function<void()> told);
  /// Does `work`, on the pool, once all that was asked before has been done.
  void after_pins(std::function<void()> work);

 private:
  const artifact::ChunkStore& store_;
  Strand strand_;
  std::uint64_t last_client_ = 0;
};

/// What one client connection brings in (AskChunks, PutChunks, PutManifest, CommitTree), tree after
/// tree, in order. A tree that was kept stays pinned until this ends; chunks that have come by then
/// are kept, for the next try. On the loop's thread; pool, store and pins must outlive it, and the
/// store the pool.
class TreeIntake {
 public:
  using Asked = std::function<void(Result<std::vector<ContentId>> missing)>;
  /// ChunksMissing (at most 100,000 of them): put these, and commit again. The manifest need not be
  /// sent again.
  using Answer = std::variant<wire::TreeKept, wire::ChunksMissing>;
  using Committed = std::function<void(Result<Answer>)>;

  /// `queued_bytes` at which the client should be made to wait, and at which it may go on.
  static constexpr std::size_t high_water_bytes = std::size_t{32} << 20U;
  static constexpr std::size_t low_water_bytes = std::size_t{24} << 20U;

  /// `client`: a number that no other client of this process has had. `pressure` (may be empty)
  /// tells from within `put` that the high water was passed (true), and later that what is queued
  /// has fallen to the low one (false).
  TreeIntake(Pool& pool, const artifact::ChunkStore& store, TreePins& pins, std::uint64_t client,
             std::function<void(bool high)> pressure);
  ~TreeIntake();
  TreeIntake(const TreeIntake&) = delete;
  TreeIntake& operator=(const TreeIntake&) = delete;

  /// Each that is not there once. Code::invalid for what is no id.
  void ask(std::vector<ContentId> ids, Asked done);
  /// What goes wrong (a chunk that is not what its id says, a full disk) is told by `commit`; until
  /// then nothing more is taken.
  /// Bundles are verified in parallel and written in order. `file` and `index` are those of
  /// wire::PutChunks.
  void put(ByteChain bundle, const ContentId& file = {}, std::uint32_t index = 0);
  void put_manifest(const std::string& piece);
  /// TreeKept: whole, pinned, and survives a power loss. After that, or an error, the next tree
  /// begins. Code::invalid, too_large, io.
  void commit(Committed done);

  // These two apply to later calls of `put`.
  /// Is called after a bundle was verified.
  std::function<void(std::shared_ptr<const std::vector<artifact::Chunk>>,
                     const std::optional<artifact::FilePosition>&)>
      on_bundle;
  /// This peer will probably unpack the tree: see artifact::EarlyFiles.
  bool unpacks_early = false;

  /// If the intake has chunks of this file, commits them, refuses further ones, and returns the
  /// FilePosition::file under which the rest belongs. It waits for the disk, and may be called on
  /// any thread, also after the intake has ended.
  using TakeOver = std::function<std::optional<artifact::Digest>(const artifact::TreeEntry&)>;
  /// For an upload that another peer forwards. Call it first.
  TakeOver allow_take_over();

  /// Content that has not been written yet.
  std::size_t queued_bytes() const { return queued_bytes_; }

 private:
  struct State;
  void taken(std::size_t bytes);

  Pool& pool_;
  TreePins& pins_;
  const std::string salt_;  // keeps a client from choosing the name of a file object
  std::function<void(bool)> pressure_;
  std::size_t queued_bytes_ = 0;
  bool high_ = false;
  std::string manifest_;  // the pieces so far
  bool manifest_too_large_ = false;
  std::shared_ptr<State> state_;  // used by the pool, one work at a time
  std::optional<Strand> strand_;  // none only while this ends
};

}  // namespace gpl::peer
