#pragma once

#include <deque>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/manifest.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/session.h"

namespace gpl::client {

/// One tree's way into the store of the peer at the other end of a session, for as long as that
/// connection lives: Code::busy once it is another one.
class TreeUpload : public artifact::ChunkSink {
 public:
  /// `name`: for a person who looks on.
  TreeUpload(Session& session, const std::string& name, const Voice& voice)
      : session_(session),
        connection_(session.connection()),
        what_("uploading " + name),
        line_(voice.shows_progress()) {}

  Result<std::vector<artifact::Digest>> missing(const std::vector<artifact::Digest>& ids) override;
  void start_query(const std::vector<artifact::Digest>& ids) override;
  Status put(const artifact::Chunk& chunk) override;
  Status put_at(const artifact::Chunk& chunk, const artifact::FilePosition& position) override;
  Result<bool> has_all_of(const artifact::Manifest& manifest) override;
  Result<bool> try_to_complete() override;
  void progressed(std::uint64_t read_bytes, std::uint64_t all_bytes) override;
  /// Call it first. If the peer's disk cannot take the chunks that it lacks, the session moves to
  /// another peer (Code::busy), or this fails. `hash` is called only if `entries` might not fit.
  Status find_room(const std::vector<artifact::Entry>& entries,
                   const std::function<Result<artifact::Manifest>()>& hash);
  /// If `entries` are large, lets the job's likely worker receive and unpack them early.
  void forward_for(const Requirement& needs, const std::vector<artifact::Entry>& entries);

  /// Puts the manifest of what was put. Code::busy also when the peer lacks chunks of it after all.
  Result<ContentId> commit(const artifact::Manifest& manifest);

 private:
  struct Query {
    std::vector<artifact::Digest> ids;
    std::optional<wire::Answer> response = {};
    Asked request = {};
  };
  Status still_there() const;
  Status send(wire::Question piece);
  /// Queues the current bundle, if it has chunks, as the content of `message`.
  Status close_bundle(wire::PutChunks message = {});
  /// Sends the oldest queued bundles until `keep` are left.
  Status send_queued(std::size_t keep);
  Status send_all();
  Status encode(const artifact::Manifest& manifest);
  /// Commits the encoded manifest. Returns false if the peer lacks chunks of it.
  Result<bool> commit_encoded();
  /// Puts the pages among `missing`, each at most once. Returns false if there was none.
  Result<bool> put_pages(const std::vector<ContentId>& missing);

  Session& session_;
  std::uint32_t connection_;
  artifact::Bundle bundle_;
  artifact::CompressionLevel level_;
  std::deque<std::future<wire::PutChunks>> queued_;  ///< being compressed
  std::deque<Query> queries_;                        ///< started, oldest first
  artifact::EncodedTree encoded_;                    ///< the latest manifest
  ContentId tree_;                                   ///< its ID
  ContentId sent_;                                   ///< the tree whose manifest the peer holds
  bool is_kept_ = false;                             ///< the peer has all of it
  std::optional<wire::AskChunks> forward_request_;
  std::size_t bundles_ = 0;  ///< so far
  std::string what_;
  TransferLine line_;
};

}  // namespace gpl::client
