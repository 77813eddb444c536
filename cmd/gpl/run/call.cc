// gpl call and gpl map: a Python function from the shell.
#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>

#include "commands.h"
#include "gpl/bridge/python_origins.h"
#include "gpl/cli/user_files.h"
#include "gpl/client/call_values.h"
#include "gpl/client/function_calls.h"
#include "gpl/client/prepared_calls.h"
#include "gpl/client/python_hints.h"
#include "gpl/core/out_of_memory.h"
#include "gpl/core/user_text.h"
#include "gpl/jobspec/dry_run.h"
#include "gpl/jobspec/env_file.h"
#include "gpl/jobspec/input_warnings.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/jobspec/json_input.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signals.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

using client::FunctionCalls;

constexpr const char* call_help_head =
    R"(Call a Python function as a job and print its result as JSON.

  gpl call stats.py:mean values.csv
  gpl call --integration pytorch --gpu cuda train.py:fit lr=0.1 'layers=[64,64]'
  gpl call --result a.npy numpy:eye 3

Usage: gpl call [OPTIONS] FILE.py:FUNC [[NAME=]ARG...]
       gpl call [OPTIONS] MODULE:FUNC [[NAME=]ARG...]

Each ARG is JSON, True, False or None. Other text is a string, but broken JSON
is refused. Anything the function prints goes to stderr. The exit code is 1 if
it raises an exception. Options must come before the function.
)";

constexpr const char* map_help_head =
    R"(Call a Python function once per line of standard input, in parallel.

  gpl map score.py:score < inputs.jsonl > results.jsonl
  ls *.wav | gpl map --unordered audio.py:length

Usage: gpl map [OPTIONS] FILE.py:FUNC
       gpl map [OPTIONS] MODULE:FUNC

Each line is JSON or plain text, and broken JSON is refused before any call. Blank
lines are skipped. Results are printed as JSON, one per line, in input order. A
failed call prints null, is reported on stderr, and makes the exit code 1.
--time-limit and --retries apply to each call, and each running call gets the
requested GPUs, CPUs and memory.
)";

std::string call_fault(const ParsedOptions& options) {
  if (options.rest.empty()) return "missing function: expected FILE.py:FUNC or MODULE:FUNC";
  const std::string& target = options.rest.front();
  const std::size_t colon = target.rfind(':');
  if (colon == 0 || colon == target.npos || colon + 1 == target.size())
    return "invalid function " + in_quotes(target) + ": expected FILE.py:FUNC or MODULE:FUNC";
  const std::string place = target.substr(0, colon);
  return place.ends_with(".py") && ::access(place.c_str(), R_OK) != 0
             ? place + ": " + posix::errno_text(errno)
             : "";
}

std::string map_fault(const ParsedOptions& options) {
  return options.rest.size() > 1
             ? "unexpected argument " + in_quotes(options.rest[1]) +
                   ". Pass the function's arguments on standard input, one per line"
             : call_fault(options);
}

/// Its file goes along whatever the rules say. Returns the target as the job finds it.
std::string take_target(ParsedOptions& options, const std::string& here) {
  const std::string& target = options.rest.front();
  const std::size_t colon = target.rfind(':');
  const std::filesystem::path file = target.substr(0, colon);
  if (file.extension() != ".py" || options.has("no-stage")) return target;
  const std::string inside = (here / file).lexically_normal().lexically_relative(here);
  // An interpreter that has imported from one folder is not for a file of another.
  options.values["env"].push_back("GPL_CALLER=" + inside);
  const bool is_outside = inside.starts_with("../");
  options.values[is_outside ? "data" : "stage"].push_back(inside);
  return (is_outside ? file.filename().string() : inside) + target.substr(colon);
}

