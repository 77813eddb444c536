// Puts a task's values into its command, so that none of them becomes code.
#include <algorithm>
#include <set>

#include "gpl/core/command_line.h"
#include "gpl/core/grid.h"
#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

enum class ArgumentKind {
  text,
  shell_script,   ///< of a POSIX shell, in which gpl can quote
  shell_command,  ///< for a shell that gpl does not see or know, as with ssh
  source_code,    ///< of another language
  sed_script,
};

bool is_placeholder_at(std::string_view text, std::size_t at, std::string_view name,
                       bool is_optional) {
  TextCursor cursor(text.substr(at));
  return cursor.take('{') && cursor.take(name) && cursor.take(is_optional ? "?}" : "}") &&
         (at == 0 || text[at - 1] != '$') && !(is_optional && name.empty());
}

bool has_placeholder_form(std::string_view text, std::string_view name, bool is_optional) {
  for (std::size_t at = text.find('{'); at != std::string_view::npos; at = text.find('{', at + 1))
    if (is_placeholder_at(text, at, name, is_optional)) return true;
  return false;
}

struct Placeholder {
  const GridValue* value = nullptr;  ///< null: there is none
  bool is_optional = false;

  std::size_t size() const { return value->name.size() + (is_optional ? 3 : 2); }
  bool is_omitted() const { return is_optional && value->text.empty(); }
};

/// A name may end with a question mark, so the plain form takes precedence.
Placeholder placeholder_at(std::string_view text, std::size_t at, const GridValues& values) {
  if (at >= text.size() || text[at] != '{') return {};
  for (const bool is_optional : {false, true})
    for (const GridValue& value : values)
      if (is_placeholder_at(text, at, value.name, is_optional)) return {&value, is_optional};
  return {};
}

bool has_only_punctuation(std::string_view text, std::string_view allowed) {
  return std::ranges::all_of(text, [&](char c) {
    return is_alphanumeric(c) || static_cast<unsigned char>(c) > 127 ||
           allowed.find(c) != std::string_view::npos;
  });
}

bool is_plain_in_shell(std::string_view text) {
  return !text.empty() && has_only_punctuation(text, "_-+.,/:=@%");
}

bool is_plain_in_source(std::string_view text) { return has_only_punctuation(text, "_-+.,/: "); }

bool is_plain_in_sed(std::string_view text) { return has_only_punctuation(text, "_-+.,/:"); }

template <char Character>
bool lacks_character(std::string_view text) {
  return text.find(Character) == std::string_view::npos;
}

/// After the delimiter of an `s` command, a value could add the flag that runs or writes the line.
bool may_have_sed_delimiter(std::string_view text, std::string_view script) {
  return std::ranges::any_of(std::string_view(",/:"), [&](char c) {
    return text.find(c) != std::string_view::npos && std::ranges::count(script, c) > 1;
  });
}

/// Bash runs the command in `a[$(x)]`, even if quoted, wherever it expects a number or a variable.
bool has_no_active_subscript(std::string_view text) {
  return text.find_first_of("$`", text.find('[')) == std::string_view::npos;
}

struct CodeRunner {
  std::string_view programs;
  std::string_view flags;  ///< the letters of the options that take code; "": no option is needed
  ArgumentKind kind;
  /// The option for code may be repeated, or follow options whose values gpl does not know.
  bool has_free_order = false;
};

constexpr CodeRunner code_runners[] = {
    {"sh bash dash ash ksh mksh zsh $SHELL", "c", ArgumentKind::shell_script},
    {"fish csh tcsh pwsh su runuser sg flock script nix-shell", "c", ArgumentKind::shell_command},
    {"env", "S", ArgumentKind::shell_command},
    {"ssh watch parallel tmux hyperfine", "", ArgumentKind::shell_command},
    {"python pypy ipython", "c", ArgumentKind::source_code},
    {"perl ruby julia Rscript R lua octave", "eE", ArgumentKind::source_code, true},
    {"node", "ep", ArgumentKind::source_code, true},
    {"php", "r", ArgumentKind::source_code},
    {"awk gawk mawk", "", ArgumentKind::source_code},
    {"sed gsed", "", ArgumentKind::sed_script},
};

const CodeRunner* find_code_runner(std::string_view program) {
  program = base_name(program);
  program = program.substr(0, program.find_last_not_of("0123456789.") + 1);
  for (const CodeRunner& runner : code_runners)
    if (has_word(runner.programs, program)) return &runner;
  return nullptr;
}

