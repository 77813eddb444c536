#include "peer/results/shared_fetches.h"

#include <algorithm>

#include "gpl/artifact/chunk.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {

void SharedFetches::fetch(Reader reader, const wire::FetchChunks& request, Done done) {
  constexpr std::size_t max_unshared = 16;  // bundles of up to 4 MiB
  const std::string key(artifact::digest_of(wire::encode(wire::ClientMessage{0, request})).bytes());
  const auto same = std::ranges::find_if(
      unshared_, [&](const auto& each) { return each->key == key && each->reader != reader; });
  if (same != unshared_.end()) {
    const std::shared_ptr<Fetch> first = *same;
    unshared_.erase(same);
    first->other = std::move(done);
    if (first->response)
      loop_.post(
          ticket_.guard([first] { first->other(wire::Answer(*std::move(first->response))); }));
    return;
  }
  if (unshared_.size() == max_unshared) unshared_.pop_front();
  const auto own = unshared_.emplace_back(std::make_shared<Fetch>(Fetch{reader, key}));
  static_cast<void>(
      bulk_.ask(request.results->value().holder, request,
                ticket_.guard([this, own, done = std::move(done)](Result<wire::Answer> response) {
                  own->other ? own->other(response) : keep(own, response);
                  done(std::move(response));
                })));
}

void SharedFetches::keep(const std::shared_ptr<Fetch>& fetch,
                         const Result<wire::Answer>& response) {
  const auto* chunks = response.ok() ? std::get_if<wire::ChunksAre>(&response.value()) : nullptr;
  if (chunks == nullptr || !chunks->unreadable->empty())
    return static_cast<void>(std::erase(unshared_, fetch));
  fetch->response = *chunks;
  expiry_ = loop_.after(seconds(3), [this] {
    std::erase_if(unshared_, [](const auto& each) { return each->response.has_value(); });
  });
}

}  // namespace gpl::peer
