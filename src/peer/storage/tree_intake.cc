#include "peer/storage/tree_intake.h"

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/early_files.h"
#include "gpl/artifact/intake.h"
#include "gpl/artifact/manifest.h"
#include "gpl/posix/random.h"

namespace gpl::peer {
namespace {

// So many ids fit into one frame.
constexpr std::size_t most_missing = 100'000;

Result<artifact::Digest> digest_from(const ContentId& id) {
  const auto digest = artifact::Digest::from_bytes(id);
  if (digest) return *digest;
  return Error{Code::invalid,
               "invalid chunk ID: expected 32 bytes, found " + std::to_string(id.size())};
}

std::vector<ContentId> content_ids(const std::vector<artifact::Digest>& digests) {
  std::vector<ContentId> ids;
  ids.reserve(digests.size());
  for (const artifact::Digest& digest : digests) ids.emplace_back(digest.bytes());
  return ids;
}

Error too_large() {
  return {Code::too_large, "the list of files to stage exceeds the limit of " +
                               std::to_string(artifact::max_manifest_bytes >> 20U) +
                               " MiB. Stage fewer files"};
}

constexpr std::string_view of_jobs = "job-";
constexpr std::string_view of_clients = "client-";

Status set_pins(const artifact::ChunkStore& store, const std::vector<artifact::Pin>& wanted,
                bool keep_clients) {
  std::set<std::pair<artifact::Digest, std::string>> stays;
  for (const artifact::Pin& pin : wanted) {
    if (Status added = store.pin(pin, posix::Durability::none); !added.ok()) return added;
    stays.emplace(pin.id, pin.owner);
  }
  const Result<std::vector<artifact::Pin>> there = store.pins();
  if (!there.ok()) return there.error();
  for (const artifact::Pin& pin : there.value()) {
    const bool ours =
        pin.owner.starts_with(of_jobs) || (!keep_clients && pin.owner.starts_with(of_clients));
    if (!ours || stays.contains({pin.id, pin.owner})) continue;
    if (Status removed = store.unpin(pin); !removed.ok()) return removed;
  }
  return success();
}

/// A received bundle. The first thread that needs its chunks verifies them, and others wait for it.
class ReceivedBundle {
 public:
  ReceivedBundle(ByteChain bytes, const std::optional<artifact::FilePosition>& position,
                 artifact::EarlyFiles* early)
      : bytes_(std::move(bytes)), position_(position), early_(early) {}

  const Result<std::vector<artifact::Chunk>>& chunks() {
    const std::lock_guard lock(mutex_);
    if (chunks_) return *chunks_;
    chunks_ = artifact::Bundle::open(std::exchange(bytes_, {}));
    if (!chunks_->ok()) return *chunks_;
    for (const artifact::Chunk& chunk : chunks_->value()) {
      (void)chunk.sum();  // This spares the one thread that writes.
      if (early_ != nullptr) early_->put(chunk);
    }
    return *chunks_;
  }
  const std::optional<artifact::FilePosition>& position() const { return position_; }

 private:
  std::mutex mutex_;
  ByteChain bytes_;
  std::optional<artifact::FilePosition> position_;
  artifact::EarlyFiles* early_;
  std::optional<Result<std::vector<artifact::Chunk>>> chunks_;
};

}  // namespace

artifact::Pin job_pin(JobId job, const ContentId& tree) {
  return {artifact::Digest::from_bytes(tree).value_or(artifact::Digest()),
          std::string(of_jobs) + std::to_string(job.value)};
}

artifact::Pin client_pin(std::uint64_t client, const ContentId& tree) {
  return {artifact::Digest::from_bytes(tree).value_or(artifact::Digest()),
          std::string(of_clients) + std::to_string(client)};
}

struct TreeIntake::State {
  State(const artifact::ChunkStore& chunk_store, std::string pin_owner)
      : store(chunk_store), owner(std::move(pin_owner)) {}
  /// What has come need not come again, if it can be kept.
  ~State() {
    if (intake) (void)intake->commit();
  }

