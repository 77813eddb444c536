#include "peer/clients/output/output_ledger.h"

#include <algorithm>
#include <cstddef>

namespace gpl::peer {

OutputLedger::OutputLedger(const std::vector<wire::Position>& from) {
  for (const wire::Position& position : from) advance(position);
}

OutputLedger::Progress& OutputLedger::advance(const wire::Position& position) {
  Progress& progress = attempts_[{position.attempt, position.task}];
  std::uint64_t& offset = progress.offsets.at(static_cast<std::size_t>(position.stream));
  offset = std::max(offset, position.offset);
  return progress;
}

bool OutputLedger::trim(wire::Output& output) const {
  const auto known = attempts_.find({output.at.attempt, output.at.task});
  if (known == attempts_.end() || *output.ends_attempt) return true;
  const std::uint64_t sent = known->second.offsets.at(static_cast<std::size_t>(output.at.stream));
  if (output.at.offset < sent) {
    output.data.erase(0, sent - output.at.offset);
    output.at.offset = sent;
  }
  output.skipped_bytes = std::min(output.skipped_bytes, output.at.offset - sent);
  return !output.data.empty() || output.skipped_bytes > 0;
}

void OutputLedger::record(const wire::Output& output, PeerId worker) {
  wire::Position end = output.at;
  end.offset += output.data.size();
  Progress& progress = advance(end);
  progress.worker = worker;
  progress.is_confirmed = progress.is_confirmed || *output.ends_attempt;
}

std::vector<wire::Position> OutputLedger::positions(PeerId worker) const {
  std::vector<wire::Position> selected;
  for (const auto& [key, progress] : attempts_) {
    if (worker != PeerId{} && progress.worker != PeerId{} && progress.worker != worker) continue;
    for (const wire::OutputStream stream : {wire::OutputStream::out, wire::OutputStream::err})
      if (const std::uint64_t offset = progress.offsets.at(static_cast<std::size_t>(stream)))
        selected.push_back({key.second, key.first, stream, offset});
  }
  return selected;
}

std::vector<TaskRange> OutputLedger::unconfirmed(AttemptId assignment, TaskRange tasks) const {
  std::vector<TaskRange> gaps;
  TaskId next = tasks.first;
  const auto end = attempts_.upper_bound({assignment, tasks.last});
  for (auto at = attempts_.lower_bound({assignment, tasks.first}); at != end; ++at) {
    if (!at->second.is_confirmed) continue;
    const TaskId task = at->first.second;
    if (next < task) gaps.push_back({next, TaskId{task.value - 1}});
    next = TaskId{task.value + 1};
  }
  if (next <= tasks.last) gaps.push_back({next, tasks.last});
  return gaps;
}

}  // namespace gpl::peer
