#include "gpl/client/job_log.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <list>

#include "client/run/log_lines.h"
#include "gpl/client/job_words.h"
#include "gpl/client/submission.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/signals.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t first_tail_bytes = std::uint64_t{64} * 1024;

/// One job's output, byte for byte or as lines. A tail is looked for in the ends of its streams,
/// and in longer ends while these have too few lines.
class LogReading {
 public:
  LogReading(Session& session, const LogWish& wish, ProgressLine& bar, const Voice& voice)
      : session_(session),
        wish_(wish),
        bar_(bar),
        voice_(voice),
        follow_{wish.job, wish.tasks, {}, wish.follow && !wish.tail} {
    if (wish.tail) follow_.last_bytes = first_tail_bytes;
    if (wish.follow) queue_.emplace(session, wish.job, true, voice);
    if (wish.tail || wish.since || wish.timestamps || wish.names_job || wish.on_line) {
      lines_.emplace(wish, bar, voice);
    } else {
      bytes_.emplace(
          session.loop(), wish.targets, wish.only,
          JobOutput::Told{[this](std::uint64_t bytes) { taken(bytes); },
                          [this](wire::OutputStream, int error) { write_error_ = error; },
                          [this](std::uint64_t bytes) { voice_.complain(skipped_words(bytes)); }});
      if (wish.may_repeat) bytes_->pass_over_repetitions();
    }
    ask();
  }

  /// Until this is called, responses are held back. The peer's window limits their size.
  void start_printing() {
    if (std::exchange(is_printing_, true)) return;
    for (wire::Answer& answer : std::exchange(held_, {})) told(std::move(answer));
  }
  int write_error() const { return lines_ ? lines_->error() : write_error_; }
  bool has_gap() const { return lines_ ? lines_->has_gap() : bytes_->has_gap(); }
  bool is_over() const { return ended_ && (!bytes_ || bytes_->drained()); }
  const std::optional<Error>& refused() const { return refused_; }

 private:
  void ask() {
    const auto anew = [this]() -> wire::Question {
      held_.clear();
      follow_.from = lines_ ? lines_->positions() : bytes_->begin_anew();
      return follow_;
    };
    question_ =
        session_.ask(anew(), [this](wire::Answer&& answer) { told(std::move(answer)); }, anew);
  }

  void taken(std::uint64_t bytes) {
    session_.say(question_.number(), wire::Taken{question_.number(), bytes});
  }

  void told(wire::Answer&& answer) {
    if (!is_printing_) return held_.push_back(std::move(answer));
    if (auto* some = std::get_if<wire::Output>(&answer)) {
      if (bytes_) return bytes_->take(std::move(*some));
      lines_->take(*some);
      return taken(some->data.size());
    }
    if (std::holds_alternative<wire::TaskEnded>(answer)) return;
    if (const auto* no = std::get_if<wire::Refused>(&answer)) refused_ = refusal(*no);
    if (!refused_ && follow_.last_bytes && !lines_->has_tail()) {
      *follow_.last_bytes *= 16;
      lines_.emplace(wish_, bar_, voice_);
      return ask();
    }
    if (!refused_ && wish_.follow && !std::exchange(follow_.live, true)) {
      follow_.last_bytes.reset();
      lines_->release();
      return ask();
    }
    ended_ = true;
    lines_ ? lines_->finish() : bytes_->finish();
    question_.forget();
  }

  Session& session_;
  const LogWish& wish_;
  ProgressLine& bar_;
  const Voice& voice_;
  wire::Follow follow_;
  std::optional<JobOutput> bytes_;
  std::optional<LogLines> lines_;
  std::optional<QueueWatch> queue_;
  Asked question_;
  std::optional<Error> refused_;
  int write_error_ = 0;
  bool ended_ = false;
  bool is_printing_ = false;
  std::vector<wire::Answer> held_;
};

/// An array or a gang would hold many files open on its peers while it waits.
bool may_read_ahead(const LogWish& wish, std::size_t open_readings) {
  constexpr std::size_t max_open_readings = 10;
  return open_readings < max_open_readings && !wish.targets.tags_tasks && !wish.targets.of_gang;
}

}  // namespace

LogWish default_log_wish(const wire::JobSummary& job, std::optional<TaskRange> tasks,
                         bool names_job) {
  LogWish wish;
  wish.job = job.id;
  wish.tasks = tasks;
  wish.names_job = names_job;
  if (job.description) {
    wish.may_repeat = may_repeat_itself(*job.description);
    wish.targets.source_directory = job.description->spec.folder;
    wish.targets.of_gang = is_gang(*job.description);
    if (job.description->spec.calls) wish.only = wire::OutputStream::err;
  }
  const bool has_replicas =
      *job.service && job.description && count_tasks(job.description->shape) > 1;
  wish.targets.tags_tasks =
      (job.tasks > 1 || has_replicas) && (!tasks || tasks->count() > 1 || names_job);
  return wish;
}

/// Those that are followed all at once, others one after the other.
Result<int> read_logs(Session& session, const std::vector<LogWish>& wishes, const Voice& voice) {
  bool interrupted = false;
  const bool follows = !wishes.empty() && wishes.front().follow;
  const auto signals = posix::Signals::create(
      session.loop(), follows ? std::vector{SIGINT, SIGQUIT} : std::vector<int>(),
      [&](int) { interrupted = true; });
  ProgressLine bar;
  std::list<LogReading> readings;
  int code = 0;
  for (auto next = wishes.begin(); next != wishes.end() || !readings.empty();
       readings.pop_front()) {
    while (next != wishes.end() &&
           (follows || readings.empty() || may_read_ahead(*next, readings.size()))) {
      readings.emplace_back(session, *next++, bar, voice);
      if (follows) readings.back().start_printing();
    }
    readings.front().start_printing();
    int error = 0;
    const Status waited = session.run_until([&] {
      for (const LogReading& each : readings) error = std::max(error, each.write_error());
      return interrupted || error != 0 || readings.front().is_over();
    });
    bar.clear();
    if (!waited.ok()) return waited.error();
    if (interrupted) {
      voice.say(wishes.size() == 1 ? goes_on_words(wishes.front().job) : "the jobs keep running");
      return 128 + SIGINT;
    }
    if (error == EPIPE || error == EBADF) return 128 + SIGPIPE;
    if (error != 0) return posix::io_error("cannot write the output", error);
    // What was written is a part: its reader must not take it for all.
    if (const std::optional<Error>& refused = readings.front().refused()) {
      voice.complain(refused->message);
      code = 125;
    }
    if (readings.front().has_gap()) code = 125;
  }
  return code;
}

std::string last_output(Session& session, JobId job, std::optional<TaskRange> tasks,
                        std::size_t bytes) {
  std::array<std::string, 2> streams;
  bool is_over = false;
  const posix::Timer limit = session.loop().after(seconds(1), [&] { is_over = true; });
  Asked asked =
      session.ask(wire::Follow{job, tasks, {}, false, false, bytes}, [&](wire::Answer&& answer) {
        const auto* some = std::get_if<wire::Output>(&answer);
        if (some != nullptr) streams[static_cast<std::size_t>(some->at.stream)] += some->data;
        is_over = is_over || some == nullptr;
      });
  (void)session.run_until([&] { return is_over; });
  asked.give_up();
  return streams[0] + "\n" + streams[1];
}

}  // namespace gpl::client
