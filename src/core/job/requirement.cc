#include "gpl/core/requirement.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "gpl/core/locked_environment.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

bool is_blank(char c) { return c == ' ' || c == '\t'; }
bool is_name_punctuation(char c) { return c == '-' || c == '_' || c == '.'; }
bool belongs_to_name(char c) { return is_alphanumeric(c) || is_name_punctuation(c); }

/// PEP 508's identifier: letters and digits, with - _ . between them. Nothing when there is none.
std::optional<std::string_view> take_identifier(TextCursor& cursor) {
  const TextCursor before = cursor;
  const std::string_view name = cursor.take_while(belongs_to_name);
  if (!name.empty() && is_alphanumeric(name.front()) && is_alphanumeric(name.back())) return name;
  cursor = before;
  return std::nullopt;
}

Error at_column(Code code, std::size_t column, const std::string& what) {
  return Error{code, what + ", at column " + std::to_string(column)};
}

/// Passes over [EXTRA, ...], if it is there.
Status pass_extras(TextCursor& cursor) {
  if (!cursor.take('[')) return success();
  cursor.take_while(is_blank);
  bool wants_name = !cursor.next_is(']');
  while (wants_name) {
    if (!take_identifier(cursor)) {
      return at_column(Code::invalid, cursor.column(),
                       in_quotes(cursor.rest()) + " is not the name of an extra");
    }
    cursor.take_while(is_blank);
    wants_name = cursor.take(',');
    cursor.take_while(is_blank);
  }
  if (cursor.take(']')) return success();
  return at_column(Code::invalid, cursor.column(), "a ] is missing after the extras");
}

/// A specifier set as PEP 508 has it: unlike a bare set, no empty clause before the last comma.
Result<SpecifierSet> read_clauses(std::string_view text, std::size_t column) {
  bool clause_ended = true;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == ',' && clause_ended) {
      return at_column(Code::invalid, column + i, "a version clause is missing before the comma");
    }
    if (text[i] == ',' || !is_whitespace(text[i])) clause_ended = text[i] == ',';
  }
  return SpecifierSet::parse(text, column);
}

/// The version clauses, in parentheses or not, up to a marker or the end.
Result<SpecifierSet> read_specifiers(TextCursor& cursor) {
  const bool in_parentheses = cursor.take('(');
  const std::size_t column = cursor.column();
  const std::string_view text =
      cursor.take_while([&](char c) { return c != ';' && !(in_parentheses && c == ')'); });
  if (in_parentheses && !cursor.take(')')) {
    return at_column(Code::invalid, cursor.column(), "a ) is missing after the version clauses");
  }
  Result<SpecifierSet> set = read_clauses(text, column);
  cursor.take_while(is_blank);
  if (set.ok() && !cursor.at_end() && !cursor.next_is(';')) {
    return at_column(Code::invalid, cursor.column(),
                     in_quotes(cursor.rest()) + " must not follow the version clauses");
  }
  return set;
}

/// Whether the text begins as a URL does: a scheme and a colon (RFC 3986, section 3.1).
bool has_scheme(std::string_view text) {
  TextCursor cursor(text);
  const std::string_view scheme = cursor.take_while(
      [](char c) { return is_alphanumeric(c) || c == '+' || c == '-' || c == '.'; });
  return !scheme.empty() && cursor.next_is(':');
}

Error refuse_url(const TextCursor& cursor, std::string_view name) {
  const std::string_view url = trimmed(cursor.rest().substr(1));
  if (!has_scheme(url)) {
    return at_column(Code::invalid, cursor.column(),
                     "a URL must follow '@', but " + in_quotes(url) + " is not a URL (PEP 508)");
  }
  return at_column(Code::unsupported, cursor.column(),
                   in_quotes(url) +
                       " is a URL, but only installed packages can be required (use a name and a "
                       "version, such as " +
                       std::string(name) + ">=1.0)");
}

Error refuse_marker(const TextCursor& cursor) {
  const std::string_view marker = trimmed(cursor.rest().substr(1));
  // Every marker compares with a string.
  if (marker.find_first_of("'\"") != std::string_view::npos) {
    return at_column(Code::unsupported, cursor.column(),
                     in_quotes(marker) +
                         " is an environment marker, which is not supported and must be removed");
  }
  return at_column(Code::invalid, cursor.column(),
                   "an environment marker must follow ';', but " + in_quotes(marker) +
                       " is not a marker (PEP 508)");
}

}  // namespace

