#include "job_request.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "gang_request.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/client/local_terminal.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/probe/toml_table.h"
#include "output.h"
#include "session.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow run_options_rows[] = {
    {"name", Kind::value, "NAME", "The job:", "a name for listings"},
    {"env", Kind::list, "K[=V]",
     "The job:", "set K in its environment, to its value here without =V"},
    {"secret", Kind::list, "K",
     "The job:", "set K as it is here; in no listing, and kept only while the job is"},
    {"stdin", Kind::flag, "", "The job:", "pass standard input on (-i); else it reads end of file",
     'i'},
    {"tty", Kind::flag, "", "The job:", "give it a terminal, for bash, python, vim (-t)", 't'},
    {"time-limit", Kind::value, "DUR",
     "The job:", "SIGTERM after 90s, 10m, 1h30m or HH:MM:SS, SIGKILL 10 s later; exit 124"},
    {"retries", Kind::value, "N", "The job:", "start it again up to N times when it fails"},
    {"retry-on", Kind::value, "CODES", "The job:", "only after these exit codes: 1,137"},
    {"on-loss", Kind::value, "WAY",
     "The job:", "when its machine is out of reach: wait, retry elsewhere, or fail"},
    {"priority", Kind::value, "N", "The job:", "higher ones go first (default: 0)"},
    {"after", Kind::list, "JOB[:HOW]",
     "The job:", "not before JOB has ended: ok (default), any or fail"},
    {"allow-pending", Kind::flag, "", "The job:", "queue it although no machine could run it yet"},
    {"array", Kind::value, "RANGE",
     "Many tasks:", "one for each of 0-999, 1,5,9 or 0-99:10 (GPL_TASK_ID); %64: 64 at a time"},
    {"each-line", Kind::value, "FILE",
     "Many tasks:", "one for each line, which is its last word (GPL_TASK_LINE)"},
    {"max-failures", Kind::value, "N", "Many tasks:", "end the others once N have failed"},
    {"output-dir", Kind::value, "DIR", "Many tasks:", "what each writes goes to DIR/TASK.out"},
    {"nodes", Kind::value, "N[-M]",
     "Many tasks:", "on N machines at once; what it needs, it needs of each"},
    {"ranks-per-node", Kind::value, "N",
     "Many tasks:", "processes on each (torchrun, mpirun: one a GPU)"},
    {"launcher", Kind::value, "NAME",
     "Many tasks:", "torchrun, mpirun, FILE.toml (default: by the command)"},
    {"start-timeout", Kind::value, "DUR", "Many tasks:", "for all nodes to be ready (default: 5m)"},
    {"out", Kind::list, "PATTERN", "Files:", "bring back new and changed files that match"},
    {"stage", Kind::list, "PATH", "Files:", "take PATH along whatever the ignore rules say"},
    {"data", Kind::list, "PATH[=NAME]",
     "Files:", "take PATH, or JOB:PATH of a job's results, along as NAME"},
    {"checkpoint", Kind::value, "DIR",
     "Files:", "copy DIR to a second machine; the next try finds it"},
    {"checkpoint-every", Kind::value, "DUR",
     "Files:", "while it runs (default: 5m), and when a try ends"},
    {"no-git", Kind::flag, "", "Files:", "tell it nothing of this folder's repository"},
    {"no-stage", Kind::flag, "", "Files:", "run in this folder itself, not in a private copy"},
    {"gpus", Kind::value, "N",
     "What it needs:", "N GPUs of one kind, whole (1 with any --gpu-...)"},
    {"gpu", Kind::value, "KIND", "What it needs:", "cuda, rocm, mps, xpu, or any"},
    {"gpu-memory", Kind::value, "SIZE", "What it needs:", "of each GPU: 16G, 24Gi"},
    {"gpu-share", Kind::flag, "",
     "What it needs:", "only that memory of a GPU: others may use the rest"},
    {"gpu-model", Kind::value, "GLOB", "What it needs:", "its name: '*A100*'"},
    {"compute-capability", Kind::value, "V", "What it needs:", "at least, of NVIDIA's: 8.0"},
    {"cpus", Kind::value, "N", "What it needs:", "processors (sets OMP_NUM_THREADS; default: all)"},
    {"memory", Kind::value, "SIZE", "What it needs:", "of the machine"},
    {"framework", Kind::list, "SPEC",
     "What it needs:", "'torch>=2.1', torch.cuda: in its Python environment"},
    {"integration", Kind::list, "NAME",
     "What it needs:", "pytorch, jax, ...: that framework, built for the job's GPU"},
    {"environment", Kind::value, "NAME",
     "What it needs:", "a Python one by name or folder, or none (default: the active one)"},
    {"on", Kind::value, "PEER", "What it needs:", "that machine"},
    {"label", Kind::list, "K=V", "What it needs:", "a machine with that label"},
    {"local", Kind::flag, "", "This call:", "on this machine, whatever cluster there is"},
    {"peers", Kind::value, "HOST[:PORT],...", "This call:", "ask these peers (GPL_PEERS)"},
    {"explain", Kind::flag, "", "This call:", "say where it would run, or why not; do not run it"},
    {"dry-run", Kind::flag, "",
     "This call:", "show what would travel, and what not; do not run it"},
    {"json", Kind::flag, "",
     "This call:", "one object on stdout at the end; the job's stdout goes to stderr"},
    {"quiet", Kind::flag, "", "This call:", "say nothing of gpl's own but errors"},

};

