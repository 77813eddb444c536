#include "gpl/jobspec/env_file.h"

#include <algorithm>
#include <optional>

#include "gpl/cli/user_files.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"

namespace gpl::jobspec {
namespace {

bool is_name_character(char c) { return is_alphanumeric(c) || c == '_'; }
bool is_space_or_tab(char c) { return c == ' ' || c == '\t'; }
std::string_view take_rest_of_line(TextCursor& in) {
  return in.take_while([](char c) { return c != '\n'; });
}

/// Reads up to the closing quote, which may be on a later line. Returns nothing if there is none.
std::optional<std::string> take_quoted_value(TextCursor& in, char quote) {
  std::string value;
  for (;;) {
    value += in.take_while([&](char c) { return c != quote && (c != '\\' || quote == '\''); });
    if (in.take(quote)) return value;
    if (!in.take('\\')) return std::nullopt;
    // Before any other character the backslash stays, as in a Windows path.
    const std::string_view escaped =
        in.take_while([](char c) { return c == 'n' || c == '"' || c == '$' || c == '\\'; }, 1);
    value += escaped.empty() ? "\\" : escaped == "n" ? "\n" : escaped;
  }
}

/// Reads from after the '=' to the end of the line. A '#' after a space starts a comment.
Result<std::string> take_env_value(TextCursor& in) {
  const bool has_space = !in.take_while(is_space_or_tab).empty();
  for (const char quote : {'"', '\''}) {
    if (!in.take(quote)) continue;
    std::optional<std::string> value = take_quoted_value(in, quote);
    if (!value) return Error{Code::invalid, "the value has no closing quote"};
    if (const auto rest = trimmed(take_rest_of_line(in)); !rest.empty() && !rest.starts_with('#'))
      return Error{Code::invalid, "text follows the closing quote"};
    return *std::move(value);
  }
  const std::string_view line = take_rest_of_line(in);
  if (has_space && line.starts_with('#')) return std::string();
  return std::string(trimmed(line.substr(0, std::min(line.find(" #"), line.find("\t#")))));
}

/// Some programs expand such text in a .env file, and others do not.
bool has_expansion(std::string_view raw) {
  if (raw.starts_with('\'')) return false;
  if (raw.starts_with("~/")) return true;
  raw = raw.substr(0, raw.find(" #"));
  for (std::size_t at = 0; at + 1 < raw.size(); ++at)
    if (raw[at] == '$' && (at == 0 || raw[at - 1] != '\\') &&
        (raw[at + 1] == '{' || raw[at + 1] == '(' || is_upper(raw[at + 1])))
      return true;
  return false;
}

/// Recognizes "C:\new", in which \n was not meant as an escape.
bool is_broken_windows_path(std::string_view raw, std::string_view value) {
  return raw.starts_with('"') && raw.find(":\\") == 2 && value.find('\n') != value.npos;
}

}  // namespace

Result<std::vector<std::string>> parse_env_file(std::string_view text, const std::string& file) {
  std::vector<std::string> entries;
  std::size_t number = 1;
  // Errors never quote a line, which may hold a secret.
  const auto refused = [&](const std::string& why) {
    return Error{Code::invalid, file + ":" + std::to_string(number) + ": " + why};
  };
  for (TextCursor in(text); !in.at_end(); in.take('\n'), ++number) {
    in.take_while(is_space_or_tab);
    if (in.next_is('#')) take_rest_of_line(in);
    if (in.at_end() || in.next_is('\n')) continue;
    if (in.take("export ") || in.take("export\t")) in.take_while(is_space_or_tab);
    std::string entry(
        in.take_while([](char c) { return is_name_character(c) || c == '.' || c == '-'; }));
    in.take_while(is_space_or_tab);
    if (entry.empty() || !(in.at_end() || in.next_is('\n') || in.next_is('=')))
      return refused("expected NAME=VALUE");
    if (in.take('=')) {
      const std::size_t start = in.at();
      const Result<std::string> value = take_env_value(in);
      if (!value.ok()) return refused(value.error().message);
      if (value.value().find('\0') != std::string::npos)
        return refused(
            "the value contains a NUL byte. If part of the file is UTF-16, save it as UTF-8");
      const std::string_view raw = trimmed(text.substr(start, in.at() - start));
      if (has_expansion(raw))
        return refused("$NAME and ~ are not expanded. Write the value out, or use single quotes");
      if (is_broken_windows_path(raw, value.value()))
        return refused("\\n in double quotes is a line break. Put a Windows path in single quotes");
      number += static_cast<std::size_t>(std::ranges::count(raw, '\n'));
      entry.append("=").append(value.value());
    }
    entries.push_back(std::move(entry));
  }
  return entries;
}

Result<std::vector<std::string>> read_env_file(const std::string& path) {
  constexpr std::size_t max_env_file_bytes = std::size_t{1} << 20U;
  const Result<std::string> text = cli::read_text_file(path, max_env_file_bytes);
  if (!text.ok()) return text.error();
  return parse_env_file(text.value(), path);
}

Status inline_env_files(cli::ParsedOptions& flags) {
  cli::ParsedOptions from_files;
  for (const std::string& file : flags.all("env-file")) {
    const Result<std::vector<std::string>> entries = read_env_file(cli::expand_home(file));
    if (!entries.ok()) return Error{Code::invalid, "--env-file: " + entries.error().message};
    for (const std::string& entry : entries.value()) from_files.values["env"].push_back(entry);
  }
  flags.values.erase("env-file");
  from_files.add(flags);
  flags.values = std::move(from_files.values);
  return success();
}

}  // namespace gpl::jobspec
