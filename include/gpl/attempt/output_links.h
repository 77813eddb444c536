#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/result.h"

/// A job's directory is deleted when the job ends, so a link such as `ln -s "$PWD/model" latest`
/// works elsewhere only with a relative target.
namespace gpl::attempt {

/// Returns the relative form of `target` if it is an absolute path inside the private copy of the
/// attempt at `attempt_path`. `link_path` is the link's own stored path.
std::optional<std::string> relative_link_target(const std::string& attempt_path,
                                                const std::string& link_path,
                                                const std::string& target,
                                                const JobLayout& layout = {});

/// Rewrites such links among `entries`, both in the list and in the attempt's `work`. A link in a
/// read-only directory changes only in the list. Fails with Code::io.
Status make_links_relative(const AttemptFolder& attempt, const JobLayout& layout,
                           std::vector<artifact::Entry>& entries);

/// A staged link that `--out` names may lead to a disk of the submitter's machine. If it leads
/// nowhere on this one, it is removed from `work`, so that the job can create its output there.
/// This follows the link, and so can wait for a hung mount.
void remove_dangling_output_links(const std::vector<std::string>& outputs, const std::string& work);
/// Whether that function would follow a link.
bool has_outward_output_links(const std::vector<std::string>& outputs, const std::string& work);
/// The `outputs` of a job for both functions: the patterns that are plain paths.
std::vector<std::string> literal_outputs(const JobSpec& spec);

}  // namespace gpl::attempt
