#include "commands.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/submission.h"
#include "gpl/client/text_table.h"
#include "job_request.h"
#include "json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow rerun_rows[] = {
    {"failed", Kind::flag, "", "Options:", "only those of them, and of their tasks, that failed"},
    {"as-it-was", Kind::flag, "", "Options:", "with the files and the Python that they had then"},
    {"stage", Kind::list, "PATH", "Options:", "take PATH along too"},
    {"data", Kind::list, "PATH[=NAME]",
     "Options:", "these data too; JOB:DIR goes on from a checkpoint"},
    {"time-limit", Kind::value, "DUR", "Options:", "in place of the one that they had"},
    everyone_row,
    {"json", Kind::flag, "", "Options:", "print one object"},
    {"quiet", Kind::flag, "", "Options:", "say nothing but the new numbers and errors"},
    peers_row,
};

constexpr const char* rerun_help_head =
    R"(Submit jobs again, and print the new numbers.

  gpl rerun 14.17                   one task of an array
  gpl rerun --failed 14             those of its tasks that failed
  gpl rerun $(gpl status -q --failed --since 1h)

Usage: gpl rerun [OPTIONS] JOB...

JOB is a number, 1-3,8, a name, last or all. In the folder where a job was submitted it gets the
files, and secrets, as they are now; elsewhere the files that it had.
)";

Result<std::string> lines_of(client::Session& session, JobId job) {
  for (std::string lines;;) {
    const auto piece = session.ask_for<wire::FilePiece>(wire::FetchFile{
        job, {}, std::string(attempt::lines_path), lines.size(), wire::piece_limit_bytes});
    if (!piece.ok()) return piece.error();
    lines += piece.value().data;
    if (piece.value().last || piece.value().data.empty()) return lines;
  }
}

/// A job, or tasks of an array.
struct Again {
  const wire::JobSummary& job;
  std::vector<TaskRange> tasks;  ///< none: all of it
};

/// What was typed for it, as far as its description tells: without all that was found then.
Result<JobRequest> request_again(client::Session& session, const Again& chosen) {
  JobRequest asked;
  JobDescription& job = asked.job = *chosen.job.description;
  job.after.clear();
  if (const Status some = chosen.tasks.empty() ? success() : narrow_to(job, chosen.tasks);
      !some.ok())
    return some.error();
  job.tree.clear();
  if (std::erase_if(job.spec.env, [](const EnvironmentVariable& each) {
        return each.name.starts_with("GPL_GIT_");
      }) == 0)
    asked.options.values["no-git"];
  Requirement& needs = job.requirement;
  needs.data.clear();
  if (needs.python) needs.environment = needs.python->environment.root;
  if (needs.environment.empty()) needs.environment = "none";
  needs.python = {};
  for (const std::string& text : std::exchange(job.spec.data, {})) {
    Result<client::DataWish> wish = client::parse_data(text);
    if (!wish.ok()) return wish.error();
    asked.data.push_back(std::move(wish).value());
  }
  Result<std::string> lines = job.has_lines ? lines_of(session, chosen.job.id) : std::string();
  if (!lines.ok()) return lines.error();
  asked.lines = std::move(lines).value();
  return asked;
}

void amend(JobRequest& asked, const JobRequest& more) {
  JobSpec& spec = asked.job.spec;
  spec.stage.insert(spec.stage.end(), more.job.spec.stage.begin(), more.job.spec.stage.end());
  if (more.job.spec.time_limit) spec.time_limit = more.job.spec.time_limit;
  for (const client::DataWish& wish : more.data) {
    std::erase_if(asked.data, [&](const client::DataWish& old) { return old.name == wish.name; });
    asked.data.push_back(wish);
  }
}

Result<JobId> rerun_as_now(client::Session& session, const Again& chosen,
                           const Surroundings& around, const JobRequest& more,
                           const client::Voice& voice) {
  Result<JobRequest> asked = request_again(session, chosen);
  if (asked.ok()) amend(asked.value(), more);
  auto request =
      asked.ok() ? submission_of(asked.value(), around.folders, around.here) : asked.error();
  if (!request.ok()) return request.error();
  client::choose_python(request.value(), false, voice);
  auto submission = client::Submission::begin(session, std::move(request).value(), voice);
  return submission.ok() ? client::submit_detached(session, submission.value(), voice)
                         : submission.error();
}

Result<JobId> rerun_as_it_was(client::Session& session, const Again& chosen,
                              const client::Voice& voice) {
  const client::NotTaken not_taken(session, nullptr, voice);
  const Result<RequestId> id = client::draw_request_id();
  const auto made = id.ok() ? session.ask_for<wire::Submitted>(
                                  wire::RerunJob{id.value(), chosen.job.id, false, chosen.tasks})
                            : id.error();
  if (!made.ok()) return made.error();
  return made.value().job;
}

/// Another person's job, which may name any secret or path, gets nothing of this machine.
bool is_from_here(const wire::JobSummary& job, const std::string& here) {
  return job.is_own && job.description && job.description->spec.folder == here &&
         !job.description->spec.calls;
}

