#pragma once

#include <string>
#include <vector>

#include "gpl/client/voice.h"

/// What the client remembers about a project in its state directory. If that cannot be written, a
/// notice is repeated, and a refusal is forgotten.
namespace gpl::client {

/// Prints the lines, unless the same ones were printed for this project before.
void say_once(const std::string& project, const std::vector<std::string>& lines,
              const Voice& voice);

/// Stores the paths that an error has just shown to the user, in place of the previous ones.
void record_refusal(const std::string& project, const std::vector<std::string>& paths);
/// Returns and forgets those paths. A refusal expires after an hour.
std::vector<std::string> take_refusal(const std::string& project);

}  // namespace gpl::client
