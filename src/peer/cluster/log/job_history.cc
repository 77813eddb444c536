#include "peer/cluster/log/job_history.h"

#include <algorithm>
#include <set>

#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

/// A part is full with so many: it is read whole for one description.
constexpr std::size_t descriptions_part_bytes = std::size_t{16} * 1024;
constexpr int most_unread = 3;
constexpr std::uint64_t least_due_bytes = std::uint64_t{1024} * 1024;

Result<DescriptionsPart> read_descriptions(store::Disk& disk, const JobHistory::Index& index,
                                           std::size_t number) {
  const Result<std::string> bytes =
      store::read_snapshot_part(disk, index.mark, index.parts[number]);
  Result<StatePart> part = bytes.ok() ? wire::decode<StatePart>(bytes.value()) : bytes.error();
  if (!part.ok()) return std::move(part).error();
  if (auto* found = std::get_if<DescriptionsPart>(&part.value())) return std::move(*found);
  return Error{Code::invalid, store::snapshot_name(index.mark) + " has changed"};
}

void decode_into(JobHistory::Descriptions& all, JobId job, const std::string& bytes) {
  if (Result<JobDescription> one = wire::decode<JobDescription>(bytes); one.ok())
    all.emplace(job, std::move(one).value());
}

}  // namespace

/// One snapshot while it is written, part by part: memory holds one part's bytes. Until it is over
/// the loop only reads `waiting`.
struct JobHistory::Filing {
  store::Disk& disk;
  const FrozenState state;
  const std::shared_ptr<const Index> old;
  std::map<JobId, std::string> waiting;
  bool is_patient = true;  ///< with what cannot be read now, and may be whole
  Index index = {};
  std::optional<Error> lost = {};
  std::optional<Error> unread = {};  ///< then this snapshot fails
  std::set<JobId> wanted = {};       ///< that the state has abridged, and that are in no part yet
  std::size_t next_old = 0;
  JobId last_waiting = {};

  std::optional<std::string> next() {
    if (index.end.number == 0)
      state.for_each_job([&](const JobRecord& job) {
        if (job.is_abridged) wanted.insert(wanted.end(), job.id);
      });
    StatePart part;
    if (index.end.number < state.part_count()) {
      part = state.part(index.end.number);
    } else if (DescriptionsPart more = next_descriptions(); !more.of_jobs.empty()) {
      part = std::move(more);
    } else {
      return std::nullopt;
    }
    std::string bytes = wire::encode(part);
    index.note(part, bytes.size());
    return bytes;
  }

  DescriptionsPart next_descriptions() {
    DescriptionsPart part;
    std::size_t bytes = 0;
    const auto take = [&](JobId job, const std::string& description) {
      if (wanted.erase(job) > 0)
        bytes += part.of_jobs.emplace(job, description).first->second.size();
    };
    while (bytes < descriptions_part_bytes && next_old < old->parts.size()) {
      // What a disk has damaged must not keep the log from being cut.
      const Result<DescriptionsPart> read = read_descriptions(disk, *old, next_old++);
      if (!read.ok()) {
        (is_patient && read.error().code != Code::invalid ? unread : lost) = read.error();
        continue;
      }
      for (const auto& [job, description] : read.value().of_jobs) take(job, description);
    }
    for (auto at = waiting.upper_bound(last_waiting);
         bytes < descriptions_part_bytes && at != waiting.end(); ++at)
      take(last_waiting = at->first, at->second);
    return part;
  }
};

void JobHistory::Index::note(const StatePart& part, std::size_t bytes) {
  if (const auto* descriptions = std::get_if<DescriptionsPart>(&part)) {
    for (const auto& [job, description] : descriptions->of_jobs) part_of[job] = parts.size();
    parts.push_back(end);
  }
  end = end.after(bytes);
}

void JobHistory::add(JobId job, const JobDescription& description) {
  added_bytes_ += (waiting_[job] = wire::encode(description)).size();
}

/// By the size of the last one: so a byte is written five times at most, on average.
bool JobHistory::is_due() const {
  return added_bytes_ >= std::max(least_due_bytes, index_->end.offset / 4);
}

store::Committer::Source JobHistory::file(const raft::SnapshotMark& mark, FrozenState state) {
  filing_ = std::make_shared<Filing>(
      Filing{disk_, std::move(state), index_, std::exchange(waiting_, {}), unread_ < most_unread});
  filing_->index.mark = mark;
  added_bytes_ = 0;
  return [filing = filing_, write = store::write_snapshot(mark, [filing = filing_] {
                              return filing->next();
                            })]() -> Result<std::optional<store::Operation>> {
    auto operation = write();
    return filing->unread ? *filing->unread : std::move(operation);
  };
}

std::optional<Error> JobHistory::filed(bool is_saved) {
  std::optional<Error> lost = is_saved ? filing_->lost : std::nullopt;
  unread_ = is_saved ? 0 : unread_ + (filing_->unread ? 1 : 0);
  is_saved ? found(std::move(filing_->index)) : waiting_.merge(filing_->waiting);
  // Taking it apart takes long: not on the loop.
  committer_.in_background([over = std::exchange(filing_, nullptr)] {});
  return lost;
}

void JobHistory::found(Index index) {
  if (index.mark.index >= index_->mark.index) index_ = std::make_shared<Index>(std::move(index));
}

/// The snapshot is there until this is done: what removes it comes later in the same lane.
void JobHistory::Index::read_all(store::Disk& disk, Descriptions& all) const {
  for (std::size_t number = 0; number < parts.size(); ++number)
    for (const auto& [job, bytes] : read_descriptions(disk, *this, number).value_or({}).of_jobs)
      decode_into(all, job, bytes);
}

void JobHistory::read(const std::vector<JobId>& jobs,
                      std::function<void(Descriptions)> told) const {
  const auto all = std::make_shared<Descriptions>();
  std::map<std::size_t, std::vector<JobId>> of_parts;
  for (const JobId job : jobs) {
    const auto& unsaved = filing_ && !waiting_.contains(job) ? filing_->waiting : waiting_;
    if (const auto here = unsaved.find(job); here != unsaved.end())
      decode_into(*all, job, here->second);
    else if (const auto part = index_->part_of.find(job); part != index_->part_of.end())
      of_parts[part->second].push_back(job);
  }
  if (of_parts.empty()) return told(std::move(*all));
  const auto fetch = [&disk = disk_, index = index_, of_parts, all] {
    for (const auto& [number, some] : of_parts)
      if (Result<DescriptionsPart> part = read_descriptions(disk, *index, number); part.ok())
        for (const JobId job : some) decode_into(*all, job, part.value().of_jobs[job]);
  };
  committer_.in_background(fetch, [all, told = std::move(told)] { told(std::move(*all)); });
}

}  // namespace gpl::peer
