#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/text.h"

namespace gpl::client {

/// What gpl says for itself: whole lines to standard error that begin "gpl: ".
class Voice {
 public:
  /// `to`: another descriptor, for tests.
  explicit Voice(bool quiet, int to = 2) : quiet_(quiet), to_(to) {}
  /// What is good to know; nothing when quiet. `line` is without its newline, and is
  /// made `printable`: a file's name in it may be anything.
  void say(std::string_view line) const;
  /// What went wrong: quiet or not.
  void complain(std::string_view line) const;
  /// Prints the question and returns the typed line, trimmed and in lower case. Returns nothing
  /// unless this process is in the foreground of a terminal.
  std::optional<std::string> prompt(std::string_view question) const;

  /// Whether a person looks on who wants to see how far things are.
  bool shows_progress() const;
  bool is_quiet() const { return quiet_; }

 private:
  bool quiet_;
  int to_;
};

/// This thread's latest error or warning. It explains a failure that has no Error.
std::string& last_complaint();

using gpl::printable;
using gpl::shell_words;

}  // namespace gpl::client
