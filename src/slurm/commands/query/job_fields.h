#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "slurm/commands/query/job_listing.h"
#include "slurm/commands/query/layout.h"

namespace gpl::slurm_commands {

/// The commands differ in their formats for times and for absent values. `sort` gives numbers.
enum class Dialect : std::uint8_t { squeue, sacct, scontrol, sort };

/// A field of squeue, sacct and `scontrol show job`.
struct JobField {
  /// The data that must be requested for it.
  enum class Needs : std::uint8_t { nothing, details, times, usage };
  FieldName name;                ///< in squeue
  std::string_view sacct_names;  ///< separated by spaces; each is also a header
  int sacct_width;               ///< negative: aligned to the left
  Needs needs;
  std::string (*format)(const JobRow&, Dialect);

  /// Empty if the peer could not read the details that the field needs.
  std::string value(const JobRow& row, Dialect dialect) const {
    return needs == Needs::details && !row.job->details ? "" : format(row, dialect);
  }
};

std::span<const JobField> job_fields();

/// Whether one of these columns or sort keys needs the data.
template <class Uses>
bool any_field_needs(const Uses& uses, JobField::Needs needs) {
  for (const auto& use : uses)
    if (job_fields()[use.field].needs == needs) return true;
  return false;
}

/// Slurm's trackable resources, such as "cpu=2,mem=4G". Leaves out the amounts that are 0.
std::string format_tres(std::uint64_t cpus, std::uint64_t memory_bytes, std::uint64_t nodes,
                        std::uint64_t gpus);

}  // namespace gpl::slurm_commands
