#include "peer/storage/tree_pull.h"

#include <algorithm>
#include <mutex>
#include <ranges>
#include <unordered_set>
#include <utility>

#include "gpl/artifact/early_files.h"
#include "gpl/posix/random.h"

namespace gpl::peer {
namespace {

constexpr char part_absent = '-';
constexpr char part_coming = '>';
constexpr char part_there = '+';
constexpr Duration ask_fellows_every = milliseconds(50);
constexpr Duration max_fellow_pause = milliseconds(150);
constexpr Duration min_decline_timeout = milliseconds(500);
constexpr Duration max_decline_timeout = seconds(30);
constexpr std::size_t most_sources = 16;
/// To each source. An urgent request may have to wait behind them.
constexpr std::size_t max_background_requests = 2;
constexpr std::uint64_t min_pull_commit_bytes = std::uint64_t{4} << 20U;
constexpr std::uint64_t max_pull_commit_bytes = std::uint64_t{256} << 20U;
constexpr std::uint64_t min_early_unpack_bytes = std::uint64_t{16} << 20U;
constexpr Duration pull_commit_interval = seconds(1);
/// Other peers can fetch a part from here only after its commit.
constexpr Duration shared_pull_commit_interval = milliseconds(100);

using PullPlan = Result<std::vector<TreePull::Part>>;

using ForwardedUploads = std::vector<TreeIntake::TakeOver>;

PullPlan missing_parts(const artifact::ChunkStore& store, const artifact::Manifest& manifest,
                       const ForwardedUploads& forwarded) {
  // A file that was forwarded in part is completed in the same object, so that it can be linked.
  std::map<const artifact::TreeEntry*, artifact::Digest> objects;
  for (const artifact::TreeEntry& entry : manifest.entries) {
    if (!artifact::FilePosition::applies_to(entry.size_bytes)) continue;
    for (const TreeIntake::TakeOver& take_over : forwarded)
      if (const auto object = take_over(entry)) objects.emplace(&entry, *object);
    objects.emplace(&entry, artifact::file_id(entry));
  }
  std::vector<TreePull::Part> parts(1);
  std::unordered_set<artifact::Digest, artifact::DigestHash> seen;
  artifact::ChunkLookup stored = store.lookup();
  std::size_t chunks = 0;
  std::uint64_t bytes = 0;
  for (const artifact::TreeEntry& entry : manifest.entries) {
    std::uint64_t left = entry.size_bytes;
    std::optional<artifact::FilePosition> position;
    if (artifact::FilePosition::applies_to(left)) position = {objects.at(&entry), 0};
    for (std::uint32_t index = 0; index < entry.chunks.size(); ++index) {
      const artifact::Digest& id = entry.chunks[index];
      const std::uint64_t size = std::min(left, artifact::chunk_size_bytes);
      left -= size;
      if (!seen.insert(id).second) continue;
      if (!artifact::Bundle::holds(++chunks, bytes += size)) {
        parts.emplace_back();
        chunks = 1;
        bytes = size;
      }
      if (stored.has(id)) continue;
      if (position) position->index = index;
      parts.back().positions.push_back(position);
      parts.back().chunks.emplace_back(id.bytes());
      parts.back().bytes += size;
    }
  }
  return parts;
}

/// Takes the chunks that output files on this peer have.
Status take_from_outputs(const artifact::ChunkStore& store, const artifact::Manifest& manifest) {
  std::vector<artifact::Digest> ids;
  for (const artifact::TreeEntry& entry : manifest.entries)
    for (const artifact::Digest& id : entry.chunks)
      if (store.outputs().find(id)) ids.push_back(id);
  if (ids.empty()) return success();
  Result<artifact::Intake> intake = store.intake();
  if (!intake.ok()) return intake.error();
  if (const auto rest = intake.value().missing(ids); !rest.ok()) return rest.error();
  const Result<artifact::Committed> committed = intake.value().commit();
  return committed.ok() ? success() : committed.error();
}

/// `encoded`: the manifest, which is kept first, so that the tree's pin keeps its chunks; empty:
/// it may be here. Code::not_found: it is not.
PullPlan plan_of(const artifact::ChunkStore& store, const artifact::Digest& id,
                 const artifact::EncodedTree& encoded, const ForwardedUploads& forwarded) {
  const Result<artifact::Manifest> manifest =
      encoded.root.empty() ? store.tree(id) : store.decode(encoded);
  if (!manifest.ok()) return manifest.error();
  if (!encoded.root.empty()) {
    Result<artifact::Intake> intake = store.intake();
    if (!intake.ok()) return intake.error();
    if (const auto put = intake.value().put_encoded_tree(encoded.root, encoded.pages); !put.ok())
      return put.error();
    if (const auto kept = intake.value().commit(); !kept.ok()) return kept.error();
  }
  if (Status taken = take_from_outputs(store, manifest.value()); !taken.ok()) return taken.error();
  return missing_parts(store, manifest.value(), forwarded);
}

}  // namespace

/// The one intake of a pull. Its methods run on the pool.
struct TreePull::Store {
  explicit Store(const artifact::ChunkStore& store) : chunks(store) {}
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  /// A pull that breaks off keeps what it has.
  ~Store() {
    if (intake && has_uncommitted) (void)intake->commit();
  }

