#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/selection.h"
#include "gpl/client/session.h"
#include "gpl/client/voice.h"

/// A job has failed, and its last words name a path that is here and was not taken along.
namespace gpl::client {

inline constexpr std::size_t last_words_bytes = 4096;  ///< that are looked at, of each stream

/// One line on it, with the rule, the size and the way out; "": they name none. `source`: the
/// folder that `selection` is of.
std::string left_behind(std::string_view last_words, const std::string& source,
                        const artifact::Selection& selection);

/// Says it of a job of the cluster that was submitted from this folder, if it has failed.
void say_left_behind(Session& session, JobId job, const Voice& voice);

}  // namespace gpl::client
