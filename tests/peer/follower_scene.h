#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "../core/attempts.h"
#include "../temporary_folder.h"
#include "peer/execution/output/follower.h"
#include "run_until.h"
#include "wire/same.h"

namespace gpl::peer::test {

inline constexpr PeerId lab{11};
inline constexpr TaskId task0{0};

/// A cluster of one peer whose log is real, the attempts' files, and what a keeper would say.
struct FollowerScene {
  TemporaryFolder folder;
  std::unique_ptr<posix::Loop> loop = make_loop();
  LocalPeer local{*loop, identity(), folder.path()};
  PeerNames names{lab, "lab"};
  JobNews news{*loop};
  ReplicatedState replicated{*loop, lab};
  Consensus* consensus = nullptr;
  LocalAttempts attempts{[this](JobId job) { news.changed(job); }};
  std::vector<wire::PeerToKeeper> sent;
  OutputWatch watch{[this](const wire::PeerToKeeper& said) { sent.push_back(said); }};
  std::size_t far_followers = 0;
  Pool pool{*loop, 2};
  OutputSources sources{local,         replicated,
                        names,         news,
                        attempts,      watch,
                        far_followers, [this](const Fence& fence) { return folder / name(fence); },
                        pool};
  std::vector<wire::Answer> answers;
  std::unique_ptr<Follower> follower;

  /// `listed`: the keeper has told of all its attempts.
  explicit FollowerScene(bool listed = true) {
    Consensus::Told told;
    told.applied = [this](const AppliedEntry& entry) {
      for (const Applied& result : entry.results)
        for (const JobId job : result.ended) news.changed(job);
    };
    told.ready = [] {};
    told.leader_changed = [] {};
    told.renewed = [](const Renewed&) {};
    told.note = [](const std::string&) {};
    told.closed = [](const Error&) {};
    ConsensusOptions options;
    options.folder = folder / "log";
    options.node = {1};
    options.found = true;
    options.replica.wal.segment_bytes = 256 * 1024;
    auto opened = Consensus::open(
        *loop, std::move(options), [](const ClusterState&, Instant) { return Placements{}; },
        no_others(), std::move(told));
    REQUIRE(opened.ok());
    replicated.attach(std::move(opened).value());
    consensus = &replicated.consensus();
    run_until(*loop, [&] { return consensus->leads() && consensus->state() != nullptr; });
    PeerOffer offer;
    offer.name = "lab";
    offer.host.cpus = 4;
    apply(command::PeerUp{lab, "life", "", offer, Instant{1}});
    names.learn(PeerId{12}, "lab12");
    if (listed) attempts.take(wire::from_keeper::Listed{});
  }
  ~FollowerScene() { follower.reset(); }
  FollowerScene(const FollowerScene&) = delete;
  FollowerScene& operator=(const FollowerScene&) = delete;

  static Identity identity() {
    Identity identity;
    identity.peer = lab;
    identity.name = "lab";
    return identity;
  }
  static Reach no_others() {
    return {[] { return std::vector<PeerId>{}; }, [](PeerId, const wire::LinkMessage&) {},
            [](PeerId) -> const wire::LinkHello* { return nullptr; }};
  }
  Applied apply(Command command) {
    std::optional<Result<Applied>> done;
    consensus->propose(std::move(command),
                       [&](Result<Applied> result) { done.emplace(std::move(result)); });
    run_until(*loop, [&] { return done.has_value(); });
    REQUIRE(done->ok());
    REQUIRE_FALSE(done->value().refused.has_value());
    return std::move(*done).value();
  }
  JobId submit(std::uint32_t retries = 0) {
    JobDescription job;
    job.spec.command = {"true"};
    job.retries = retries;
    return *apply(command::Submit{{0, 1}, {"", lab, 0}, job, {}, Instant{1}}).job;
  }
  Fence place(JobId job) {
    const Applied placed =
        apply(command::Place{job, {{task0, task0}, lab, Allocation{1, 0, {}, ""}}, Instant{1}});
    REQUIRE(placed.placed.size() == 1);
    const Fence fence{consensus->state()->epoch(), placed.placed[0]};
    write(fence, "", "");
    return fence;
  }
  /// It runs, as the keeper tells it.
  Fence run(JobId job) {
    const Fence fence = place(job);
    attempts.expect(fence, job, task0);
    attempts.take(wire::from_keeper::Running{fence, job, task0, Instant{1}});
    return fence;
  }
  static std::string name(const Fence& fence) {
    return "attempts/" + std::to_string(fence.epoch) + "." + std::to_string(fence.attempt.value) +
           "." + std::to_string(fence.task.value);
  }
  void write(const Fence& fence, const std::string& out, const std::string& err) const {
    folder.write(name(fence) + "/stdout", out);
    folder.write(name(fence) + "/stderr", err);
  }
  void grew(const Fence& fence, std::uint64_t out, std::uint64_t err = 0, bool ended = false) {
    attempts.take(wire::from_keeper::Grew{fence, out, err, ended});
    run_ready(*loop);
  }
  /// In the keeper's order: the leader hears of it, then the peer.
  void end(JobId job, const Fence& fence, Outcome outcome, std::uint64_t out,
           std::uint64_t err = 0) {
    apply(command::Start{fence, Instant{2}});
    command::Report report = report_of(fence, outcome, Instant{3}, false);
    report.ends.front().results->has_output = out + err > 0;
    apply(report);
    attempts.take(wire::from_keeper::Ended{job, task0, {fence, Instant{2}, outcome, Instant{3}}});
    grew(fence, out, err, true);
  }
  void follow(wire::Follow question) {
    follower = std::make_unique<Follower>(
        sources, std::move(question),
        [this](wire::Answer answer) { answers.push_back(std::move(answer)); });
    follower->start();
    run_ready(*loop);
  }
  void follow(JobId job) {
    wire::Follow question;
    question.job = job;
    follow(std::move(question));
  }

  /// All of a stream that was given, which must be without gaps or repetition from `from` on.
  std::string given(wire::OutputStream stream, AttemptId attempt, std::uint64_t from = 0) const {
    std::string bytes;
    for (const wire::Answer& answer : answers) {
      const auto* output = std::get_if<wire::Output>(&answer);
      if (output == nullptr || output->at.stream != stream || output->at.attempt != attempt)
        continue;
      CHECK(output->at.offset == from + bytes.size() + output->skipped_bytes);
      bytes += output->data;
    }
    return bytes;
  }
  std::string out(const Fence& fence, std::uint64_t from = 0) const {
    return given(wire::OutputStream::out, fence.attempt, from);
  }
  template <class T>
  std::vector<T> told() const {
    std::vector<T> some;
    for (const wire::Answer& answer : answers)
      if (const T* one = std::get_if<T>(&answer)) some.push_back(*one);
    return some;
  }
};

}  // namespace gpl::peer::test
