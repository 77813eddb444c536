#pragma once

#include <cstdint>

#include "gpl/core/cluster_state.h"
#include "gpl/core/job.h"
#include "gpl/core/run_record.h"
#include "gpl/core/time.h"

/// The rule for deleting users' data. docs/internals/deleting.md lists its callers.
namespace gpl {

enum class ItemKind : std::uint8_t {
  output_file,  ///< includes a session's edits, and large spawned values
  checkpoint,
  spawned_value,  ///< the standard output of a spawned call
  log,
};

/// The known facts about one item. The defaults are the safe assumptions.
struct StoredItem {
  ItemKind kind = ItemKind::output_file;
  bool has_other_copy = false;  ///< one that remains available after this deletion
  bool is_fetched = false;
  Duration age = {};  ///< uptime since its job ended
};

/// Whether the item is the last copy of a result that nobody has fetched, and is within its
/// retention time. Only an explicit request may delete such an item.
bool is_irreplaceable(const StoredItem& item, const HistoryLimits& limits = {});

/// A spawned call declares the file of its value as an output.
bool is_spawned_call(const JobSpec& spec);
/// Whether the job is known to be a call whose value goes straight to a waiting caller.
bool is_attached_call(const JobRecord& job);
/// Returns the kind of item that the job's standard output is.
ItemKind output_kind(const JobRecord& job);

/// Whether the state records that the attempt's worker has deleted its originals. Requires a kind
/// of result.
bool is_deleted_on_worker(const ClusterState& state, JobId job, const Fence& attempt,
                          CopyKind kind);

}  // namespace gpl
