// Job files: gpl-job(5).
#include <algorithm>
#include <utility>

#include "gpl/jobspec/job_request.h"
#include "gpl/jobspec/service_request.h"
#include "gpl/jobspec/user_files.h"
#include "gpl/probe/toml_table.h"

namespace gpl::jobspec {
namespace {

/// Where and how a job runs and is followed is not the job's to say.
bool is_of_job(const cli::OptionRow& row) { return row.group != "General:"; }

std::string key_of(std::string_view option) {
  std::string key(option);
  std::replace(key.begin(), key.end(), '-', '_');
  return key;
}

/// How to write a value in TOML, by what stands for it in --help.
std::string_view hint_of(const cli::OptionRow& row) {
  if (row.value == "DUR") return "write \"90s\", \"10m\" or \"1h30m\"";
  if (row.value == "SIZE") return "write \"16G\"";
  if (row.value == "V") return "write \"8.9\"";
  if (row.value == "RANGE") return "write \"0-999\" or \"0-999%64\"";
  if (row.value == "CODES") return "write \"1,137\"";
  if (row.value == "POLICY") return "write \"wait\", \"restart\", \"retry\" or \"fail\"";
  return "";
}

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

void read_key(probe::TomlTable& table, const cli::OptionRow& row, cli::ParsedOptions& options) {
  const std::string key = key_of(row.name);
  std::vector<std::string> values;
  if (row.kind == cli::Kind::flag) {
    if (table.boolean(key).value_or(false)) options.values.try_emplace(std::string(row.name));
    return;
  }
  if (row.name == "env") {
    values = read_env(table);
  } else if (row.kind == cli::Kind::list) {
    values =
        table.strings(key, "write [\"...\"] with quotes, even for a single value").value_or(values);
  } else if (row.value == "N" ||
             ((row.name == "nodes" || row.name == "forward") && table.holds_integer(key))) {
    if (const auto number = table.integer(key)) values = {std::to_string(*number)};
  } else if (auto text = table.string(key, hint_of(row))) {
    values = {std::move(*text)};
  }
  if (!values.empty()) options.values.emplace(row.name, std::move(values));
}

}  // namespace

Result<cli::ParsedOptions> parse_job_file(std::string_view text, const std::string& file_name,
                                          bool is_service) {
  Result<probe::TomlTable> parsed = probe::TomlTable::parse(text, file_name);
  if (!parsed.ok()) return parsed.error();
  probe::TomlTable& table = parsed.value();
  cli::ParsedOptions job;
  job.rest = table
                 .strings("command",
                          "write a list of arguments, [\"python\", \"train.py\"], or for a shell "
                          "[\"sh\", \"-c\", \"...\"]")
                 .value_or(std::vector<std::string>());
  if (!job.rest.empty()) job.rest.front() = expand_home(job.rest.front());
  if (is_service) mark_as_service(job);
  for (const cli::OptionRow& row : is_service ? serve_options : run_options)
    if (is_of_job(row)) read_key(table, row, job);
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
