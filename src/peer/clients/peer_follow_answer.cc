// Sends the output that this peer stores to another peer.
#include <cstdint>
#include <memory>
#include <utility>

#include "peer/clients/answers.h"
#include "peer/execution/output/follower.h"

namespace gpl::peer {
namespace {

/// Serves a Follow that another peer sends for its client.
class PeerFollowAnswer : public Answering {
 public:
  PeerFollowAnswer(ClientSession& session, OpenQuestion question, wire::Follow request)
      : Answering(session, std::move(question)),
        job_(request.job),
        follower_(std::make_unique<Follower>(
            context().execution.output_sources(), std::move(request),
            [this](wire::Answer response) { answer(std::move(response)); }, true)) {}

  ~PeerFollowAnswer() override {
    const bool is_delivered = follower_->has_sent_end() && follower_->is_attached();
    follower_.reset();
    if (is_delivered) context().execution.ended().delivered(job_);
  }

  void begin() override { follower_->start(); }
  void taken(std::uint64_t bytes) override { follower_->taken(bytes); }

 private:
  JobId job_;
  std::unique_ptr<Follower> follower_;
};

/// Serves a peer that copies an attempt's output. A copy is no reason to delete the original.
class FollowAttemptAnswer : public Answering {
 public:
  FollowAttemptAnswer(ClientSession& session, OpenQuestion question,
                      const wire::FollowAttempt& request)
      : Answering(session, std::move(question)),
        request_(request),
        follower_(std::make_unique<Follower>(
            context().execution.output_sources(), request,
            [this](wire::Answer response) { answer(std::move(response)); })) {}

  ~FollowAttemptAnswer() override {
    if (follower_->has_sent_end()) {
      follower_.reset();
      if (*request_.delivers) context().execution.ended().delivered(request_.job);
    } else if (follower_->is_attached() && session().is_gone()) {
      context().lingering.add(std::move(follower_));
    }
  }

  void begin() override { follower_->start(); }
  void taken(std::uint64_t bytes) override {
    context().execution.replicator().note_served();
    follower_->taken(bytes);
  }

 private:
  wire::FollowAttempt request_;
  std::unique_ptr<Follower> follower_;
};

}  // namespace

void follow_stored_output(ClientSession& session, const OpenQuestion& question,
                          wire::Follow& asked) {
  session.work_on<PeerFollowAnswer>(question, std::move(asked));
}

void follow_attempt(ClientSession& session, const OpenQuestion& question,
                    wire::FollowAttempt& asked) {
  session.work_on<FollowAttemptAnswer>(question, asked);
}

}  // namespace gpl::peer
