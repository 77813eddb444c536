#include "gpl/cli/option_table.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "gpl/client/text_table.h"
#include "gpl/core/text.h"

namespace gpl::cli {
namespace {

bool takes_value(const OptionRow& row) { return row.kind == Kind::value || row.kind == Kind::list; }

bool may_take_value(const OptionRow& row) { return row.kind == Kind::optional_value; }

bool is_later(const OptionRow& row) { return row.kind == Kind::later_flag; }

struct SlurmEquivalent {
  std::string_view slurm;
  std::string_view own;
  std::string_view example;
};

constexpr SlurmEquivalent slurm_equivalents[] = {{"--time", "--time-limit", "90m"},
                                                 {"--dependency", "--after", "12:ok"},
                                                 {"--job-name", "--name", "train"},
                                                 {"--mem", "--memory", "16Gi"},
                                                 {"--gres", "--gpus", "2"},
                                                 {"--cpus-per-task", "--cpus", "4"},
                                                 {"--ntasks-per-node", "--ranks-per-node", "4"},
                                                 {"--nodelist", "--on", "lab2"},
                                                 {"--partition", "--label", "KEY=VALUE"},
                                                 {"--export", "--env", "NAME=VALUE"}};

Error unknown_option(std::span<const OptionRow> table, const std::string& word) {
  const std::string given = word.substr(0, word.find('='));
  for (const OptionRow& row : table)
    if (row.kind == Kind::unavailable &&
        (given == "--" + std::string(row.name) || given == std::string{'-', row.letter}))
      return Error{Code::invalid,
                   given + " cannot be combined with this kind of job. " + std::string(row.help)};
  std::vector<std::string> known;
  for (const OptionRow& row : with_help(table))
    if (!is_later(row)) known.push_back("--" + std::string(row.name));
  std::string message = "unknown option " + given;
  for (const auto& [slurm, own, example] : slurm_equivalents)
    if (slurm == given && std::ranges::count(known, own) > 0)
      return Error{Code::invalid, message.append("; did you mean ")
                                      .append(own)
                                      .append("? Example: ")
                                      .append(own)
                                      .append(" ")
                                      .append(example)};
  std::optional<std::string> near = nearest(given, known);
  for (const std::string& option : known)
    if (!near && given.size() > 4 && option.starts_with(given)) near = option;
  if (near) {
    message += "; did you mean " + *near + "?";
  }
  return Error{Code::invalid, std::move(message)};
}

bool is_named(const OptionRow& row, const std::vector<std::string>& words) {
  return std::any_of(words.begin(), words.end(), [&](const std::string& word) {
    if (word.starts_with("--"))
      return std::string_view(word).substr(2, word.find('=') - 2) == row.name;
    return row.letter != 0 && word.starts_with('-') && word.find(row.letter) != word.npos;
  });
}

/// CLI11 would take the next option for the value that was forgotten.
Status check_values(std::span<const OptionRow> table, const std::vector<std::string>& words,
                    OptionPlace place) {
  const std::vector<OptionRow> rows = with_help(table);
  const auto row_of = [&](const std::string& word) {
    return std::find_if(rows.begin(), rows.end(), [&](const OptionRow& row) {
      return (word.starts_with("--") || word.size() == 2) && is_named(row, {word});
    });
  };
  for (std::size_t i = 0; i + 1 < words.size(); ++i) {
    const auto row = row_of(words[i]);
    if (row == rows.end() && place == OptionPlace::before_words) break;
    if (row == rows.end() || !takes_value(*row) || words[i].find('=') != std::string::npos)
      continue;
    if (row_of(words[++i]) != rows.end())
      return Error{Code::invalid,
                   words[i - 1] + " needs a value, but is followed by the option " + words[i]};
  }
  return success();
}

/// CLI11 is told of the options that are there: of all of them would take it half a millisecond.
void add_options(CLI::App& app, std::span<const OptionRow> table,
                 const std::vector<std::string>& words, ParsedOptions& parsed) {
  for (const OptionRow& row : with_help(table)) {
    if (!is_named(row, words)) continue;
    const std::string name(row.name);
    const std::string flag =
        (row.letter != 0 ? std::string("-") + row.letter + "," : "") + "--" + name;
    if (!takes_value(row) && !may_take_value(row)) {
      app.add_flag_callback(flag, [&parsed, name] { parsed.values[name]; });
      continue;
    }
    CLI::Option* option = app.add_option_function<std::vector<std::string>>(
        flag,
        [&parsed, name](const std::vector<std::string>& given) { parsed.values[name] = given; });
    if (may_take_value(row)) {
      option->expected(0, 1);
    } else {
      // One value at a time, or a repeatable option would swallow the words that follow it.
      option->type_size(1)->expected(1)->allow_extra_args(false);
      option->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
    }
  }
}

std::string left_of(const OptionRow& row) {
  std::string left = "--" + std::string(row.name);
  if (takes_value(row)) left += " " + std::string(row.value);
  if (may_take_value(row)) left += "[=" + std::string(row.value) + "]";
  return left;
}

}  // namespace

std::vector<OptionRow> with_help(std::span<const OptionRow> table) {
  std::vector<OptionRow> rows(table.begin(), table.end());
  std::erase_if(rows, [](const OptionRow& row) { return row.kind == Kind::unavailable; });
  for (OptionRow& row : rows)
    if (row.name == "quiet") row.letter = 'q';
  const auto last = std::find_if(rows.rbegin(), rows.rend(), [](const OptionRow& row) {
    return !is_later(row) && row.group != "Connection:" &&
           !row.group.starts_with("Used internally");
  });
  const std::string_view group = last == rows.rend() ? "Options:" : last->group;
  const bool has_json = std::ranges::contains(rows, "json", &OptionRow::name);
  const auto help =
      rows.insert(last.base(), {"help", Kind::flag, "", group, "print this help", 'h'});
  if (!has_json) rows.insert(help, {"json", Kind::flag, "", group, "print the result as JSON"});
  return rows;
}

std::string ParsedOptions::last(std::string_view name) const {
  const auto found = values.find(name);
  return found == values.end() || found->second.empty() ? "" : found->second.back();
}

std::vector<std::string> ParsedOptions::all(std::string_view name) const {
  const auto found = values.find(name);
  return found == values.end() ? std::vector<std::string>() : found->second;
}

void ParsedOptions::add(const ParsedOptions& more) {
  for (const auto& [name, added] : more.values) {
    std::vector<std::string>& own = values[name];
    own.insert(own.end(), added.begin(), added.end());
  }
}

Result<ParsedOptions> parse_options(std::span<const OptionRow> table,
                                    const std::vector<std::string>& words, OptionPlace place) {
  ParsedOptions parsed;
  // There is no flag to parse, and to set CLI11 up takes a tenth of a millisecond.
  if (place == OptionPlace::before_words && !words.empty() && words.front() == "--")
    return ParsedOptions{{}, words};
  CLI::App app;
  app.set_help_flag();
  if (place != OptionPlace::before_words) {
    app.allow_extras();
  } else {
    app.prefix_command();
  }
  const auto dashes = std::find(words.begin(), words.end(), "--");
  const std::vector<std::string> own(words.begin(), dashes);
  if (Status given = check_values(table, own, place); !given.ok()) return given.error();
  add_options(app, table, own, parsed);
  try {
    app.parse(std::vector<std::string>(own.rbegin(), own.rend()));  // as CLI11 wants them
  } catch (const CLI::ParseError& error) {
    const bool needs_value = dynamic_cast<const CLI::ArgumentMismatch*>(&error) != nullptr;
    return Error{Code::invalid,
                 needs_value ? own.back() + " needs a value" : std::string(error.what())};
  }
  parsed.rest = app.remaining();
  for (const std::string& word : parsed.rest) {
    if (word.size() > 1 && word.starts_with('-')) return unknown_option(table, word);
    if (place == OptionPlace::before_words) break;
  }
  const bool drops_dashes = place == OptionPlace::anywhere && dashes != words.end();
  parsed.rest.insert(parsed.rest.end(), dashes + (drops_dashes ? 1 : 0), words.end());
  for (const OptionRow& row : table) {
    if (is_later(row) && parsed.has(row.name)) {
      return Error{Code::unsupported,
                   "--" + std::string(row.name) + " is not supported by this version of gpl"};
    }
  }
  return parsed;
}

std::string describe_options(std::span<const OptionRow> options) {
  const std::vector<OptionRow> table = with_help(options);
  std::size_t width = 0;
  for (const OptionRow& row : table) {
    if (!is_later(row)) width = std::max(width, left_of(row).size());
  }
  std::string text;
  std::string_view group;
  constexpr std::size_t columns = 80;
  for (const OptionRow& row : table) {
    if (is_later(row)) continue;
    if (row.group != group) text += "\n" + std::string(group = row.group) + "\n";
    std::string left = left_of(row);
    left.resize(width, ' ');
    text += "  " + left + "  " + client::wrapped(row.help, width + 4, columns) + "\n";
  }
  const auto uses = [&](std::string_view value) {
    return std::any_of(table.begin(), table.end(),
                       [&](const OptionRow& row) { return row.value == value; });
  };
  if (uses("DUR") || uses("SIZE")) text += "\n";
  if (uses("DUR"))
    text += "DUR is a duration with a unit: 500ms, 90s, 10m, 1.5h, 1h30m, 2d or [D-]HH:MM:SS.\n";
  if (uses("SIZE"))
    text += "SIZE is in bytes, or has a unit: K M G T (decimal) or Ki Mi Gi Ti (binary).\n";
  return text;
}

std::string summarize_options(std::span<const OptionRow> options, std::size_t max_lines) {
  constexpr std::size_t columns = 80;
  const bool has_briefs =
      std::ranges::any_of(options, [](const OptionRow& row) { return !row.brief.empty(); });
  std::vector<OptionRow> rows(options.begin(), options.end());
  std::erase_if(rows, [&](const OptionRow& row) {
    return is_later(row) || row.group.starts_with("Used internally") ||
           (has_briefs && row.brief.empty());
  });
  rows.resize(std::min(rows.size(), max_lines));
  std::size_t width = 0;
  for (const OptionRow& row : rows) width = std::max(width, left_of(row).size());
  std::string text;
  for (const OptionRow& row : rows) {
    std::string line = "  " + left_of(row);
    line.resize(width + 4, ' ');
    std::string_view help = has_briefs ? row.brief : row.help;
    // Each of these starts a remark that can be left out.
    for (const char* end : {". ", "; ", " (", ": ", ", "})
      if (line.size() + help.size() > columns) help = help.substr(0, help.find(end));
    text += client::shortened(line.append(help), columns) + "\n";
  }
  return text;
}

std::string help_hint(const std::string& command) { return " (see 'gpl " + command + " --help')"; }

}  // namespace gpl::cli