std::string normalised_package_name(std::string_view name) {
  std::string out;
  for (const char c : name) {
    if (!is_name_punctuation(c)) {
      out += to_lower(c);
    } else if (out.empty() || out.back() != '-') {
      out += '-';
    }
  }
  return out;
}

std::string FrameworkWish::shown_name() const {
  return backend ? name + "." + std::string(name_of(*backend)) : name;
}

Result<FrameworkWish> FrameworkWish::parse(std::string_view text) {
  while (!text.empty() && is_whitespace(text.back())) text.remove_suffix(1);
  TextCursor cursor(text);
  cursor.take_while(is_blank);
  if (cursor.at_end()) return Error{Code::invalid, "the package name is missing"};
  const auto line_break = std::find_if(text.begin(), text.end(),
                                       [](char c) { return is_whitespace(c) && !is_blank(c); });
  if (line_break != text.end()) {
    return at_column(Code::invalid, static_cast<std::size_t>(line_break - text.begin()) + 1,
                     "a requirement cannot contain a line break");
  }
  const auto name = take_identifier(cursor);
  if (!name) {
    return at_column(Code::invalid, cursor.column(),
                     in_quotes(cursor.rest()) +
                         " does not start with a package name (letters and digits, with - _ . "
                         "between them)");
  }
  cursor.take_while(is_blank);
  if (Status passed = pass_extras(cursor); !passed.ok()) return std::move(passed).error();
  cursor.take_while(is_blank);
  if (cursor.next_is('@')) return refuse_url(cursor, *name);
  auto specifiers = read_specifiers(cursor);
  if (!specifiers) return std::move(specifiers).error();
  if (cursor.next_is(';')) return refuse_marker(cursor);
  FrameworkWish wish{normalised_package_name(*name), std::nullopt, std::move(specifiers).value()};
  const std::size_t dot = name->rfind('.');
  if (dot == std::string_view::npos) return wish;
  wish.backend = accelerator_kind(normalised_package_name(name->substr(dot + 1)));
  if (wish.backend) wish.name = normalised_package_name(name->substr(0, dot));
  return wish;
}