/// Returns the index of the argument with the code for the program at `start`, or the size.
std::size_t find_code(const std::vector<std::string>& command, std::size_t start,
                      const CodeRunner& runner) {
  bool has_flag = runner.flags.empty();
  for (std::size_t i = start + 1; i < command.size(); ++i) {
    const std::string& argument = command[i];
    if (argument == "--" && runner.has_free_order && !has_flag) break;
    if (!argument.starts_with('-') && !argument.starts_with('+')) {
      if (has_flag) return i;
      if (runner.has_free_order && command[i - 1].starts_with('-')) continue;
      // It is a script file, and the rest are its arguments.
      if (runner.kind != ArgumentKind::shell_command) break;
      continue;
    }
    const bool is_long = argument.starts_with("--");
    const bool takes_code = is_long ? has_word("--command --eval --print --run --split-string",
                                               argument.substr(0, argument.find('=')))
                                    : argument.find_first_of(runner.flags) != std::string::npos;
    has_flag = has_flag || takes_code;
    if (takes_code && argument.find('{') != std::string::npos) return i;
    const bool takes_value =
        runner.kind == ArgumentKind::shell_script
            ? (!is_long && to_lower(argument.back()) == 'o') || argument.ends_with("file")
            : has_word(runner.flags.empty() ? "-v -F" : "-W -X", argument);
    if (takes_value) ++i;
  }
  return command.size();
}

/// The scripts are the values of -e. Without -e and -f, the script is the first operand.
std::vector<std::size_t> find_sed_scripts(const std::vector<std::string>& command,
                                          std::size_t start) {
  std::vector<std::size_t> scripts;
  std::vector<std::size_t> first_operand;
  bool has_script_option = false;
  for (std::size_t i = start + 1; i < command.size(); ++i) {
    const std::string& argument = command[i];
    if (!argument.starts_with('-')) {
      // On macOS, -i takes an empty argument.
      if (first_operand.empty() && !argument.empty()) first_operand.push_back(i);
      continue;
    }
    const bool is_long = argument.starts_with("--");
    const std::size_t at = is_long ? 2 : argument.find_first_of("efil");
    if (at >= argument.size() || !has_word("e f l", argument.substr(at, 1)) ||
        argument.starts_with("--fo"))
      continue;
    if (is_long ? lacks_character<'='>(argument) : at + 1 == argument.size()) ++i;
    has_script_option = has_script_option || argument[at] != 'l';
    if (argument[at] == 'e' && i < command.size()) scripts.push_back(i);
  }
  return has_script_option ? scripts : first_operand;
}

/// Any argument may be a program, because wrappers such as srun and xargs are too many to list.
std::vector<ArgumentKind> classify_arguments(std::vector<std::string> command,
                                             const GridValues& values) {
  // In `sh {options} -c SCRIPT`, the placeholder is not a script file.
  for (std::string& argument : command)
    if (std::string filled = with_values(argument, values);
        argument.starts_with('{') && filled.find_first_of("-+") == 0 && is_plain_in_shell(filled))
      argument = std::move(filled);
  std::vector<ArgumentKind> kinds(command.size(), ArgumentKind::text);
  for (std::size_t i = 0; i < command.size(); ++i) {
    const CodeRunner* runner = find_code_runner(with_values(command[i], values));
    if (runner == nullptr) continue;
    const bool is_option_value = i > 0 && command[i - 1].starts_with('-') && command[i - 1] != "--";
    // In `--mode parallel --tag {tag}`, the name is not a program.
    const bool precedes_option = i + 1 < command.size() && command[i + 1].starts_with("--");
    if (runner->flags.empty() && is_option_value && precedes_option && i != program_index(command))
      continue;
    if (runner->kind == ArgumentKind::sed_script) {
      for (const std::size_t at : find_sed_scripts(command, i)) kinds[at] = runner->kind;
      continue;
    }
    const std::size_t code = find_code(command, i, *runner);
    if (code == command.size()) continue;
    if (runner->kind == ArgumentKind::shell_command) {
      std::fill(kinds.begin() + static_cast<std::ptrdiff_t>(code), kinds.end(), runner->kind);
      break;
    }
    for (std::size_t at = code; at < command.size(); at = find_code(command, at, *runner)) {
      kinds[at] = runner->kind;
      if (!runner->has_free_order) break;
    }
  }
  return kinds;
}

