#include "client/inputs/tree_upload.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>
#include <utility>

#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/intake.h"

namespace gpl::client {

using artifact::Digest;

void TreeUpload::start_query(const std::vector<Digest>& ids) {
  wire::AskChunks request;
  request.chunks.reserve(ids.size());
  for (const Digest& id : ids) request.chunks.emplace_back(id.bytes());
  Query& query = queries_.emplace_back(Query{ids});
  query.request = session_.ask(std::move(request), [&query](wire::Answer&& response) {
    query.response = std::move(response);
  });
}

Result<std::vector<Digest>> TreeUpload::missing(const std::vector<Digest>& ids) {
  if (ids.empty()) return std::vector<Digest>();
  if (queries_.empty() || queries_.front().ids != ids) {
    queries_.clear();
    if (Status sent = send_all(); !sent.ok()) return std::move(sent).error();
    start_query(ids);
  }
  Status waited = session_.run_until([&] { return queries_.front().response.has_value(); });
  if (!waited.ok()) return std::move(waited).error();
  const wire::Answer response = std::move(*queries_.front().response);
  queries_.pop_front();
  const auto* absent = std::get_if<wire::ChunksMissing>(&response);
  if (absent == nullptr) return Session::unexpected(response);
  if (Status there = still_there(); !there.ok()) return std::move(there).error();
  std::vector<Digest> missing;
  for (const ContentId& id : absent->chunks) {
    const std::optional<Digest> digest = Digest::from_bytes(id);
    if (!digest) return Error{Code::io, "the peer sent an invalid content hash"};
    missing.push_back(*digest);
  }
  return missing;
}

Status TreeUpload::find_room(const std::vector<artifact::Entry>& entries,
                             const std::function<Result<artifact::Manifest>()>& hash) {
  constexpr std::uint64_t min_announced_bytes = std::uint64_t{32} << 20U;
  std::uint64_t bytes = 0;
  for (const artifact::Entry& entry : entries) bytes += entry.disk_bytes;
  if (bytes < min_announced_bytes) return success();
  const auto disk = session_.ask_for<wire::ChunksMissing>(wire::AskChunks{});
  if (!disk.ok()) return disk.error();
  if (bytes <= *disk.value().free_bytes) return still_there();
  const Result<artifact::Manifest> manifest = hash();
  const auto absent = manifest.ok() ? artifact::missing(manifest.value(), *this) : manifest.error();
  if (!absent.ok()) return absent.error();
  std::set<Digest> lacking(absent.value().begin(), absent.value().end());
  wire::AskChunks announcement;
  for (const artifact::TreeEntry& entry : manifest.value().entries)
    for (std::size_t index = 0; index < entry.chunks.size(); ++index)
      if (lacking.erase(entry.chunks[index]) > 0)
        *announcement.upload_bytes += artifact::chunk_size_at(entry.size_bytes, index);
  const auto accepted = session_.ask_for<wire::ChunksMissing>(announcement);
  return accepted.ok() ? still_there() : accepted.error();
}

void TreeUpload::forward_for(const Requirement& needs,
                             const std::vector<artifact::Entry>& entries) {
  constexpr std::uint64_t min_forwarded_bytes = std::uint64_t{64} << 20U;
  std::uint64_t bytes = 0;
  for (const artifact::Entry& entry : entries) bytes += entry.disk_bytes;
  if (bytes >= min_forwarded_bytes)
    forward_request_ = wire::AskChunks{{}, bytes, std::optional(needs)};
}

Status TreeUpload::put(const artifact::Chunk& chunk) {
  if (!bundle_.has_room_for(chunk))
    if (Status sent = close_bundle(); !sent.ok()) return sent;
  bundle_.add(chunk);
  return success();
}

Status TreeUpload::put_at(const artifact::Chunk& chunk, const artifact::FilePosition& position) {
  if (Status sent = close_bundle(); !sent.ok()) return sent;
  bundle_.add(chunk);
  return close_bundle({{}, ContentId(position.file.bytes()), position.index});
}

Status TreeUpload::close_bundle(wire::PutChunks message) {
  static const std::size_t max_queued = std::min(std::thread::hardware_concurrency(), 16U);
  constexpr std::size_t small_edit_bundles = 3;
  if (bundle_.empty()) return success();
  if (bundles_++ == small_edit_bundles && forward_request_)
    (void)session_.ask(*forward_request_, [](wire::Answer&&) {});
  const bool compresses = session_.crosses_network();
  queued_.push_back(
      std::async(compresses ? std::launch::async | std::launch::deferred : std::launch::deferred,
                 [compresses, level = level_.level(), put = std::move(message),
                  bundle = std::exchange(bundle_, {})]() mutable {
                   put.bundle = bundle.close(compresses, level);
                   return std::move(put);
                 }));
  return send_queued(compresses ? max_queued : 0);
}

Status TreeUpload::send_queued(std::size_t keep) {
  while (queued_.size() > keep) {
    wire::PutChunks message = queued_.front().get();
    queued_.pop_front();
    const std::size_t bytes = message.bundle.size();
    const auto began = std::chrono::steady_clock::now();
    if (Status sent = send(std::move(message)); !sent.ok()) return sent;
    level_.sent(bytes, std::chrono::steady_clock::now() - began);
  }
  return success();
}

Status TreeUpload::send_all() {
  const Status closed = close_bundle();
  return closed.ok() ? send_queued(0) : closed;
}

Status TreeUpload::encode(const artifact::Manifest& manifest) {
  Result<artifact::EncodedTree> tree = artifact::encode_tree(manifest);
  if (!tree.ok()) return std::move(tree).error();
  encoded_ = std::move(tree).value();
  tree_ = ContentId(encoded_.id().bytes());
  return success();
}

Result<bool> TreeUpload::has_all_of(const artifact::Manifest& manifest) {
  if (Status encoded = encode(manifest); !encoded.ok()) return std::move(encoded).error();
  const Result<wire::Answer> answer = session_.ask_once(wire::AskTree{tree_});
  if (!answer.ok()) return answer.error();
  is_kept_ = std::holds_alternative<wire::TreeKept>(answer.value());
  return is_kept_;
}

Result<bool> TreeUpload::try_to_complete() { return commit_encoded(); }

void TreeUpload::progressed(std::uint64_t read_bytes, std::uint64_t all_bytes) {
  line_.show(what_, read_bytes, all_bytes);
}

Result<ContentId> TreeUpload::commit(const artifact::Manifest& manifest) {
  if (is_kept_) return tree_;
  if (Status encoded = encode(manifest); !encoded.ok()) return std::move(encoded).error();
  const Result<bool> committed = commit_encoded();
  if (!committed.ok()) return committed.error();
  if (committed.value()) return tree_;
  return Error{Code::busy, "the peer no longer has some of the uploaded data"};
}

Result<bool> TreeUpload::put_pages(const std::vector<ContentId>& missing) {
  const std::set<std::string_view> wanted(missing.begin(), missing.end());
  const auto is_wanted = [&](const artifact::Chunk& page) {
    return wanted.contains(page.id().bytes());
  };
  for (const artifact::Chunk& page : encoded_.pages)
    if (Status sent = is_wanted(page) ? put(page) : success(); !sent.ok()) return sent.error();
  return std::erase_if(encoded_.pages, is_wanted) > 0;
}

Result<bool> TreeUpload::commit_encoded() {
  const std::string& root = encoded_.root;
  Status sent = send_all();
  if (std::exchange(sent_, tree_) != tree_)
    for (std::size_t at = 0; sent.ok() && at < root.size(); at += wire::piece_limit_bytes)
      sent = send(wire::PutManifest{root.substr(at, wire::piece_limit_bytes)});
  if (sent.ok()) sent = still_there();
  if (!sent.ok()) return std::move(sent).error();
  std::optional<wire::Answer> answer;
  const Asked asked = session_.ask(wire::CommitTree{},
                                   [&](wire::Answer&& told) { answer.emplace(std::move(told)); });
  Status waited = session_.run_until([&] { return answer || !still_there().ok(); });
  if (!waited.ok()) return std::move(waited).error();
  if (!answer) return still_there().error();
  if (const auto* absent = std::get_if<wire::ChunksMissing>(&*answer)) {
    const Result<bool> has_put = put_pages(absent->chunks);
    return has_put.ok() && has_put.value() ? commit_encoded() : has_put;
  }
  if (const auto* refused = std::get_if<wire::Refused>(&*answer)) return refusal(*refused);
  const auto* kept = std::get_if<wire::TreeKept>(&*answer);
  if (kept == nullptr || kept->tree != tree_)
    return Error{Code::io,
                 "the peer stored different files than were uploaded. Please report this as a bug"};
  is_kept_ = true;
  return true;
}

Status TreeUpload::still_there() const {
  if (session_.connected() && session_.connection() == connection_) return success();
  return Error{Code::busy, "the connection to the peer was lost"};
}

/// The event loop does not run between calls, so this waits until the kernel has all but the last
/// bundle. Other threads encrypt that one while the caller prepares the next.
Status TreeUpload::send(wire::Question piece) {
  constexpr std::size_t max_overhead_bytes = std::size_t{64} << 10U;
  if (Status there = still_there(); !there.ok()) return there;
  session_.say(0, std::move(piece));
  return session_.flush(artifact::chunk_size_bytes + max_overhead_bytes);
}

}  // namespace gpl::client