/// To its end, or to that of who listens. Returns the signal that has cancelled it, or 0.
Result<int> stay_with(client::Session& session, client::CallValues& values, FunctionCalls& calls,
                      const int& print_failed) {
  calls.set_awaited(true);
  if (Status submitted = calls.submit(session, values); !submitted.ok()) return submitted.error();
  for (int by = 0;;) {
    bool leaves = false;
    {
      posix::Timer patience;
      const auto stop = [&](int number) {
        patience = session.loop().after(seconds(3), [&] { leaves = true; });
        leaves = std::exchange(by, number) != 0;
        calls.cancel();
      };
      const Result<posix::Signals> signals =
          posix::Signals::create(session.loop(), {SIGINT, SIGTERM, SIGHUP}, stop);
      if (!signals.ok()) return signals.error();
      const Status waited = session.run_until([&] {
        if (print_failed != 0 && by == 0) stop(SIGPIPE);
        return calls.is_due() || leaves;
      });
      if (!waited.ok()) return waited.error();
    }
    if (leaves && !calls.is_due()) calls.withdraw();
    if (by != 0) return by;
    const Result<bool> is_over = calls.go_on();
    if (!is_over.ok()) return is_over.error();
    if (is_over.value()) return 0;
  }
}

int show_call_plan(const Call& call, client::Session& session,
                   const jobspec::Surroundings& around) {
  Result<jobspec::JobRequest> asked = jobspec::read_function_job(call.options);
  if (!asked.ok()) return complain_of(asked.error(), exit_failed);
  asked.value().job.spec.calls.emplace();
  const Result<std::string> text =
      jobspec::dry_run_text(session, jobspec::call_options, asked.value(), around, call.voice);
  return text.ok() ? print(text.value()) : complain_of(text.error(), exit_failed);
}

/// The exit code for what gpl or a signal did to it; 0: each call has had its answer.
int make_calls(Call& call, const char* form, std::vector<std::string> arguments,
               FunctionCalls::Told told, const int& print_failed) {
  ::signal(SIGPIPE, SIG_IGN);
  const Result<jobspec::Surroundings> around = jobspec::look_around();
  if (!around.ok()) return complain_of(around.error(), exit_failed);
  const auto& [folders, configuration, here] = around.value();
  client::ClusterChoice choice = cluster_choice(call.options, client::QueueUse::attached);
  choice.is_plain = true;
  const auto session = client::find_cluster(choice, folders, call.voice);
  if (!session.ok()) return complain_of(session.error(), exit_failed);
  Json header = {{"target", take_target(call.options, here)},
                 {"arguments", form},
                 {"result", call.options.last("result")},
                 {"folder", here}};
  constexpr std::size_t most_listed = 200;
  call.options.rest.resize(std::min<std::size_t>(call.options.rest.size(), 20));
  for (std::string& word : call.options.rest) word.resize(std::min(word.size(), most_listed));
  if (call.options.has("dry-run")) return show_call_plan(call, *session.value(), around.value());
  Result<client::SubmissionRequest> request =
      jobspec::function_request(call.options, around.value());
  if (!request.ok()) return complain_of(request.error(), exit_failed);
  JobSpec spec = request.value().job.spec;
  spec.calls.emplace();
  std::string hint;
  told.answer = [&, answer = told.answer](std::size_t number, FunctionCalls::Answer kind,
                                          std::string_view data) {
    answer(number, kind, data);
    if (kind != FunctionCalls::Answer::raised || !hint.empty()) return;
    hint = client::python_failure_hint(data, spec);
    if (!hint.empty()) call.voice.say(hint);
  };
  told.of_waiting = [] { return true; };
  const auto job =
      client::PreparedCalls(*session.value(), call.voice).prepare("", [&] { return request; });
  if (!job.ok()) return complain_of(job.error(), exit_failed);
  client::CallValues values(*session.value(), std::nullopt, call.voice);
  bridge::add_python_origins(header, *job.value());
  client::CallList list{to_text(header), "", std::move(arguments)};
  list.is_alone = true;
  FunctionCalls calls(*job.value(), std::move(list), std::move(told), call.voice);
  const Result<int> by = stay_with(*session.value(), values, calls, print_failed);
  if (!by.ok()) return complain_of(by.error(), exit_failed);
  return by.value() != 0 ? 128 + by.value() : calls.exit_status();
}