namespace {

Error refused_option(const std::string& option, const std::string& value, const std::string& why) {
  return Error{Code::invalid, "--" + option + " '" + value + "': " + why};
}

Error under_option(const std::string& option, const std::string& value, const Error& error) {
  return Error{error.code, "--" + option + " '" + value + "': " + error.message};
}

Status read_count(const std::string& option, const std::optional<std::string>& value,
                  std::optional<int>& into) {
  if (!value) return success();
  into = number_in<int>(*value);
  if (into && *into >= 0) return success();
  const bool is_fraction = option == "gpus" && value->find_first_of("./") != std::string::npos;
  return refused_option(
      option, *value,
      std::string("expected a non-negative integer") +
          (is_fraction ? ". For part of a GPU, pass --gpu-share and --gpu-memory SIZE" : ""));
}

Status read_size(const std::string& option, const std::optional<std::string>& value,
                 std::optional<std::uint64_t>& into) {
  if (!value) return success();
  Result<std::uint64_t> size = parse_size(*value);
  if (!size.ok()) return Error{size.error().code, "--" + option + ": " + size.error().message};
  into = size.value();
  return success();
}

Status read_kind(const RequirementText& text, Requirement& requirement) {
  if (!text.gpu || to_lower(*text.gpu) == "any") return success();
  requirement.kind = accelerator_kind(to_lower(*text.gpu));
  if (requirement.kind) return success();
  std::string why = "expected cuda, rocm, mps, xpu or any";
  if (number_in<int>(*text.gpu).value_or(1000) < 100)
    why += ". For a number of GPUs, pass --gpus " + *text.gpu;
  else if (std::ranges::any_of(*text.gpu, is_digit))
    why += ". For a model, pass --gpu-model " +
           shell_words({"*" + text.gpu->substr(0, text.gpu->find(':')) + "*"});
  return refused_option("gpu", *text.gpu, why);
}

Status read_capability(const RequirementText& text, Requirement& requirement) {
  if (!text.compute_capability) return success();
  Result<ComputeCapability> capability = parse_compute_capability(*text.compute_capability);
  if (!capability.ok()) {
    return under_option("compute-capability", *text.compute_capability, capability.error());
  }
  requirement.compute_capability = capability.value();
  return success();
}

Status read_frameworks(const RequirementText& text, Requirement& requirement) {
  for (const std::string& word : text.frameworks) {
    Result<FrameworkWish> wish = FrameworkWish::parse(word);
    if (!wish.ok()) return under_option("framework", word, wish.error());
    requirement.frameworks.push_back(std::move(wish).value());
  }
  return success();
}

Status read_labels(const RequirementText& text, Requirement& requirement) {
  for (const std::string& word : text.labels) {
    const std::size_t equals = word.find('=');
    if (equals == std::string::npos || equals == 0)
      return refused_option("label", word, "expected KEY=VALUE");
    requirement.labels.push_back({word.substr(0, equals), word.substr(equals + 1)});
  }
  return success();
}

Status read_platform(const RequirementText& text, Requirement& requirement) {
  if (!text.platform) return success();
  Result<Platform> platform = parse_platform(*text.platform);
  if (!platform.ok()) return std::move(platform).error();
  *requirement.platform = std::move(platform).value();
  return success();
}

void read_exclusions(const RequirementText& text, Requirement& requirement) {
  for (const std::string& list : text.exclude) {
    if (list.empty()) continue;  // as from an unset variable in a script
    for (const std::string_view name : split(list, ','))
      requirement.exclude->emplace_back(trimmed(name));
  }
}

bool asks_for_gpu(const RequirementText& text) {
  return text.gpu || text.gpu_memory || text.gpu_share || text.gpu_model || text.compute_capability;
}

Error invalid_requirement(std::string message) { return Error{Code::invalid, std::move(message)}; }

Status check_exclusions(const Requirement& requirement) {
  if (*requirement.avoid) return invalid_requirement("only the scheduler can steer a job");
  if (const HostSelection* hosts = requirement.hosts->get();
      hosts != nullptr && joined(hosts->excluded, ",").size() + joined(hosts->allowed, ",").size() >
                              HostSelection::max_bytes)
    return invalid_requirement("the names of --exclude and --nodelist exceed " +
                               std::to_string(HostSelection::max_bytes) + " bytes");
  if (requirement.exclude->size() > Requirement::max_excluded)
    return invalid_requirement("--exclude can name at most " +
                               std::to_string(Requirement::max_excluded) +
                               " peers. Use --label to select a group of machines");
  for (const std::string& name : *requirement.exclude) {
    if (name.empty() || name.size() > Requirement::max_excluded_name_bytes)
      return invalid_requirement(
          "--exclude: expected names of peers, separated by commas, of 1 to " +
          std::to_string(Requirement::max_excluded_name_bytes) + " bytes each");
    if (name == requirement.on)
      return invalid_requirement("--exclude " + in_quotes(name) + " conflicts with --on");
  }
  return success();
}

// The job would see no device of the kind that the framework's build drives.
Status check_kinds(const Requirement& requirement) {
  if (requirement.gpus == 0) return success();
  std::optional<AcceleratorKind> kind = requirement.kind;
  std::string asked = kind ? "--gpu " + std::string(name_of(*kind)) : "";
  for (const FrameworkWish& wish : requirement.frameworks) {
    if (!wish.backend) continue;
    if (kind && *kind != *wish.backend) {
      return invalid_requirement("--framework " + wish.shown_name() + " needs " +
                                 std::string(name_of(*wish.backend)) +
                                 " devices, which conflicts with " + asked +
                                 ". All devices of a job must be of the same kind");
    }
    kind = wish.backend;
    if (asked.empty()) asked = "--framework " + wish.shown_name();
  }
  return success();
}

}  // namespace

static Status validate_carried(const Requirement& requirement) {
  constexpr std::size_t id_bytes = 32;
  constexpr std::size_t most_name_bytes = 4096;
  constexpr std::uint64_t most_bytes = std::uint64_t{1} << 56U;
  if (requirement.data.size() > most_data_sets)
    return invalid_requirement("data: a job can use at most " + std::to_string(most_data_sets) +
                               " data sets");
  for (const DataSet& set : requirement.data)
    if (set.tree.size() != id_bytes || set.name.size() > most_name_bytes ||
        set.size_bytes > most_bytes)
      return invalid_requirement("data: " + in_quotes(set.name) +
                                 " has an invalid content ID, name or size");
  if (const ToolEnvironment* tools = requirement.tools->get();
      tools != nullptr && (!tools->root.starts_with('/') || tools->root.size() > most_name_bytes ||
                           tools->root.find('\0') != std::string::npos ||
                           tools->activation.size() > JobPython::max_activation_bytes))
    return invalid_requirement("environment: " + in_quotes(tools->root) +
                               " has an invalid path, or its activation scripts are too long");
  if (!requirement.python) return success();
  const PythonEnvironment& own = requirement.python->environment;
  const bool is_path = own.root.starts_with('/') && own.root.find('\0') == std::string::npos;
  if (!is_path || own.python_version.find_first_not_of("0123456789.") != std::string::npos ||
      !requirement.environment.empty())
    return invalid_requirement(
        "environment: " + in_quotes(own.name) +
        " has an invalid path or Python version, or conflicts with --environment");
  if (requirement.python->activation->size() > JobPython::max_activation_bytes)
    return invalid_requirement("environment: the activation scripts of " + in_quotes(own.name) +
                               " exceed " + std::to_string(JobPython::max_activation_bytes) +
                               " bytes. Pass --environment none to run without it");
  return success();
}

