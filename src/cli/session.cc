#include "gpl/cli/session.h"

#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/client/submission.h"
#include "gpl/config/folders.h"
#include "gpl/config/project_file.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/views/json.h"

namespace gpl::cli {

Result<config::Folders> own_folders() {
  Result<config::Folders> folders = config::user_folders();
  if (folders.ok() && folders.value().was_renamed) {
    const std::string& state = folders.value().state;
    complain(
        "this machine's host name or /etc/machine-id has changed. gpl keeps using the state "
        "directory " +
        state);
    (void)config::use_state_folder(state);  // else it is said again
  }
  return folders;
}

Result<config::Configuration> own_configuration(const config::Folders& folders) {
  return config::read_configuration(folders.configuration + "/gpl.toml");
}

client::ClusterChoice cluster_choice(const ParsedOptions& options, client::QueueUse queue) {
  client::ClusterChoice choice{options.has("local"), options.last("peers")};
  choice.queue = queue;
  const char* from_environment = std::getenv("GPL_PEERS");
  if (choice.peers.empty() && from_environment != nullptr) choice.peers = from_environment;
  choice.uses_project = std::ranges::none_of(
      config::disabled_defaults(options.all("no-default")),
      [](const std::string& name) { return name == "peers" || name == "all"; });
  return choice;
}

Result<std::unique_ptr<client::Session>> open_session(const ParsedOptions& options,
                                                      const client::Voice& voice,
                                                      client::QueueUse queue, bool prefers_here) {
  Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return std::move(folders).error();
  client::ClusterChoice choice = cluster_choice(options, queue);
  choice.prefers_here = prefers_here;
  return client::need_cluster(choice, folders.value(), voice);
}

/// Without `checks_day`, February 30 is a day in March.
static std::optional<Instant> parse_local_time(const std::string& text, bool checks_day) {
  for (const char* form : {"%F", "%F %R", "%F %T", "%FT%R", "%FT%T", "%R", "%T"}) {
    std::tm time{};
    const std::time_t now = posix::wall_clock().since_epoch_ms / 1000;
    ::localtime_r(&now, &time);
    time.tm_hour = time.tm_min = time.tm_sec = 0;
    time.tm_isdst = -1;
    if (const char* end = ::strptime(text.c_str(), form, &time); end == nullptr || *end != '\0')
      continue;
    const int day = time.tm_mday;
    const Instant at{std::mktime(&time) * 1000};
    if (!checks_day || time.tm_mday == day) return at;
  }
  return std::nullopt;
}

Result<Instant> future_time_of(const ParsedOptions& options, const std::string& name,
                               Instant start) {
  const std::string text = options.last(name);
  const Instant now = posix::wall_clock();
  if (text == "now") return now;
  if (const std::optional<Instant> at = parse_local_time(text, true)) {
    if (*at >= now) return *at;
    return Error{Code::invalid, "--" + name + " " + in_quotes(text) +
                                    " is in the past. For another day, add the date"};
  }
  // As a duration, the month 2027-03 would be 2027 days and 3 hours.
  if (const Result<Duration> later = parse_duration(text);
      later.ok() && text.find('-') == text.npos)
    return start + later.value();
  return Error{Code::invalid,
               "invalid --" + name + " " + in_quotes(text) +
                   ": expected a duration such as 30m or 2d, a time such as '2027-03-01 14:00', "
                   "or 'now'"};
}

Result<std::optional<Instant>> since_of(const ParsedOptions& options) {
  if (!options.has("since")) return std::optional<Instant>();
  const std::string text = options.last("since");
  if (const std::optional<Instant> at = parse_local_time(text, false)) return at;
  const Result<Duration> ago = parse_duration(text);
  if (!ago.ok())
    return Error{
        Code::invalid,
        "invalid --since " + in_quotes(text) +
            ": expected an age such as 90s, 10m or 2d, or a time such as '2026-03-01 14:00'"};
  return std::optional(Instant{posix::wall_clock().since_epoch_ms - ago.value().count_ms});
}

Result<std::string> current_folder() {
  char here[PATH_MAX];
  if (::getcwd(here, sizeof here) == nullptr) {
    return posix::io_error("cannot determine the current directory");
  }
  return std::string(here);
}

int complain_of(const Error& error, int failed) {
  for (const std::string_view line : split(error.message, '\n')) complain(line);
  report_failure(error);
  return error.code == Code::invalid ? 2 : failed;
}

int complain_for(const std::string& command, const Error& error, int failed) {
  return complain_of(Error{error.code, command + ": " + error.message}, failed);
}

int complain_of_answer(const Error& error, const client::Session& session) {
  return complain_of(error, session.connected() ? 1 : 125);
}

int change_each(client::Session& session, const std::vector<client::ChosenJob>& jobs,
                const std::function<wire::Question(const client::ChosenJob&)>& question,
                const std::function<void(const client::ChosenJob&, const wire::Answer&)>& done) {
  std::vector<wire::Question> questions;
  questions.reserve(jobs.size());
  for (const client::ChosenJob& job : jobs) questions.push_back(question(job));
  std::vector<std::optional<wire::Answer>> answers(jobs.size());
  const client::Voice voice(false);
  const client::NotTaken not_taken(session, nullptr, voice);
  const Status asked = client::ask_each(
      session, questions,
      [&](std::size_t place, const wire::Answer& answer) { answers[place] = answer; });
  int worst = 0;
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    if (!answers[i]) continue;
    if (const auto* refused = std::get_if<wire::Refused>(&*answers[i])) {
      Error error = client::refusal(*refused);
      error.code = Code::unsupported;  // the words were fine: the job is not
      if (error.message.find(name_of_job(jobs[i].job.id) + " ") == std::string::npos)
        error.message = name_of_job(jobs[i].job.id) + ": " + error.message;
      worst = std::max(worst, complain_of(error, 1));
      continue;
    }
    done(jobs[i], *answers[i]);
  }
  return asked.ok() ? worst : complain_of(asked.error(), 125);
}

void report_job(const client::ChosenJob& job, const wire::Answer&) {
  Json item = {{"job", job.job.id}};
  if (job.tasks)
    item["tasks"] = {array_tasks_of(*job.tasks).first, array_tasks_of(*job.tasks).last};
  (void)report_item(to_text(item));
}

Status require_whole_jobs(const std::string& command, const std::vector<client::ChosenJob>& jobs) {
  for (const client::ChosenJob& job : jobs) {
    if (!job.tasks) continue;
    return Error{Code::invalid, command + " applies to whole jobs, not to tasks. Use " +
                                    std::to_string(job.job.id.value) + ", not " +
                                    std::to_string(job.job.id.value) + "." +
                                    format_task_id(job.tasks->first)};
  }
  return success();
}

posix::Timer say_if_long(client::Session& session, const client::Voice& voice,
                         const std::string& words) {
  if (::isatty(STDERR_FILENO) == 0) return {};
  return session.loop().after(seconds(1), [&voice, words] { voice.say(words); });
}

}  // namespace gpl::cli
