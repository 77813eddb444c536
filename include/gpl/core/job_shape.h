#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/boxed.h"
#include "gpl/core/environment_variable.h"
#include "gpl/core/id.h"
#include "gpl/core/node_id.h"
#include "gpl/core/result.h"
#include "gpl/core/submitter.h"
#include "gpl/core/time.h"

/// How a job divides into tasks.
namespace gpl {

/// One task.
struct Single {
  friend bool operator==(const Single&, const Single&) = default;
};
/// Evenly spaced decimal numbers, in units of their last decimal place.
struct GridRange {
  static constexpr std::uint32_t max_digits = 18;
  static constexpr std::int64_t max_magnitude = 999'999'999'999'999'999;
  std::int64_t first = 0;
  std::int64_t step = 1;
  std::uint64_t count = 1;
  std::uint32_t decimals = 0;
  std::uint32_t width = 0;  ///< zeros pad the integer part to this many digits
  friend bool operator==(const GridRange&, const GridRange&) = default;
};
/// One --grid, or the table of --grid-file. It has either values, a range or attached rows.
struct GridAxis {
  std::vector<std::string> names;
  std::vector<std::string> values = {};  ///< row by row, one for each name
  std::optional<GridRange> range = {};
  /// The number of rows, if they are too large for the log and are in the job's tree instead. Only
  /// the first axis can have them.
  std::uint64_t attached_rows = 0;
  friend bool operator==(const GridAxis&, const GridAxis&) = default;
};
/// Task N is point N of the product of the axes. The last axis varies fastest. See grid.h.
struct Grid {
  static constexpr std::size_t max_parameters = 128;
  static constexpr std::size_t max_name_bytes = 64;
  static constexpr std::size_t max_bytes = std::size_t{32} * 1024;
  std::vector<GridAxis> axes;
  friend bool operator==(const Grid&, const Grid&) = default;
};
/// How a program that starts ranks is told of its gang: gpl-launcher(5).
struct Launcher {
  enum class Runs : std::uint8_t { each_rank = 0, each_node = 1, first_node = 2 };
  Runs runs = Runs::each_rank;
  std::vector<std::string> args = {};  ///< behind the program's name
  std::vector<EnvironmentVariable> env = {};
  std::string rank_variable = {};
  friend bool operator==(const Launcher&, const Launcher&) = default;
};
/// Several peers at once, all or none: a task for each node, and one outcome for all.
struct Gang {
  static constexpr std::uint32_t most_of_any = 256;  ///< nodes, and ranks of one
  std::uint32_t nodes = 1;
  std::string launcher;              ///< "": by the command's program
  std::uint32_t more_nodes = 0;      ///< that it takes if they are free
  std::uint32_t ranks_per_node = 0;  ///< 0: as is usual with its launcher
  Duration start_timeout = seconds(300);
  Boxed<Launcher> own = {};  ///< its user's row
  Added<bool> unused = {};
  /// The nodes also detect those launchers in the command. They must all agree on that.
  Added<bool> detects_newer_launchers = {};
  /// `start_timeout` is the default, and starts again while a node is receiving files.
  Added<bool> extends_start_timeout = {};
  /// A script's torchrun joins the nodes, and nodes that form separate worlds fail the job.
  Added<bool> is_one_world = {};
  friend bool operator==(const Gang&, const Gang&) = default;
};
static_assert(Gang::most_of_any == node_ids_per_task);
/// A task for every number of a range but for its gaps; at most `limit` of them at a time.
struct Array {
  static constexpr std::size_t most_gaps = 1000;  ///< they have to fit an entry of the log
  TaskRange tasks;
  std::optional<std::uint64_t> limit;
  std::vector<TaskRange> gaps = {};  ///< ascending, with a task before and behind each
  Added<Boxed<Grid>> grid = {};
  Added<Boxed<Gang>> gang = {};  ///< each task is such a gang; see node_id.h
  friend bool operator==(const Array&, const Array&) = default;
};
struct ServiceOptions {
  static constexpr std::size_t max_ready_path_bytes = 1024;
  std::string ready_path;  ///< of an HTTP GET; "": readiness is a TCP connection
  Duration start_timeout = seconds(1200);
  std::optional<Duration> idle;  ///< it stops after this long without connections
  /// JobDescription::on_loss applies. Otherwise a replica on an unreachable peer is replaced.
  bool has_loss_policy = false;
  /// The submitter of the first version. The peer that admits the job sets it.
  Submitter owner;
  /// The submitter means to update another user's service. That peer clears it.
  bool updates_any_owner = false;
  static constexpr Duration default_min_ready = seconds(5);
  /// As an update, it is complete only when its replicas have been ready for this long.
  Added<std::optional<Duration>> min_ready = {};
  /// As an update, it is rolled back unless it is complete this long after its submission.
  Added<std::optional<Duration>> update_timeout = {};
  friend bool operator==(const ServiceOptions&, const ServiceOptions&) = default;
};
/// One version of a named service. Its tasks are replicas, which are restarted when they end.
struct Service {
  static constexpr std::uint32_t max_replicas = 256;
  static constexpr std::size_t max_name_bytes = 63;
  std::uint32_t replicas = 1;
  Added<Boxed<ServiceOptions>> options = {};  ///< set in every valid service
  /// The highest earlier value of `replicas`. Those tasks still exist, because they have logs.
  Added<std::uint32_t> peak_replicas = {};
  friend bool operator==(const Service&, const Service&) = default;
};
using JobShape = std::variant<Single, Array, Gang, Service>;
/// Returns the gang of a job with --nodes, which may also be an array. Otherwise returns null.
inline const Gang* gang_of(const JobShape& shape) {
  const auto* array = std::get_if<Array>(&shape);
  return array != nullptr ? array->gang->get() : std::get_if<Gang>(&shape);
}
/// An array stays an array, with a gang for each task.
void set_gang(JobShape& shape, Gang gang);
inline std::uint32_t least_peers(const JobShape& shape) {
  const Gang* gang = gang_of(shape);
  return gang != nullptr ? gang->nodes : 1;
}

/// What batch scripts know of the array as a whole.
std::vector<EnvironmentVariable> slurm_variables_of(const Array& array);

/// Returns the array of these tasks. Requires at least one range; they may overlap.
Array array_with(std::vector<TaskRange> ranges, std::optional<std::uint64_t> limit);

/// "0-99999%64", "1,5,10-20:2": the tasks, and how many at a time. "%64" has these tasks; without
/// them it is refused. Code::invalid with the reason.
Result<Array> parse_array(std::string_view text, std::optional<TaskRange> unless_named = {});

/// From the number of its first task to that of its last. Requires a shape that `validate` takes,
/// as the next two.
TaskRange tasks_of(const JobShape& shape);
/// Returns those of the numbers that exist, as ascending ranges. `numbers` may be one node ID.
std::vector<TaskRange> tasks_among(const JobShape& shape, TaskRange numbers);
std::uint64_t count_tasks(const JobShape& shape);

/// Of a job. Every peer has a record in memory for each that ends otherwise than its neighbour.
inline constexpr std::uint64_t most_tasks = 10'000'000;
inline constexpr std::uint64_t last_task = (std::uint64_t{1} << 63) - 1;  ///< highest number of one

}  // namespace gpl
