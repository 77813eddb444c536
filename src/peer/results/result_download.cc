#include "peer/results/result_download.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "gpl/artifact/file_hashes.h"

namespace gpl::peer {
namespace {

/// Gives a target the chunks that this peer has already.
class LocalChunksFirst : public transfer::DownloadTarget {
 public:
  LocalChunksFirst(const artifact::ChunkStore& store, std::shared_ptr<DownloadTarget> target)
      : store_(store), target_(std::move(target)) {}

  std::vector<transfer::FileChunk> prepare(const transfer::Files& files,
                                           transfer::Failures& failures) override {
    std::vector<transfer::FileChunk> needed = target_->prepare(files, failures);
    std::erase_if(needed, [&](transfer::FileChunk where) {
      const wire::ResultFile& file = files[where.file];
      const artifact::Digest id = *artifact::chunk_id_at((*file.stored)->content, where.index);
      if (!store_.has(id) && !store_.outputs().find(id)) return false;
      const Result<artifact::Chunk> chunk = store_.any_chunk(id);
      return chunk.ok() &&
             chunk.value().bytes().size() ==
                 artifact::chunk_size_at(file.size_bytes, where.index) &&
             put(files, where, chunk.value()).ok();
    });
    return needed;
  }
  Status put(const transfer::Files& files, transfer::FileChunk where,
             const artifact::Chunk& chunk) override {
    return target_->put(files, where, chunk);
  }
  void finish(const transfer::Files& files, transfer::Failures& failures) override {
    target_->finish(files, failures);
  }

 private:
  const artifact::ChunkStore& store_;
  std::shared_ptr<DownloadTarget> target_;
};

transfer::Files prefer_holder(transfer::Files files, PeerId preferred) {
  for (wire::ResultFile& file : files) {
    if (!*file.stored) continue;
    std::vector<PeerId>& holders = file.stored->value().holders;
    std::stable_partition(holders.begin(), holders.end(),
                          [&](PeerId peer) { return peer == preferred; });
  }
  return files;
}

}  // namespace

ResultDownload::ResultDownload(const Dependencies& dependencies, JobId job, transfer::Files files,
                               std::shared_ptr<transfer::DownloadTarget> target,
                               Duration holder_timeout,
                               std::function<void(transfer::Failures)> done, bool is_source)
    : deps_(dependencies),
      is_source_(is_source),
      download_(
          {deps_.local.loop,
           [this](wire::FetchChunks fetch, transfer::Download::Response respond) {
             request(std::move(fetch), std::move(respond));
           },
           [this](Pool::Task work, Pool::Task then) {
             deps_.pool.submit(ticket_, std::move(work), std::move(then), Pool::Length::lengthy);
           },
           {},
           holder_timeout},
          job, prefer_holder(std::move(files), deps_.local.identity.peer),
          std::make_shared<LocalChunksFirst>(deps_.store, std::move(target)), std::move(done)) {}

void ResultDownload::request(wire::FetchChunks fetch, transfer::Download::Response respond) {
  fetch.results->value().source = is_source_;
  const PeerId holder = fetch.results->value().holder;
  if (holder == deps_.local.identity.peer)
    return deps_.reader.read(std::move(fetch), false, ticket_, std::move(respond));
  deps_.fetches.fetch(
      SharedFetches::Reader::peer, fetch,
      [respond = std::move(respond), name = deps_.names.of(holder)](Result<wire::Answer> response) {
        const auto fail = [&](const std::string& reason) {
          respond(Error{Code::busy, "peer " + name + ": " + reason});
        };
        if (!response.ok()) return fail(response.error().message);
        if (auto* chunks = std::get_if<wire::ChunksAre>(&response.value()))
          return respond(std::move(*chunks));
        const auto* refused = std::get_if<wire::Refused>(&response.value());
        fail(refused != nullptr ? refused->message : "unexpected response");
      });
}

}  // namespace gpl::peer
