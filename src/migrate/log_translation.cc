#include "migrate/log_translation.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "gpl/core/cluster_state.h"
#include "gpl/migrate/replay_rules.h"
#include "gpl/store/disk.h"
#include "gpl/store/snapshot_file.h"
#include "gpl/store/wal.h"
#include "gpl/wire/codec.h"
#include "migrate/records.h"

namespace gpl::migrate {
namespace {

/// The state machine that the translated entries are applied to. Two old commands need the state to
/// be translated, and a snapshot is written from it.
class Replay {
 public:
  /// Starts from a snapshot of format 1.
  Status restore(const std::vector<std::string>& old_parts) {
    std::vector<StatePart> parts;
    for (const std::string& bytes : old_parts) {
      Result<StatePart> part = decode_old_state_part(bytes);
      if (!part.ok()) return std::move(part).error();
      parts.push_back(std::move(part).value());
    }
    std::map<std::pair<Instant, JobId>, JobRecord*> ended;
    for (StatePart& part : parts) {
      auto* jobs = std::get_if<JobsPart>(&part);
      if (jobs == nullptr) continue;
      for (JobRecord& job : jobs->jobs) {
        if (job.has_ended())
          ended[{*job.ended_at, job.id}] = &job;
        else
          note_submitted(job);
      }
    }
    for (const auto& [key, job] : ended) {
      ended_.insert(key);
      job->end_number = ended_.size();
      JobDescription row = abridged(*job->description);
      if (row == *job->description) continue;
      descriptions_[job->id] = wire::encode(*job->description);
      job->description = std::make_shared<const JobDescription>(std::move(row));
      job->is_abridged = true;
    }
    Result<ClusterState> restored = ClusterState::restore(std::move(parts), rules_of_level);
    if (!restored.ok()) return std::move(restored).error();
    state_ = std::move(restored).value();
    return success();
  }

  /// Completes and applies one command, and returns it as it goes into the log.
  Command apply(OldCommand old) {
    const auto* prune = std::get_if<PruneBefore>(&old);
    Command next = prune != nullptr ? Command(select(*prune)) : std::get<Command>(std::move(old));
    if (auto* up = std::get_if<command::PeerUp>(&next))
      if (const PeerRecord* peer = state_.find_peer(up->peer)) up->was = peer->life;
    const Applied applied = state_.apply(next);
    if (applied.job) note_submitted(*state_.find_job(*applied.job));
    for (const JobId job : applied.ended) {
      ended_.emplace(*state_.find_job(job)->ended_at, job);
      dependents_.erase(job);
    }
    for (const auto& [job, description] : applied.abridged)
      descriptions_[job] = wire::encode(description);
    return next;
  }

  /// The encoded parts of a snapshot of the present state.
  std::vector<std::string> snapshot() const {
    constexpr std::size_t max_descriptions_bytes = std::size_t{16} * 1024;
    std::vector<std::string> parts;
    const FrozenState frozen = state_.freeze();
    for (std::size_t i = 0; i < frozen.part_count(); ++i)
      parts.push_back(wire::encode(frozen.part(i)));
    for (auto next = descriptions_.begin(); next != descriptions_.end();) {
      DescriptionsPart part;
      for (std::size_t bytes = 0; next != descriptions_.end() && bytes < max_descriptions_bytes;
           ++next)
        bytes += part.of_jobs.insert(*next).first->second.size();
      parts.push_back(wire::encode(StatePart(std::move(part))));
    }
    return parts;
  }

  const ClusterState& state() const { return state_; }

 private:
  void note_submitted(const JobRecord& job) {
    if (!job.has_ended() && !job.description->after.empty()) dependents_.insert(job.id);
  }

  /// The old rule: the first 1,000 jobs that ended before the time and that no live job waits for.
  command::Prune select(const PruneBefore& prune) {
    constexpr std::size_t max_jobs = 1000;
    std::set<JobId> needed;
    for (const JobId job : dependents_)
      for (const Dependency& dependency : state_.find_job(job)->description->after)
        needed.insert(dependency.job);
    std::vector<JobId> jobs;
    auto next = ended_.begin();
    while (next != ended_.end() && next->first < prune.before && jobs.size() < max_jobs) {
      if (needed.contains(next->second)) {
        ++next;
        continue;
      }
      jobs.push_back(next->second);
      descriptions_.erase(next->second);
      next = ended_.erase(next);
    }
    return {std::move(jobs), prune.at};
  }

