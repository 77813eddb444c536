#include "gpl/client/job_words.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstring>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "gpl/client/caller_state.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_resources.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/provenance_output.h"
#include "gpl/client/service_status.h"
#include "gpl/client/status_table.h"
#include "gpl/client/text_table.h"
#include "gpl/client/voice.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/one_of.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {
namespace {

/// What became of a job that was told to end; "" it ended by itself, or never ran.
std::string ended_by(int signal) {
  if (signal == 0) return "";
  if (signal != SIGKILL) return " (by " + signal_words(signal) + ")";
  return " (killed by " + signal_words(signal) +
         ", because it was still running at the end of its grace period)";
}

std::string device_words(const Requirement& asked) {
  std::string words = std::to_string(asked.gpus) + " ";
  if (asked.kind) words += std::string(name_of(*asked.kind)) + " ";
  words += asked.gpus == 1 ? "GPU" : "GPUs";
  if (asked.gpu_memory_bytes) {
    words += ", " + format_memory_size(*asked.gpu_memory_bytes) +
             (asked.gpu_share ? " shared" : " each");
  }
  if (!asked.gpu_model.empty()) words += ", model " + printable(asked.gpu_model);
  if (asked.compute_capability)
    words += ", compute capability >=" + to_string(*asked.compute_capability);
  return words;
}

/// The lines below a job's first one.
class Lines {
 public:
  void add(const char* subject, const std::string& words) {
    if (words.empty()) return;
    std::string line = std::string("  ") + subject;
    line.resize(std::max(line.size() + 1, std::size_t{13}), ' ');
    text_ += line + words + "\n";
  }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

std::string at_words(Instant at, Instant now) {
  return local_time(at) + ", " + format_short(now - at) + " ago";
}

std::string task_words(const wire::JobSummary& job, Instant now) {
  if (job.tasks == 1) return "";
  const std::string rate = rate_words(job, now);
  return std::to_string(job.tasks) + ": " + std::to_string(job.succeeded) + " succeeded, " +
         std::to_string(job.failed) + " failed, " +
         (job.cancelled > 0 ? std::to_string(job.cancelled) + " cancelled, " : "") +
         std::to_string(job.running) + " running, " + std::to_string(job.waiting) + " waiting" +
         (rate.empty() ? "" : "; " + rate);
}

/// "3, 8, 10-12".
std::string format_failed_tasks(const wire::JobSummary& job) {
  constexpr std::size_t max_ranges = 20;
  std::vector<std::string> ranges;
  for (const TaskRange& range : job.failed_tasks) {
    if (ranges.size() == max_ranges) return joined(ranges, ", ") + ", ...";
    ranges.push_back(std::to_string(range.first.value) +
                     (range.count() > 1 ? "-" + std::to_string(range.last.value) : ""));
  }
  return joined(ranges, ", ");
}

std::string headline(const wire::JobSummary& job, Instant now) {
  std::string line = name_of_job(job.id) + ": ";
  // A service's start time does not tell how long it has been in its state.
  if (const std::string own = *job.service ? format_service_state(job) : ""; !own.empty())
    return line + own + (job.why.empty() ? "" : ": " + printable(job.why)) + "\n";
  const JobAction* cancel = find_action(job.oversight->get(), "cancel");
  if (job.outcome)
    return line + outcome_words(*job.outcome) +
           (std::holds_alternative<Cancelled>(*job.outcome) && cancel != nullptr &&
                    cancel->detail.empty()
                ? ", at the request of " + printable(cancel->by)
                : "") +
           (job.description && !job.why.empty() ? ", " + printable(job.why) : "") + "\n";
  line += state_words(job);
  line += " for " + format_short(elapsed_time(job, now).value_or(Duration{}));
  return line +
         (job.why.empty() || job.status.state == JobState::held ? "" : ": " + printable(job.why)) +
         "\n";
}

std::string after_words(const std::vector<Dependency>& after) {
  std::string words;
  for (const Dependency& dependency : after) {
    words += (words.empty() ? "job " : ", job ") + std::to_string(dependency.job.value);
    switch (dependency.after) {
      case After::ok:
        words += " succeeds";
        break;
      case After::any:
        words += " ends";
        break;
      case After::fail:
        words += " fails";
        break;
      case After::start:
        words += " starts";
        break;
      case After::each:
        words += " succeeds, task by task";
        break;
    }
  }
  return words;
}

std::string loss_words(const JobDescription& job) {
  switch (job.on_loss) {
    case OnLoss::wait:
      return "";
    case OnLoss::retry:
      return "restart on another peer after " + format_duration(job.lease);
    case OnLoss::fail:
      return "fail";
    case OnLoss::restart:
      return "restart once its processes are known to be gone";
  }
  return "";
}

void add_description(const wire::JobSummary& summary, Lines& lines) {
  const JobDescription& job = *summary.description;
  if (is_gang_array(job)) {
    const Gang& gang = *gang_of(job.shape);
    const std::string upper_bound =
        gang.more_nodes > 0 ? " to " + std::to_string(gang.nodes + gang.more_nodes) : "";
    lines.add("nodes", std::to_string(gang.nodes) + upper_bound + " per task");
  }
  lines.add("requests", requirement_words(job.requirement));
  lines.add("directory", printable(job.spec.folder) +
                             (job.spec.staging == StagingMode::none ? " (in place, not copied)"
                              : *job.requirement.same_path          ? " (--same-path)"
                                                                    : ""));
  for (const auto& [label, text] : format_provenance(summary)) lines.add(label.c_str(), text);
  std::vector<std::string> outputs = job.spec.outputs;
  if (job.spec.calls) std::erase_if(outputs, is_value_path);
  for (std::string& pattern : outputs) pattern = relative_path(pattern);
  lines.add("out", printable(joined(outputs, ", ")));
  if (job.spec.time_limit) lines.add("time limit", format_duration(*job.spec.time_limit));
  if (const StopOptions* stop = job.spec.stop->get()) {
    if (*stop->stall_limit) lines.add("stall", format_duration(**stop->stall_limit));
    if (stop->grace) lines.add("grace", format_duration(*stop->grace));
    if (stop->signal != 0)
      lines.add("signal", signal_words(stop->signal) + ", " + format_duration(stop->lead) +
                              " before SIGTERM");
  }
  if (job.checkpoint)
    lines.add("resume", printable(shell_words(*job.checkpoint->resume_arguments)));
  if (job.retries > 0) lines.add("retries", std::to_string(job.retries));
  if (*job.gpu_idle_limit) lines.add("idle limit", format_duration(**job.gpu_idle_limit));
  if (*job.preemptible) lines.add("kind", "preemptible");
  lines.add("notify", printable(*job.notify));
  lines.add("on loss", loss_words(job));
  if (job.priority != 0) lines.add("priority", std::to_string(job.priority));
  lines.add("after", after_words(job.after));
  for (const ServiceUse& use : *job.services) lines.add("service", printable(use.name));
  lines.add("secrets", printable(joined(job.spec.secrets, ", ")));
  lines.add("withheld", format_withheld(job.spec));
}

std::string format_copies(const wire::JobCopies& copies) {
  std::vector<std::string> parts;
  for (const auto& [what, count] :
       {std::pair("logs", copies.output), std::pair("files", copies.files)}) {
    if (!count) continue;
    parts.push_back(*count == 0 ? std::string(what) + " lost, at least in part"
                                : what + (" on " + counted(*count, "machine")));
  }
  return joined(parts, ", ");
}

}  // namespace

std::string signal_words(int number) {
  const char* name = posix::signal_name(number);
  std::string words = "signal " + std::to_string(number);
  return name == nullptr ? words : words + " (SIG" + name + ")";
}

std::string outcome_words(const Outcome& outcome) {
  return std::visit(
      Overloaded{
          [](const Exited& exited) {
            return exited.withheld->empty()
                       ? "exited with code " + std::to_string(exited.code)
                       : "was stopped, because it needs " + in_quotes(*exited.withheld) +
                             ". Pass that to --data, or list it in .gplignore";
          },
          [](const Signalled& ended) {
            if (const auto& exceeded = *ended.exceeded)
              return format_cause(*exceeded) + " (" + format_amounts(*exceeded) + ")";
            return "killed by " + signal_words(ended.signal) +
                   (ended.core_dumped ? ", core dumped" : "");
          },
          [](const TimedOut& ended) { return format_timeout(ended) + ended_by(ended.signal); },
          [](const Cancelled& ended) { return "cancelled" + ended_by(ended.signal); },
          [](const FailedToStart& failed) {
            return "failed to start: " + printable(failed.message);
          },
          [](const Lost& lost) { return "lost: " + printable(lost.why); }},
      outcome);
}

std::string outcome_in_short(const Outcome& outcome) {
  return std::visit(Overloaded{[](const Exited& exited) {
                                 return exited.code == 0
                                            ? "succeeded"
                                            : "failed (" + std::to_string(exited.code) + ")";
                               },
                               [](const Signalled& ended) {
                                 if (const auto& exceeded = *ended.exceeded)
                                   return "failed (" + format_cause(*exceeded) + ")";
                                 const char* name = posix::signal_name(ended.signal);
                                 return "failed (" +
                                        (name == nullptr ? "signal " + std::to_string(ended.signal)
                                                         : "SIG" + std::string(name)) +
                                        ")";
                               },
                               [](const TimedOut&) { return std::string("timed out"); },
                               [](const Cancelled&) { return std::string("cancelled"); },
                               [](const FailedToStart&) { return std::string("failed to start"); },
                               [](const Lost&) { return std::string("lost"); }},
                    outcome);
}

std::string format_ended_tasks(const wire::JobSummary& job) {
  const JobState state = job.status.state;
  const std::uint64_t done = job.succeeded + job.failed + job.cancelled;
  const bool is_in_progress = state == JobState::running || (done > 0 && state != JobState::ended);
  if (job.tasks < 2 || *job.service || !is_in_progress) return "";
  return std::to_string(done) + "/" + std::to_string(job.tasks) + " ended";
}

std::string state_words(const wire::JobSummary& job) {
  if (std::string own = *job.service ? format_service_state(job) : ""; !own.empty()) return own;
  const JobState state = job.status.state;
  if (state == JobState::ended && job.outcome)
    return job.failed > 0 && !has_failed(job) ? "interrupted" : outcome_in_short(*job.outcome);
  if (const std::string ended = format_ended_tasks(job); !ended.empty())
    return std::string(enumerator_name(state)) + " (" + ended + ")";
  if (state == JobState::queued && job.position > 0)
    return "queued (#" + std::to_string(job.position) + ")";
  return std::string(enumerator_name(state));
}

std::optional<Duration> elapsed_time(const wire::JobSummary& job, Instant now) {
  if (!job.ended_at) return now - job.started_at.value_or(job.submitted_at);
  if (!job.started_at) return std::nullopt;
  return *job.ended_at - *job.started_at;
}

std::string format_user(const wire::JobSummary& job) {
  if (!job.submitter.counted_as->empty()) return printable(*job.submitter.counted_as);
  return printable(job.user->empty() ? job.submitter_name : *job.user);
}

std::string rate_words(const wire::JobSummary& job, Instant now) {
  const std::uint64_t done = job.succeeded + job.failed;
  if (!job.started_at || done == 0 || now <= *job.started_at || job.outcome) return "";
  const double passed = static_cast<double>((now - *job.started_at).count_ms) / 1000.0;
  const double rate = static_cast<double>(done) / passed;
  std::string words;
  if (rate >= 1.0)
    words = std::to_string(static_cast<std::uint64_t>(rate)) + "/s";
  else
    words = std::to_string(static_cast<std::uint64_t>(rate * 3600.0)) + "/h";
  const double left = static_cast<double>(job.tasks - done - job.cancelled) / rate;
  return words + ", " + format_short(milliseconds(static_cast<std::int64_t>(left * 1000.0))) +
         " left";
}

std::string progress_words(const wire::JobSummary& job, Instant now) {
  const std::uint64_t done = job.succeeded + job.failed + job.cancelled;
  std::string name = job.name;
  if (name.empty() && !job.command.empty())
    name = job.command.front().substr(job.command.front().rfind('/') + 1);
  std::string words = printable(name) + "  " +
                      progress_bar(static_cast<double>(done) / static_cast<double>(job.tasks)) +
                      " " + std::to_string(done) + "/" + std::to_string(job.tasks);
  if (job.failed > 0) words += "  " + std::to_string(job.failed) + " failed";
  if (const std::string rate = rate_words(job, now); !rate.empty()) words += "  " + rate;
  return words + "  " + printable(job.why.empty() ? joined(job.where, ", ") : job.why);
}

std::string requirement_words(const Requirement& asked) {
  std::string words;
  const auto add = [&](const std::string& part) { words += (words.empty() ? "" : ", ") + part; };
  if (asked.gpus > 0) add(device_words(asked));
  if (asked.cpus) add(counted(static_cast<std::uint64_t>(*asked.cpus), "CPU"));
  if (asked.memory_bytes) add(format_memory_size(*asked.memory_bytes) + " memory");
  for (const FrameworkWish& wish : asked.frameworks) {
    const std::string specifiers = wish.specifiers.to_string();
    add(printable(wish.shown_name() + (specifiers.empty() ? "" : " " + specifiers)));
  }
  if (!asked.environment.empty()) add("environment " + printable(asked.environment));
  if (const Platform* platform = asked.needed_platform())
    add("platform " + printable(to_string(*platform)));
  if (*asked.image) add("image " + printable((*asked.image)->reference));
  if (!asked.on.empty()) add("on " + printable(asked.on));
  if (!asked.exclude->empty()) add("not on " + printable(joined(*asked.exclude, " or ")));
  for (const Label& label : asked.labels) add(printable(label.key + "=" + label.value));
  return words;
}

std::string explanation_words(const Explanation& explanation, std::optional<std::size_t> width) {
  TextTable table{{"PEER", "FITS", "WHY"}, {}};
  for (const PeerAnswer& peer : explanation.peers) {
    const std::string fits(peer.fits == PeerAnswer::Fits::soon ? "later" : name_of(peer.fits));
    table.rows.push_back({{printable(peer.peer), fits}});
    if (!peer.why.empty()) table.rows.back().cells.push_back(printable(peer.why));
  }
  const auto line = [&](const std::string& words) {
    return (width ? wrapped(printable(words), 0, *width) : printable(words)) + "\n";
  };
  std::string text = line(explanation.headline);
  if (!table.rows.empty()) text += to_text(table, width);
  if (explanation.nearest.empty()) return text;
  return text + line("closest match: " + explanation.nearest);
}

std::string loss_advice(OnLoss policy) {
  switch (policy) {
    case OnLoss::wait:
      return "once none of its processes is running, use 'gpl rerun' to run it again, with "
             "--resume if it has a checkpoint. Next time, pass --on-loss restart";
    case OnLoss::restart:
      return "it was not restarted, because its processes may still be running";
    case OnLoss::retry:
    case OnLoss::fail:
      break;
  }
  return "";
}

std::string format_failing_places(const wire::JobSummary& job) {
  std::vector<std::string> parts;
  for (const FailingPlace& place : *job.failing_places) {
    const std::string name =
        printable(place.peer_name + (place.device.empty() ? "" : " " + place.device));
    parts.push_back((parts.empty() ? counted(place.failures, "attempt") +
                                         (place.failures > 1 ? " in a row" : "") + " failed"
                                   : std::to_string(place.failures)) +
                    " on " + name);
  }
  return parts.empty() ? ""
                       : short_list(parts, "see --json") + ", while the job succeeded elsewhere";
}

static std::atomic<bool> names_private_queue;
void set_names_private_queue(bool is_named) { names_private_queue = is_named; }
std::string job_argument(JobId job) {
  return (names_private_queue ? "L" : "") + std::to_string(job.value);
}

std::string kept_words(const wire::JobSummary& job) {
  if (job.kept_files == 0) return "";
  return counted(job.kept_files, "output file") + " kept" +
         (job.kept_until ? " at least until " + local_time(*job.kept_until, Shown::date) : "") +
         ". Fetch with 'gpl get " + job_argument(job.id) + "'";
}

std::string local_time(Instant at, Shown shown) {
  const std::time_t seconds = at.since_epoch_ms / 1000;
  std::tm parts;
  char text[64];
  if (::localtime_r(&seconds, &parts) == nullptr) return "invalid time";
  std::string time(text, std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &parts));
  time.resize(static_cast<std::size_t>(shown));
  return time;
}

