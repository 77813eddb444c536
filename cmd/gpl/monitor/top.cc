#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <map>

#include "commands.h"
#include "gpl/client/gpu_table.h"
#include "gpl/client/job_words.h"
#include "gpl/client/local_terminal.h"
#include "gpl/client/log_tail.h"
#include "gpl/client/ssh_channel.h"
#include "gpl/client/status_table.h"
#include "gpl/client/text_table.h"
#include "gpl/client/top_view.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/signals.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr std::size_t max_selected_jobs = 100;

constexpr OptionRow top_rows[] = {everyone_row, local_row, peers_row};

constexpr const char* top_help =
    R"(Show each GPU's load and holder, then machines and jobs, updated every second.

  gpl top                           press q or Ctrl-C to quit
  gpl top 12                        list only job 12 below the GPUs
  gpl top | cat                     print the screen once

Usage: gpl top [OPTIONS] [JOB...]

Arrows, j, k, PgUp, PgDn, Home and End select a job or scroll. Enter follows the
selected job's log, Tab shows all GPUs and machines, and q or Esc goes back.

'?' is an unknown value. 'idle' marks a job that holds a GPU without using
it. 'busy' marks a GPU of which other programs hold more than half the memory.
A wide terminal also shows temperature and power.
)";

/// The jobs that the user has named. The status of a busy cluster may omit them.
class JobSelection {
 public:
  void add(const wire::JobSummary& job) { jobs_[job.id] = job; }

  /// Requests their current state, which arrives while the result lives.
  client::Asked refresh(client::Session& session) {
    if (jobs_.empty()) return {};
    wire::ListJobs request;
    for (const auto& [id, job] : jobs_)
      request.queries.push_back({wire::JobQuery::Which::range, id, id, true});
    return session.ask(request, [this](wire::Answer&& answer) {
      if (const auto* page = std::get_if<wire::JobList>(&answer))
        for (const wire::JobSummary& job : page->jobs) add(job);
    });
  }

  wire::ClusterStatus narrow(wire::ClusterStatus status) const {
    if (jobs_.empty()) return status;
    status.active = status.ended = {};
    status.more_active = status.more_ended = 0;
    for (const auto& [id, job] : jobs_) (job.outcome ? status.ended : status.active).push_back(job);
    std::ranges::reverse(status.ended);
    std::ranges::stable_sort(status.active, {}, client::is_waiting);
    return status;
  }

 private:
  std::map<JobId, wire::JobSummary> jobs_;
};

std::string format_rates(const wire::ClusterStatus& status) {
  const auto waiting = std::ranges::count_if(status.active, client::is_waiting);
  return "Jobs in the last minute: " + std::to_string(status.submitted_lately) + " submitted, " +
         std::to_string(status.ended_lately) +
         " ended. Waiting: " + (status.more_active > 0 ? "at least " : "") +
         std::to_string(waiting);
}

std::string format_gpus(const wire::ClusterStatus& status, const wire::ClusterLoad& load,
                        const client::Screen& screen) {
  const std::string table = client::format_gpu_table(client::list_gpus(status, load), screen);
  return table.empty() ? "" : table + "\n";
}

/// Switches between the jobs, one job's log, and the complete tables of GPUs and machines.
class TopPages {
 public:
  /// `on_output` is called when the open log has changed.
  TopPages(client::Session& session, std::function<void()> on_output)
      : session_(session), on_output_(std::move(on_output)) {}

  /// Returns false if the user quits.
  bool press(client::Key key) {
    using client::Key;
    if (key == Key::interrupt || (key == Key::quit && !pager_)) return false;
    if (pager_ && (key == Key::quit || key == Key::back || key == Key::tab)) {
      pager_.reset();
      log_.reset();
    } else if (pager_) {
      pager_->press(key);
    } else if (key == Key::tab) {
      pager_.emplace(false);
    } else if (const std::optional<JobId> job = jobs_.selected(); job && key == Key::enter) {
      pager_.emplace(true);
      log_.emplace(session_, *job, on_output_);
    } else {
      jobs_.press(key);
    }
    return true;
  }

  /// `age` is the time since the peer's last response.
  void draw(const wire::ClusterStatus& status, const JobSelection& selection,
            const wire::ClusterLoad& load, Duration age) {
    const auto [rows, columns] = client::terminal_size(STDOUT_FILENO);
    client::Screen screen{posix::wall_clock(), columns, rows - 1, true, takes_colour()};
    std::vector<std::string> lines;
    std::string hint;
    if (log_) {
      lines = pager_->draw(log_->lines(), log_->dropped(), screen);
      hint = "q back  ↑↓ scroll  Job " + std::to_string(jobs_.selected()->value) + ": " +
             log_state() + ". Whole log: gpl logs " + client::job_argument(*jobs_.selected());
    } else if (pager_) {
      const client::Screen whole{screen.now, columns, {}, true, screen.has_colour};
      const std::string text =
          format_gpus(status, load, whole) + client::peers_text(status.peers, whole);
      std::deque<std::string> tables;
      for (const std::string_view line : split(trimmed(text), '\n')) tables.emplace_back(line);
      lines = pager_->draw(tables, 0, screen);
      hint = "q back  ↑↓ PgUp PgDn scroll";
    } else {
      lines = jobs_.draw(selection.narrow(status), load, format_rates(status), screen);
      hint = "q quit  ↑↓ select  Enter log  Tab machines  " + jobs_.position();
    }
    const std::string warning =
        age > seconds(3) ? "No response for " + format_short(age) + ". " : "";
    lines.resize(rows - 1);
    lines.push_back(client::styled(warning, client::Style::bad, screen.has_colour) +
                    client::styled(hint, client::Style::bold, screen.has_colour));
    std::string frame;
    for (std::size_t row = 0; row < lines.size(); ++row)
      frame +=
          "\x1b[" + std::to_string(row + 1) + "H\x1b[K" + client::shortened(lines[row], columns);
    (void)print(frame);
  }