void to_stderr(std::string_view bytes) { (void)posix::write_all(STDERR_FILENO, bytes); }
std::string_view traceback_in(std::string_view raised) {
  return raised.substr(0, raised.find('\0'));
}

int write_result(const std::string& path, std::string_view bytes) {
  const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666));
  if (file.valid() && posix::write_all(file.get(), bytes).ok()) return 0;
  return complain_of(posix::io_error("cannot write the result to " + path), exit_failed);
}

/// Returns why an ARG is refused, or "".
std::string argument_fault(std::string_view word) {
  const std::size_t equals = word.find('=');
  const bool is_named = equals != word.npos && is_variable_name(word.substr(0, equals));
  const std::string name(word.substr(0, is_named ? equals + 1 : 0));
  word.remove_prefix(name.size());
  if (!jobspec::is_broken_json(word)) return "";
  const std::string quoted = Json(word).dump(-1, ' ', false, Json::error_handler_t::replace);
  return in_quotes(word) +
         " is not valid JSON, which needs double quotes, true, false and null. To pass a string, " +
         (word.size() > 80 ? "write it as a JSON string"
                           : "write " + printable(shell_words({name + quoted})));
}

int call_function(Call& call) {
  const std::string file = call.options.last("result");
  const std::string folder = (std::filesystem::path(".") / file).parent_path();
  if (!file.empty() && ::access(file.c_str(), W_OK) != 0 && ::access(folder.c_str(), W_OK) != 0)
    return usage_error("call", "--result " + file + ": " + posix::errno_text(errno));
  std::string words;
  for (std::size_t i = 1; i < call.options.rest.size(); ++i) {
    if (const std::string fault = argument_fault(call.options.rest[i]); !fault.empty())
      return usage_error("call", fault);
    words.append(call.options.rest[i]).push_back('\0');
  }
  int code = 0;
  const auto answer = [&](std::size_t, FunctionCalls::Answer kind, std::string_view data) {
    if (kind == FunctionCalls::Answer::lost) return complain(data);
    if (kind == FunctionCalls::Answer::raised) to_stderr(traceback_in(data));
    if (kind == FunctionCalls::Answer::raised)
      report_failure({Code::io, std::string(traceback_in(data))});
    else if (file.empty() && wants_json())
      return report("result", data);
    code = kind == FunctionCalls::Answer::raised ? 1
           : file.empty()                        ? print(data, exit_failed)
                                                 : write_result(file, data);
  };
  const int ended = make_calls(call, "words", {words}, {answer, to_stderr}, 0);
  return ended != 0 ? ended : code;
}

/// Prints the results of a map, and how far it is.
class MapOutput {
 public:
  /// `line_numbers` has the input line of each call.
  MapOutput(const Call& call, std::vector<std::size_t> line_numbers)
      : line_numbers_(std::move(line_numbers)),
        count_(line_numbers_.size()),
        ordered_(!call.options.has("unordered")),
        shows_(call.voice.shows_progress() && ::isatty(STDOUT_FILENO) == 0) {}

  void answer(std::size_t line, FunctionCalls::Answer kind, std::string_view data) {
    if (kind != FunctionCalls::Answer::value) {
      say_failure(line, kind, data);
      data = ordered_ ? "null\n" : "";
    }
    early_.emplace(ordered_ ? line : next_, data);
    for (; early_.contains(next_); early_.erase(next_++))
      if (print_failed == 0)
        print_failed =
            wants_json() ? report_item(early_[next_]) : print(early_[next_], exit_failed);
    if (!shows_ || posix::awake_clock() < show_at_) return;
    show_at_ = posix::awake_clock() + milliseconds(200);
    const std::size_t done = next_ + early_.size();
    line_.show(client::progress_bar(static_cast<double>(done) / static_cast<double>(count_)) + " " +
               std::to_string(done) + "/" + std::to_string(count_) +
               (failed > 0 ? "  " + std::to_string(failed) + " failed" : ""));
  }
  void printed(std::string_view bytes) {
    line_.clear();
    to_stderr(bytes);
  }

  std::size_t failed = 0;
  int print_failed = 0;

