#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/id.h"

/// Identifies the nodes of a gang array: an array in which each task is a gang.
///
/// Node 0 has the ID of its task. Every other node has a *node ID*, which lies above all task
/// numbers. Assignments, output, files and checkpoints belong to nodes. The queue, retries and
/// outcomes have only task numbers. In a single gang, the nodes are simply tasks 0 to N-1.
namespace gpl {

inline constexpr std::uint64_t node_id_base = std::uint64_t{1} << 63U;
inline constexpr std::uint32_t node_ids_per_task = 256;
inline constexpr TaskId last_gang_task{(std::uint64_t{1} << 54U) - 1};

/// Requires task <= last_gang_task and node < node_ids_per_task.
constexpr TaskId id_of_node(TaskId task, std::uint64_t node) {
  return node == 0 ? task : TaskId{node_id_base + task.value * node_ids_per_task + node};
}
inline constexpr TaskRange all_task_ids{{}, id_of_node(last_gang_task, node_ids_per_task - 1)};

constexpr bool is_node_id(TaskId id) { return id.value >= node_id_base; }
/// Returns 0 for a task number.
constexpr std::uint32_t node_number_of(TaskId id) {
  return is_node_id(id) ? static_cast<std::uint32_t>(id.value % node_ids_per_task) : 0;
}
/// Returns a task number unchanged.
constexpr TaskId array_task_of(TaskId id) {
  return is_node_id(id) ? TaskId{(id.value - node_id_base) / node_ids_per_task} : id;
}
constexpr TaskRange array_tasks_of(TaskRange ids) {
  return is_node_id(ids.first) ? TaskRange{array_task_of(ids.first), array_task_of(ids.last)} : ids;
}

/// Whether a user's selection includes the ID. A task includes all of its nodes.
inline bool selects_id(TaskRange selection, TaskId id) {
  return selection.contains(id) || selection.contains(array_task_of(id));
}
/// Returns all IDs that a selection includes, as ascending ranges.
inline std::vector<TaskRange> selected_ids(const std::optional<TaskRange>& selection) {
  const TaskRange tasks = selection.value_or(all_task_ids);
  if (tasks.first > last_gang_task || is_node_id(tasks.last)) return {tasks};
  return {tasks,
          {id_of_node(tasks.first, 1),
           id_of_node(std::min(tasks.last, last_gang_task), node_ids_per_task - 1)}};
}

/// "7", or "7.1" for node 1 of task 7, as in a job selector.
inline std::string format_task_id(TaskId id) {
  const std::string task = std::to_string(array_task_of(id).value);
  return is_node_id(id) ? task + "." + std::to_string(node_number_of(id)) : task;
}

}  // namespace gpl
