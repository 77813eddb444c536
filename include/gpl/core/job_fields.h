#pragma once

#include <cstdint>

/// What happens to each field of a job when another description is derived from it. The table is
/// in job_fields.cc.
namespace gpl {

struct JobDescription;
struct Requirement;

/// The columns of the table.
enum class FieldUse : std::uint8_t {
  history,       ///< kept for a job that has ended
  interpreter,   ///< calls that differ in it do not share a Python interpreter
  notification,  ///< inherited by the job that runs its --notify command
  build,         ///< inherited by the job that builds its locked environment
  session,       ///< inherited by `gpl dev --from`
  rerun,         ///< kept by `gpl rerun`, unless an option replaces it
  rerun_merged,  ///< a requirement that `merge_requirement` combines with a rerun's options
};

/// Copies the fields that have this use. The caller adds those that it takes only in part.
void copy_fields(FieldUse use, const JobDescription& from, JobDescription& to);

/// Like `copy_fields`, but only into the fields of `to` that have their default value.
void fill_fields(FieldUse use, const Requirement& from, Requirement& to);

}  // namespace gpl
