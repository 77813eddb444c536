#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <map>

#include "commands.h"
#include "gpl/client/gpu_table.h"
#include "gpl/client/local_terminal.h"
#include "gpl/client/ssh_channel.h"
#include "gpl/client/status_table.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/signals.h"

namespace gpl::cmd {
namespace {

constexpr std::size_t max_selected_jobs = 100;

constexpr OptionRow top_rows[] = {everyone_row, peers_row};

constexpr const char* top_help =
    R"(Show each GPU's load and holder, then machines and jobs, updated every second.

  gpl top                           press q or Ctrl-C to quit
  gpl top 12                        list only job 12 below the GPUs
  gpl top | cat                     print the screen once

Usage: gpl top [OPTIONS] [JOB...]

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

std::string top_text(const wire::ClusterStatus& status, const JobSelection& selection,
                     const wire::ClusterLoad& load, client::Screen screen) {
  screen.is_live = true;
  std::string gpus = client::format_gpu_table(client::list_gpus(status, load), screen);
  if (!gpus.empty()) gpus += "\n";
  if (screen.height)
    *screen.height -=
        std::min(*screen.height, static_cast<std::size_t>(std::ranges::count(gpus, '\n')));
  const auto waiting = std::ranges::count_if(status.active, client::is_waiting);
  const std::string rates = "Jobs in the last minute: " + std::to_string(status.submitted_lately) +
                            " submitted, " + std::to_string(status.ended_lately) +
                            " ended. Waiting: " + (status.more_active > 0 ? "at least " : "") +
                            std::to_string(waiting) + "\n";
  return gpus + client::cluster_text(selection.narrow(status), screen, rates);
}

void draw_top(const wire::ClusterStatus& status, const JobSelection& selection,
              const wire::ClusterLoad& load, Duration age) {
  const auto [rows, columns] = client::terminal_size(STDOUT_FILENO);
  const std::string text =
      top_text(status, selection, load, {posix::wall_clock(), columns, rows - 1}) +
      (age > seconds(3) ? "No response for " + format_short(age) + ". " : "") + "Press q to quit.";
  std::string frame;
  std::size_t row = 0;
  for (const std::string_view line : split(text, '\n'))
    if (++row <= rows)
      frame += "\x1b[" + std::to_string(row) + "H\x1b[K" + client::shortened(line, columns);
  (void)print(frame + "\x1b[J");
}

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
  // gpl 0.1.0 has no measurements.
  wire::ClusterLoad load = session.ask_for<wire::ClusterLoad>(wire::AskLoad{}).value_or({});
  if (!terminal_width())
    return print(top_text(status.value(), selection, load, {posix::wall_clock(), {}}));
  bool leaves = false;
  bool is_due = false;
  const auto signals =
      posix::Signals::create(loop, {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGWINCH},
                             [&](int number) { (number == SIGWINCH ? is_due : leaves) = true; });
  std::optional<client::RawKeys> raw(std::in_place);
  const auto keys = loop.watch_shared(STDIN_FILENO, posix::Ready::read, [&] {
    if (client::yield_terminal_to_ssh(STDIN_FILENO)) return;
    char key = 'q';
    if (::read(STDIN_FILENO, &key, 1) != 1 || key == 'q' || key == CINTR || key == CEOF)
      leaves = true;
  });
  (void)print("\x1b[?1049h\x1b[?25l");  // the other screen, no cursor
  Moment told_at = loop.now();
  Status waited = success();
  // This request can outlast an iteration, because it waits for the slowest machine.
  client::Asked load_request;
  bool awaits_load = false;
  while (waited.ok() && !leaves) {
    draw_top(status.value(), selection, load, loop.now() - told_at);
    if (!std::exchange(awaits_load, true))
      load_request = session.ask(wire::AskLoad{}, [&](wire::Answer&& answer) {
        auto* measured = std::get_if<wire::ClusterLoad>(&answer);
        load = measured != nullptr ? std::move(*measured) : wire::ClusterLoad();
        awaits_load = false;
      });
    const client::Asked jobs_request = selection.refresh(session);
    const client::Asked asked = session.ask(wire::AskCluster{}, [&](wire::Answer&& answer) {
      auto* told = std::get_if<wire::ClusterStatus>(&answer);
      if (told == nullptr) return;
      status = std::move(*told);
      told_at = loop.now();
      draw_top(status.value(), selection, load, {});
    });
    const posix::Timer next = loop.after(seconds(1), [&] { is_due = true; });
    waited = session.run_until([&] { return std::exchange(is_due, false) || leaves; });
  }
  (void)print("\x1b[?25h\x1b[?1049l");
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
