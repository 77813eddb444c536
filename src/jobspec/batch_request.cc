#include "jobspec/batch_request.h"

#include <algorithm>
#include <utility>

#include "gpl/cli/session.h"
#include "gpl/cli/user_files.h"
#include "gpl/client/voice.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/jobspec/env_file.h"
#include "gpl/jobspec/input_warnings.h"
#include "gpl/jobspec/project_defaults.h"
#include "gpl/slurm/submit/batch_translation.h"
#include "gpl/slurm/syntax/batch_directives.h"

namespace gpl::jobspec {
namespace {

bool is_option_in(std::span<const cli::OptionRow> table, std::string_view word) {
  return word.starts_with("--") &&
         std::ranges::count(table, word.substr(2, word.find('=') - 2), &cli::OptionRow::name) > 0;
}

bool reads_arguments(std::string_view script) {
  return std::ranges::any_of(
      split("$1 ${1 $@ ${@ $* getopts argv argparse", ' '),
      [&](std::string_view sign) { return script.find(sign) != script.npos; });
}

void apply_signal(StopOptions stop, JobSpec& spec) {
  if (stop.signal == 0) return;
  if (*spec.stop) {
    stop.grace = (*spec.stop)->grace;
    stop.stall_limit = (*spec.stop)->stall_limit;
  }
  spec.stop = Boxed<StopOptions>(stop);
}

/// `flags.rest` is the script's name and arguments.
Result<JobRequest> request_for_script(std::span<const cli::OptionRow> table,
                                      const cli::ParsedOptions& flags, const std::string& text) {
  const std::string& file = flags.rest.front();
  const Result<std::string> here = cli::current_folder();
  if (!here.ok()) return here.error();
  Result<slurm::BatchOptions> translated =
      slurm::translate_batch_script(text, file, flags, here.value());
  if (!translated.ok()) return translated.error();
  auto& [options, batch, notes, hosts, requeues, is_exclusive, stop, min_nodes, inherits] =
      translated.value();
  options.rest = flags.rest;
  // The translation depends on these, so only the script and the flags can set them.
  options.values["no-default"].emplace_back(
      "array,each-line,each-file,grid,grid-file,nodes,no-stage,tty");
  const Result<ProjectDefaults> defaults = ProjectDefaults::select(table, options);
  if (!defaults.ok()) return defaults.error();
  Result<JobRequest> asked = defaults.value().read_job_with(options);
  if (!asked.ok()) return Error{Code::invalid, file + ": " + asked.error().message};
  if (Status applied = slurm::apply_scheduling(translated.value(), asked.value().job);
      !applied.ok())
    return applied.error();
  if (!flags.has("signal")) apply_signal(stop, asked.value().job.spec);
  record_origins(asked.value(), options, flags, file);
  asked.value().job.spec.batch = Boxed<BatchScript>(std::move(batch));
  if (Status valid = validate(asked.value().job.spec); !valid.ok()) return valid.error();
  if (Status permitted = check_request_kind(asked.value().job); !permitted.ok())
    return permitted.error();
  asked.value().attachments[std::string(attempt::script_path)] = text;
  if (!inherits) asked.value().job.spec.caller->emplace();
  for (const std::string& note : notes) client::Voice(options.has("quiet")).say(note);
  if (min_nodes > 0)
    asked.value().with_nodes = [table, flags, text, least = min_nodes](std::uint32_t nodes) {
      cli::ParsedOptions wider = flags;
      wider.values["nodes"] = {std::to_string(std::max(nodes, least))};
      wider.values["quiet"] = {};
      return request_for_script(table, wider, text);
    };
  return asked;
}

}  // namespace

bool is_batch_script(const std::string& path) {
  if (path.ends_with(".sbatch") || path.ends_with(".slurm")) return true;
  const Result<std::string> head = decode_text(cli::read_file_head(path));
  return head.ok() && slurm::has_batch_directives(head.value());
}

Result<std::string> read_batch_script(const std::string& path) {
  constexpr std::size_t max_script_bytes = std::size_t{4} << 20U;  // Slurm's default
  Result<std::string> text = cli::read_text_file(path, max_script_bytes);
  if (!text.ok()) return Error{Code::invalid, text.error().message};
  if (is_blank_line(text.value())) return Error{Code::invalid, path + " is empty"};
  if (text.value().find('\0') != std::string::npos)
    return Error{Code::invalid, path + " contains a NUL byte, so it is not a script"};
  return text;
}

Result<JobRequest> read_batch_request(std::span<const cli::OptionRow> table,
                                      const cli::ParsedOptions& given) {
  const std::string& file = given.rest.front();
  Result<std::string> text = read_batch_script(file);
  if (!text.ok()) return text.error();
  // sbatch passes all later arguments to the script, but a job file may be followed by options.
  cli::ParsedOptions flags = given;
  std::vector<std::string> arguments(given.rest.begin() + 1, given.rest.end());
  const bool has_more_flags = !arguments.empty() && is_option_in(table, arguments.front());
  const std::string advice = "To pass options to the script, put them after --";
  if (has_more_flags) {
    Result<cli::ParsedOptions> more =
        cli::parse_options(table, arguments, cli::OptionPlace::before_words);
    if (!more.ok()) return Error{more.error().code, more.error().message + ". " + advice};
    flags.add(more.value());
    arguments = std::move(more.value().rest);
  }
  if (!arguments.empty() && arguments.front() == "--") arguments.erase(arguments.begin());
  if (Status read = inline_env_files(flags); !read.ok()) return read.error();
  if (has_more_flags && reads_arguments(text.value()))
    warn_once(given.rest[1] + " is read as an option of gpl. " + advice);
  flags.rest = {file};
  flags.rest.insert(flags.rest.end(), arguments.begin(), arguments.end());
  return request_for_script(table, flags, text.value());
}

Result<JobRequest> read_in_place_request(const slurm::InPlaceJob& job, std::string& faulty) {
  Result<slurm::BatchOptions> translated = slurm::translate_in_place(job, faulty);
  if (!translated.ok()) return translated.error();
  slurm::BatchOptions& script = translated.value();
  script.options.rest = job.command;
  script.options.values["quiet"] = {};
  Result<JobRequest> asked = read_job(script.options);
  if (!asked.ok()) return asked;
  if (Status applied = slurm::apply_scheduling(script, asked.value().job); !applied.ok())
    return applied.error();
  asked.value().job.spec.batch = Boxed<BatchScript>(std::move(script.batch));
  asked.value().job.spec.caller->emplace();  // It has `environment_secret` instead.
  apply_signal(script.stop, asked.value().job.spec);
  asked.value().attachments[std::string(attempt::script_path)] = job.script;
  asked.value().warnings = std::move(script.notes);
  if (script.min_nodes > 0)
    asked.value().with_nodes = [job](std::uint32_t nodes) {
      slurm::InPlaceJob wider = job;
      wider.options.push_back({"nodes", std::to_string(nodes)});
      wider.flags.values.erase("stdin");
      std::string ignored;
      return read_in_place_request(wider, ignored);
    };
  return asked;
}

}  // namespace gpl::jobspec
