#pragma once

#include <string>
#include <string_view>

#include "gpl/wire/client_message.h"

/// The filters of `gpl status`. They run on the client, so they can match only what the peer lets
/// this user read.
namespace gpl::client {

/// Returns the directory in which the job was submitted, or "" if the user may not see it.
const std::string& directory_of(const wire::JobSummary& job);

/// Whether the job was submitted in this absolute directory or below it.
bool is_from_directory(const wire::JobSummary& job, const std::string& directory);

/// Whether `text` occurs in the job's name, command, grid or provenance, ignoring ASCII case. It
/// matches a commit only as a prefix of at least four digits.
bool mentions(const wire::JobSummary& job, std::string_view text);

}  // namespace gpl::client
