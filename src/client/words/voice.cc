#include "gpl/client/voice.h"

#include <termios.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <string>

#include "gpl/posix/file.h"

namespace gpl::client {

std::string& last_complaint() {
  thread_local std::string line;
  return line;
}

void Voice::say(std::string_view line) const {
  if (quiet_) return;
  termios modes;
  const bool is_raw = ::tcgetattr(to_, &modes) == 0 && (modes.c_oflag & OPOST) == 0;
  (void)posix::write_all(to_, "gpl: " + printable(line) + (is_raw ? "\r\n" : "\n"));
}

void Voice::complain(std::string_view line) const {
  Voice(false, to_).say(line);
  last_complaint() = line;
}

std::optional<std::string> Voice::prompt(std::string_view question) const {
  if (::tcgetpgrp(STDIN_FILENO) != ::getpgrp() || ::isatty(to_) == 0) return std::nullopt;
  (void)posix::write_all(to_, "gpl: " + printable(question) + " ");
  std::array<char, 256> typed{};
  if (std::fgets(typed.data(), typed.size(), stdin) == nullptr) return std::nullopt;
  return to_lower(trimmed(typed.data()));
}

bool Voice::shows_progress() const { return !quiet_ && ::isatty(to_) != 0; }

}  // namespace gpl::client
