#include "peer/storage/manifest_fetch.h"

#include <utility>
#include <variant>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/manifest.h"

namespace gpl::peer {

ManifestFetch::ManifestFetch(Dependencies deps, PeerId peer, ContentId tree, Duration timeout,
                             Done done)
    : deps_(deps), peer_(peer), tree_(std::move(tree)), timeout_(timeout), done_(std::move(done)) {
  request_piece();
}

void ManifestFetch::request_piece() {
  timer_ = deps_.loop.after(timeout_, [this] {
    finish(Error{Code::busy, "the peer does not respond"});
  });
  request_ = deps_.far.ask(peer_, wire::FetchManifest{tree_, received_.size()},
                           [this](const Result<wire::Answer>& response) { receive(response); });
}

void ManifestFetch::receive(const Result<wire::Answer>& response) {
  if (!response.ok()) return finish(Error{Code::busy, response.error().message});
  const auto* piece = std::get_if<wire::TreePiece>(&response.value());
  if (piece == nullptr || piece->data.empty() ||
      piece->data.size() > artifact::max_manifest_bytes - received_.size())
    return finish(FarSessions::why_not(response));
  received_ += piece->data;
  if (!piece->last) return request_piece();
  timer_.cancel();
  const Pool::Length length = Pool::length_of(received_.size());
  deps_.pool.ask(
      ticket_,
      [tree = tree_, manifest = std::exchange(received_, {})]() mutable -> Result<std::string> {
        if (artifact::digest_of(manifest).bytes() == tree) return std::move(manifest);
        return Error{Code::not_found, "the peer sent the manifest of a different tree"};
      },
      [this](Result<std::string> manifest) { finish(std::move(manifest)); }, length);
}

void ManifestFetch::finish(Result<std::string> manifest) {
  timer_.cancel();
  deps_.far.forget(std::exchange(request_, 0));
  std::exchange(done_, nullptr)(std::move(manifest));
}

}  // namespace gpl::peer
