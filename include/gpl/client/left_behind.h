#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/selection.h"
#include "gpl/client/session.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/voice.h"

/// A job has failed, and its last words name a path that is here and was not taken along.
namespace gpl::client {

inline constexpr std::size_t last_words_bytes = 4096;  ///< that are looked at, of each stream

/// One line on it, with the rule, the size and the way out; "": they name none. `source`: the
/// folder that `selection` is of. If they name an absolute path that the job has in its own
/// directory, through `data` or as part of `source`, the line gives the relative path instead.
std::string left_behind(std::string_view last_words, const std::string& source,
                        const artifact::Selection& selection,
                        const std::vector<DataWish>& data = {}, const JobDescription& job = {});

/// Says it of a job of the cluster that was submitted from this folder, if it has failed.
void say_left_behind(Session& session, JobId job, const Voice& voice);

}  // namespace gpl::client
