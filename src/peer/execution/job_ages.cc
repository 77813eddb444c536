#include "peer/execution/job_ages.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"

namespace gpl::peer {
namespace {

constexpr const char* ages_file = "ended";
constexpr std::size_t most_ages_bytes = std::size_t{256} << 20U;
constexpr std::size_t most_jobs = 10'000'000;  // a damaged file must not take the memory

}  // namespace

Status JobAges::look(const std::optional<FrozenState>& state, const std::vector<JobId>& kept,
                     const probe::BootMoment& now) {
  const Result<posix::Fd> folder = posix::open_folder(folder_);
  if (!folder.ok()) return folder.error();
  if (!loaded_)
    if (Status loaded = load(folder.value().get()); !loaded.ok()) return loaded;
  loaded_ = true;
  const Result<Duration> uptime = probe::count_uptime(folder.value().get(), now);
  if (!uptime.ok()) return uptime.error();
  uptime_ = uptime.value();
  if (!state) return success();
  std::map<JobId, Duration> ended;
  const auto take = [&](JobId job) {
    const auto known = ended_.find(job);
    ended.emplace(job, known != ended_.end() ? known->second : uptime_);
  };
  std::set<JobId> unknown(kept.begin(), kept.end());
  state->for_each_job([&](const JobRecord& job) {
    if (job.has_ended()) take(job.id);
    unknown.erase(job.id);
  });
  const JobId next_job = std::get<StateCounters>(state->part(0)).next_job;
  for (const JobId job : unknown)
    if (job < next_job) take(job);
  if (std::exchange(ended_, std::move(ended)) == ended_) return success();
  return save(folder.value().get());
}

Duration JobAges::of(JobId job) const {
  const auto ended = ended_.find(job);
  return milliseconds(ended != ended_.end() ? uptime_.count_ms - ended->second.count_ms : 0);
}

/// A pair a range of jobs that were seen at once: "ended=FIRST-LAST UPTIME". What cannot be read of
/// it is young again.
Status JobAges::load(int folder) {
  const Result<std::string> bytes = posix::read_file_at(folder, ages_file, most_ages_bytes);
  if (!bytes.ok()) return bytes.error().code == Code::not_found ? success() : Status(bytes.error());
  const Result<posix::Record> record = posix::Record::decode(bytes.value());
  if (!record.ok()) return success();
  for (const std::string& range : record.value().all("ended")) {
    const auto words = split(range, ' ');
    const auto ends = split(words.front(), '-');
    const auto first = number_in<std::uint64_t>(ends.front());
    const auto last = number_in<std::uint64_t>(ends.back());
    const auto at = number_in<std::int64_t>(words.back());
    if (!first || !last || !at) continue;
    for (std::uint64_t job = *first; job <= *last && ended_.size() < most_jobs; ++job)
      ended_[JobId{job}] = Duration{*at};
  }
  return success();
}

Status JobAges::save(int folder) const {
  posix::Record record;
  for (auto job = ended_.begin(); job != ended_.end();) {
    const auto [first, at] = *job;
    JobId last = first;
    for (++job; job != ended_.end() && job->first.value == last.value + 1 && job->second == at;
         ++job)
      last = job->first;
    record.add("ended", std::to_string(first.value) + "-" + std::to_string(last.value) + " " +
                            std::to_string(at.count_ms));
  }
  return posix::replace_file_at(folder, ages_file, record.encode());
}

}  // namespace gpl::peer