  Result<std::vector<ContentId>> missing(const std::vector<ContentId>& ids);
  void put(ReceivedBundle& bundle);
  Result<Answer> commit(std::string encoded, bool manifest_too_large);
  void unpin_all();
  void close();
  std::optional<artifact::Digest> take_over(const artifact::TreeEntry& file);

  const artifact::ChunkStore& store;
  const std::string owner;
  bool is_forwarded = false;
  std::mutex work_mutex;  // guards the next three, because `close` runs outside the strand
  std::optional<artifact::Intake> intake;
  std::string encoded_manifest;  // of a commit that lacked chunks
  std::optional<Error> failed;

 private:
  Status begin();
  Status put_all(ReceivedBundle& bundle);
  void end();
  Result<Answer> keep_tree();
  Status pin(const artifact::Digest& tree);

  // Of both the intake's work and that of the pins.
  std::mutex mutex_;
  std::vector<artifact::Digest> pinned_;
  bool client_gone_ = false;
  std::map<artifact::Digest, artifact::FilePosition> forwarded_;  // by chunk
  std::map<artifact::Digest, artifact::Digest> taken_over_;       // the file_id of each object
};

void TreeIntake::State::close() {
  const std::lock_guard lock(work_mutex);
  if (intake) (void)intake->commit();
  intake.reset();
  failed = Error{Code::io, "the peer now fetches these files itself"};
}

std::optional<artifact::Digest> TreeIntake::State::take_over(const artifact::TreeEntry& file) {
  std::unique_lock lock(mutex_);
  for (std::size_t index = 0; index < file.chunks.size(); ++index) {
    const auto found = forwarded_.find(file.chunks[index]);
    if (found == forwarded_.end() || found->second.index != index) continue;
    const artifact::Digest object = found->second.file;
    // Pulls of two different files must never write to one object.
    const artifact::Digest content = artifact::file_id(file);
    if (taken_over_.try_emplace(object, content).first->second != content) break;
    lock.unlock();
    close();
    return object;
  }
  return std::nullopt;
}

Status TreeIntake::State::begin() {
  if (failed) return *failed;
  if (intake) return success();
  Result<artifact::Intake> begun = store.intake();
  if (!begun.ok()) return begun.error();
  intake.emplace(std::move(begun).value());
  return success();
}

void TreeIntake::State::end() {
  intake.reset();
  std::string().swap(encoded_manifest);
  failed.reset();
}

Result<std::vector<ContentId>> TreeIntake::State::missing(const std::vector<ContentId>& ids) {
  const std::lock_guard lock(work_mutex);
  std::vector<artifact::Digest> digests;
  digests.reserve(ids.size());
  for (const ContentId& id : ids) {
    const Result<artifact::Digest> digest = digest_from(id);
    if (!digest.ok()) return digest.error();
    digests.push_back(digest.value());
  }
  if (Status begun = begin(); !begun.ok()) return begun.error();
  const Result<std::vector<artifact::Digest>> absent = intake->missing(digests);
  if (!absent.ok()) return absent.error();
  return content_ids(absent.value());
}

Status TreeIntake::State::put_all(ReceivedBundle& bundle) {
  if (Status begun = begin(); !begun.ok()) return begun;
  const Result<std::vector<artifact::Chunk>>& chunks = bundle.chunks();
  if (!chunks.ok()) return chunks.error();
  if (bundle.position() && chunks.value().size() == 1)
    return intake->put_at(chunks.value().front(), *bundle.position());
  for (const artifact::Chunk& chunk : chunks.value())
    if (Status taken = intake->put(chunk); !taken.ok()) return taken;
  return success();
}

void TreeIntake::State::put(ReceivedBundle& bundle) {
  const std::lock_guard work_lock(work_mutex);
  const Status taken = put_all(bundle);
  if (taken.ok() && is_forwarded && bundle.position()) {
    const std::lock_guard lock(mutex_);
    for (const artifact::Chunk& chunk : bundle.chunks().value())
      if (chunk.id() != artifact::zero_chunk_id())
        forwarded_.emplace(chunk.id(), *bundle.position());
  }
  if (taken.ok() || failed) return;
  failed = taken.error();
  intake.reset();  // what was put is of no use any more, and takes space
}

Result<TreeIntake::Answer> TreeIntake::State::commit(std::string encoded, bool manifest_too_large) {
  const std::lock_guard lock(work_mutex);
  const Status ready = manifest_too_large ? Status(too_large()) : begin();
  if (!encoded.empty()) encoded_manifest = std::move(encoded);
  Result<Answer> answer = ready.ok() ? keep_tree() : Result<Answer>(ready.error());
  const bool incomplete =
      answer.ok() && std::holds_alternative<wire::ChunksMissing>(answer.value());
  if (!incomplete) end();
  return answer;
}

Result<TreeIntake::Answer> TreeIntake::State::keep_tree() {
  Result<std::vector<artifact::Digest>> absent = intake->missing_of(encoded_manifest);
  if (!absent.ok()) return absent.error();
  if (!absent.value().empty()) {
    absent.value().resize(std::min(absent.value().size(), most_missing));
    return Answer(wire::ChunksMissing{content_ids(absent.value())});
  }
  const Result<artifact::Digest> tree = intake->put_encoded_tree(encoded_manifest);
  if (!tree.ok()) return tree.error();
  const Result<artifact::Committed> committed = intake->commit();
  if (!committed.ok()) return committed.error();
  // Before the intake ends: from then on it protects nothing.
  if (Status pinned = pin(tree.value()); !pinned.ok()) return pinned.error();
  return Answer(wire::TreeKept{ContentId(tree.value().bytes())});
}

Status TreeIntake::State::pin(const artifact::Digest& tree) {
  const std::lock_guard lock(mutex_);
  if (client_gone_) return success();
  Status pinned = store.pin({tree, owner}, posix::Durability::none);
  if (pinned.ok()) pinned_.push_back(tree);
  return pinned;
}

// A pin that cannot be removed is removed when the peer starts again.
void TreeIntake::State::unpin_all() {
  const std::lock_guard lock(mutex_);
  for (const artifact::Digest& tree : pinned_) (void)store.unpin({tree, owner});
  pinned_.clear();
  client_gone_ = true;
}

TreeIntake::TreeIntake(Pool& pool, const artifact::ChunkStore& store, TreePins& pins,
                       std::uint64_t client, std::function<void(bool)> pressure)
    : pool_(pool),
      pins_(pins),
      salt_(std::to_string(posix::some_number()) + " "),
      pressure_(std::move(pressure)),
      state_(std::make_shared<State>(store, client_pin(client, "").owner)),
      strand_(std::in_place, pool) {}

TreeIntake::~TreeIntake() {
  strand_.reset();  // so that the state ends on the pool: it may have files to remove
  if (state_->is_forwarded)
    pool_.submit([state = state_] { state->close(); }, Pool::Length::lengthy);
  pins_.after_pins([state = std::move(state_)] { state->unpin_all(); });
}

TreeIntake::TakeOver TreeIntake::allow_take_over() {
  state_->is_forwarded = true;
  return [state = state_](const artifact::TreeEntry& file) { return state->take_over(file); };
}

void TreeIntake::ask(std::vector<ContentId> ids, Asked done) {
  strand_->ask([state = state_, ids = std::move(ids)] { return state->missing(ids); },
               std::move(done));
}

void TreeIntake::put(ByteChain bundle, const ContentId& file, std::uint32_t index) {
  const std::size_t bytes = bundle.size();
  std::optional<artifact::FilePosition> position;
  if (!file.empty()) position = {artifact::digest_of(salt_ + file), index};
  const auto received = std::make_shared<ReceivedBundle>(
      std::move(bundle), position,
      unpacks_early && !position ? &state_->store.early_files() : nullptr);
  // Only a limited number are verified early, because a compressed bundle grows when it is opened.
  constexpr std::size_t max_verified_ahead = 12;
  if (strand_->pending() > 0 && strand_->pending() <= max_verified_ahead)
    pool_.submit(
        [weak = std::weak_ptr(received)] {
          if (const auto waiting = weak.lock()) (void)waiting->chunks();
        },
        Pool::Length::lengthy);
  using SharedChunks = std::shared_ptr<const std::vector<artifact::Chunk>>;
  strand_->ask(
      [state = state_, received, reports = on_bundle != nullptr]() -> SharedChunks {
        state->put(*received);
        if (!reports || !received->chunks().ok() || received->chunks().value().empty()) return {};
        return {received, &received->chunks().value()};
      },
      [this, bytes, position](SharedChunks chunks) {
        if (chunks) on_bundle(std::move(chunks), position);
        taken(bytes);
      },
      unpacks_early ? Pool::Length::lengthy : Pool::length_of(bytes));
  queued_bytes_ += bytes;
  if (high_ || queued_bytes_ <= high_water_bytes) return;
  high_ = true;
  if (pressure_) pressure_(true);
}

void TreeIntake::taken(std::size_t bytes) {
  queued_bytes_ -= bytes;
  if (!high_ || queued_bytes_ > low_water_bytes) return;
  high_ = false;
  if (pressure_) pressure_(false);
}

void TreeIntake::put_manifest(const std::string& piece) {
  if (manifest_too_large_) return;
  manifest_too_large_ = piece.size() > artifact::max_manifest_bytes - manifest_.size();
  if (manifest_too_large_) {
    manifest_ = {};
  } else {
    manifest_ += piece;
  }
}

void TreeIntake::commit(Committed done) {
  strand_->ask(
      [state = state_, encoded = std::exchange(manifest_, {}),
       large = std::exchange(manifest_too_large_, false)]() mutable {
        return state->commit(std::move(encoded), large);
      },
      std::move(done));
}

void TreePins::restore(std::vector<std::pair<JobId, ContentId>> jobs, bool keep_clients,
                       Restored done) {
  strand_.ask(
      [&store = store_, jobs = std::move(jobs), keep_clients]() -> Result<OfJobs> {
        std::map<ContentId, bool> is_whole;  // many jobs run on one tree
        OfJobs restored;
        std::vector<artifact::Pin> wanted;
        for (const auto& [job, tree] : jobs) {
          artifact::Pin pin = job_pin(job, tree);
          const auto [known, added] = is_whole.try_emplace(tree, false);
          if (added) {
            const Result<bool> whole = store.is_whole(pin.id);
            known->second = whole.ok() && whole.value();
          }
          if (!known->second) continue;
          restored.emplace_back(job, tree);
          wanted.push_back(std::move(pin));
        }
        if (Status set = set_pins(store, wanted, keep_clients); !set.ok())
          return std::move(set).error();
        return restored;
      },
      std::move(done));
}

void TreePins::pin(artifact::Pin pin, Done done) {
  strand_.ask(
      [&store = store_, pin = std::move(pin)] { return store.pin(pin, posix::Durability::none); },
      std::move(done));
}

/// One that cannot be removed is removed when the peer starts again.
void TreePins::unpin(artifact::Pin pin) {
  after_pins([&store = store_, pin = std::move(pin)] { (void)store.unpin(pin); });
}

void TreePins::then(std::function<void()> told) {
  strand_.submit([] {}, std::move(told));
}

void TreePins::after_pins(std::function<void()> work) { strand_.submit(std::move(work), {}); }

}  // namespace gpl::peer
