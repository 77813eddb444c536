#include "gpl/client/voice.h"

#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <string>

#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

// How many bytes the UTF-8 sequence at the front of `text` takes (RFC 3629); 0: it is none.
std::size_t sequence_length(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text.front());
  const std::size_t length = lead < 0x80   ? 1
                             : lead < 0xc2 ? 0
                             : lead < 0xe0 ? 2
                             : lead < 0xf0 ? 3
                             : lead < 0xf5 ? 4
                                           : 0;
  if (length == 0 || length > text.size()) return 0;
  for (std::size_t i = 1; i < length; ++i) {
    if ((static_cast<unsigned char>(text[i]) & 0xc0U) != 0x80) return 0;
  }
  return length;
}

std::uint32_t code_of(std::string_view sequence) {
  std::uint32_t code = static_cast<unsigned char>(sequence.front());
  if (sequence.size() > 1) code &= 0x7fU >> sequence.size();
  for (const char c : sequence.substr(1))
    code = code << 6U | (static_cast<unsigned char>(c) & 0x3fU);
  return code;
}

/// Whether a character does more to a terminal than to show itself: it controls it, or turns the
/// direction of writing.
bool steers(std::uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code < 0xa0) || code == 0x200e || code == 0x200f ||
         (code >= 0x202a && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

}  // namespace

void Voice::say(std::string_view line) const {
  if (!quiet_) complain(line);
}

void Voice::complain(std::string_view line) const {
  termios modes;
  const bool is_raw = ::tcgetattr(to_, &modes) == 0 && (modes.c_oflag & OPOST) == 0;
  (void)posix::write_all(to_, "gpl: " + printable(line) + (is_raw ? "\r\n" : "\n"));
}

std::string printable(std::string_view text) {
  std::string shown;
  while (!text.empty()) {
    const std::size_t length = sequence_length(text);
    const std::string_view character = text.substr(0, length);
    if (length == 0) {
      shown += '?';
    } else if (const std::uint32_t code = code_of(character); steers(code)) {
      std::array<char, 8> form{};
      std::snprintf(form.data(), form.size(), "\\u%04x", unsigned{code});
      shown += form.data();
    } else {
      shown += character;
    }
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return shown;
}

std::string shell_words(const std::vector<std::string>& argv) {
  constexpr std::string_view plain =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
      "@%_-+=:,./";
  std::string line;
  for (const std::string& word : argv) {
    if (!line.empty()) line += ' ';
    if (!word.empty() && word.find_first_not_of(plain) == std::string::npos) {
      line += word;
      continue;
    }
    line += '\'';
    for (const char c : word) {
      if (c == '\'') {
        line += "'\\''";
      } else {
        line += c;
      }
    }
    line += '\'';
  }
  return line;
}

bool Voice::shows_progress() const { return !quiet_ && ::isatty(to_) != 0; }

}  // namespace gpl::client