/// Returns a construct that parses its text a second time, or whose quoting `fill_script` does not
/// follow. Returns "" if the script has none.
std::string find_unquotable(const std::string& script) {
  for (const char* construct : {"`", "<<", "((", "$[", "$'"})
    if (script.find(construct) != std::string::npos) return construct;
  // Subscripts and offsets are arithmetic, in which bash runs commands.
  for (std::size_t at = script.find("${"); at != std::string::npos; at = script.find("${", at + 1))
    if (const std::size_t end = script.find_first_of("{}", at + 2);
        end != std::string::npos && script[end] == '{')
      return "${";
  if (script.find("}]=") != std::string::npos) return "]=";
  const std::vector<std::string> words =
      shell_tokens(script, {.operators = ";&|()\n", .removed = R"("'\)"});
  for (std::size_t i = 0; i < words.size(); ++i) {
    const bool starts_command =
        i == 0 ||
        has_word("; { ! if then else elif do while until command builtin time", words[i - 1]);
    if (starts_command && has_word("eval trap let alias declare typeset [[", words[i]))
      return words[i];
    const CodeRunner* runner = find_code_runner(words[i]);
    if (runner == nullptr) continue;
    const bool reads_input = runner->kind != ArgumentKind::shell_command && starts_command &&
                             (i + 1 == words.size() || has_word("; - -s", words[i + 1]));
    if (reads_input || find_code(words, i, *runner) < words.size()) return words[i];
  }
  return "";
}

/// Follows the quotes and parentheses of a shell script.
class ShellQuoting {
 public:
  /// Consumes the syntax at `at`, and returns its length.
  std::size_t advance(std::string_view script, std::size_t at) {
    const char c = script[at];
    const char closer = closers_.back();
    if (c == closer) {
      if (closers_.size() > 1) closers_.pop_back();
      return 1;
    }
    if (closer == '\'' || closer == '\n') return 1;
    if (c == '\\') return 2;
    if (script.substr(at).starts_with("$(")) {
      closers_ += ')';
      return 2;
    }
    if (closer == '"') return 1;
    if (c == '\'' || c == '"') closers_ += c;
    if (c == '(') closers_ += ')';
    if (c == '#' && (at == 0 || is_whitespace(script[at - 1]) || script[at - 1] == ';'))
      closers_ += '\n';
    return 1;
  }

  bool is_unquoted() const { return closers_.back() == ')'; }

  /// Returns text that expands to exactly the variable's value at the current position.
  std::string reference(const std::string& variable) const {
    if (closers_.back() == '"') return "${" + variable + "}";
    return closers_.back() == '\'' ? "'\"${" + variable + "}\"'" : "\"${" + variable + "}\"";
  }

 private:
  std::string closers_ = ")";
};

/// A value that needs quoting is assigned at the start, where the shell's state is known. A mistake
/// about the script's quotes can then split the value, but cannot run it.
std::string fill_script(std::string_view script, const GridValues& values) {
  std::string assignments;
  std::string filled;
  std::set<std::string> assigned;
  ShellQuoting quoting;
  // Quotes are ordinary characters in a here-document, and an error in arithmetic.
  const bool may_quote =
      script.find("<<") == std::string_view::npos && script.find("((") == std::string_view::npos;
  for (std::size_t at = 0; at < script.size();) {
    const Placeholder placeholder = placeholder_at(script, at, values);
    const GridValue* value = placeholder.value;
    if (value == nullptr) {
      const std::size_t length = quoting.advance(script, at);
      filled += script.substr(at, length);
      at += length;
      continue;
    }
    at += placeholder.size();
    const std::string variable = grid_variable(value->name);
    // An unquoted expansion of nothing is no argument, and does not join its neighbours.
    if (placeholder.is_omitted()) {
      filled += quoting.is_unquoted() ? "${" + variable + "}" : quoting.reference(variable);
      if (assigned.insert(variable).second) assignments += variable + "=; ";
      continue;
    }
    // In `echo {n}>file`, a number would select the descriptor to redirect.
    const bool precedes_redirection =
        at < script.size() && (script[at] == '<' || script[at] == '>') &&
        std::ranges::all_of(value->text, is_digit) && quoting.is_unquoted() && may_quote;
    if (is_plain_in_shell(value->text) && !precedes_redirection) {
      // Otherwise the value in $PREFIX{n} would extend the variable's name.
      std::size_t name = filled.size();
      while (name > 0 && (is_alphanumeric(filled[name - 1]) || filled[name - 1] == '_')) --name;
      if (name == 0 || filled[name - 1] != '$') {
        filled += value->text;
        continue;
      }
    }
    filled += quoting.reference(variable);
    if (!assigned.insert(variable).second) continue;
    assignments += variable + "='";
    for (const char c : value->text) assignments += c == '\'' ? "'\\''" : std::string(1, c);
    assignments += "'; ";
  }
  return assignments + filled;
}

Status check_value_in(const std::string& argument, ArgumentKind kind, const GridValue& value) {
  bool is_plain = kind == ArgumentKind::source_code ? is_plain_in_source(value.text)
                                                    : is_plain_in_shell(value.text);
  if (kind == ArgumentKind::sed_script)
    is_plain = is_plain_in_sed(value.text) && !may_have_sed_delimiter(value.text, argument);
  if (kind == ArgumentKind::text || is_plain || !has_placeholder(argument, value.name))
    return success();
  std::string place = in_quotes(argument);
  if (kind == ArgumentKind::shell_script && has_no_active_subscript(value.text)) {
    const std::string construct = find_unquotable(argument);
    if (construct.empty()) return success();
    place = "a shell script that uses " + in_quotes(construct);
  }
  const std::string remedy =
      kind == ArgumentKind::sed_script
          ? "Use a delimiter that no value contains, or a program that reads the variable " +
                grid_variable(value.name)
          : "Read the variable " + grid_variable(value.name) + " there instead";
  return Error{Code::invalid, "the value " + in_quotes(value.text) + " of {" + value.name +
                                  "} could be run as code in " + place + ". " + remedy};
}

}  // namespace

bool has_placeholder(std::string_view text, std::string_view name) {
  return has_placeholder_form(text, name, false) || has_placeholder_form(text, name, true);
}

std::string with_values(std::string_view text, const GridValues& values) {
  std::string filled;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (const Placeholder found = placeholder_at(text, at, values); found.value != nullptr) {
      filled += found.value->text;
      at += found.size() - 1;
    } else {
      filled += text[at];
    }
  }
  return filled;
}

