#include "peer/storage/manifest_fetch.h"

#include <memory>
#include <utility>
#include <variant>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/manifest.h"

namespace gpl::peer {
namespace {

Error wrong_manifest() {
  return {Code::not_found, "the peer sent the manifest of a different tree"};
}

}  // namespace

ManifestFetch::ManifestFetch(Dependencies deps, PeerId peer, ContentId tree, Duration timeout,
                             Done done)
    : deps_(deps), peer_(peer), tree_(std::move(tree)), timeout_(timeout), done_(std::move(done)) {
  request(wire::FetchManifest{tree_, 0}, &ManifestFetch::receive_root);
}

void ManifestFetch::request(wire::Question question,
                            void (ManifestFetch::*receive)(wire::Answer&)) {
  timer_ = deps_.loop.after(timeout_,
                            [this] { finish(Error{Code::busy, "the peer does not respond"}); });
  request_ = deps_.far.ask(peer_, std::move(question), [this, receive](Result<wire::Answer> said) {
    timer_.cancel();
    said.ok() ? (this->*receive)(said.value()) : finish(Error{Code::busy, said.error().message});
  });
}

void ManifestFetch::receive_root(wire::Answer& response) {
  const auto* piece = std::get_if<wire::TreePiece>(&response);
  if (piece == nullptr || piece->data.empty() ||
      piece->data.size() > artifact::max_manifest_bytes - received_.root.size())
    return finish(FarSessions::why_not(response));
  received_.root += piece->data;
  if (!piece->last)
    return request(wire::FetchManifest{tree_, received_.root.size()}, &ManifestFetch::receive_root);
  using Pages = Result<std::vector<artifact::PageRef>>;
  const auto root = std::make_shared<std::string>(std::move(received_.root));
  deps_.pool.ask(
      ticket_,
      [tree = tree_, root, store = deps_.store]() -> Pages {
        if (artifact::digest_of(*root).bytes() != tree) return wrong_manifest();
        if (store == nullptr) return std::vector<artifact::PageRef>();
        Pages pages = artifact::pages_of(*root);
        artifact::ChunkLookup stored = store->lookup();
        if (pages.ok())
          std::erase_if(pages.value(), [&](const auto& page) { return stored.has(page.id); });
        return pages;
      },
      [this, root](const Pages& lacking) {
        if (!lacking.ok()) return finish(lacking.error());
        received_.root = std::move(*root);
        lacking_.assign_range(lacking.value());
        request_pages();
      },
      Pool::length_of(root->size()));
}

void ManifestFetch::request_pages() {
  if (lacking_.empty()) return finish(std::move(received_));
  wire::FetchChunks fetch;
  std::uint64_t bytes = 0;
  for (const artifact::PageRef& page : lacking_) {
    bytes += page.size_bytes;
    if (!artifact::Bundle::holds(fetch.chunks.size() + 1, bytes)) break;
    fetch.chunks.emplace_back(page.id.bytes());
  }
  request(std::move(fetch), &ManifestFetch::receive_pages);
}

void ManifestFetch::receive_pages(wire::Answer& response) {
  auto* chunks = std::get_if<wire::ChunksAre>(&response);
  if (chunks == nullptr) return finish(FarSessions::why_not(response));
  deps_.pool.ask(
      ticket_, [bundle = std::move(chunks->bundle)] { return artifact::Bundle::open(bundle); },
      [this](const Result<std::vector<artifact::Chunk>>& pages) {
        if (!pages.ok() || pages.value().empty()) return finish(wrong_manifest());
        for (const artifact::Chunk& page : pages.value()) {
          if (lacking_.empty() || page.id() != lacking_.front().id ||
              page.bytes().size() != lacking_.front().size_bytes)
            return finish(wrong_manifest());
          lacking_.pop_front();
          received_.pages.push_back(page);
        }
        request_pages();
      });
}

void ManifestFetch::finish(Result<artifact::EncodedTree> manifest) {
  timer_.cancel();
  deps_.far.forget(std::exchange(request_, 0));
  std::exchange(done_, nullptr)(std::move(manifest));
}

}  // namespace gpl::peer
