#include "peer/storage/tree_pull.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "gpl/posix/random.h"

namespace gpl::peer {
namespace {

constexpr char part_absent = '-';
constexpr char part_coming = '>';
constexpr char part_there = '+';
constexpr Duration ask_fellows_every = milliseconds(50);
constexpr std::size_t most_sources = 16;

using PullPlan = Result<std::vector<TreePull::Part>>;

PullPlan missing_parts(const artifact::ChunkStore& store, const artifact::Manifest& manifest) {
  std::vector<TreePull::Part> parts(1);
  std::unordered_set<artifact::Digest, artifact::DigestHash> seen;
  artifact::ChunkLookup stored = store.lookup();
  std::size_t chunks = 0;
  std::uint64_t bytes = 0;
  for (const artifact::TreeEntry& entry : manifest.entries) {
    std::uint64_t left = entry.size_bytes;
    std::optional<artifact::FilePosition> position;
    if (artifact::FilePosition::applies_to(left)) position = {artifact::file_id(entry), 0};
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

/// `encoded`: the manifest, which is kept first, so that the tree's pin keeps its chunks; "": it
/// may be here. Code::not_found: it is not.
PullPlan plan_of(const artifact::ChunkStore& store, const artifact::Digest& id,
                 const std::string& encoded) {
  const Result<artifact::Manifest> manifest =
      encoded.empty() ? store.tree(id) : artifact::decode_manifest(encoded);
  if (!manifest.ok()) return manifest.error();
  if (!encoded.empty()) {
    Result<artifact::Intake> intake = store.intake();
    if (!intake.ok()) return intake.error();
    if (const auto put = intake.value().put_encoded_tree(encoded); !put.ok()) return put.error();
    if (const auto kept = intake.value().commit(); !kept.ok()) return kept.error();
  }
  return missing_parts(store, manifest.value());
}

/// Code::invalid: they are not those that were asked for.
Status keep_bundle(const artifact::ChunkStore& store, const TreePull::Part& part,
                   const std::string& bundle) {
  const std::vector<ContentId>& asked = part.chunks;
  const Result<std::vector<artifact::Chunk>> chunks = artifact::Bundle::open(bundle);
  if (!chunks.ok()) return chunks.error();
  const auto is_it = [](const ContentId& id, const artifact::Chunk& chunk) {
    return chunk.id().bytes() == id;
  };
  if (!std::equal(asked.begin(), asked.end(), chunks.value().begin(), chunks.value().end(), is_it))
    return Error{Code::invalid, "the peer sent chunks that were not requested"};
  Result<artifact::Intake> intake = store.intake();
  if (!intake.ok()) return intake.error();
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const artifact::Chunk& chunk = chunks.value()[i];
    const std::optional<artifact::FilePosition>& position = part.positions[i];
    Status put = position ? intake.value().put_at(chunk, *position) : intake.value().put(chunk);
    if (!put.ok()) return put;
  }
  const Result<artifact::Committed> kept = intake.value().commit();
  return kept.ok() ? success() : kept.error();
}

}  // namespace

TreePull::TreePull(const PullSite& site, PullLimits limits, const artifact::Digest& id,
                   std::function<void(Status)> done)
    : site_(site),
      limits_(limits),
      id_(id),
      done_(std::move(done)),
      chance_(posix::some_number()),
      transfer_{ContentId(id.bytes()), site.name, 0, 0} {
  // Once it is pinned, so that what is there stays.
  site_.pins.then(ticket_.guard([this] { make_plan(""); }));
}

TreePull::~TreePull() {
  for (auto& [peer, source] : sources_) drop(source);
}

void TreePull::search(std::optional<PeerId> first) {
  searches_ = asks_others_ = true;
  give_up_at_ = site_.loop.now() + limits_.look;
  if (!first) return;
  std::erase(holders_, *first);  // a silent one is waited for once
  holders_.push_front(*first);
  sources_[*first].has.whole = true;
}

void TreePull::make_plan(std::string manifest) {
  const Pool::Length length = Pool::length_of(manifest.size());
  site_.pool.ask(
      ticket_,
      [&store = site_.store, id = id_, manifest = std::move(manifest)] {
        return plan_of(store, id, manifest);
      },
      [this](PullPlan parts) { planned(std::move(parts)); }, length);
}

void TreePull::planned(PullPlan parts) {
  if (!parts.ok())
    return parts.error().code == Code::not_found ? next_holder() : end(parts.error());
  parts_ = std::move(parts).value();
  for (const Part& part : parts_) {
    marks_ += part.chunks.empty() ? part_there : part_absent;
    transfer_.all_bytes += part.bytes;
  }
  if (transfer_.all_bytes == 0) return end(success());
  if (!searches_) return give_up();
  if (site_.lacks_room)
    if (auto full = site_.lacks_room(transfer_.all_bytes)) return end(std::move(*full));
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
    return fetch_manifest(manifest_, *holder_, [this](Result<std::string> manifest) {
      manifest.ok() ? make_plan(std::move(manifest).value()) : next_holder();
    });
  }
  if (site_.loop.now() >= give_up_at_) return give_up();
  asks_others_ = true;
  timer_ = site_.loop.after(limits_.ask_again, [this] { next_holder(); });
}

void TreePull::fetch_manifest(std::optional<ManifestFetch>& fetch, PeerId peer,
                              ManifestFetch::Done done) {
  fetch.emplace(ManifestFetch::Dependencies{site_.loop, site_.pool, site_.far}, peer,
                transfer_.tree, limits_.silence, std::move(done));
}

void TreePull::look() {
  const Moment now = site_.loop.now();
  timer_ = site_.loop.after(ask_fellows_every, [this] { look(); });
  bool is_asking = false;
  for (auto& [peer, source] : sources_) {
    if ((!source.fetching.empty() || source.asking != 0) &&
        now - source.heard_at >= limits_.silence)
      drop(source);
    is_asking = is_asking || source.ask_at == Moment{};
  }
  fetch_more();
  if (under_way_ == 0 && !is_asking && now >= give_up_at_) return give_up();
  // Of what one holder sends in a moment nobody else need hear.
  if (under_way_ == 0 || marks_.find(part_absent) != std::string::npos) ask_what_they_have(now);
}

/// Who has nothing is asked less and less often.
void TreePull::ask_what_they_have(Moment now) {
  for (const PeerId peer : site_.others(transfer_.tree))
    if (sources_.size() < most_sources || under_way_ == 0) sources_.try_emplace(peer);
  for (auto& [peer, source] : sources_) {
    if (source.has.whole || source.lied || source.asking != 0 || now < source.ask_at) continue;
    if (source.fetching.empty()) source.heard_at = now;
    source.asking = site_.far.ask(
        peer, wire::AskParts{transfer_.tree}, [this, &asked = source](Result<wire::Answer> said) {
          auto* has = said.ok() ? std::get_if<wire::PartsAre>(&said.value()) : nullptr;
          if (has == nullptr) return drop(asked);
          if (has->parts.size() != marks_.size()) has->parts.clear();
          asked.asking = 0;
          asked.has = std::move(*has);
          asked.pause =
              asked.has.parts.empty()
                  ? std::min(milliseconds(asked.pause.count_ms + ask_fellows_every.count_ms),
                             limits_.ask_again)
                  : Duration{};
          asked.ask_at = site_.loop.now() + asked.pause;
          fetch_more();
        });
  }
}

/// One part from each who has some; more from one only while nobody else fetches the tree, for whom
/// that one's line would be the longer.
void TreePull::fetch_more() {
  const bool has_fellows = std::any_of(sources_.begin(), sources_.end(), [](const auto& each) {
    return !each.second.has.parts.empty();
  });
  const std::size_t most_each = has_fellows || transfer_.here_bytes == 0 ? 1 : limits_.outstanding;
  for (std::size_t each = 1; each <= most_each; ++each)
    for (const bool whole : {true, false})
      for (auto& [peer, source] : sources_) {
        if (under_way_ >= limits_.outstanding) return;
        if (source.has.whole != whole || source.fetching.size() >= each) continue;
        if (const auto part = choose_part(source); part && may_learn_hashes(peer, source))
          fetch(peer, *part);
      }
}

/// Starts the check if the peer needs one.
bool TreePull::may_learn_hashes(PeerId peer, Source& source) {
  if (source.knows_tree || !site_.needs_proof || !site_.needs_proof(peer, transfer_.tree))
    return source.knows_tree = true;
  if (!source.proof)
    fetch_manifest(source.proof, peer, [this, &source](const Result<std::string>& manifest) {
      source.proof.reset();
      source.knows_tree = manifest.ok();
      manifest.ok() ? fetch_more() : drop(source);
    });
  return false;
}

std::optional<std::size_t> TreePull::choose_part(const Source& source) {
  if (source.lied || (!source.has.whole && source.has.parts.empty())) return std::nullopt;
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

void TreePull::fetch(PeerId peer, std::size_t part) {
  Source& source = sources_.at(peer);
  if (source.fetching.empty()) source.heard_at = site_.loop.now();
  marks_[part] = part_coming;
  ++under_way_;
  source.fetching[part] = site_.far.ask(
      peer, wire::FetchChunks{parts_[part].chunks, transfer_},
      [this, peer, part, &source](Result<wire::Answer> said) {
        auto* chunks = said.ok() ? std::get_if<wire::ChunksAre>(&said.value()) : nullptr;
        if (chunks == nullptr) return drop(source);
        source.fetching.erase(part);
        source.heard_at = site_.loop.now();
        keep(peer, part, std::move(chunks->bundle));
        fetch_more();
      });
}

void TreePull::keep(PeerId peer, std::size_t part, std::string bundle) {
  site_.pool.ask(
      ticket_,
      [&store = site_.store, asked = parts_[part], bundle = std::move(bundle)] {
        return keep_bundle(store, asked, bundle);
      },
      [this, peer, part](const Status& kept) {
        if (!kept.ok() && kept.error().code != Code::invalid) return end(kept);
        --under_way_;
        marks_[part] = kept.ok() ? part_there : part_absent;
        if (!kept.ok()) {
          sources_.at(peer).lied = true;
          return drop(sources_.at(peer));
        }
        give_up_at_ = site_.loop.now() + limits_.look;
        transfer_.here_bytes += parts_[part].bytes;
        transfer_.here_bytes == transfer_.all_bytes ? end(success()) : fetch_more();
      },
      Pool::length_of(parts_[part].bytes));
}

/// What it was asked for is for others; after a while it is asked what it has.
void TreePull::drop(Source& source) {
  site_.far.forget(std::exchange(source.asking, 0));
  for (const auto& [part, number] : std::exchange(source.fetching, {})) {
    site_.far.forget(number);
    marks_[part] = part_absent;
    --under_way_;
  }
  source.has = {};
  source.ask_at = site_.loop.now() + limits_.ask_again;
}

void TreePull::give_up() {
  end(Error{Code::not_found, "no reachable machine has the files (tree " + id_.hex().substr(0, 12) +
                                 "). Submit the job again"});
}

void TreePull::end(Status how) { std::exchange(done_, nullptr)(std::move(how)); }

}  // namespace gpl::peer