std::string format_start(const wire::JobSummary& job, const Explanation& explanation, Instant now) {
  const StartEstimate* start = explanation.start->get();
  if (start == nullptr) return "";
  return local_time(start->at) + ", in about " +
         format_short(std::max(start->at, now + seconds(1)) - now) +
         (job.tasks > 1 ? " for the job's next task" : "") +
         ", if jobs use their time limits, grace periods and retries";
}

std::string job_text(const wire::JobSummary& job, Instant now, const wire::JobResources& resources,
                     const std::string& call_result, const Explanation& wait) {
  Lines lines;
  lines.add("name", printable(job.name));
  lines.add("command", printable(shell_words(job.command)));
  lines.add("result", call_result);
  lines.add("user", format_user(job) +
                        (job.user->empty() ? "" : " (" + printable(job.submitter_name) + ")"));
  lines.add("submitted", at_words(job.submitted_at, now));
  if (job.started_at) lines.add("started", at_words(*job.started_at, now));
  if (!wait.blocking_job.is_default())
    lines.add("reason", printable(headline_without_verdict(wait)));
  lines.add("starts", format_start(job, wait, now));
  if (job.ended_at) lines.add("ended", at_words(*job.ended_at, now));
  lines.add("where", printable(joined(job.where, ", ")));
  lines.add("tasks", task_words(job, now));
  lines.add("failed", format_failed_tasks(job));
  lines.add("suspect", format_failing_places(job));
  if (*job.service)
    for (const auto& [label, text] : format_service_details(job, now))
      lines.add(label.c_str(), text);
  if (job.description) add_description(job, lines);
  const bool has_gangs = job.description && is_gang_array(*job.description);
  const char* unit = has_gangs              ? "node"
                     : job.tasks > 1        ? "task"
                     : *job.service         ? "replica"
                     : job.where.size() > 1 ? "node"
                                            : "";
  for (const auto& [label, text] : format_resources(resources, unit))
    lines.add(label.c_str(), text);
  if (job.description && job.outcome && std::holds_alternative<Lost>(*job.outcome))
    lines.add("advice", loss_advice(job.description->on_loss));
  if (!job.description && has_ended(job)) lines.add("missing", printable(job.why));
  if (job.description && job.description->checkpoint)
    lines.add("checkpoint", printable(relative_path(job.description->checkpoint->folder) + ", " +
                                      job.checkpoint));
  if (job.status.state == JobState::held)
    lines.add("held", format_hold(job.id, job.oversight->get()));
  if (const JobOversight* oversight = job.oversight->get()) {
    lines.add("locked", printable(format_change(oversight->ceilings)));
    for (const JobAction& action : oversight->actions)
      lines.add("change", local_time(action.at) + ", " + printable(format_action(action)));
  }
  if (job.client_gone && !has_ended(job))
    lines.add("client", "disconnected. Reconnect with 'gpl attach " + job_argument(job.id) + "'");
  if (job.left_out_bytes > 0)
    lines.add("output", format_file_size(job.left_out_bytes) +
                            " omitted, because the log limit was reached or the disk was full");
  if (job.kept_files > 0)
    lines.add("files", format_file_size(job.kept_bytes) + ", " + kept_words(job));
  if (*job.copies) lines.add("copies", format_copies(**job.copies));
  return headline(job, now) + lines.text() + format_last_lines(job);
}

std::string goes_on_words(JobId job) {
  const std::string number = job_argument(job);
  return name_of_job(job) + " keeps running. Reconnect with 'gpl attach " + number +
         "', or stop it with 'gpl cancel " + number + "'";
}

}  // namespace gpl::client
