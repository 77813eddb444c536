#include "gpl/core/irreplaceable.h"

#include <algorithm>
#include <vector>

namespace gpl {

bool is_irreplaceable(const StoredItem& item, const HistoryLimits& limits) {
  if (item.has_other_copy || item.is_fetched) return false;
  switch (item.kind) {
    case ItemKind::output_file:
      return item.age < file_retention(limits);
    case ItemKind::checkpoint:
    case ItemKind::spawned_value:
      return item.age < limits.age;
    case ItemKind::log:
      break;
  }
  return false;
}

bool is_spawned_call(const JobSpec& spec) {
  return spec.calls && std::ranges::any_of(spec.outputs, is_value_path);
}

bool is_attached_call(const JobRecord& job) {
  const JobSpec& spec = job.description->spec;
  return spec.calls && !job.rules->hides_spawn && !is_spawned_call(spec);
}

ItemKind output_kind(const JobRecord& job) {
  return is_spawned_call(job.description->spec) ? ItemKind::spawned_value : ItemKind::log;
}

bool is_deleted_on_worker(const ClusterState& state, JobId job, const Fence& attempt,
                          CopyKind kind) {
  if (state.find_job(job) == nullptr) return false;
  const TaskRange task{attempt.task, attempt.task};
  const bool is_output = kind == CopyKind::output;
  const std::vector<StoredTasks> rows =
      is_output ? state.stored(job, task) : state.stored_files(job, task);
  return std::ranges::any_of(rows, [&](const StoredTasks& row) {
    return row.placing == attempt.placing() &&
           (is_output ? row.more_output->is_deleted
                      : row.more_files->is_deleted || row.all_files->is_deleted);
  });
}

}  // namespace gpl