 private:
  const char* log_state() const {
    if (!pager_->is_at_end()) return "paused";
    if (log_->lines().empty()) return log_->has_ended() ? "no output" : "no output yet";
    return log_->has_ended() ? "end of log" : "following";
  }

  client::Session& session_;
  std::function<void()> on_output_;
  client::JobsView jobs_;
  std::optional<client::Pager> pager_;
  std::optional<client::LogTail> log_;
};

int top(Call& call) {
  client::Session& session = *call.session;
  posix::Loop& loop = session.loop();
  JobSelection selection;
  if (!call.options.rest.empty()) {
    const auto chosen =
        client::choose_jobs(session, call.options.rest, {.everyone = call.options.has("everyone")});
    if (!chosen.ok()) return complain_of_answer(chosen.error(), session);
    if (chosen.value().size() > max_selected_jobs)
      return usage_error("top", "select at most " + std::to_string(max_selected_jobs) + " jobs");
    for (const client::ChosenJob& each : chosen.value()) selection.add(each.job);
  }
  Result<wire::ClusterStatus> status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return complain_of_answer(status.error(), session);
  if (wants_json()) return print(views::cluster_json(selection.narrow(status.value())));
  wire::ClusterLoad load = session.ask_for<wire::ClusterLoad>(wire::AskLoad{}).value_or({});
  if (const char* kind = std::getenv("TERM");
      !terminal_width() || (kind != nullptr && std::string_view(kind) == "dumb")) {
    const client::Screen screen{posix::wall_clock(), terminal_width(), {}, true};
    return print(format_gpus(status.value(), load, screen) +
                 client::cluster_text(selection.narrow(status.value()), screen,
                                      format_rates(status.value()) + "\n"));
  }
  bool leaves = false;
  bool is_due = true;     // for new requests
  bool is_stale = false;  // the screen
  posix::Timer redraw;
  TopPages pages(session, [&] {
    if (!redraw.pending()) redraw = loop.after(milliseconds(50), [&] { is_stale = true; });
  });
  const auto signals =
      posix::Signals::create(loop, {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGWINCH},
                             [&](int number) { (number == SIGWINCH ? is_stale : leaves) = true; });
  std::optional<client::RawKeys> raw(std::in_place);
  const auto keys = loop.watch_shared(STDIN_FILENO, posix::Ready::read, [&] {
    if (client::yield_terminal_to_ssh(STDIN_FILENO)) return;
    char bytes[4096];
    const ssize_t count = ::read(STDIN_FILENO, bytes, sizeof bytes);
    leaves = leaves || count <= 0;
    std::string_view input(bytes, leaves ? 0 : static_cast<std::size_t>(count));
    while (!input.empty() && !leaves) leaves = !pages.press(client::take_key(input));
    is_stale = true;
  });
  // The alternate screen, no cursor, and no wrapping in case a character is wider than expected.
  (void)print("\x1b[?1049h\x1b[?25l\x1b[?7l");
  Moment told_at = loop.now();
  Status waited = success();
  // This request can outlast an iteration, because it waits for the slowest machine.
  client::Asked load_request;
  bool awaits_load = false;
  client::Asked jobs_request;
  client::Asked status_request;
  posix::Timer next;
  while (waited.ok() && !leaves) {
    pages.draw(status.value(), selection, load, loop.now() - told_at);
    if (std::exchange(is_due, false)) {
      if (!std::exchange(awaits_load, true))
        load_request = session.ask(wire::AskLoad{}, [&](wire::Answer&& answer) {
          auto* measured = std::get_if<wire::ClusterLoad>(&answer);
          load = measured != nullptr ? std::move(*measured) : wire::ClusterLoad();
          awaits_load = false;
        });
      jobs_request = selection.refresh(session);
      status_request = session.ask(wire::AskCluster{}, [&](wire::Answer&& answer) {
        auto* told = std::get_if<wire::ClusterStatus>(&answer);
        if (told == nullptr) return;
        status = std::move(*told);
        told_at = loop.now();
        is_stale = true;
      });
      next = loop.after(seconds(1), [&] { is_due = true; });
    }
    waited = session.run_until([&] { return std::exchange(is_stale, false) || is_due || leaves; });
  }
  (void)print("\x1b[?7h\x1b[?25h\x1b[?1049l");
  raw.reset();
  return waited.ok() ? 0 : complain_of(waited.error(), exit_failed);
}

}  // namespace

const Command top_command = {.name = "top",
                             .summary = "show GPU load, machines and jobs, updated every second",
                             .run = top,
                             .options = top_rows,
                             .help = top_help,
                             .takes = Takes::job,
                             .needs = Needs::cluster,
                             .queue = client::QueueUse::create};

}  // namespace gpl::cmd
