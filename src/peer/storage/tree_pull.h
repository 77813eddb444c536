#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/prng.h"
#include "gpl/posix/loop.h"
#include "gpl/transfer/fetch_scheduler.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/storage/manifest_fetch.h"
#include "peer/storage/tree_intake.h"

namespace gpl::peer {

struct PullLimits {
  Duration silence = seconds(30);  ///< of a holder; then it is another one's turn
  Duration look = seconds(60);     ///< without any progress; then it is given up
  Duration ask_again = seconds(2);
  std::size_t outstanding = transfer::FetchScheduler::max_window;  ///< requested parts
};

/// For a tree whose manifest this peer has made, and which its sources therefore do not know.
struct PullOrigin {
  ContentId superset = {};  ///< the holders of this tree have the missing chunks
  /// The first peer has them in output files. The pull fails as soon as that one does.
  bool is_output = false;
};

/// What pulls work with; it outlives them.
struct PullSite {
  posix::Loop& loop;
  Pool& pool;
  const artifact::ChunkStore& store;
  TreePins& pins;
  FarSessions& far;
  /// Linked peers, any of which may have the tree, the likeliest first.
  std::function<std::vector<PeerId>(const ContentId& tree)> others;
  std::string name = {};  ///< of this peer
  /// Why so many bytes cannot be taken in; nothing: they can.
  std::function<std::optional<Error>(std::uint64_t bytes)> lacks_room = {};
  /// Whether the peer must show the manifest before it is asked for chunks. Such a request names
  /// their hashes, which are enough to fetch them. Unset: no peer must.
  std::function<bool(PeerId peer, const ContentId& tree)> needs_proof = {};
  /// Whether a background pull may use `bytes` of disk space.
  std::function<bool(std::uint64_t bytes)> has_spare_room = {};
  std::vector<TreeIntake::TakeOver> forwarded = {};  ///< recent forwarded uploads, newest first
  /// Returns the connection for a request of a large, fast pull. Unset: always `far`.
  std::function<FarSessions&(PeerId peer, std::size_t request)> lane = {};
};

/// One pinned tree on its way to this peer's store: its manifest, then the parts (wire::PartsAre)
/// that are missing, from all who have them at once. Each part is verified and on disk when it
/// counts, so what breaks off goes on there, and others who fetch the same tree can have it from
/// here. The part that the fewest of them have comes first: who has the whole sends each about
/// once.
class TreePull {
 public:
  /// `done` is told once, and may destroy this.
  TreePull(const PullSite& site, PullLimits limits, const artifact::Digest& id,
           std::function<void(Status)> done);
  ~TreePull();
  TreePull(const TreePull&) = delete;
  TreePull& operator=(const TreePull&) = delete;

  /// Other peers are asked, `first` before all; without this it only looks whether the tree is
  /// here.
  void search(std::optional<PeerId> first, const PullOrigin& origin = {});
  /// A background pull keeps few requests open and needs spare room. A paused one is a background
  /// pull that requests no further chunks.
  enum class Priority { full, background, paused };
  void set_priority(Priority priority) { priority_ = priority; }
  /// A job on this peer waits for the tree.
  void expect_unpacking() { will_unpack_ = true; }
  /// It has received a part. A pull that stalls ends by itself: see PullLimits.
  bool is_progressing() const { return transfer_.here_bytes > 0; }
  bool searches() const { return searches_; }
  /// As in wire::PartsAre.
  const std::string& marks() const { return marks_; }

  /// What is missing of one.
  struct Part {
    std::vector<ContentId> chunks;
    std::vector<std::optional<artifact::FilePosition>> positions = {};  ///< by chunk
    std::uint64_t bytes = 0;
  };

 private:
  struct Store;
  struct Source {
    wire::PartsAre has;
    FarSessions::Number asking = 0;  ///< what it has
    Moment ask_at;
    Duration pause;
    Moment asked_at;
    Moment busy_until;  ///< after a decline, it gets no requests until then
    bool lied = false;
    bool knows_tree = false;  ///< see PullSite::needs_proof
    std::optional<ManifestFetch> proof;
  };

  void make_plan(artifact::EncodedTree manifest);
  void planned(Result<std::vector<Part>> parts);
  void next_holder();
  void fetch_manifest(std::optional<ManifestFetch>& fetch, PeerId peer, ManifestFetch::Done done);
  void look();
  void ask_what_they_have(Moment now);
  bool has_fellows() const;
  bool uses_lanes() const;
  bool is_under_way() const { return !scheduler_.is_idle() || !written_.empty() || is_committing_; }
  std::optional<transfer::BundleOrder> next_order();
  bool may_learn_hashes(PeerId peer, Source& source);
  std::optional<std::size_t> choose_part(const Source& source);
  transfer::BundleOrder order_part(PeerId peer, std::size_t part);
  transfer::FetchScheduler::Task request(PeerId peer, wire::FetchChunks fetch,
                                         transfer::FetchScheduler::Response respond);
  bool can_wait_for(const Part& part) const;
  void extend_wait(Duration latency);
  void declined(PeerId peer, std::size_t part);
  void fetched(PeerId peer, std::size_t part, const transfer::FetchedBundle& result);
  void commit_if_due();
  void drop(PeerId peer);
  void give_up();
  void end(Status how);

  const PullSite& site_;
  const PullLimits limits_;
  const artifact::Digest id_;
  std::function<void(Status)> done_;
  Prng chance_;
  ContentId known_as_ = ContentId(id_.bytes());  ///< the tree that other peers are asked about
  std::optional<PeerId> output_holder_;
  Priority priority_ = Priority::full;
  bool searches_ = false;
  bool will_unpack_ = false;
  bool asks_others_ = false;  ///< for the manifest, when `holders_` are through
  std::deque<PeerId> holders_;
  std::optional<PeerId> holder_;  ///< who is asked for it
  std::optional<ManifestFetch> manifest_;
  std::vector<Part> parts_;
  std::string marks_;
  std::map<PeerId, Source> sources_;
  std::shared_ptr<Store> store_;
  std::vector<std::size_t> written_;  ///< parts that the next commit makes durable
  std::uint64_t written_bytes_ = 0;
  bool is_committing_ = false;
  std::optional<Moment> committed_at_;
  wire::Transfer transfer_;
  Moment planned_at_;
  Moment waits_until_;  ///< see `can_wait_for`
  std::optional<Duration> fastest_request_;
  std::size_t requests_ = 0;
  bool has_lost_requests_ = false;
  Moment give_up_at_;  ///< unless something comes
  posix::Timer timer_;
  transfer::FetchScheduler scheduler_;
  Ticket ticket_;
};

}  // namespace gpl::peer
