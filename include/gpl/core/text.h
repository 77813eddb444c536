#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"

namespace gpl {

/// ASCII text by byte value, whatever the locale: bytes past 127 belong to no class.
constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
constexpr bool is_upper(char c) { return c >= 'A' && c <= 'Z'; }
constexpr bool is_lower(char c) { return c >= 'a' && c <= 'z'; }
constexpr bool is_alphanumeric(char c) { return is_digit(c) || is_upper(c) || is_lower(c); }
/// Space, tab, newline, return, form feed, vertical tab: PEP 440's whitespace.
constexpr bool is_whitespace(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
constexpr char to_lower(char c) { return is_upper(c) ? static_cast<char>(c - 'A' + 'a') : c; }

std::string to_lower(std::string_view text);

/// The text without whitespace at either end.
std::string_view trimmed(std::string_view text);

/// The text in single quotes for a message: bytes that are not printable ASCII as \xNN (they could
/// drive a terminal), and no more than about 80 characters of it, the rest as "...".
std::string in_quotes(std::string_view text);

/// Makes `text` safe for a terminal. Control characters, and those that change the writing
/// direction, become \uXXXX. Bytes that are not UTF-8 become `?`.
std::string printable(std::string_view text);

/// Returns a command as it would be typed into a POSIX shell.
std::string shell_words(const std::vector<std::string>& argv);
/// The reverse: splits at spaces outside quotes, and expands nothing.
Result<std::vector<std::string>> parse_shell_words(std::string_view text);

/// 16 digits: how ids of peers and clusters are shown.
std::string hex(std::uint64_t number);

/// The number that the whole text is; nothing for whatever else, and for one that N does not hold.
template <class N>
std::optional<N> number_in(std::string_view text, int base = 10) {
  N number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

/// Takes a text piece by piece, and knows where it is. `take` moves on only when what it is asked
/// for is next.
class TextCursor {
 public:
  explicit TextCursor(std::string_view text) : text_(text) {}

  std::string_view text() const { return text_; }  ///< all of it
  std::string_view rest() const { return text_.substr(at_); }
  std::size_t at() const { return at_; }
  std::size_t column() const { return at_ + 1; }  ///< for people
  bool at_end() const { return at_ == text_.size(); }
  bool next_is(char c) const { return !at_end() && text_[at_] == c; }

  bool take(char c) { return take(std::string_view(&c, 1)); }
  bool take(std::string_view word) {
    if (!rest().starts_with(word)) return false;
    at_ += word.size();
    return true;
  }
  /// What is next of characters that belong, `most` at most.
  template <class Belongs>
  std::string_view take_while(Belongs belongs, std::size_t most = std::string_view::npos) {
    const std::size_t begin = at_;
    while (!at_end() && at_ - begin < most && belongs(text_[at_])) ++at_;
    return text_.substr(begin, at_ - begin);
  }

 private:
  std::string_view text_;
  std::size_t at_ = 0;
};

std::string joined(const std::vector<std::string>& parts, std::string_view between);

/// The pieces between the separators: always one more than there are of them.
std::vector<std::string_view> split(std::string_view text, char between);

/// Whether `word` is one of the space-separated words of `list`.
bool has_word(std::string_view list, std::string_view word);

/// "job spec" of "gpl::JobSpec".
std::string words_of(std::string_view type);

/// "1 peer", "2 peers".
std::string counted(std::uint64_t count, std::string_view noun);

/// "job 12".
std::string name_of_job(JobId id);

/// "a", "a and b", "a, b and c".
std::string in_words(const std::vector<std::string>& parts);

/// Several things of which the same is to be said.
struct SameWords {
  std::vector<std::string> subjects;
  std::string words;
};

/// Adds the subject where these words are already, so that eight equal cards take one line.
void add_same(std::vector<SameWords>& list, std::string subject, std::string words);

/// "cuda:0, cuda:1", and "cuda:2 1g.10gb x2" where a name came twice.
std::string subjects_of(const SameWords& same);

/// The candidate that `word` most likely is a slip of, for a "did you mean": the one with the
/// fewest letters inserted, left out, replaced or swapped with a neighbour (Damerau-Levenshtein,
/// optimal string alignment), the first of equals. Nothing when more than a third of the word's
/// letters (one, of a short word) would have to change.
std::optional<std::string> nearest(std::string_view word,
                                   const std::vector<std::string>& candidates);

/// Reads a size in bytes: `512`, `16G`, `16gb`, `1.5 GiB`. K M G T are powers of 1000, and Ki Mi Gi
/// Ti are powers of 1024. Case is ignored, and a B may follow. A fraction needs a unit, and is
/// rounded down to a whole byte. Returns Code::invalid, with the column (from 1), for any other
/// text and for a size that does not fit 64 bits.
Result<std::uint64_t> parse_size(std::string_view text);

/// Memory of a machine or device: one decimal in KiB, MiB or GiB, never a larger unit, so that a
/// column of them compares at a glance: `24.0 GiB`.
std::string format_memory_size(std::uint64_t bytes);

/// A file's size, short and decimal: `12 B`, `3 KB`, `5.1 MB`, `412 MB`.
std::string format_file_size(std::uint64_t bytes);

/// For a variable of the environment.
std::string hex_of_bytes(std::string_view bytes);
/// As far as they are digits.
std::string bytes_in_hex(std::string_view digits);

}  // namespace gpl
