#include "doctor/gpu_check_redactor.h"

#include <algorithm>
#include <functional>

#include "gpl/core/text.h"
#include "gpl/probe/machine.h"

namespace gpl::doctor {
namespace {

constexpr std::string_view redacted_word = "<hidden>";
/// Shorter values, such as "1" or "true", also occur in messages by chance.
constexpr std::size_t min_hidden_value_bytes = 6;
constexpr std::size_t min_key_bytes = 24;

bool has_whole_name(const std::string& word, const std::string& name) {
  for (std::size_t at = word.find(name); at != std::string::npos; at = word.find(name, at + 1)) {
    const std::size_t end = at + name.size();
    if ((at == 0 || !is_alphanumeric(word[at - 1])) &&
        (end == word.size() || !is_alphanumeric(word[end])))
      return true;
  }
  return false;
}

/// Whether some longest run of characters that satisfy `belongs` also satisfies `matches`.
template <class Belongs, class Matches>
bool has_matching_run(std::string_view word, Belongs belongs, Matches matches) {
  for (TextCursor cursor(word); !cursor.at_end();) {
    if (matches(cursor.take_while(belongs))) return true;
    cursor.take_while(std::not_fn(belongs));
  }
  return false;
}

bool has_network_address(std::string_view word) {
  const auto is_ipv4 = [](std::string_view run) {
    return std::ranges::count(run, '.') >= 3 && std::ranges::count_if(run, is_digit) >= 4;
  };
  const auto is_ipv6 = [](std::string_view run) {
    return run.find_first_not_of("0123456789abcdef:") == std::string_view::npos &&
           (run.find("::") != std::string_view::npos || std::ranges::count(run, ':') >= 5);
  };
  return word.find("://") != std::string_view::npos || word.find('@') != std::string_view::npos ||
         has_matching_run(
             word, [](char c) { return is_digit(c) || c == '.'; }, is_ipv4) ||
         has_matching_run(
             word, [](char c) { return is_alphanumeric(c) || c == ':'; }, is_ipv6);
}

bool could_be_key(std::string_view word) {
  return has_matching_run(word, is_alphanumeric, [](std::string_view run) {
    return run.size() >= min_key_bytes && std::ranges::any_of(run, is_digit);
  });
}

bool is_private_path(std::string_view word) {
  for (const std::string_view system : {"/dev/", "/lib/", "/lib64/", "/usr/", "/sys/"})
    if (word.starts_with(system) && word.find(":/") == std::string_view::npos) return false;
  // A single slash inside a word, as in "Driver/library", is no path.
  return word.starts_with('/') || word.starts_with('~') || std::ranges::count(word, '/') > 1;
}

}  // namespace

Redactor::Redactor(const std::vector<std::string>& names,
                   const std::vector<std::string>& environment) {
  for (const std::string& name : names)
    if (!name.empty()) names_.push_back(to_lower(name));
  for (const std::string& entry : environment)
    if (std::string value = entry.substr(entry.find('=') + 1);
        value.size() >= min_hidden_value_bytes)
      values_.push_back(std::move(value));
  std::ranges::sort(values_, std::greater(), &std::string::size);
}

std::string Redactor::redact(std::string text) const {
  for (const std::string& value : values_) {
    // The slash leaves the rest of a longer path recognizable as a path.
    const std::string replacement =
        (value.starts_with('/') ? "/" : "") + std::string(redacted_word);
    for (std::size_t at = text.find(value); at != std::string::npos;
         at = text.find(value, at + replacement.size()))
      text.replace(at, value.size(), replacement);
  }
  const auto separates = [](char c) {
    return is_whitespace(c) || std::string_view("\"'`()[]{},;=").find(c) != std::string_view::npos;
  };
  std::string result;
  for (TextCursor cursor(text); !cursor.at_end();) {
    result += cursor.take_while(separates);
    result += redact_word(cursor.take_while(std::not_fn(separates)));
  }
  return result;
}

std::string Redactor::redact_word(std::string_view word) const {
  std::string prefix;
  if (is_private_path(word)) {
    // The name of a library is often what explains an error.
    word.remove_prefix(word.rfind('/') + 1);
    if (!word.starts_with("lib") || word.find(".so") == std::string_view::npos) return "<path>";
    prefix = "<path>/";
  }
  const std::string lower = to_lower(word);
  const auto is_named = [&](const std::string& name) { return has_whole_name(lower, name); };
  const bool is_private =
      has_network_address(lower) || could_be_key(word) || std::ranges::any_of(names_, is_named);
  return prefix.append(is_private ? redacted_word : word);
}

Redactor own_redactor(std::vector<std::string> names) {
  const probe::User user = probe::current_user();
  names.insert(names.end(), {user.name, probe::host_name()});
  std::vector<std::string> environment = probe::own_environment();
  environment.push_back("HOME=" + user.home);
  return {names, environment};
}

}  // namespace gpl::doctor