constexpr std::size_t most_line_file_bytes = std::size_t{256} << 20U;

constexpr bool is_only_of_run(const OptionRow& row) {
  return row.name == "stdin" || row.name == "tty" || row.name == "local" || row.name == "explain" ||
         row.name == "dry-run" || row.name == "output-dir";
}

constexpr auto submit_options_rows = [] {
  std::array<OptionRow, std::size(run_options_rows) - 6> made{};
  std::size_t count = 0;
  for (const OptionRow& row : run_options_rows) {
    if (is_only_of_run(row)) continue;
    made[count] = row;
    if (row.name == "json") made[count].help = "print one object: {\"schema\": 1, \"job\": 12}";
    ++count;
  }
  return made;
}();

constexpr bool is_for_functions(const OptionRow& row) {
  return row.group != "Many tasks:" && row.name != "stdin" && row.name != "tty" &&
         !row.name.starts_with("checkpoint") && row.name != "json" && row.name != "dry-run" &&
         row.name != "explain";
}

constexpr auto function_rows_with(const OptionRow& own) {
  std::array<OptionRow,
             1 + static_cast<std::size_t>(std::count_if(
                     std::begin(run_options_rows), std::end(run_options_rows), is_for_functions))>
      made{};
  *std::copy_if(std::begin(run_options_rows), std::end(run_options_rows), made.begin(),
                is_for_functions) = own;
  return made;
}
constexpr auto call_options_rows = function_rows_with(
    {"result", Kind::value, "FILE",
     "This call:", "write it there: .npy, .json, bytes as they are, else a pickle"});
constexpr auto map_options_rows = function_rows_with(
    {"unordered", Kind::flag, "", "This call:", "print each result when it is there"});

Error wrong(std::string_view text, const std::string& why) {
  return Error{Code::invalid, "'" + std::string(text) + "' " + why};
}

Result<std::uint32_t> parse_retries(std::string_view text) {
  const std::optional<std::uint32_t> number = number_in<std::uint32_t>(text);
  if (!number) return wrong(text, "is no number of retries: write 0, 1, 2, ...");
  return *number;
}

Result<std::vector<std::int32_t>> parse_codes(std::string_view text) {
  std::vector<std::int32_t> codes;
  for (const std::string_view each : split(text, ',')) {
    const std::optional<std::int32_t> code = number_in<std::int32_t>(each);
    if (!code || *code < 1 || *code > 255)
      return wrong(text, "are no exit codes: write 1,137, each from 1 to 255");
    codes.push_back(*code);
  }
  return codes;
}

Result<std::uint64_t> parse_max_failures(std::string_view text) {
  const std::optional<std::uint64_t> number = number_in<std::uint64_t>(text);
  if (!number || *number == 0) return wrong(text, "is no number of failures: write 1, 2, ...");
  return *number;
}

