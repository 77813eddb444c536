#pragma once

#include <string>
#include <vector>

#include "gpl/client/voice.h"

/// Notes about a project in the client's state directory. If that cannot be written, a notice is
/// repeated, and refusals and accepted links are forgotten.
namespace gpl::client {

/// Prints the lines, unless the same ones were printed for this project before.
void say_once(const std::string& project, const std::vector<std::string>& lines,
              const Voice& voice);

/// Returns "" if there is no note on this subject.
std::string read_note(const std::string& project, const std::string& subject);
void write_note(const std::string& project, const std::string& subject, const std::string& text);

/// Remembers that a path that the user typed led through this link, so that a rerun may follow it.
void record_accepted_link(const std::string& project, const std::string& link,
                          const std::string& target);
bool is_accepted_link(const std::string& project, const std::string& link,
                      const std::string& target);

/// Stores the paths that an error has just shown to the user, in place of the previous ones.
void record_refusal(const std::string& project, const std::vector<std::string>& paths);
/// Returns and forgets those paths. A refusal expires after an hour.
std::vector<std::string> take_refusal(const std::string& project);

}  // namespace gpl::client