static Status check_shell(const Requirement& requirement) {
  const SubmittingShell* shell = requirement.shell->get();
  if (shell == nullptr) return success();
  std::size_t bytes = shell->visible_cards.size();
  for (const auto& [name, value] : shell->variables) {
    if (name.empty() || name.find('=') != name.npos || (name + value).find('\0') != name.npos)
      return invalid_requirement("invalid variable " + in_quotes(name));
    bytes += name.size() + value.size();
  }
  if (bytes <= SubmittingShell::max_bytes) return success();
  return invalid_requirement("PATH and the GPU settings of this shell exceed 32 KiB");
}

Status validate(const Requirement& requirement) {
  if (Status shell = check_shell(requirement); !shell.ok()) return shell;
  if (Status carried = validate_carried(requirement); !carried.ok()) return carried;
  if (Status locked = validate_locked(requirement); !locked.ok()) return locked;
  if (Status exclusions = check_exclusions(requirement); !exclusions.ok()) return exclusions;
  if (requirement.gpus < 0) return invalid_requirement("--gpus cannot be negative");
  if (requirement.gpus == 0 &&
      (requirement.kind || requirement.gpu_memory_bytes || !requirement.gpu_model.empty() ||
       requirement.compute_capability || requirement.gpu_share)) {
    return invalid_requirement("--gpus 0 conflicts with another option that requests a GPU");
  }
  if (requirement.gpu_share && !requirement.gpu_memory_bytes) {
    return invalid_requirement(
        "--gpu-share needs --gpu-memory, the amount of GPU memory to reserve for the job");
  }
  if (requirement.gpu_memory_bytes == std::uint64_t{0})
    return invalid_requirement("--gpu-memory must be greater than zero");
  if (requirement.cpus && *requirement.cpus < 1)
    return invalid_requirement("--cpus must be at least 1");
  if (requirement.memory_bytes == std::uint64_t{0})
    return invalid_requirement("--memory must be greater than zero");
  for (const Label& label : requirement.labels) {
    if (label.key.empty()) return invalid_requirement("--label: expected KEY=VALUE");
  }
  for (const Platform* platform : {requirement.platform->get(), requirement.built_for->get()})
    if (platform != nullptr && parse_platform(to_string(*platform)).value_or({}) != *platform)
      return invalid_requirement("unknown platform " + in_quotes(to_string(*platform)));
  if (const ContainerImage* image = requirement.image->get())
    if (Status valid = validate(*image); !valid.ok()) return valid;
  return check_kinds(requirement);
}

std::uint64_t min_gpu_memory(const Requirement& requirement) {
  const std::uint64_t bytes = requirement.gpu_memory_bytes.value_or(0);
  const bool is_nominal = !requirement.gpu_share && bytes % (std::uint64_t{1} << 30U) == 0;
  return is_nominal ? bytes - bytes / 128 : bytes;
}

Result<Requirement> parse_requirement(const RequirementText& text) {
  Requirement requirement;
  std::optional<int> gpus;
  requirement.gpu_share = text.gpu_share;
  requirement.gpu_model = text.gpu_model.value_or("");
  requirement.environment = text.environment.value_or("");
  requirement.on = text.on.value_or("");
  read_exclusions(text, requirement);
  for (Status read :
       {read_count("gpus", text.gpus, gpus), read_kind(text, requirement),
        read_size("gpu-memory", text.gpu_memory, requirement.gpu_memory_bytes),
        read_capability(text, requirement), read_count("cpus", text.cpus, requirement.cpus),
        read_size("memory", text.memory, requirement.memory_bytes),
        read_frameworks(text, requirement), read_labels(text, requirement),
        read_platform(text, requirement)}) {
    if (!read.ok()) return std::move(read).error();
  }
  requirement.gpus = gpus.value_or(asks_for_gpu(text) ? 1 : 0);
  requirement.checks_builds = requirement.gpus > 0 && !text.no_build_check;
  if (Status valid = validate(requirement); !valid.ok()) return std::move(valid).error();
  return requirement;
}

}  // namespace gpl
