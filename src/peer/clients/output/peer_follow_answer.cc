// Sends the output that this peer stores to another peer.
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "peer/clients/answers.h"
#include "peer/execution/output/follower.h"

namespace gpl::peer {
namespace {

/// Serves a Follow that another peer sends for its client.
class PeerFollowAnswer : public AnsweringWith<PeerFollowContext> {
 public:
  PeerFollowAnswer(ClientSession& session, OpenQuestion question, const PeerFollowContext& context,
                   wire::Follow request)
      : AnsweringWith(session, std::move(question), context),
        job_(request.job),
        follower_(std::make_unique<Follower>(
            context.output_sources, std::move(request),
            [this](wire::Answer response) { answer(std::move(response)); }, true)) {}

  ~PeerFollowAnswer() override {
    const bool is_delivered = follower_->has_sent_end() && follower_->is_attached();
    follower_.reset();
    if (is_delivered) context().ended.delivered(job_);
  }

  void begin() override { follower_->start(); }
  void taken(std::uint64_t bytes) override { follower_->taken(bytes); }

 private:
  JobId job_;
  std::unique_ptr<Follower> follower_;
};

/// Serves a peer that copies an attempt's output. A copy is no reason to delete the original.
class FollowAttemptAnswer : public AnsweringWith<PeerFollowContext> {
 public:
  FollowAttemptAnswer(ClientSession& session, OpenQuestion question,
                      const PeerFollowContext& context, const wire::FollowAttempt& request)
      : AnsweringWith(session, std::move(question), context),
        request_(request),
        follower_(std::make_unique<Follower>(
            context.output_sources, request,
            [this](wire::Answer response) { answer(std::move(response)); })) {}

  ~FollowAttemptAnswer() override {
    if (follower_->has_sent_end()) {
      follower_.reset();
      if (*request_.delivers) context().ended.delivered(request_.job);
    } else if (follower_->is_attached() && session().is_gone()) {
      context().lingering.add(std::move(follower_));
    }
  }

  void begin() override { follower_->start(); }
  void taken(std::uint64_t bytes) override {
    context().replicator.note_served();
    follower_->taken(bytes);
  }

 private:
  wire::FollowAttempt request_;
  std::unique_ptr<Follower> follower_;
};

/// Sends the records of many attempts at once. The asker requests the others one by one, and so
/// learns of any damage.
class RecordsAnswer : public AnsweringWith<PeerFollowContext> {
 public:
  RecordsAnswer(ClientSession& session, OpenQuestion question, const PeerFollowContext& context,
                std::vector<Fence> attempts)
      : AnsweringWith(session, std::move(question), context), attempts_(std::move(attempts)) {}

  void begin() override {
    std::vector<StoredRecord> records;
    for (const Fence& fence : attempts_)
      if (const LocalAttempt* attempt = context().output_sources.attempts.find(fence);
          attempt != nullptr && attempt->record && records.size() < wire::FollowAttempt::max_batch)
        records.push_back(*attempt->record);
    if (records.empty()) return answer(wire::AttemptOver{});
    context().replicator.note_served();
    context().output_sources.pool.ask(
        ticket(),
        [records = std::move(records)] {
          wire::AttemptOver over;
          for (const StoredRecord& record : records)
            if (const Result<attempt::OutputRecord> output = record.read(); output.ok())
              over.records->push_back({record.ended, output.value().pack()});
          return over;
        },
        [this](wire::AttemptOver over) { answer(std::move(over)); });
  }

 private:
  std::vector<Fence> attempts_;
};

}  // namespace

void follow_stored_output(const PeerFollowContext& context, ClientSession& session,
                          const OpenQuestion& question, wire::Follow& asked) {
  session.work_on<PeerFollowAnswer>(question, context, std::move(asked));
}

void follow_attempt(const PeerFollowContext& context, ClientSession& session,
                    const OpenQuestion& question, wire::FollowAttempt& asked) {
  if (!asked.batch->empty())
    session.work_on<RecordsAnswer>(question, context, std::move(*asked.batch));
  else
    session.work_on<FollowAttemptAnswer>(question, context, asked);
}

}  // namespace gpl::peer
