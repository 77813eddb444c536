#include "gpl/client/job_search.h"

#include <algorithm>

#include "gpl/client/provenance.h"
#include "gpl/core/grid.h"
#include "gpl/core/text.h"
#include "gpl/core/utf8.h"

namespace gpl::client {

const std::string& directory_of(const wire::JobSummary& job) {
  return job.description ? job.description->spec.folder : *job.folder;
}

bool is_from_directory(const wire::JobSummary& job, const std::string& directory) {
  const std::string& own = directory_of(job);
  return !own.empty() &&
         (own + "/").starts_with(directory.ends_with('/') ? directory : directory + "/");
}

bool mentions(const wire::JobSummary& job, std::string_view text) {
  constexpr std::size_t min_commit_digits = 4;
  const std::string wanted = fold_case(text);
  std::vector<std::string> fields = {job.name, joined(job.command, " ")};
  if (const std::optional<Provenance> made = provenance_of(job)) {
    if (wanted.size() >= min_commit_digits && made->commit.starts_with(wanted)) return true;
    fields.insert(fields.end(), {made->directory, made->environment});
    for (const DataOrigin& data : made->data) fields.insert(fields.end(), {data.name, data.source});
    for (const auto& [name, value] : made->variables) fields.push_back(joined({name, value}, "="));
  }
  if (const Grid* grid = job.description ? grid_of(*job.description) : nullptr)
    for (const GridAxis& axis : grid->axes)
      for (std::size_t i = 0; i < axis.values.size(); ++i)
        fields.push_back(joined({axis.names[i % axis.names.size()], axis.values[i]}, "="));
  return std::ranges::any_of(fields, [&](const std::string& field) {
    return fold_case(field).find(wanted) != std::string::npos;
  });
}

}  // namespace gpl::client
