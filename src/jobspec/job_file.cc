// Job files: gpl-job(5).
#include <algorithm>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/jobspec/service_request.h"
#include "gpl/probe/toml_table.h"
#include "jobspec/job_options.h"

namespace gpl::jobspec {
namespace {

/// --env may also be a table.
std::vector<std::string> read_env(probe::TomlTable& table) {
  std::vector<std::string> given;
  if (table.holds_table("env")) {
    const auto pairs = table.string_table("env", "put the value in quotes");
    if (!pairs) return {};
    for (const auto& [name, value] : *pairs) {
      if (name.find('=') != name.npos)
        table.refuse("env", Code::invalid,
                     "env: '" + name + "' is not a valid variable name because it contains '='");
      given.push_back(std::string(name).append("=").append(value));
    }
    return given;
  }
  given = table.strings("env", "write a table, { K = \"V\" }, or a list, [\"K=V\", \"K\"]")
              .value_or(std::vector<std::string>());
  for (const std::string& entry : given)
    if (entry.empty() || (entry.find('=') == entry.npos && entry.find('\0') != entry.npos))
      table.refuse("env", Code::invalid, "env: an element is neither NAME nor NAME=VALUE");
  return given;
}

/// Returns how a TOML string of this type is written, for the error about another TOML type.
std::string_view hint_for(JobOption::Type type) {
  using Type = JobOption::Type;
  switch (type) {
    case Type::duration:
      return R"(write "90s", "10m" or "1h30m")";
    case Type::size:
      return R"(write "16G")";
    case Type::version:
      return R"(write "8.9")";
    case Type::range:
      return R"(write "0-999" or "0-999%64")";
    case Type::exit_codes:
      return R"(write "1,137")";
    case Type::loss_policy:
      return R"(write "wait", "restart", "retry" or "fail")";
    case Type::flag:
    case Type::text:
    case Type::path:
    case Type::integer:
    case Type::integer_or_text:
    case Type::variables:
      break;
  }
  return "";
}

}  // namespace

std::string key_of(std::string_view option) {
  std::string key(option);
  std::replace(key.begin(), key.end(), '-', '_');
  return key;
}

void read_key(probe::TomlTable& table, const JobOption& option, cli::ParsedOptions& options) {
  using Type = JobOption::Type;
  const std::string key = key_of(option.row.name);
  std::vector<std::string> values;
  if (option.type == Type::flag) {
    const std::optional<bool> is_on = table.boolean(key);
    if (is_on == true) options.values.try_emplace(std::string(option.row.name));
    if (is_on == false) options.values["no-default"].push_back(key);
    return;
  }
  if (option.type == Type::variables) {
    values = read_env(table);
  } else if (key == "grid" && table.holds_table(key)) {
    if (const auto axes = table.string_table(key, R"(write the values as one string, "0.1,0.01")"))
      for (const auto& [name, list] : *axes)
        values.push_back(std::string(name).append("=").append(list));
  } else if (option.row.kind == cli::Kind::list) {
    values =
        table.strings(key, "write [\"...\"] with quotes, even for a single value").value_or(values);
  } else if (option.type == Type::integer ||
             (option.type == Type::integer_or_text && table.holds_integer(key))) {
    if (const auto number = table.integer(key)) values = {std::to_string(*number)};
  } else if (auto text = table.string(key, hint_for(option.type))) {
    values = {std::move(*text)};
  }
  if (!values.empty()) options.values.emplace(option.row.name, std::move(values));
}

Result<cli::ParsedOptions> parse_job_file(std::string_view text, const std::string& file_name,
                                          bool is_service,
                                          const std::vector<std::string>& arguments) {
  Result<probe::TomlTable> parsed = probe::TomlTable::parse(text, file_name);
  if (!parsed.ok()) return parsed.error();
  probe::TomlTable& table = parsed.value();
  cli::ParsedOptions job;
  job.rest = table
                 .strings("command",
                          "write a list of arguments, [\"python\", \"train.py\"], or for a shell "
                          "[\"sh\", \"-c\", \"...\"]")
                 .value_or(std::vector<std::string>());
  if (!job.rest.empty()) job.rest.front() = cli::expand_home(job.rest.front());
  job.rest.insert(job.rest.end(), arguments.begin(), arguments.end());
  if (is_service) mark_as_service(job);
  const int scope = is_service ? JobOption::in_serve : JobOption::in_run;
  for (const JobOption& option : job_options)
    if ((option.scope & JobOption::in_file) != 0 && option.is_in(scope))
      read_key(table, option, job);
  if (Status known = table.finish(); !known.ok()) return std::move(known).error();

  std::string faulty;
  const Result<JobRequest> asked = read_options(job, faulty);
  if (asked.ok()) return job;
  const Error& error = asked.error();
  if (faulty.empty()) return Error{error.code, file_name + ": " + error.message};
  const std::string key = key_of(faulty);
  table.refuse(key, error.code, key + ": " + error.message);
  return table.finish().error();
}

}  // namespace gpl::jobspec