/// What an array's tasks are, and the lines that they get.
Status read_tasks(const ParsedOptions& options, JobRequest& asked, std::string& faulty) {
  std::optional<TaskRange> of_lines;
  if (options.has("each-line")) {
    faulty = "each-line";
    const std::string& file = options.last("each-line");
    const posix::Fd opened(file == "-" ? ::dup(STDIN_FILENO)
                                       : ::open(file.c_str(), O_RDONLY | O_CLOEXEC));
    if (!opened.valid()) return posix::io_error("cannot read " + file);
    const std::optional<std::string> text = posix::read_bytes(opened.get(), most_line_file_bytes);
    if (!text) return posix::io_error("cannot read " + file);
    if (text->size() == most_line_file_bytes)
      return Error{Code::too_large, file + " is longer than " +
                                        format_file_size(most_line_file_bytes) + ": split it"};
    std::string_view rest = *text;
    std::vector<std::string_view> lines;
    while (!rest.empty()) {
      const std::size_t end = std::min(rest.find('\n'), rest.size());
      lines.push_back(rest.substr(0, end));
      rest.remove_prefix(std::min(end + 1, rest.size()));
      if (lines.back().size() > attempt::most_line_bytes || lines.back().find('\0') != text->npos)
        return Error{Code::invalid, "line " + std::to_string(lines.size()) + " of " + file +
                                        " cannot be a word of a command: it is too long, or has a "
                                        "NUL byte"};
    }
    if (lines.empty()) return Error{Code::invalid, file + " has no lines: there is nothing to do"};
    of_lines = TaskRange{TaskId{0}, TaskId{lines.size() - 1}};
    asked.lines = attempt::encode_lines(lines);
    asked.job.has_lines = true;
    asked.job.shape = Array{*of_lines, std::nullopt};
  }
  if (!options.has("array")) return success();
  faulty = "array";
  Result<Array> array = parse_array(options.last("array"), of_lines);
  if (!array.ok()) return array.error();
  if (of_lines && array.value().tasks.last > of_lines->last)
    return Error{Code::invalid,
                 options.last("each-line") + " has " + std::to_string(of_lines->count()) +
                     " lines: --array ends with " + std::to_string(of_lines->last.value)};
  asked.job.shape = std::move(array).value();
  return success();
}

Result<OnLoss> parse_on_loss(std::string_view text) {
  for (const OnLoss way : {OnLoss::wait, OnLoss::retry, OnLoss::fail})
    if (text == enumerator_name(way)) return way;
  return wrong(text, "is none of wait, retry and fail");
}

Result<std::int32_t> parse_priority(std::string_view text) {
  const std::optional<std::int32_t> number = number_in<std::int32_t>(text);
  if (!number) return wrong(text, "is no priority: write a whole number, higher goes first");
  return *number;
}

Result<Dependency> parse_after(std::string_view text) {
  const std::size_t colon = text.find(':');
  const std::optional<std::uint64_t> job = number_in<std::uint64_t>(text.substr(0, colon));
  if (job.value_or(0) == 0 && text.substr(0, colon) != "last")
    return wrong(text, "names no job: write 12, 12:ok, 12:any or 12:fail");
  for (const After how : {After::ok, After::any, After::fail})
    if (colon == text.npos || text.substr(colon + 1) == enumerator_name(how))
      return Dependency{JobId{job.value_or(0)}, how};
  return wrong(text, "ends in none of :ok, :any and :fail");
}

Result<std::string> parse_secret(std::string_view text) {
  if (text.empty() || text.find('=') != text.npos || text.find('\0') != text.npos) {
    return wrong(text, "is no variable's name; its value is taken from the environment here");
  }
  return std::string(text);
}