  ClusterState state_{rules_of_level};
  std::set<std::pair<Instant, JobId>> ended_;
  std::set<JobId> dependents_;                 // Live jobs that have dependencies.
  std::map<JobId, std::string> descriptions_;  // Encoded, for the jobs that the state abridges.
};

/// Whether `logged` reports on the attempt `first` or a later one. An attempt runs only after its
/// placing was committed, so such a command proves that all entries up to that placing are.
bool reports_attempt_from(const Command& logged, AttemptId first) {
  if (const auto* start = std::get_if<command::Start>(&logged))
    return start->attempt.attempt >= first;
  const auto* report = std::get_if<command::Report>(&logged);
  return report != nullptr && report->placing.attempt >= first;
}

Status perform_operations(store::Disk& disk, const std::vector<store::Operation>& operations) {
  for (const store::Operation& operation : operations)
    if (Status done = disk.perform(operation); !done.ok()) return done;
  return success();
}

Status write_snapshot_file(store::Disk& disk, const TranslatedLog& log) {
  auto next = log.snapshot_parts.begin();
  const auto source = store::write_snapshot(log.restored.snapshot, [&] {
    return next == log.snapshot_parts.end() ? std::nullopt : std::optional(*next++);
  });
  for (;;) {
    const Result<std::optional<store::Operation>> operation = source();
    if (!operation.ok()) return operation.error();
    if (!operation.value()) return success();
    if (Status done = disk.perform(*operation.value()); !done.ok()) return done;
  }
}

}  // namespace

Result<TranslatedLog> translate_log(const OldLog& old) {
  TranslatedLog log{{old.restored.hard_state, old.restored.snapshot, {}}, {}, {}};
  Replay replay;
  if (!old.snapshot_parts.empty()) {
    if (const Status restored = replay.restore(old.snapshot_parts); !restored.ok())
      return Error{Code::invalid, "the snapshot cannot be read: " + restored.error().message};
    log.snapshot_parts = replay.snapshot();
  }
  raft::Configuration configuration = old.restored.snapshot.configuration;
  std::optional<AttemptId> awaited_proof;
  for (raft::Entry entry : old.restored.entries) {
    const AttemptId next_attempt = replay.state().next_attempt();
    if (entry.kind == raft::EntryKind::configuration) {
      // Recovery has checked that it can be decoded.
      configuration = raft::decode_configuration(entry.data).value();
    } else if (entry.kind == raft::EntryKind::command) {
      Result<std::vector<OldCommand>> decoded = decode_old_entry(entry.data);
      if (!decoded.ok())
        return Error{Code::invalid, "log entry " + std::to_string(entry.index) +
                                        " cannot be read: " + decoded.error().message};
      std::vector<Command> commands;
      for (OldCommand& each : decoded.value()) {
        commands.push_back(replay.apply(std::move(each)));
        if (awaited_proof && reports_attempt_from(commands.back(), *awaited_proof))
          awaited_proof.reset();
      }
      entry.data = wire::encode(commands);
    }
    if (entry.data.size() <= raft::entry_limit_bytes) {
      log.restored.entries.push_back(std::move(entry));
      continue;
    }
    // The new fields have pushed the entry over the limit. A snapshot replaces the log up to it.
    log.restored.snapshot = {entry.index, entry.term, configuration};
    log.restored.entries.clear();
    log.snapshot_parts = replay.snapshot();
    awaited_proof = next_attempt;
  }
  if (awaited_proof)
    return Error{Code::too_large,
                 "log entry " + std::to_string(log.restored.snapshot.index) +
                     " is too large for the new format, and no job has run since it was written. "
                     "Start the old release, run one job (gpl run -- true), and stop it again"};
  replay.state().for_each_job([&](const JobRecord& job) {
    log.trees.insert(job.description->tree);
    ++log.job_count;
  });
  return log;
}

Status write_log(const std::string& directory, const TranslatedLog& log) {
  const auto opened_disk = store::FolderDisk::open(directory);
  if (!opened_disk.ok()) return opened_disk.error();
  store::Disk& disk = *opened_disk.value();
  // A segment grows to fit its first batch. The peer chooses the size of later ones.
  const store::WalOptions options{.segment_bytes = std::uint64_t{256} * 1024};
  const auto& [hard_state, mark, entries] = log.restored;
  Result<store::Wal::Opened> opened = store::Wal::open(disk, mark.configuration, options);
  if (!opened.ok()) return std::move(opened).error();
  store::Wal& wal = opened.value().wal;

  Status done = perform_operations(disk, wal.append({{1, hard_state, {}}}));
  if (done.ok() && !log.snapshot_parts.empty()) {
    done = write_snapshot_file(disk, log);
    if (done.ok()) done = perform_operations(disk, wal.replace(mark));
    if (done.ok()) wal.replaced();
  }
  if (!done.ok()) return done;
  return perform_operations(disk, wal.append({{2, std::nullopt, entries}}));
}

}  // namespace gpl::migrate
