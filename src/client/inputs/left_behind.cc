#include "gpl/client/left_behind.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <format>

#include "gpl/client/caller_state.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_log.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/python_hints.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"

namespace gpl::client {
namespace {

bool names_ended_attempt(std::string_view words, const std::string& source) {
  return std::ranges::any_of(split(words, '\n'), [&](std::string_view line) {
    const std::size_t path = line.find('/');
    return line.contains(posix::errno_text(ENOTDIR)) && path != std::string_view::npos &&
           !path_at_home(
                std::string(line.substr(path, line.find_first_of("'\":", path) - path)) + "/.",
                source)
                .empty();
  });
}

/// Whether only --data can send the path, because a line in .gplignore cannot.
bool needs_data_option(const std::string& source, const std::string& path) {
  std::error_code missing;
  if (is_home_or_root(source) || std::filesystem::is_symlink(source + "/" + path, missing))
    return true;
  DeliveredFiles delivered;
  for (std::string_view at = path; !at.empty(); at = ancestor_of(at, 1))
    if (delivered.is_task_directory(source + "/" + std::string(at))) return true;
  return false;
}

/// `path` is relative to `source`, and may climb. It may end in *.SUFFIX.
Status record_answer(const std::string& source, const std::string& path, bool sends) {
  const auto [level, rest] = split_level(path);
  const std::string file = std::string(ancestor_of(source, level)) + "/.gplignore";
  std::string pattern = sends ? "!/" : "/";
  for (const char c : rest)
    pattern += std::string_view("*?[\\ ").contains(c) ? std::string{'\\', c} : std::string{c};
  if (base_name(path).starts_with("*.")) pattern.erase(pattern.rfind('/') + 1, 1);
  const std::string old = posix::read_file_at(AT_FDCWD, file, std::size_t{64} << 20U).value_or("");
  std::string lines = (old.empty() || old.ends_with('\n') ? "" : "\n") + pattern + "\n";
  if (std::error_code gone; sends && std::filesystem::is_directory(source + "/" + path, gone))
    lines += pattern + "/**\n";
  const posix::Fd rules(
      ::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0666));
  return rules.valid() ? posix::write_all(rules.get(), lines)
                       : posix::io_error("cannot write " + file);
}

}  // namespace

void offer_to_start_again(const Outcome& outcome, const std::string& source, const Voice& voice) {
  const auto* exited = std::get_if<Exited>(&outcome);
  if (exited == nullptr || exited->withheld->empty()) return;
  // The worker has chosen this text.
  const std::string& path = *exited->withheld;
  const std::string stored = stored_path(path);
  std::error_code missing;
  const std::string place(ancestor_of(path, base_name(path).starts_with("*.") ? 1 : 0));
  if (!lies_in_a_folder(stored) || path.contains('\n') ||
      !exists(std::filesystem::symlink_status(source + "/" + place, missing)) ||
      split_level(stored).level > find_project_levels(source))
    return;
  const std::string answer =
      voice.prompt(std::format("send '{}' to jobs, hide it from them, or quit? [s/h/Q]", path))
          .value_or("q");
  const bool sends = has_word("s send y yes", answer);
  if (!sends && !has_word("h hide", answer)) return;
  const bool is_once = sends && needs_data_option(source, place);
  if (const Status recorded = is_once ? success() : record_answer(source, path, sends);
      !recorded.ok())
    return voice.complain(recorded.error().message);
  voice.say(is_once ? "starting again. Next time, pass --data " + shell_words({place})
                    : "recorded that in .gplignore. Starting again");
  std::vector<std::string> words = posix::process_arguments(::getpid()).value_or({});
  const auto command = std::ranges::find(words, "run");
  if (command == words.end()) return;
  if (is_once) words.insert(command + 1, "--data=./" + place);
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::execv(posix::own_program().c_str(), arguments.data());
}

void say_left_behind(Session& session, JobId id, const Voice& voice) {
  constexpr std::size_t tail_bytes = 4096;
  if (voice.is_quiet() || !session.connected()) return;
  const auto jobs = list_jobs(session, ask_about(id).queries, true);
  if (!jobs.ok() || jobs.value().empty()) return;
  const wire::JobSummary& job = jobs.value().front();
  if (job.failed == 0 || !job.description) return;
  const JobSpec& spec = job.description->spec;
  const auto* exited = job.outcome ? std::get_if<Exited>(&*job.outcome) : nullptr;
  if ((job.outcome && std::holds_alternative<Lost>(*job.outcome)) ||
      (exited != nullptr && !exited->withheld->empty()))
    return;
  if (const std::string withheld = format_withheld(spec); !withheld.empty())
    voice.say("the job did not get " + withheld);
  if (std::error_code gone; spec.folder != std::filesystem::current_path(gone)) return;
  std::optional<TaskRange> task;
  if (!job.failed_tasks.empty())
    task = {job.failed_tasks.front().first, job.failed_tasks.front().first};
  const auto* not_begun = job.outcome ? std::get_if<FailedToStart>(&*job.outcome) : nullptr;
  const std::string words =
      not_begun != nullptr ? not_begun->message : last_output(session, id, task, tail_bytes);
  if (const std::string hint = python_failure_hint(words, spec); !hint.empty())
    voice.say(hint);
  else if (names_ended_attempt(words, spec.folder))
    voice.say(
        "the job used the directory of an earlier job, whose path a program has stored. Remove "
        "that path from the program's files, and pass --same-path to give every job the project's "
        "path");
}

}  // namespace gpl::client