void say_which_files(const Call& call, const std::vector<client::ChosenJob>& as_now,
                     const std::vector<client::ChosenJob>& as_then) {
  const auto named = [](const auto& jobs) {
    return client::shortened(client::selector_of(jobs), 200);
  };
  if (!as_now.empty())
    call.voice.say(named(as_now) +
                   " again, with the files as they are now (--as-it-was: those of then)");
  if (!as_then.empty() && !call.options.has("as-it-was")) {
    const wire::JobSummary& first = as_then.front().job;
    const std::string folder = first.description ? first.description->spec.folder : "";
    call.voice.say(
        named(as_then) + " again, with the files of then" +
        (is_from_here(first, folder) ? "; from " + folder + " it takes those of now" : ""));
  }
  for (const auto& [job, tasks] : as_now)
    if (job.checkpoint.starts_with("saved") && job.tasks == 1 && !call.options.has("data"))
      return call.voice.say("it begins without the checkpoint: with --data " +
                            std::to_string(job.id.value) + ":" +
                            job.description->checkpoint->folder + "=" +
                            job.description->checkpoint->folder + " it goes on from there");
}

Result<std::vector<client::ChosenJob>> failed_among(std::vector<client::ChosenJob> chosen) {
  std::vector<client::ChosenJob> failed;
  for (client::ChosenJob& each : chosen) {
    wire::JobSummary job = std::move(each.job);
    const std::optional<TaskRange> tasks = each.tasks;
    if (!client::has_failed(job)) continue;
    if (job.tasks == 1) {
      failed.push_back({job, tasks});
      continue;
    }
    std::uint64_t known = 0;
    for (TaskRange range : std::exchange(job.failed_tasks, {})) {
      known += range.count();
      if (tasks) range = {std::max(range.first, tasks->first), std::min(range.last, tasks->last)};
      if (range.first <= range.last) failed.push_back({job, range});
    }
    if (known < client::count_to_run_again(job))
      return Error{
          Code::unsupported,
          name_of_job(job.id) + " has too many failed tasks to name them: leave --failed out"};
  }
  return failed;
}

int rerun(Call& call) {
  if (call.options.has("failed")) {
    auto failed = failed_among(std::move(call.jobs));
    if (!failed.ok()) return complain_for("rerun", failed.error(), 1);
    call.jobs = std::move(failed).value();
    if (call.jobs.empty()) call.voice.say("none of them has failed");
  }
  const Result<Surroundings> around = look_around();
  if (!around.ok()) return complain_of(around.error(), exit_failed);
  const Result<JobRequest> more = read_job(call.options);
  if (!more.ok()) return usage_error("rerun", more.error().message);
  const auto takes_files = [&](const client::ChosenJob& old) {
    return !call.options.has("as-it-was") && is_from_here(old.job, around.value().here);
  };
  if ((call.options.has("stage") || call.options.has("data") || call.options.has("time-limit")) &&
      !std::ranges::all_of(call.jobs, takes_files))
    return usage_error("rerun",
                       "only a job that takes its files anew, in its own folder, can be changed");
  std::vector<client::ChosenJob> as_now;
  std::vector<client::ChosenJob> as_then;
  Json made = Json::array();
  int code = 0;
  for (auto next = call.jobs.begin(); next != call.jobs.end();) {
    const auto first = next;
    const client::ChosenJob& old = *first;
    Again again{old.job, {}};
    for (; next != call.jobs.end() && next->job.id == old.job.id &&
           again.tasks.size() <= Array::most_gaps;
         ++next)
      if (next->tasks) again.tasks.push_back(*next->tasks);
    const bool is_anew = takes_files(old);
    const Result<JobId> job = is_anew
                                  ? rerun_as_now(*call.session, again, around.value(), more.value(),
                                                 as_now.empty() ? call.voice : client::Voice(true))
                                  : rerun_as_it_was(*call.session, again, call.voice);
    if (!job.ok()) {
      code = complain_of_answer(
          {Code::unsupported, name_of_job(old.job.id) + ": " + job.error().message}, *call.session);
      if (code == exit_failed) break;
      continue;
    }
    std::copy(first, next, std::back_inserter(is_anew ? as_now : as_then));
    made.push_back({{"job", job.value()}, {"rerun_of", old.job.id}});
    if (!call.options.has("json"))
      code = std::max(code, print(std::to_string(job.value().value) + "\n"));
  }
  say_which_files(call, as_now, as_then);
  return call.options.has("json")
             ? std::max(code, print(to_text({{"schema", 1}, {"jobs", std::move(made)}})))
             : code;
}

}  // namespace

const Command rerun_command = {.name = "rerun",
                               .summary = "submit jobs once more",
                               .run = rerun,
                               .options = rerun_rows,
                               .help = rerun_help_head,
                               .takes = Takes::job,
                               .needs = Needs::jobs};

}  // namespace gpl::cmd
