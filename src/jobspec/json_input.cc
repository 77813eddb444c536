#include "gpl/jobspec/json_input.h"

#include <string>

#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::jobspec {
namespace {

/// Copies a string's content without what only Python accepts: lone surrogates, and bytes that are
/// not UTF-8.
void copy_json_string(TextCursor& in, std::string& plain) {
  while (!in.at_end() && !in.next_is('"')) {
    if (in.take("\\ud") || in.take("\\uD")) {
      plain += "\\u0";
      continue;
    }
    if (in.take('\\')) plain += '\\';
    for (const char c : in.take_while([](char) { return true; }, 1))
      plain += static_cast<unsigned char>(c) < 0x80 ? c : 'x';
  }
  if (in.take('"')) plain += '"';
}

/// Replaces Python's extensions with standard JSON: NaN, Infinity and numbers of any size.
std::string as_standard_json(std::string_view text) {
  std::string plain;
  for (TextCursor in(text); !in.at_end();) {
    if (in.take('"')) {
      copy_json_string(in, plain += '"');
    } else if (in.take("NaN") || in.take("Infinity") || in.take("-Infinity")) {
      plain += "null";
    } else if (const std::string_view digits = in.take_while(is_digit); !digits.empty()) {
      plain += digits.substr(0, 2);
    } else {
      plain += in.take_while([](char) { return true; }, 1);
    }
  }
  return plain;
}

}  // namespace

bool is_broken_json(std::string_view text) {
  text = trimmed(text);
  if (!text.starts_with('{') && !text.starts_with('[') && !text.starts_with('"')) return false;
  return !Json::accept(text) && !Json::accept(as_standard_json(text));
}

}  // namespace gpl::jobspec
