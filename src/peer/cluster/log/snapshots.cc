#include "peer/cluster/log/snapshots.h"

#include <cassert>
#include <utility>
#include <vector>

#include "gpl/migrate/replay_rules.h"
#include "gpl/store/snapshot_file.h"
#include "gpl/store/wal.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {

Snapshots::Snapshots(store::Disk& disk, store::Committer& committer, Told told)
    : disk_(disk), committer_(committer), told_(std::move(told)) {}

void Snapshots::take(const raft::SnapshotMark& mark, FrozenState state) {
  taking_ = true;
  committer_.submit(store::Committer::Lane::background, history_.file(mark, std::move(state)),
                    [this, mark](const Status& status) {
                      taking_ = false;
                      if (const std::optional<Error> lost = history_.filed(status.ok()))
                        told_.note("the descriptions of some ended jobs are lost: " +
                                   store::without_way_out(*lost));
                      if (status.ok()) {
                        told_.saved(mark);
                      } else {
                        told_.note("cannot save a snapshot: " + status.error().message);
                        remove(store::saving_name);
                      }
                    });
}

/// A part of one may be what fills the disk, which the log needs.
void Snapshots::remove(std::string_view name) {
  committer_.submit(store::Committer::Lane::background, {store::Remove{std::string(name)}},
                    [](const Status&) {});
}

void Snapshots::read(const raft::SnapshotRead& read) {
  struct Piece {
    std::string data;
    std::uint64_t total_bytes = 0;
  };
  auto piece = std::make_shared<Piece>();
  auto fetch = [&disk = disk_, read, piece]() -> Result<std::optional<store::Operation>> {
    const auto name = store::snapshot_name(read.mark);
    auto total = disk.size(name);
    if (!total.ok()) return std::move(total).error();
    auto data = disk.read(name, read.offset, read.limit_bytes);
    if (!data.ok()) return std::move(data).error();
    *piece = {std::move(data).value(), total.value()};
    return std::optional<store::Operation>();
  };
  committer_.submit(store::Committer::Lane::background, store::Committer::Source(std::move(fetch)),
                    [this, read, piece](const Status& status) {
                      if (status.ok()) {
                        told_.piece(read, std::move(piece->data), piece->total_bytes);
                      } else {
                        told_.note("cannot send a snapshot: " + status.error().message);
                        told_.piece(read, {}, 0);
                      }
                    });
}

void Snapshots::write(raft::SnapshotWrite piece) {
  const auto mark = piece.mark;
  const bool last = piece.last;
  if (piece.offset == 0) ++arrival_;
  committer_.submit(store::Committer::Lane::background,
                    store::incoming_piece(piece.offset, std::move(piece.data)),
                    [this, mark, last, arrival = arrival_](const Status& status) {
                      if (arrival != arrival_) return;
                      if (!status.ok()) {
                        ++arrival_;  // its pieces that are still on their way
                        told_.note("cannot store a received snapshot: " + status.error().message);
                        remove(store::incoming_name);
                        told_.refused(mark);
                      } else if (last) {
                        finish_incoming(mark);
                      }
                    });
}

void Snapshots::finish_incoming(const raft::SnapshotMark& mark) {
  auto state = std::make_shared<std::optional<Loaded>>();
  auto operations = std::make_shared<std::vector<store::Operation>>();
  // First the whole file is read and checked, then it gets its name.
  auto adopt = [&disk = disk_, mark, state, operations,
                next = std::size_t{0}]() mutable -> Result<std::optional<store::Operation>> {
    if (next == 0) {
      auto loaded = load(disk, store::incoming_name);
      if (!loaded.ok()) return std::move(loaded).error();
      if (loaded.value().mark != mark)
        return Error{Code::invalid, "the snapshot ends at entry " +
                                        std::to_string(loaded.value().mark.index) + ", but entry " +
                                        std::to_string(mark.index) + " was announced"};
      *state = std::move(loaded).value();
      *operations = store::adopt_incoming(mark);
    }
    if (next == operations->size()) return std::optional<store::Operation>();
    return std::optional<store::Operation>(std::move((*operations)[next++]));
  };
  committer_.submit(store::Committer::Lane::background, store::Committer::Source(std::move(adopt)),
                    [this, mark, state](const Status& status) {
                      if (status.ok()) {
                        history_.found(std::move((*state)->history));
                        told_.received(mark, std::move((*state)->state));
                      } else {
                        told_.note("cannot install a received snapshot: " + status.error().message);
                        remove(store::incoming_name);
                        told_.refused(mark);
                      }
                    });
}

Result<Snapshots::Loaded> Snapshots::load(store::Disk& disk, std::string_view name) {
  std::vector<StatePart> parts;
  JobHistory::Index history;
  auto mark = store::read_snapshot(disk, name, [&](std::string_view bytes) -> Status {
    auto part = wire::decode<StatePart>(bytes);
    if (!part.ok())
      return Error{part.error().code, std::string(name) + ": " + part.error().message};
    // The counters come first. Later parts of a newer snapshot would look like damage.
    if (const auto* counters = std::get_if<StateCounters>(&part.value());
        counters != nullptr && counters->feature_level > current_level)
      return Error{
          Code::unsupported,
          std::string(name) + ": a newer gpl wrote it. Start that version on this machine"};
    history.note(part.value(), bytes.size());
    if (!std::holds_alternative<DescriptionsPart>(part.value()))
      parts.push_back(std::move(part).value());
    return success();
  });
  if (!mark.ok()) return std::move(mark).error();
  auto state = ClusterState::restore(std::move(parts), migrate::rules_of_level);
  if (!state.ok())
    return Error{state.error().code, std::string(name) + ": " + state.error().message};
  history.mark = mark.value();
  return Loaded{std::move(mark).value(), std::move(state).value(), std::move(history)};
}

}  // namespace gpl::peer