std::size_t filled_bytes(std::string_view text, const GridValues& values) {
  std::size_t bytes = text.size();
  for (std::size_t at = 0; at < text.size(); ++at)
    if (const GridValue* value = placeholder_at(text, at, values).value)
      bytes += value->text.size();
  return bytes;
}

Result<std::vector<std::string>> task_command(std::vector<std::string> command,
                                              const GridValues& values) {
  std::size_t bytes = 0;
  for (const std::string& argument : command) bytes += filled_bytes(argument, values);
  if (bytes > max_filled_bytes)
    return Error{Code::invalid, "with its values, the command is longer than " +
                                    format_memory_size(max_filled_bytes)};
  std::erase_if(command, [&](const std::string& argument) {
    const Placeholder found = placeholder_at(argument, 0, values);
    return found.is_omitted() && found.size() == argument.size();
  });
  if (command.empty()) return Error{Code::invalid, "with its values, the command is empty"};
  const std::vector<ArgumentKind> kinds = classify_arguments(command, values);
  for (std::size_t i = 0; i < command.size(); ++i) {
    for (const GridValue& value : values)
      if (Status safe = check_value_in(command[i], kinds[i], value); !safe.ok())
        return safe.error();
    command[i] = kinds[i] == ArgumentKind::shell_script ? fill_script(command[i], values)
                                                        : with_values(command[i], values);
  }
  return command;
}

Status check_task_commands(const std::vector<std::string>& command, const Grid& grid) {
  // One value that is not plain stands for all such values of its parameter.
  for (const auto is_plain :
       {is_plain_in_shell, is_plain_in_source, has_no_active_subscript, is_plain_in_sed,
        &lacks_character<','>, &lacks_character<'/'>, &lacks_character<':'>}) {
    GridValues values = task_values(grid, TaskId{0});
    for (const GridAxis& axis : grid.axes)
      for (std::size_t i = axis.values.size(); i-- > 0;)
        if (!is_plain(axis.values[i]))
          std::ranges::find(values, axis.names[i % axis.names.size()], &GridValue::name)->text =
              axis.values[i];
    if (const auto filled = task_command(command, values); !filled.ok()) return filled.error();
  }
  return success();
}

}  // namespace gpl
