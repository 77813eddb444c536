#include "gpl/config/configuration.h"

#include <algorithm>
#include <cstddef>
#include <limits>
#include <utility>

#include "gpl/core/container.h"
#include "gpl/core/device.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/probe/toml_table.h"

namespace gpl::config {
namespace {

/// "cuda", "cuda:0".
bool can_name_device(std::string_view word) {
  const std::size_t colon = word.find(':');
  if (!accelerator_kind(word.substr(0, colon))) return false;
  if (colon == std::string_view::npos) return true;
  const std::string_view index = word.substr(colon + 1);
  return !index.empty() && index.size() <= 4 && std::all_of(index.begin(), index.end(), is_digit) &&
         (index == "0" || index.front() != '0');
}

void read_devices(probe::TomlTable& table, Configuration& configuration) {
  const auto words =
      table.strings("devices", "for example, [\"cuda:0\", \"rocm\"], or [] for none");
  if (!words) return;
  auto devices = parse_lent_devices(words->empty() ? "none" : joined(*words, ","));
  if (!devices.ok()) {
    table.refuse("devices", devices.error().code, "'devices': " + devices.error().message);
    return;
  }
  configuration.lending.devices = std::move(devices).value();
  configuration.has_devices = true;
}

void read_amounts(probe::TomlTable& table, Lending& lending) {
  if (const auto cpus = table.integer("cpus", "for example, 6")) {
    if (*cpus < 0)
      table.refuse("cpus", Code::invalid,
                   "'cpus' is " + std::to_string(*cpus) + ", but must be 0 or more");
    else if (*cpus > std::numeric_limits<int>::max())
      table.refuse("cpus", Code::invalid,
                   "'cpus' is " + std::to_string(*cpus) + ", but must be at most " +
                       std::to_string(std::numeric_limits<int>::max()));
    else
      lending.cpus = static_cast<int>(*cpus);
  }
  if (const auto memory = table.string("memory", "for example, \"24Gi\"")) {
    const Result<std::uint64_t> size = parse_size(*memory);
    if (!size.ok())
      table.refuse("memory", size.error().code, "'memory': " + size.error().message);
    else if (size.value() == 0)
      table.refuse("memory", Code::invalid, "'memory' must be greater than zero");
    else
      lending.memory_bytes = size.value();
  }
}

void read_hours(probe::TomlTable& table, Lending& lending) {
  const auto text = table.string("hours", "for example, \"20:00-08:00\"");
  if (!text) return;
  Result<LendingHours> hours = parse_lending_hours(*text);
  if (!hours.ok())
    table.refuse("hours", hours.error().code, "'hours': " + hours.error().message);
  else
    lending.hours = std::move(hours).value();
}

void read_labels(probe::TomlTable& table, Lending& lending) {
  auto pairs = table.string_table("labels", "for example, {site = \"basement\"}");
  if (!pairs) return;
  std::size_t bytes = 0;
  for (auto& [key, value] : *pairs) {
    bytes += key.size() + value.size();
    if (key.empty() || key.find('=') != std::string::npos)
      table.refuse("labels", Code::invalid,
                   "'labels' has the invalid key " + in_quotes(key) +
                       ". A key cannot be empty or contain '='");
    lending.labels.push_back({std::move(key), std::move(value)});
  }
  if (bytes > most_label_bytes)
    table.refuse("labels", Code::too_large,
                 "'labels' is " + std::to_string(bytes) + " bytes long, but the limit is " +
                     std::to_string(most_label_bytes));
  std::sort(lending.labels.begin(), lending.labels.end(),
            [](const Label& a, const Label& b) { return a.key < b.key; });
}

void read_job_limits(probe::TomlTable& table, Configuration& configuration) {
  const auto take = [&](const std::string& key, const auto& parsed, auto& setting) {
    if (parsed.ok())
      setting = parsed.value();
    else
      table.refuse(key, Code::invalid, "'" + key + "': " + parsed.error().message);
  };
  if (const auto mode = table.string("limits", "\"warn\" or \"enforce\""))
    take("limits", parse_limit_mode(*mode), configuration.enforce_limits);
  if (const auto count = table.integer("max_processes", "for example, 4096"))
    take("max_processes", parse_process_limit(std::to_string(*count)), configuration.max_processes);
  if (const auto time = table.string("max_grace", "for example, \"2m\""))
    take("max_grace", parse_duration(*time), configuration.max_grace);
  if (const auto time = table.string("queue_idle_time", "for example, \"1h\""))
    take("queue_idle_time", parse_duration(*time), configuration.queue_idle_time);
  if (const auto size = table.string("max_cache_size", "for example, \"100G\""))
    take("max_cache_size", parse_size(*size), configuration.max_cache_bytes);
  if (const auto time = table.string("gpu_idle_limit", "for example, \"1h\"")) {
    Result<Duration> limit = parse_duration(*time);
    if (limit.ok())
      if (Status valid = validate_gpu_idle_limit(limit.value()); !valid.ok()) limit = valid.error();
    take("gpu_idle_limit", limit, configuration.gpu_idle_limit);
  }
}

void read_busy_gpus(probe::TomlTable& table, Configuration& configuration) {
  const auto text = table.string("busy_gpus", "\"auto\", \"wait\" or \"use\"");
  if (!text || *text == "auto") return;
  if (*text == "wait" || *text == "use")
    configuration.busy_gpus = *text == "wait" ? BusyGpus::wait : BusyGpus::use;
  else
    table.refuse("busy_gpus", Code::invalid, "'busy_gpus' must be \"auto\", \"wait\" or \"use\"");
}

void read_sampling(probe::TomlTable& table, Configuration& configuration) {
  read_busy_gpus(table, configuration);
  configuration.sample_gpus = table.boolean("sample_gpus").value_or(true);
  const auto text = table.string("gpu_idle_after", "for example, \"5m\"");
  if (!text) return;
  if (const Result<Duration> time = parse_duration(*text); time.ok())
    configuration.gpu_idle_after = time.value();
  else
    table.refuse("gpu_idle_after", Code::invalid, "'gpu_idle_after': " + time.error().message);
}

void read_container_runtimes(probe::TomlTable& table, Configuration& configuration) {
  const auto names = table.strings("container_runtimes", "for example, [\"podman\", \"docker\"]");
  if (!names) return;
  std::vector<ContainerRuntime>& runtimes = configuration.container_runtimes.emplace();
  for (const std::string& name : *names) {
    const auto* runtime = std::ranges::find(
        all_container_runtimes, name, [](ContainerRuntime each) { return enumerator_name(each); });
    if (runtime == all_container_runtimes.end())
      table.refuse("container_runtimes", Code::invalid,
                   "'container_runtimes' has the invalid entry " + in_quotes(name) +
                       ". The runtimes are apptainer, singularity, podman and docker");
    else if (std::ranges::count(runtimes, *runtime) == 0)
      runtimes.push_back(*runtime);
  }
}

void read_meeting(probe::TomlTable& table, Meeting& meeting) {
  if (auto peers = table.strings("peers", "for example, [\"lab1\", \"10.0.0.7:7457\"]"))
    meeting.peers = std::move(*peers);
  for (const std::string& peer : meeting.peers) {
    if (trimmed(peer).empty() ||
        peer.find_first_of(std::string_view(", \0", 3)) != std::string::npos)
      table.refuse("peers", Code::invalid,
                   "'peers' has the invalid entry " + in_quotes(peer) +
                       ". Each entry must be one HOST or HOST:PORT");
    if (peer.starts_with("ssh://")) meeting.ssh_peers.push_back(peer);
  }
  for (const std::string& peer : meeting.ssh_peers) std::erase(meeting.peers, peer);
  if (auto listen = table.string("listen", "for example, \"10.0.0.7:7457\"")) {
    if (trimmed(*listen).empty())
      table.refuse("listen", Code::invalid, "'listen' is empty. Use ADDR:PORT");
    meeting.listen = std::move(*listen);
  }
  if (const auto mdns = table.boolean("mdns")) meeting.mdns = *mdns;
}

}  // namespace

Result<std::optional<std::vector<std::string>>> parse_lent_devices(std::string_view text) {
  using Devices = std::optional<std::vector<std::string>>;
  if (trimmed(text) == "all") return Devices();
  std::vector<std::string> words;
  if (trimmed(text) == "none") return Devices(words);
  for (const std::string_view written : split(text, ',')) {
    const std::string_view word = trimmed(written);
    if (!can_name_device(word))
      return Error{Code::invalid,
                   in_quotes(word) +
                       " is not a device. Use all, none, or a list of device IDs and kinds such as "
                       "cuda:0,rocm. The kinds are cuda, rocm, mps and xpu"};
    if (std::find(words.begin(), words.end(), word) == words.end()) words.emplace_back(word);
  }
  return Devices(std::move(words));
}

Result<Configuration> read_configuration(const std::filesystem::path& path) {
  Result<std::string> text = probe::read_toml_file(path);
  if (!text.ok() && text.error().code == Code::not_found) return Configuration{};
  if (!text.ok()) return text.error();
  Result<probe::TomlTable> parsed = probe::TomlTable::parse(text.value(), path.string());
  if (!parsed.ok()) return parsed.error();
  probe::TomlTable& table = parsed.value();

  Configuration configuration;
  if (auto globs = table.strings("forward_env", "for example, [\"NAME\", \"PREFIX_*\"]"))
    configuration.forward_env = std::move(*globs);
  for (const std::string& glob : configuration.forward_env) {
    if (glob.empty() || glob.find_first_of(std::string_view("=\0", 2)) != std::string::npos)
      table.refuse("forward_env", Code::invalid,
                   "'forward_env' has the pattern '" + glob.substr(0, glob.find('\0')) +
                       "', which cannot match a variable name");
  }
  configuration.notify = table.string("notify", "a shell command in quotes").value_or("");
  if (auto roots = table.strings("environments", "for example, [\"/opt/conda\", \"~/venvs/llm\"]"))
    configuration.environments = std::move(*roots);
  configuration.same_path = table.boolean("same_path").value_or(false);
  configuration.omits_project_files = table.boolean("no_project_files").value_or(false);
  configuration.overlay = table.boolean("overlay").value_or(true);
  configuration.hide_other_gpus = table.boolean("hide_other_gpus");
  configuration.isolate_jobs = table.boolean("isolate_jobs");
  configuration.votes = table.boolean("vote").value_or(true);
  configuration.prefetch = table.boolean("prefetch").value_or(true);
  configuration.evict_inputs = table.boolean("evict_inputs").value_or(false);
  read_job_limits(table, configuration);
  read_sampling(table, configuration);
  read_container_runtimes(table, configuration);
  read_devices(table, configuration);
  read_amounts(table, configuration.lending);
  read_hours(table, configuration.lending);
  read_labels(table, configuration.lending);
  read_meeting(table, configuration.meeting);
  if (std::ranges::contains(table.keys(), "max_feature_level"))
    table.refuse("max_feature_level", Code::invalid,
                 "'max_feature_level' no longer exists. Remove this line. An upgrade cannot be "
                 "undone, so back up the state directory first, and restore it to go back");
  if (Status status = table.finish(); !status.ok()) return status.error();
  return configuration;
}

Result<bool> parse_limit_mode(std::string_view text) {
  if (text == "warn" || text == "enforce") return text == "enforce";
  return Error{Code::invalid, "expected warn or enforce, but found " + in_quotes(text)};
}

Result<std::uint32_t> parse_process_limit(std::string_view text) {
  const auto count = number_in<std::uint32_t>(text);
  if (count && *count <= highest_process_limit) return *count;
  return Error{Code::invalid, "expected a number from 0 (no limit) to " +
                                  std::to_string(highest_process_limit) + ", but found " +
                                  in_quotes(text)};
}

}  // namespace gpl::config