/// "ckpt" of "./ckpt/".
std::string plain_path(const std::string& text) {
  std::string path = std::filesystem::path(text).lexically_normal();
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

// K takes the caller's value, and nothing when the caller has none: docker's and srun's habit.
void add_variable(JobSpec& spec, const std::string& given) {
  const std::size_t equals = given.find('=');
  if (equals != std::string::npos) {
    spec.env.push_back({given.substr(0, equals), given.substr(equals + 1)});
    return;
  }
  const char* value = std::getenv(given.c_str());
  if (value != nullptr || given.empty()) spec.env.push_back({given, value ? value : ""});
}

Status add_integration(const std::string& name, JobDescription& job) {
  std::vector<std::string> names;
  for (const Integration& row : integrations()) {
    names.emplace_back(row.name);
    if (row.name != name) continue;
    Requirement& asked = job.requirement;
    asked.frameworks.push_back({std::string(row.framework), asked.kind, {}});
    JobSpec own;
    const std::string_view variable = asked.gpus == 0   ? row.without_gpu
                                      : asked.gpu_share ? row.on_shared_gpu
                                                        : "";
    if (!variable.empty()) add_variable(own, std::string(variable));
    job.spec.env.insert(job.spec.env.begin(), own.env.begin(), own.env.end());
    return success();
  }
  return Error{Code::invalid, "--integration '" + name + "' is none of " + in_words(names)};
}

RequirementText requirement_text(const ParsedOptions& options) {
  const auto value = [&](std::string_view name) {
    return options.has(name) ? std::optional<std::string>(options.last(name)) : std::nullopt;
  };
  RequirementText text;
  text.gpus = value("gpus");
  text.gpu = value("gpu");
  text.gpu_memory = value("gpu-memory");
  text.gpu_share = options.has("gpu-share");
  text.gpu_model = value("gpu-model");
  text.compute_capability = value("compute-capability");
  text.cpus = value("cpus");
  text.memory = value("memory");
  text.frameworks = options.all("framework");
  text.environment = value("environment");
  text.on = value("on");
  text.labels = options.all("label");
  return text;
}

/// Of an error about one option's value `faulty` is the option; "": the error's words name it.
Result<JobRequest> read_options(const ParsedOptions& options, std::string& faulty) {
  std::optional<Error> error;
  // Takes every value of an option, the last one in the end.
  const auto each = [&](const char* name, auto parse, auto put) {
    for (const std::string& text : options.all(name)) {
      auto value = parse(text);
      if (!value.ok()) {
        faulty = name;
        error = std::move(value).error();
        return false;
      }
      put(std::move(value).value());
    }
    return true;
  };
  JobRequest asked;
  JobDescription& job = asked.job;
  job.spec.command = options.rest;
  job.spec.name = options.last("name");
  if (options.has("tty")) {
    job.spec.terminal = client::terminal_size(STDIN_FILENO);
    for (const char* name : {"TERM=xterm", "TERM", "COLORTERM", "LANG"})
      add_variable(job.spec, name);
  }
  for (const std::string& given : options.all("env")) add_variable(job.spec, given);
  job.spec.stage = options.all("stage");
  job.spec.outputs = options.all("out");
  if (options.has("no-stage")) job.spec.staging = StagingMode::none;
  job.spec.pass_stdin = options.has("stdin") || options.has("tty");
  if (options.has("checkpoint"))
    job.checkpoint.emplace().folder = plain_path(options.last("checkpoint"));
  if (options.has("checkpoint-every") && !job.checkpoint)
    return Error{Code::invalid, "--checkpoint-every: of what? Add --checkpoint DIR"};
  job.allow_pending = options.has("allow-pending");
  const bool read =
      each("time-limit", parse_duration, [&](auto limit) { job.spec.time_limit = limit; }) &&
      each("checkpoint-every", parse_duration,
           [&](auto every) { job.checkpoint->every = every; }) &&
      each("retries", parse_retries, [&](auto number) { job.retries = number; }) &&
      each("retry-on", parse_codes, [&](auto codes) { job.retry_on = std::move(codes); }) &&
      each("max-failures", parse_max_failures, [&](auto most) { job.max_failures = most; }) &&
      each("on-loss", parse_on_loss, [&](auto way) { job.on_loss = way; }) &&
      each("priority", parse_priority, [&](auto number) { job.priority = number; }) &&
      each("after", parse_after, [&](auto before) { job.after.push_back(before); }) &&
      each("secret", parse_secret, [&](const auto& name) { job.spec.secrets.push_back(name); }) &&
      each("data", client::parse_data, [&](const auto& wish) { asked.data.push_back(wish); });
  if (!read) return std::move(*error);
  std::set<std::string> names;
  for (const client::DataWish& wish : asked.data)
    if (!names.insert(wish.name).second)
      return Error{Code::invalid, "--data: two are named '" + wish.name + "'; write PATH=NAME"};
  if (Status tasks = read_tasks(options, asked, faulty); !tasks.ok()) return tasks.error();
  if (Status nodes = read_gang(options, job, faulty); !nodes.ok()) return nodes.error();
  faulty.clear();
  Result<Requirement> wanted = parse_requirement(requirement_text(options));
  if (!wanted.ok()) return std::move(wanted).error();
  job.requirement = std::move(wanted).value();
  for (const std::string& name : options.all("integration"))
    if (Status added = add_integration(name, job); !added.ok()) return added.error();
  if (Status valid = validate(job.spec); !valid.ok()) return std::move(valid).error();
  asked.options = options;
  return asked;
}

/// Where and how a job runs and is followed is not the job's to say.
bool is_of_job(const OptionRow& row) { return row.group != "This call:"; }

std::string key_of(std::string_view option) {
  std::string key(option);
  std::replace(key.begin(), key.end(), '-', '_');
  return key;
}

/// How to write a value in TOML, by what stands for it in --help.
std::string_view hint_of(const OptionRow& row) {
  if (row.value == "DUR") return "write \"90s\", \"10m\" or \"1h30m\"";
  if (row.value == "SIZE") return "write \"16G\"";
  if (row.value == "V") return "write \"8.9\"";
  if (row.value == "RANGE") return "write \"0-999\" or \"0-999%64\"";
  if (row.value == "CODES") return "write \"1,137\"";
  if (row.value == "WAY") return "write \"wait\", \"retry\" or \"fail\"";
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
        table.refuse("env", Code::invalid, "env: '" + name + "' cannot be a name: it contains '='");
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

void read_key(probe::TomlTable& table, const OptionRow& row, ParsedOptions& options) {
  const std::string key = key_of(row.name);
  std::vector<std::string> values;
  if (row.kind == Kind::flag) {
    if (table.boolean(key).value_or(false)) options.values.try_emplace(std::string(row.name));
    return;
  }
  if (row.name == "env") {
    values = read_env(table);
  } else if (row.kind == Kind::list) {
    values = table.strings(key, "write [\"...\"], also for one").value_or(values);
  } else if (row.value == "N" || (row.name == "nodes" && table.holds_integer(key))) {
    if (const auto number = table.integer(key)) values = {std::to_string(*number)};
  } else if (auto text = table.string(key, hint_of(row))) {
    values = {std::move(*text)};
  }
  if (!values.empty()) options.values.emplace(row.name, std::move(values));
}

/// Puts the options of `more` behind those of `options`, where they count for more.
void add(const ParsedOptions& more, ParsedOptions& options) {
  for (const auto& [name, values] : more.values) {
    std::vector<std::string>& all = options.values[name];
    all.insert(all.end(), values.begin(), values.end());
  }
}

}  // namespace

constinit const std::span<const OptionRow> run_options = run_options_rows;
constinit const std::span<const OptionRow> submit_options = submit_options_rows;
constinit const std::span<const OptionRow> call_options = call_options_rows;
constinit const std::span<const OptionRow> map_options = map_options_rows;

Result<JobRequest> read_job(const ParsedOptions& options) {
  std::string faulty;
  Result<JobRequest> asked = read_options(options, faulty);
  const std::string option = "--" + faulty;
  if (asked.ok() || faulty.empty() || asked.error().message.starts_with(option)) return asked;
  return Error{asked.error().code, option + ": " + asked.error().message};
}

Result<ParsedOptions> parse_job_file(std::string_view text, const std::string& file_name) {
  Result<probe::TomlTable> parsed = probe::TomlTable::parse(text, file_name);
  if (!parsed.ok()) return parsed.error();
  probe::TomlTable& table = parsed.value();
  ParsedOptions job;
  job.rest = table
                 .strings("command",
                          "write a list of words, [\"python\", \"train.py\"], or for a shell "
                          "[\"sh\", \"-c\", \"...\"]")
                 .value_or(std::vector<std::string>());
  for (const OptionRow& row : run_options)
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

Result<JobRequest> read_job_request(const std::string& command, std::span<const OptionRow> table,
                                    const ParsedOptions& given) {
  const auto usage = [&](const std::string& what) {
    return Error{Code::invalid, command + ": " + what + " (gpl " + command + " --help)"};
  };
  const auto dashes = std::find(given.rest.begin(), given.rest.end(), "--");
  const std::vector<std::string> words(given.rest.begin(), dashes);
  ParsedOptions options;
  if (!words.empty() && words.front().ends_with(".toml")) {
    Result<ParsedOptions> more = parse_options(table, words);
    if (!more.ok()) return Error{more.error().code, command + ": " + more.error().message};
    if (more.value().has("help")) return usage("--help goes in front of the job file");
    const std::vector<std::string>& files = more.value().rest;
    if (files.size() > 1) return usage("one job file, please: " + shell_words(files));
    Result<std::string> text = probe::read_toml_file(files.front());
    if (!text.ok()) return std::move(text).error();
    Result<ParsedOptions> job = parse_job_file(text.value(), files.front());
    if (!job.ok()) return job.error();
    if (dashes != given.rest.end())
      return usage("either a job file or a command after --, not both");
    options = std::move(job).value();
    add(given, options);
    add(more.value(), options);
  } else if (!words.empty()) {
    return usage("a command goes after --: gpl " + command + " -- " + shell_words(words));
  } else if (given.rest.size() < 2) {
    return usage("no command; write it after --: gpl " + command + " -- python train.py");
  } else {
    options = given;
    options.rest.erase(options.rest.begin());
  }
  Result<JobRequest> asked = read_job(options);
  return asked.ok() ? std::move(asked) : usage(asked.error().message);
}

std::string needing_cluster(const JobRequest& asked) {
  if (asked.job.retries > 0) return "--retries";
  for (const char* option : {"nodes", "array", "each-line", "max-failures", "on-loss", "priority",
                             "after", "allow-pending", "checkpoint", "output-dir"})
    if (asked.options.has(option)) return std::string("--") + option;
  const bool of_jobs = std::any_of(asked.data.begin(), asked.data.end(),
                                   [](const client::DataWish& wish) { return !wish.job.empty(); });
  return of_jobs ? "--data of a job" : "";
}

void forward_variables(JobSpec& spec, const probe::Configuration& configuration) {
  std::vector<EnvironmentVariable> forwarded;
  for (char** entry = ::environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view variable(*entry);
    const std::size_t equals = variable.find('=');
    if (equals == 0 || equals == variable.npos) continue;
    const std::string_view name = variable.substr(0, equals);
    if (is_of_other_launcher(name)) continue;
    const auto takes = [&](const std::string& glob) { return probe::matches(glob, name); };
    if (std::any_of(configuration.forward_env.begin(), configuration.forward_env.end(), takes)) {
      forwarded.push_back({std::string(name), std::string(variable.substr(equals + 1))});
    }
  }
  spec.env.insert(spec.env.begin(), forwarded.begin(), forwarded.end());
}

Result<client::SubmissionRequest> submission_of(const JobRequest& asked,
                                                const probe::Folders& folders,
                                                const std::string& here) {
  client::SubmissionRequest request;
  for (const std::string& name : asked.job.spec.secrets) {
    const char* value = std::getenv(name.c_str());
    if (value == nullptr) {
      return Error{Code::invalid, "--secret " + name +
                                      ": there is no such variable here; its value is taken from "
                                      "this environment"};
    }
    request.secrets.push_back({name, value});
  }
  request.job = asked.job;
  request.job.spec.folder = here;
  request.data = asked.data;
  request.lines = asked.lines;
  request.source = here;
  request.cache_folder = folders.state + "/stat-cache";
  if (!asked.options.has("no-git")) request.git_folder = folders.state + "/git";
  return request;
}

Result<Surroundings> look_around() {
  Result<probe::Folders> folders = own_folders();
  if (!folders.ok()) return std::move(folders).error();
  Result<probe::Configuration> configuration = own_configuration(folders.value());
  if (!configuration.ok()) return std::move(configuration).error();
  Result<std::string> here = current_folder();
  if (!here.ok()) return std::move(here).error();
  return Surroundings{std::move(folders).value(), std::move(configuration).value(),
                      std::move(here).value()};
}

Result<client::SubmissionRequest> function_request(const ParsedOptions& options,
                                                   const Surroundings& around, bool has_cluster) {
  ParsedOptions own = options;
  if (own.has("no-stage")) own.values.erase("stage");
  const Result<JobRequest> asked = read_job(own);
  if (!asked.ok()) return asked.error();
  if (const std::string option = needing_cluster(asked.value()); !has_cluster && !option.empty())
    return Error{Code::invalid,
                 option + " needs a cluster: gpl worker --detach makes this machine one"};
  Result<client::SubmissionRequest> request =
      submission_of(asked.value(), around.folders, around.here);
  if (request.ok()) forward_variables(request.value().job.spec, around.configuration);
  return request;
}

}  // namespace gpl::cmd