  Status put(const artifact::Chunk& chunk, const std::optional<artifact::FilePosition>& position) {
    (void)chunk.sum();  // outside the lock
    if (unpacks_early && !position) chunks.early_files().put(chunk, is_awaited);
    const std::lock_guard lock(mutex);
    if (status.ok() && !intake) {
      Result<artifact::Intake> begun = chunks.intake();
      if (!begun.ok()) return status = begun.error();
      intake.emplace(std::move(begun).value());
    }
    if (status.ok()) status = position ? intake->put_at(chunk, *position) : intake->put(chunk);
    has_uncommitted = status.ok();
    return status;
  }

  /// The last commit closes the intake, so that its files can be linked at once.
  Status commit(bool is_last) {
    const std::lock_guard lock(mutex);
    if (status.ok() && intake)
      if (const auto committed = intake->commit(); !committed.ok()) status = committed.error();
    has_uncommitted = false;
    if (is_last) intake.reset();
    return status;
  }

  const artifact::ChunkStore& chunks;
  bool unpacks_early = false;  ///< set before the first `put`, like the next
  bool is_awaited = false;
  std::mutex mutex;
  std::optional<artifact::Intake> intake;
  bool has_uncommitted = false;
  Status status = success();  ///< an error may have dropped earlier chunks, so it is final
};

TreePull::TreePull(const PullSite& site, PullLimits limits, const artifact::Digest& id,
                   std::function<void(Status)> done)
    : site_(site),
      limits_(limits),
      id_(id),
      done_(std::move(done)),
      chance_(posix::some_number()),
      store_(std::make_shared<Store>(site.store)),
      transfer_{ContentId(id.bytes()), site.name, 0, 0},
      scheduler_({site.loop,
                  [this](PeerId peer, wire::FetchChunks fetch,
                         transfer::FetchScheduler::Response respond) {
                    return request(peer, std::move(fetch), std::move(respond));
                  },
                  [this](Pool::Task work, Pool::Task then) {
                    site_.pool.submit(ticket_, std::move(work), std::move(then),
                                      Pool::length_of(transfer_.all_bytes));
                  },
                  [this] { return next_order(); }, limits.outstanding}) {
  // Once it is pinned, so that what is there stays.
  site_.pins.then(ticket_.guard([this] { make_plan({}); }));
}

TreePull::~TreePull() {
  for (auto& [peer, source] : sources_) drop(peer);
  // The store's destructor may wait for the disk, so the last reference must go on the pool.
  if (transfer_.all_bytes > 0)
    site_.pool.submit([store = std::move(store_)] {}, Pool::Length::lengthy);
}

void TreePull::search(std::optional<PeerId> first, const PullOrigin& origin) {
  if (!origin.superset.empty()) known_as_ = origin.superset;
  searches_ = asks_others_ = true;
  give_up_at_ = site_.loop.now() + limits_.look;
  if (!first) return;
  std::erase(holders_, *first);  // a silent one is waited for once
  holders_.push_front(*first);
  sources_[*first].has.whole = true;
  if (!origin.is_output) return;
  output_holder_ = first;
  sources_[*first].knows_tree = true;
}

void TreePull::make_plan(artifact::EncodedTree manifest) {
  const Pool::Length length = artifact::pages_of(manifest.root).value_or({}).empty()
                                  ? Pool::length_of(manifest.root.size())
                                  : Pool::Length::lengthy;
  site_.pool.ask(
      ticket_,
      [&store = site_.store, id = id_, manifest = std::move(manifest),
       forwarded = site_.forwarded] { return plan_of(store, id, manifest, forwarded); },
      [this](PullPlan parts) { planned(std::move(parts)); }, length);
}

void TreePull::planned(PullPlan parts) {
  if (!parts.ok())
    return parts.error().code == Code::not_found ? next_holder() : end(parts.error());
  parts_ = std::move(parts).value();
  planned_at_ = site_.loop.now();
  waits_until_ = planned_at_ + max_decline_timeout;
  for (const Part& part : parts_) {
    marks_ += part.chunks.empty() ? part_there : part_absent;
    transfer_.all_bytes += part.bytes;
  }
  if (transfer_.all_bytes == 0) return end(success());
  if (!searches_) return give_up();
  if (priority_ != Priority::full && site_.has_spare_room &&
      !site_.has_spare_room(transfer_.all_bytes))
    return end(Error{Code::io, "the disk has no space to spare"});
  if (site_.lacks_room)
    if (auto full = site_.lacks_room(transfer_.all_bytes)) return end(std::move(*full));
  store_->is_awaited = will_unpack_;
  // The first copy of a job's files may be the rest of a forwarded upload.
  store_->unpacks_early = transfer_.all_bytes >= min_early_unpack_bytes && site_.has_spare_room &&
                          (will_unpack_ || site_.store.early_files().is_active()) &&
                          site_.has_spare_room(transfer_.all_bytes);
  if (holder_) {
    sources_[*holder_].has.whole = true;  // until it says otherwise
    sources_[*holder_].knows_tree = true;
  }
  look();
}

void TreePull::next_holder() {
  if (holder_) sources_.erase(*std::exchange(holder_, std::nullopt));
  if (holders_.empty() && std::exchange(asks_others_, false))
    for (const PeerId peer : site_.others(transfer_.tree)) holders_.push_back(peer);
  if (!holders_.empty()) {
    holder_ = holders_.front();
    holders_.pop_front();
    return fetch_manifest(manifest_, *holder_, [this](Result<artifact::EncodedTree> manifest) {
      manifest.ok() ? make_plan(std::move(manifest).value()) : next_holder();
    });
  }
  if (site_.loop.now() >= give_up_at_) return give_up();
  asks_others_ = true;
  timer_ = site_.loop.after(limits_.ask_again, [this] { next_holder(); });
}

void TreePull::fetch_manifest(std::optional<ManifestFetch>& fetch, PeerId peer,
                              ManifestFetch::Done done) {
  const artifact::ChunkStore* store = parts_.empty() ? &site_.store : nullptr;
  fetch.emplace(ManifestFetch::Dependencies{site_.loop, site_.pool, site_.far, store}, peer,
                parts_.empty() ? transfer_.tree : known_as_, limits_.silence, std::move(done));
}

void TreePull::look() {
  const Moment now = site_.loop.now();
  timer_ = site_.loop.after(ask_fellows_every, [this] { look(); });
  bool is_asking = false;
  for (auto& [peer, source] : sources_) {
    const bool is_silent = scheduler_.requests_to(peer) > 0
                               ? scheduler_.silence_of(peer) >= limits_.silence
                               : source.asking != 0 && now - source.asked_at >= limits_.silence;
    if (is_silent) drop(peer);
    is_asking = is_asking || source.ask_at == Moment{};
  }
  scheduler_.fill();
  commit_if_due();
  if (priority_ == Priority::paused) {
    give_up_at_ = now + limits_.look;
    return;
  }
  if (output_holder_ && !sources_[*output_holder_].has.whole && !is_under_way()) return give_up();
  if (!is_under_way() && !is_asking && now >= give_up_at_) return give_up();
  // Of what one holder sends in a moment nobody else need hear.
  if (!is_under_way() ||
      (known_as_ == transfer_.tree && marks_.find(part_absent) != std::string::npos))
    ask_what_they_have(now);
}

/// A peer with nothing new is asked less and less often.
void TreePull::ask_what_they_have(Moment now) {
  for (const PeerId peer : site_.others(known_as_))
    if (sources_.size() < most_sources || !is_under_way()) sources_.try_emplace(peer);
  for (auto& [peer, source] : sources_) {
    if (source.has.whole || source.lied || source.asking != 0 || now < source.ask_at) continue;
    source.asked_at = now;
    source.asking = site_.far.ask(
        peer, wire::AskParts{known_as_},
        [this, id = peer, &asked = source](Result<wire::Answer> said) {
          auto* has = said.ok() ? std::get_if<wire::PartsAre>(&said.value()) : nullptr;
          if (has == nullptr) return drop(id);
          if (has->parts.size() != marks_.size() || known_as_ != transfer_.tree) has->parts.clear();
          asked.asking = 0;
          asked.pause =
              has->parts.empty() || has->parts == asked.has.parts
                  ? std::min(milliseconds(asked.pause.count_ms + ask_fellows_every.count_ms),
                             has->parts.empty() ? limits_.ask_again : max_fellow_pause)
                  : Duration{};
          asked.has = std::move(*has);
          asked.ask_at = site_.loop.now() + asked.pause;
          scheduler_.fill();
        });
  }
}

bool TreePull::has_fellows() const {
  return std::ranges::any_of(sources_,
                             [](const auto& each) { return !each.second.has.parts.empty(); });
}

/// On a slow link, responses that share it would all be late, and the source would seem silent.
bool TreePull::uses_lanes() const {
  constexpr std::uint64_t min_bytes = std::uint64_t{64} << 20U;
  constexpr std::uint64_t min_bytes_per_ms = 8000;
  const auto elapsed_ms = static_cast<std::uint64_t>((site_.loop.now() - planned_at_).count_ms);
  return site_.lane && transfer_.all_bytes >= min_bytes && priority_ == Priority::full &&
         !has_lost_requests_ && !has_fellows() &&
         transfer_.here_bytes > min_bytes_per_ms * elapsed_ms;
}

/// Each source gets one request. It gets more only while no other peer fetches the tree, because
/// that one would wait longer for it.
std::optional<transfer::BundleOrder> TreePull::next_order() {
  if (priority_ == Priority::paused) return std::nullopt;
  const std::size_t window =
      priority_ == Priority::full ? limits_.outstanding : max_background_requests;
  const std::size_t most_each = has_fellows() || transfer_.here_bytes == 0 ? 1 : window;
  // In a fixed order, all fetchers would prefer the same few sources.
  std::vector<PeerId> peers(std::from_range, std::views::keys(sources_));
  if (has_fellows())
    std::ranges::rotate(peers,
                        peers.begin() + static_cast<std::ptrdiff_t>(chance_.next() % peers.size()));
  for (std::size_t each = 1; each <= most_each; ++each)
    for (const bool whole : {true, false})
      for (const PeerId peer : peers) {
        Source& source = sources_.at(peer);
        if (source.has.whole != whole || scheduler_.requests_to(peer) != each - 1) continue;
        if (const auto part = choose_part(source); part && may_learn_hashes(peer, source))
          return order_part(peer, *part);
      }
  return std::nullopt;
}

/// Starts the check if the peer needs one.
bool TreePull::may_learn_hashes(PeerId peer, Source& source) {
  if (source.knows_tree || !site_.needs_proof || !site_.needs_proof(peer, known_as_))
    return source.knows_tree = true;
  if (!source.proof)
    fetch_manifest(source.proof, peer, [this, peer, &source](const auto& manifest) {
      source.proof.reset();
      source.knows_tree = manifest.ok();
      manifest.ok() ? scheduler_.fill() : drop(peer);
    });
  return false;
}

std::optional<std::size_t> TreePull::choose_part(const Source& source) {
  if (source.lied || (!source.has.whole && source.has.parts.empty()) ||
      site_.loop.now() < source.busy_until)
    return std::nullopt;
  std::optional<std::size_t> rarest;
  std::ptrdiff_t fewest = 0;
  const std::size_t first = chance_.next() % marks_.size();
  for (std::size_t i = 0; i < marks_.size(); ++i) {
    const std::size_t part = (first + i) % marks_.size();
    if (marks_[part] != part_absent || (!source.has.whole && source.has.parts[part] != part_there))
      continue;
    const std::ptrdiff_t others =
        std::count_if(sources_.begin(), sources_.end(), [&](const auto& each) {
          const std::string& has = each.second.has.parts;
          return &each.second != &source && !has.empty() && has[part] != part_absent;
        });
    if (others == 0) return part;
    if (rarest && others >= fewest) continue;
    rarest = part;
    fewest = others;
  }
  return rarest;
}

bool TreePull::can_wait_for(const Part& part) const {
  constexpr std::uint64_t min_shared_bytes = std::uint64_t{1} << 20U;
  constexpr Duration time_to_find_fellows = seconds(2);
  const Moment now = site_.loop.now();
  return part.bytes >= min_shared_bytes && now < waits_until_ &&
         (has_fellows() || now < planned_at_ + time_to_find_fellows);
}

/// Slower peers may occupy the sources. A pull that has waited too long for them never waits again.
void TreePull::extend_wait(Duration latency) {
  constexpr std::int64_t max_requests_awaited = 8;
  if (site_.loop.now() >= waits_until_) return;
  fastest_request_ = std::min(fastest_request_.value_or(latency), latency);
  waits_until_ =
      site_.loop.now() + std::clamp(milliseconds(max_requests_awaited * fastest_request_->count_ms),
                                    min_decline_timeout, max_decline_timeout);
}

transfer::BundleOrder TreePull::order_part(PeerId peer, std::size_t part) {
  marks_[part] = part_coming;
  const bool can_wait = can_wait_for(parts_[part]);
  return {peer,
          {parts_[part].chunks, transfer_, {}, can_wait},
          {},
          [store = store_, positions = parts_[part].positions](std::size_t position,
                                                               const artifact::Chunk& chunk) {
            return store->put(chunk, positions[position]);
          },
          [this, peer, part, can_wait,
           sent_at = site_.loop.now()](const transfer::FetchedBundle& result) {
            if (!result.no_response) extend_wait(site_.loop.now() - sent_at);
            if (can_wait && result.no_response && result.no_response->code == Code::busy)
              return declined(peer, part);
            fetched(peer, part, result);
          },
          part};
}

transfer::FetchScheduler::Task TreePull::request(PeerId peer, wire::FetchChunks fetch,
                                                 transfer::FetchScheduler::Response respond) {
  FarSessions& far = uses_lanes() ? site_.lane(peer, requests_++) : site_.far;
  const FarSessions::Number number =
      far.ask(peer, std::move(fetch), [respond = std::move(respond)](Result<wire::Answer> said) {
        auto* chunks = said.ok() ? std::get_if<wire::ChunksAre>(&said.value()) : nullptr;
        chunks != nullptr ? respond(std::move(*chunks)) : respond(FarSessions::why_not(said));
      });
  return [&far, number] { far.forget(number); };
}

void TreePull::declined(PeerId peer, std::size_t part) {
  marks_[part] = part_absent;
  sources_.at(peer).busy_until = site_.loop.now() + ask_fellows_every;
  scheduler_.fill();
}

void TreePull::fetched(PeerId peer, std::size_t part, const transfer::FetchedBundle& result) {
  if (!result.not_stored.empty()) return end(result.not_stored.front().second);
  if (result.no_response || result.is_corrupt || !result.unreadable.empty()) {
    marks_[part] = part_absent;
    has_lost_requests_ = true;
    if (!result.no_response) sources_.at(peer).lied = true;
    return drop(peer);
  }
  give_up_at_ = site_.loop.now() + limits_.look;
  transfer_.here_bytes += parts_[part].bytes;
  written_bytes_ += parts_[part].bytes;
  written_.push_back(part);
  commit_if_due();
  scheduler_.fill();
}

void TreePull::commit_if_due() {
  const bool is_last = transfer_.here_bytes == transfer_.all_bytes;
  const Duration interval = has_fellows() ? shared_pull_commit_interval : pull_commit_interval;
  // Batches grow with the transfer, so that a failure repeats only a small part of it.
  const std::uint64_t batch_bytes =
      std::clamp(transfer_.here_bytes / 4, min_pull_commit_bytes, max_pull_commit_bytes);
  if (is_committing_ || written_.empty() ||
      (!is_last && written_bytes_ < batch_bytes && committed_at_ &&
       site_.loop.now() < *committed_at_ + interval))
    return;
  is_committing_ = true;
  site_.pool.ask(
      ticket_, [store = store_, is_last] { return store->commit(is_last); },
      [this, is_last, parts = std::exchange(written_, {})](const Status& committed) {
        if (!committed.ok() || is_last) return end(committed);
        is_committing_ = false;
        committed_at_ = site_.loop.now();
        for (const std::size_t part : parts) marks_[part] = part_there;
        commit_if_due();
      },
      Pool::length_of(std::exchange(written_bytes_, 0)));
}

/// Its parts go to other sources. After a while, it is asked again what it has.
void TreePull::drop(PeerId peer) {
  Source& source = sources_.at(peer);
  site_.far.forget(std::exchange(source.asking, 0));
  if (scheduler_.requests_to(peer) > 0) has_lost_requests_ = true;
  for (const std::size_t part : scheduler_.withdraw(peer)) marks_[part] = part_absent;
  source.has = {};
  source.ask_at = site_.loop.now() + limits_.ask_again;
}

void TreePull::give_up() {
  end(Error{Code::not_found, "no reachable machine has the files (tree " + id_.hex().substr(0, 12) +
                                 "). Submit the job again"});
}

void TreePull::end(Status how) { std::exchange(done_, nullptr)(std::move(how)); }

}  // namespace gpl::peer