 private:
  /// The first with its whole traceback.
  void say_failure(std::size_t line, FunctionCalls::Answer kind, std::string_view data) {
    printed(++failed == 1 && kind == FunctionCalls::Answer::raised ? traceback_in(data) : "");
    const std::string_view text = trimmed(traceback_in(data));
    complain("line " + std::to_string(line_numbers_[line]) + ": " +
             std::string(text.substr(text.rfind('\n') + 1)));
  }

  std::vector<std::size_t> line_numbers_;
  std::size_t count_;
  bool ordered_;
  bool shows_;
  std::size_t next_ = 0;
  std::map<std::size_t, std::string> early_;
  Instant show_at_ = posix::awake_clock() + seconds(1);
  client::ProgressLine line_;
};

struct MapInput {
  std::vector<std::string> lines;
  std::vector<std::size_t> line_numbers;  ///< from 1
};

Result<MapInput> read_map_input(const Call& call) {
  constexpr std::size_t max_input_bytes = std::size_t{1} << 30U;
  const Result<std::string> text = cli::read_text_file("-", max_input_bytes);
  if (!text.ok() && text.error().code == Code::too_large)
    return Error{Code::invalid, "the input must be smaller than 1 GiB. Split it into several runs"};
  if (!text.ok()) return text.error();
  if (Status few = jobspec::check_line_count("the input", text.value()); !few.ok())
    return few.error();
  MapInput input;
  std::vector<std::size_t> blank;
  std::vector<std::size_t> broken;
  const bool has_records =
      text.value().starts_with('{') || text.value().find("\n{") != std::string::npos;
  std::size_t number = 0;
  for (const std::string_view line : split_lines(text.value())) {
    (is_blank_line(line) ? blank : input.line_numbers).push_back(++number);
    if (!is_blank_line(line)) input.lines.emplace_back(line);
    const bool is_markup =
        line.starts_with("```") || line.starts_with("//") || line.starts_with('#');
    if (jobspec::is_broken_json(line) || (has_records && is_markup)) broken.push_back(number);
  }
  if (!broken.empty())
    return Error{Code::invalid, "invalid JSON in " + cli::format_line_numbers(broken) +
                                    ". To pass such a line as text, write it as a JSON string. "
                                    "'jq -R .' does that for every line"};
  if (!blank.empty())
    call.voice.complain("warning: skipped " + counted(blank.size(), "blank line") + " (" +
                        cli::format_line_numbers(blank) + ")");
  return input;
}

int map_function(Call& call) {
  if (call.options.has("dry-run")) return make_calls(call, "line", {}, {}, 0);
  Result<MapInput> input = unless_out_of_memory([&] { return read_map_input(call); });
  if (!input.ok() && input.error().code == Code::invalid)
    return usage_error("map", input.error().message);
  if (!input.ok()) return complain_of(input.error(), exit_failed);
  report_list("results");
  if (input.value().lines.empty()) return 0;
  MapOutput output(call, std::move(input.value().line_numbers));
  const int ended = make_calls(call, "line", std::move(input.value().lines),
                               {[&](auto... told) { output.answer(told...); },
                                [&](std::string_view bytes) { output.printed(bytes); }},
                               output.print_failed);
  if (output.print_failed != 0) return output.print_failed;
  const bool was_stopped = ended == exit_failed || ended == 128 + SIGINT || ended == 128 + SIGTERM;
  return output.failed > 0 && !was_stopped ? 1 : ended;
}

}  // namespace

const Command call_command = {.name = "call",
                              .summary = "call a Python function and print its result",
                              .run = call_function,
                              .options = jobspec::call_options,
                              .help = call_help_head,
                              .takes = Takes::function,
                              .place = OptionPlace::before_words,
                              .fault = call_fault};

const Command map_command = {.name = "map",
                             .summary = "call a Python function for each line of standard input",
                             .run = map_function,
                             .options = jobspec::map_options,
                             .help = map_help_head,
                             .takes = Takes::function,
                             .fault = map_fault};

}  // namespace gpl::cmd
