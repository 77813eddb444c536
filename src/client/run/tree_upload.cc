#include "client/run/tree_upload.h"

namespace gpl::client {

using artifact::Digest;

Result<std::vector<Digest>> TreeUpload::missing(const std::vector<Digest>& ids) {
  if (ids.empty()) return std::vector<Digest>();
  if (Status sent = send_bundle(); !sent.ok()) return std::move(sent).error();
  wire::AskChunks question;
  for (const Digest& id : ids) question.chunks.emplace_back(id.bytes());
  Result<wire::ChunksMissing> answer = session_.ask_for<wire::ChunksMissing>(std::move(question));
  if (!answer.ok()) return std::move(answer).error();
  if (Status there = still_there(); !there.ok()) return std::move(there).error();
  std::vector<Digest> missing;
  for (const ContentId& id : answer.value().chunks) {
    const std::optional<Digest> digest = Digest::from_bytes(id);
    if (!digest) return Error{Code::io, "the peer sent what names no content"};
    missing.push_back(*digest);
  }
  return missing;
}

Status TreeUpload::put(const artifact::Chunk& chunk) {
  if (!bundle_.has_room_for(chunk))
    if (Status sent = send_bundle(); !sent.ok()) return sent;
  bundle_.add(chunk);
  return success();
}

Status TreeUpload::send_bundle() {
  return bundle_.empty() ? success()
                         : send(wire::PutChunks{bundle_.close(session_.crosses_network())});
}

Result<bool> TreeUpload::has_all_of(const artifact::Manifest& manifest) {
  const Result<std::string> bytes = artifact::encode_manifest(manifest);
  if (!bytes.ok()) return bytes.error();
  const ContentId tree(artifact::digest_of(bytes.value()).bytes());
  const Result<wire::Answer> answer = session_.ask_once(wire::AskTree{tree});
  if (!answer.ok()) return answer.error();
  if (std::holds_alternative<wire::TreeKept>(answer.value())) kept_ = tree;
  return kept_.has_value();
}

void TreeUpload::progressed(std::uint64_t read_bytes, std::uint64_t all_bytes) {
  line_.show(what_, read_bytes, all_bytes);
}

Result<ContentId> TreeUpload::commit(const artifact::Manifest& manifest) {
  if (kept_) return *kept_;
  if (Status sent = send_bundle(); !sent.ok()) return std::move(sent).error();
  Result<std::string> bytes = artifact::encode_manifest(manifest);
  if (!bytes.ok()) return std::move(bytes).error();
  const std::string& all = bytes.value();
  for (std::size_t at = 0; at < all.size(); at += wire::piece_limit_bytes)
    if (Status sent = send(wire::PutManifest{all.substr(at, wire::piece_limit_bytes)}); !sent.ok())
      return std::move(sent).error();
  std::optional<wire::Answer> answer;
  const Asked asked = session_.ask(wire::CommitTree{},
                                   [&](wire::Answer&& told) { answer.emplace(std::move(told)); });
  Status waited = session_.run_until([&] { return answer || !still_there().ok(); });
  if (!waited.ok()) return std::move(waited).error();
  if (!answer) return still_there().error();
  if (std::holds_alternative<wire::ChunksMissing>(*answer))
    return Error{Code::busy, "the peer has lost content"};
  if (const auto* refused = std::get_if<wire::Refused>(&*answer)) return refusal(*refused);
  const auto* kept = std::get_if<wire::TreeKept>(&*answer);
  if (kept == nullptr || kept->tree != artifact::digest_of(all).bytes())
    return Error{Code::io, "the peer keeps another tree than it was sent: report this as a bug"};
  return kept->tree;
}

Status TreeUpload::still_there() const {
  if (session_.connected() && session_.connection() == connection_) return success();
  return Error{Code::busy, "the connection to the peer was lost"};
}
/// All of it: nothing is sent while the next files are read.
Status TreeUpload::send(const wire::Question& piece) {
  if (Status there = still_there(); !there.ok()) return there;
  session_.say(0, piece);
  return session_.flush(0);
}

}  // namespace gpl::client
