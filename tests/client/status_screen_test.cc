// The layout rules of gpl status, gpl peers and gpl top.
#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/client/gpu_table.h"
#include "gpl/client/job_words.h"
#include "gpl/client/status_table.h"
#include "gpl/client/text_table.h"
#include "gpl/client/top_view.h"
#include "gpl/core/text.h"
#include "gpl/wire/client_message.h"

namespace gpl::client::status_screen_test {

TEST_SUITE("status screen") {
namespace {

constexpr Instant now{1'000'000'000'000};
constexpr Screen unlimited{now, std::nullopt};

Instant ago(std::int64_t count) { return now + seconds(-count); }

/// A job that was submitted 10 minutes ago, started 3 minutes ago and ended 1 minute ago, as far as
/// `state` has got.
wire::JobSummary make_job(std::uint64_t id, JobState state) {
  wire::JobSummary job;
  job.id = JobId{id};
  job.status.state = state;
  job.submitter_name = "ana";
  job.command = {"train"};
  job.submitted_at = ago(600);
  if (state == JobState::queued) return job;
  job.started_at = ago(180);
  job.where = {"lab1"};
  if (state == JobState::running) return job;
  job.ended_at = ago(60);
  job.outcome = Exited{0};
  return job;
}

wire::PeerSummary make_peer(const std::string& name, int gpus) {
  wire::PeerSummary peer;
  peer.state = wire::PeerState::up;
  peer.view.name = name;
  peer.up_at = ago(7200);
  peer.cpus_lent = 128;
  peer.memory_lent_bytes = std::uint64_t{503} << 30U;
  for (int index = 0; index < gpus; ++index) {
    Accelerator& gpu = peer.view.accelerators.emplace_back();
    gpu.kind = AcceleratorKind::cuda;
    gpu.index = index;
    gpu.id = "cuda:" + std::to_string(index);
    gpu.name = "A100";
    gpu.usable = true;
  }
  return peer;
}

void reserve_gpu(wire::PeerSummary& peer, int index, const std::string& holder) {
  DeviceHold& hold = peer.view.holds.emplace_back();
  hold.kind = AcceleratorKind::cuda;
  hold.index = index;
  hold.holder = holder;
  hold.since = ago(180);
}

void disconnect(wire::PeerSummary& peer) {
  peer.state = wire::PeerState::unreachable;
  peer.view.unreachable_since = ago(120);
}

wire::ClusterStatus single_machine() {
  wire::ClusterStatus status;
  status.cluster = "7f3a";
  status.leader = "lab1";
  status.voters = 1;
  status.peers = {make_peer("lab1", 0)};
  return status;
}

wire::ClusterStatus busy_cluster() {
  wire::ClusterStatus status;
  status.cluster = "7f3a";
  status.leader = "gpu01";
  status.voters = 3;
  status.peers = {make_peer("gpu01", 8), make_peer("gpu02", 4), make_peer("laptop", 0)};
  for (wire::PeerSummary& peer : status.peers) {
    peer.part = "voter";
    peer.address = "192.168.100.17:7457";
    peer.version = std::string("0.2.0");
    peer.view.labels = {{"rack", "7"}, {"disk", "nvme"}};
  }
  reserve_gpu(status.peers[0], 0, "job 1201");
  status.peers[0].view.accelerators[7].usable = false;
  status.peers[1].view.closed = "available from 20:00 to 08:00";
  disconnect(status.peers[2]);

  wire::JobSummary training = make_job(1201, JobState::running);
  training.command = {"python", "train.py", "--config", "configs/llama-7b.yaml", "--lr", "3e-4"};
  training.where = {"gpu01 cuda:0 cuda:1"};
  training.user = std::string("ana@laptop");
  training.client_gone = true;
  wire::JobSummary sweep = make_job(1202, JobState::running);
  sweep.tasks = 1000;
  sweep.succeeded = 368;
  sweep.failed = 2;
  sweep.where = {"gpu01", "gpu02"};
  wire::JobSummary waiting = make_job(1203, JobState::queued);
  waiting.position = 1;
  waiting.why = "waiting for 8 cuda GPUs, 64 CPUs, 256.0 GiB, torch.cuda on gpu01";
  wire::JobSummary failed = make_job(1200, JobState::ended);
  failed.outcome = FailedToStart{2, 127, "python3.12: command not found on the job's PATH"};
  failed.kept_files = 2;
  status.active = {training, sweep, waiting};
  status.ended = {failed};
  return status;
}

std::size_t widest_line(const std::string& text) {
  std::size_t width = 0;
  for (const std::string_view line : split(text, '\n')) width = std::max(width, shown_width(line));
  return width;
}

std::size_t occurrences(const std::string& text, std::string_view part) {
  std::size_t count = 0;
  for (auto at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++count;
  return count;
}

}  // namespace

TEST_CASE("TIME is the run time of a started job and the waiting time of a queued one") {
  CHECK(jobs_text({make_job(1, JobState::ended), make_job(2, JobState::running),
                   make_job(3, JobState::queued)},
                  unlimited) ==
        "JOB  STATE      TIME  WHERE  USER  COMMAND\n"
        "1    succeeded  2m    lab1   ana   train\n"
        "2    running    3m    lab1   ana   train\n"
        "3    queued     10m   -      ana   train\n");
}

TEST_CASE("a job that ended without starting has no TIME") {
  wire::JobSummary job = make_job(1, JobState::ended);
  job.started_at.reset();
  job.outcome = Cancelled{0};
  CHECK_FALSE(elapsed_time(job, now).has_value());
  CHECK(jobs_text({job}, unlimited).ends_with("\n1    cancelled  -     lab1   ana   train\n"));
}

TEST_CASE("USER shows the name behind a client key, and the details show both") {
  wire::JobSummary job = make_job(1, JobState::running);
  job.submitter_name = "key 9c1e";
  CHECK(jobs_text({job}, unlimited).ends_with("  key 9c1e  train\n"));
  job.user = std::string("ana@laptop");
  CHECK(jobs_text({job}, unlimited).ends_with("  ana@laptop  train\n"));
  CHECK(job_text(job, now).find("  user       ana@laptop (key 9c1e)\n") != std::string::npos);
}

TEST_CASE("control characters in a user name are escaped") {
  wire::JobSummary job = make_job(1, JobState::running);
  job.user = std::string("ana\x1b[2J");
  CHECK(format_user(job) == "ana\\u001b[2J");
}

TEST_CASE("a short screen drops running jobs only after all ended and queued ones") {
  constexpr std::size_t height = 24;
  constexpr std::size_t job_rows = height - 7;  // summary, peers, headers, gaps and the last line
  for (std::size_t running = 1; running <= 30; ++running) {
    CAPTURE(running);
    wire::ClusterStatus status = single_machine();
    std::uint64_t id = 0;
    while (id < 20) status.ended.push_back(make_job(++id, JobState::ended));
    while (id < 20 + running) status.active.push_back(make_job(++id, JobState::running));
    while (id < 30 + running) status.active.push_back(make_job(++id, JobState::queued));
    const std::string text = cluster_text(status, {now, 80, height});
    CHECK(occurrences(text, "\n") == height);
    CHECK(occurrences(text, " running ") == std::min(running, job_rows));
    if (running >= job_rows) CHECK(occurrences(text, " succeeded ") == 0);
    if (running + 6 <= job_rows) {
      CHECK(occurrences(text, " succeeded ") >= 3);
      CHECK(occurrences(text, " queued ") >= 3);
    }
  }
}

TEST_CASE("the status of a busy cluster fits in 80 columns") {
  const std::string text = cluster_text(busy_cluster(), {now, 80});
  CHECK_MESSAGE(widest_line(text) <= 80, text);
  CHECK(text.find("ana@laptop") != std::string::npos);
}

TEST_CASE("a job with many GPUs shows their number, so that its row stays short") {
  wire::JobSummary job = make_job(12, JobState::running);
  job.where = {"lab1 cuda:0 cuda:1 cuda:2 cuda:3"};
  CHECK(jobs_text({job}, unlimited).find("  lab1 (4 GPUs)  ") != std::string::npos);
}

TEST_CASE("a job that Ctrl-C ended is interrupted, not failed") {
  wire::JobSummary job = make_job(12, JobState::ended);
  job.failed = 1;
  job.outcome = Signalled{SIGINT, false};
  CHECK(state_words(job) == "interrupted");
  job.outcome = Signalled{SIGKILL, false};
  CHECK(state_words(job) == "failed (SIGKILL)");
}

TEST_CASE("the details of an array name its failed tasks") {
  wire::JobSummary job = make_job(12, JobState::running);
  job.tasks = 20;
  job.failed_tasks = {{TaskId{3}, TaskId{3}}, {TaskId{8}, TaskId{10}}};
  CHECK(job_text(job, now).find("\n  failed     3, 8-10\n") != std::string::npos);
}

TEST_CASE("the peer list drops columns to fit in 80 columns, but keeps the addresses") {
  const wire::ClusterStatus status = busy_cluster();
  REQUIRE(widest_line(peers_text(status.peers, unlimited, true, true)) > 80);
  const std::string text = peers_text(status.peers, {now, 80}, true, true);
  CHECK_MESSAGE(widest_line(text) <= 80, text);
  CHECK(occurrences(text, "192.168.100.17:7457") == 3);
}

TEST_CASE("the GPU table shows each card's load and holder, and unknown values as such") {
  wire::ClusterStatus status;
  status.peers = {make_peer("lab1", 4), make_peer("lab2", 1)};
  reserve_gpu(status.peers[0], 1, "job 12");
  reserve_gpu(status.peers[0], 2, "job 13");
  status.peers[0].view.holds[1].shared_memory_bytes = std::uint64_t{8} << 30U;
  status.peers[0].view.accelerators[3].usable = false;
  disconnect(status.peers[1]);
  status.active = {make_job(12, JobState::running)};
  status.peers[0].id = PeerId{1};
  status.peers[0].view.accelerators[1].memory_bytes = std::uint64_t{40} << 30U;
  wire::ClusterLoad load;
  load.peers.emplace_back().peer = PeerId{1};
  load.peers[0].gpus = {{"cuda:1", {0, 400U << 20U}, {}}, {"cuda:2", {83}, {}}};
  load.peers[0].idle = {{JobId{12}, "cuda:1", seconds(180)}};
  CHECK(format_gpu_table(list_gpus(status, load), {now, 80}) ==
        "GPU          MODEL  UTIL                  MEMORY  JOB\n"
        "lab1 cuda:0  A100   ?                          ?  free\n"
        "lab1 cuda:1  A100   ..........   0%   0.4/40 GiB  12 train (ana), idle 3m\n"
        "lab1 cuda:2  A100   ########..  83%            ?  job 13, 8.0 GiB share\n"
        "lab1 cuda:3  A100   ?                          ?  unusable\n"
        "lab2 cuda:0  A100   ?                          ?  unreachable\n");

  SUBCASE("a small screen keeps the idle flag, and escapes the name") {
    status.active[0].name = "\x1b[2J a very long name";
    CHECK(format_gpu_table(list_gpus(status, load), {now, 58, 3}) ==
          "GPU          UTIL       MEMORY  JOB\n"
          "lab1 cuda:1    0%   0.4/40 GiB  12 \\u0…name (ana), idle 3m\n"
          "... and 4 more, 1 of them free (press Tab)\n");
  }
}

TEST_CASE("a shortened peer list keeps the unreachable peers") {
  std::vector peers = {make_peer("lab1", 0), make_peer("lab2", 0), make_peer("lab3", 0)};
  disconnect(peers[2]);
  CHECK(occurrences(peers_text(peers, {now, 80, 9}), "lab3") == 1);
}

TEST_CASE("a cluster without GPUs has no GPU table") {
  CHECK(format_gpu_table(list_gpus(single_machine(), {}), unlimited).empty());
}

TEST_CASE("a faulty, unavailable, drained or busy card is not shown as free") {
  wire::ClusterStatus status;
  status.peers = {make_peer("lab1", 4)};
  std::vector<Accelerator>& cards = status.peers[0].view.accelerators;
  cards[0].usable = cards[1].usable = false;
  cards[0].outage = DeviceOutage::faulty;
  cards[0].problems = {"GPU is lost"};
  cards[1].outage = DeviceOutage::unknown;
  cards[2].drained = true;
  cards[3].memory_bytes = std::uint64_t{24} << 30U;
  cards[3].outside_bytes = std::optional(std::uint64_t{20} << 30U);
  const std::string top = format_gpu_table(list_gpus(status, {}), unlimited);
  for (const char* part : {" faulty\n", " unavailable\n", " drained\n",
                           " busy, 20.0 GiB outside gpl\n", "\nlab1 cuda:0: GPU is lost\n"})
    CHECK_MESSAGE(occurrences(top, part) == 1, top);
  const std::string peers = peers_text(status.peers, unlimited);
  CHECK(occurrences(peers, "0/4 cuda (1 busy, 1 drained, 1 faulty, 1 unavailable)") == 1);
  CHECK(occurrences(peers, "(cuda:0: GPU is lost)") == 1);
}

TEST_CASE("top fits every screen, and the selected job is always visible") {
  wire::ClusterStatus status = busy_cluster();
  for (std::uint64_t id = 1; id <= 40; ++id)
    status.active.push_back(make_job(id, JobState::queued));
  for (std::size_t height = 0; height <= 30; ++height)
    for (const std::size_t width : {1U, 30U, 80U}) {
      JobsView view;
      for (const Key key : {Key::down, Key::page_down, Key::end, Key::page_up, Key::home}) {
        view.press(key);
        const std::vector<std::string> lines = view.draw(status, {}, "Rates", {now, width, height});
        REQUIRE(lines.size() <= height);
        const std::string text = "\n" + joined(lines, "\n");
        if (height > 0)
          CHECK(occurrences(text, "\n> " + std::to_string(view.selected()->value)) == 1);
        if (width == 80) CHECK_MESSAGE(widest_line(text) <= 80, text);
      }
    }
}

TEST_CASE("top's selection stays with its job, and moves to a neighbour when that is gone") {
  wire::ClusterStatus status = single_machine();
  for (std::uint64_t id = 1; id <= 3; ++id)
    status.active.push_back(make_job(id, JobState::running));
  JobsView view;
  const auto redraw = [&] {
    view.draw(status, {}, "Rates", {now, 80, 24});
    return view.selected().value_or(JobId{}).value;
  };
  CHECK(redraw() == 1);
  view.press(Key::end);
  status.active.insert(status.active.begin(), make_job(4, JobState::running));
  CHECK(redraw() == 3);
  status.active.pop_back();
  CHECK(redraw() == 2);
  status.active.clear();
  CHECK(redraw() == 0);
}

TEST_CASE("a pager follows new lines only while it is at the end") {
  std::deque<std::string> lines = {"a", "b", "c", "d"};
  Pager pager(true);
  const auto shown = [&](std::size_t dropped) {
    return joined(pager.draw(lines, dropped, {now, 4, 2}), "|");
  };
  CHECK(shown(0) == "c|d");
  pager.press(Key::up);
  CHECK(shown(0) == "b|c");
  lines.pop_front();
  lines.emplace_back("folded");
  CHECK(shown(1) == "b|c");
  pager.press(Key::end);
  CHECK(shown(1) == "fold|ed");
}

TEST_CASE("unknown and incomplete escape sequences are no keys") {
  std::string_view input = "\x1b[1;5Cj\x1b[6~\x1b[";
  for (const Key key : {Key::other, Key::down, Key::page_down, Key::other})
    CHECK(take_key(input) == key);
  CHECK(input.empty());
}

}  // TEST_SUITE("status screen")

}  // namespace gpl::client::status_screen_test
