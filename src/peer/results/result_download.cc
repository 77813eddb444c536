#include "peer/results/result_download.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

namespace gpl::peer {
namespace {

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
                               std::function<void(transfer::Failures)> done)
    : deps_(dependencies),
      download_({deps_.local.loop,
                 [this](wire::FetchChunks fetch, transfer::Download::Response respond) {
                   request(std::move(fetch), std::move(respond));
                 },
                 [this](Pool::Task work, Pool::Task then) {
                   deps_.pool.submit(ticket_, std::move(work), std::move(then),
                                     Pool::Length::lengthy);
                 },
                 {},
                 holder_timeout},
                job, prefer_holder(std::move(files), deps_.local.identity.peer), std::move(target),
                std::move(done)) {}

void ResultDownload::request(wire::FetchChunks fetch, transfer::Download::Response respond) {
  const PeerId holder = fetch.results->value().holder;
  if (holder == deps_.local.identity.peer)
    return deps_.reader.read(std::move(fetch), false, ticket_, std::move(respond));
  static_cast<void>(deps_.bulk.ask(
      holder, fetch,
      [respond = std::move(respond), name = deps_.names.of(holder)](Result<wire::Answer> response) {
        const auto fail = [&](const std::string& reason) {
          respond(Error{Code::busy, "peer " + name + ": " + reason});
        };
        if (!response.ok()) return fail(response.error().message);
        if (auto* chunks = std::get_if<wire::ChunksAre>(&response.value()))
          return respond(std::move(*chunks));
        const auto* refused = std::get_if<wire::Refused>(&response.value());
        fail(refused != nullptr ? refused->message : "unexpected response");
      }));
}

}  // namespace gpl::peer
