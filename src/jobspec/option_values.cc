#include "jobspec/option_values.h"

#include <filesystem>
#include <optional>

#include "gpl/client/job_choice.h"
#include "gpl/core/locked_environment.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "gpl/posix/signal_numbers.h"

namespace gpl::jobspec {
namespace {

Error wrong(std::string_view text, const std::string& why) {
  return Error{Code::invalid, "'" + std::string(text) + "' " + why};
}

}  // namespace

Result<std::uint32_t> parse_retries(std::string_view text) {
  const std::optional<std::uint32_t> number = number_in<std::uint32_t>(text);
  if (!number) return wrong(text, "is not a valid count: expected an integer of 0 or more");
  return *number;
}

Result<std::vector<std::int32_t>> parse_codes(std::string_view text) {
  std::vector<std::int32_t> codes;
  for (const std::string_view each : split(text, ',')) {
    const std::optional<std::int32_t> code = number_in<std::int32_t>(each);
    if (!code || *code < 1 || *code > 255)
      return wrong(text, "is not a list of exit codes from 1 to 255, such as 1,137");
    codes.push_back(*code);
  }
  return codes;
}

Result<std::uint64_t> parse_max_failures(std::string_view text) {
  const std::optional<std::uint64_t> number = number_in<std::uint64_t>(text);
  if (!number || *number == 0)
    return wrong(text, "is not a valid count: expected an integer of 1 or more");
  return *number;
}

Result<OnLoss> parse_on_loss(std::string_view text) {
  for (const OnLoss way : {OnLoss::wait, OnLoss::restart, OnLoss::retry, OnLoss::fail})
    if (text == enumerator_name(way)) return way;
  return wrong(text, "is not a valid policy: expected wait, restart, retry or fail");
}

Result<std::int32_t> parse_priority(std::string_view text) {
  const std::optional<std::int32_t> number = number_in<std::int32_t>(text);
  if (!number) return wrong(text, "is not a valid priority: expected an integer");
  return *number;
}

Result<Dependency> parse_after(std::string_view text, std::vector<std::string>& names) {
  const std::size_t colon = text.rfind(':');
  const std::string name(text.substr(0, colon));
  const JobId job{number_in<std::uint64_t>(name).value_or(0)};
  if (job == JobId{} && name != "last" && !client::is_job_name(name) &&
      !client::names_private_jobs(name))
    return wrong(
        text,
        "is not a job number, a name or 'last'. Examples: 12, prepare:any, last:fail. For several "
        "jobs, repeat --after");
  if (job == JobId{}) names.push_back(name);
  for (const After how : {After::ok, After::any, After::fail, After::each, After::start})
    if (colon == text.npos || text.substr(colon + 1) == enumerator_name(how))
      return Dependency{job, how};
  return wrong(
      text,
      "has an unknown condition: expected :ok, :any, :fail, :start or :each. For several jobs, "
      "repeat --after");
}

Result<std::string> parse_secret(std::string_view text) {
  if (text.empty() || text.find('=') != text.npos || text.find('\0') != text.npos) {
    return wrong(
        text,
        "is not a variable name. Pass only the name; the value is read from your environment");
  }
  return std::string(text);
}

std::string lock_file_in(const std::string& text) {
  const std::string file = text.substr(0, text.find(':', text.rfind('/') + 1));
  return is_lock_file(file) ? file : "";
}

WorkerData parse_worker_data(const std::string& text) {
  const std::size_t equals = text.rfind('=');
  return {text.substr(0, equals), equals == text.npos ? "" : plain_path(text.substr(equals + 1))};
}

std::string plain_path(const std::string& text) {
  std::string path = std::filesystem::path(text).lexically_normal();
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

Result<std::pair<std::int32_t, Duration>> parse_warning_signal(std::string_view text) {
  constexpr std::int32_t max_signal = 31;
  const std::size_t at = text.find('@');
  std::string name = to_lower(text.substr(0, at));
  if (name.starts_with("sig")) name.erase(0, 3);
  const Result<Duration> lead = at == text.npos ? seconds(60) : parse_duration(text.substr(at + 1));
  if (!lead.ok()) return lead.error();
  for (std::int32_t number = 1; number <= max_signal; ++number)
    if (name == to_lower(posix::signal_name(number)) || name == std::to_string(number))
      return std::pair(number, lead.value());
  return Error{Code::invalid,
               "expected a signal and a time, such as USR1@2m, but found " + in_quotes(text)};
}

}  // namespace gpl::jobspec
