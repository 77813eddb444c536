// Jobs come, and are changed; what of them is with two peers.
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/raft/entry.h"
#include "gpl/wire/codec.h"
#include "peer/clients/admission.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

/// What brings a large tree to a second peer may take long, and is not waited for for ever.
constexpr Duration held_within = seconds(600);
constexpr Duration held_for_attached_within = seconds(1);

/// Whether the values are those of the names that the job has.
Status check_secrets(const wire::SubmitJob& asked) {
  std::set<std::string> names;
  std::size_t bytes = 0;
  for (const wire::Secret& secret : asked.secrets) {
    names.insert(secret.name);
    bytes += secret.name.size() + secret.value.size();
  }
  const auto& wanted = asked.job.spec.secrets;
  if (names != std::set<std::string>(wanted.begin(), wanted.end()))
    return Error{Code::invalid, "the job's secrets and their values do not fit together"};
  if (bytes > most_secret_bytes)
    return Error{Code::too_large, "its secrets take " + format_file_size(bytes) + ", of which " +
                                      format_file_size(most_secret_bytes) + " can be kept"};
  return success();
}

Error too_long(std::size_t bytes) {
  return Error{Code::too_large, "its command, environment and options take " +
                                    format_file_size(bytes) + ", of a job the queue takes " +
                                    format_file_size(raft::entry_limit_bytes) +
                                    ": put what is long into a file, and stage that"};
}

/// What was proposed may be in the log all the same, and be done later: that is no refusal.
wire::Answer not_applied(const Error& error) {
  if (error.code == Code::too_large) return refusal(error);
  return wire::Again{error.message};
}

/// Its secrets go if it is refused for good; what only may have been lost is told again.
void propose_submit(Parts& parts, Command command, Consensus::Done told) {
  const RequestId request = std::get<command::Submit>(command).request;
  parts.consensus->propose(std::move(command),
                           [&parts, request, told = std::move(told)](Result<Applied> applied) {
                             if (applied.ok() && applied.value().refused)
                               parts.secrets->remove(request);
                             told(std::move(applied));
                           });
}

/// One submit, until it is acknowledged: once the job is durable, and its tree and secrets are with
/// a second peer.
class SubmitAnswer : public Answering {
 public:
  SubmitAnswer(ClientSession& session, OpenQuestion question, wire::SubmitJob&& asked)
      : Answering(session, std::move(question)), asked_(std::move(asked)) {}

  void begin() override {
    if (!asked_.again) return submit();
    // Once all that was proposed before has been applied, or never will be: what the state says
    // then of an earlier request is final. There is no job 0: this changes nothing, and has its
    // place in the log.
    parts().consensus->propose(Command{command::Release{JobId{}, posix::wall_clock()}},
                               guarded([this](const Result<Applied>& applied) {
                                 if (!applied.ok())
                                   return answer(wire::Again{applied.error().message});
                                 submit();
                               }));
  }

 protected:
  wire::SubmitJob asked_;
  std::optional<PeerId> has_tree_;  ///< who has it, if it is not here

 private:
  void submit() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (const auto job = state->find_request(asked_.request)) {
      if (session().job_for(question(), *job, true) != nullptr) submitted(*job);
      return;
    }
    if (parts().lender->is_leaving())
      return refuse(Error{Code::busy, "this peer leaves its cluster"});
    if (const auto full = parts().disk.shortage()) return refuse(*full);
    if (Status fine = check_secrets(asked_); !fine.ok()) return refuse(fine.error());
    if (Status valid = validate(asked_.job.requirement); !valid.ok()) return refuse(valid.error());
    find_trees();
  }

  /// They may have been brought in by a connection that is gone: their pins went with that.
  void find_trees() {
    std::vector<ContentId> trees = trees_of(asked_.job);
    std::erase_if(trees, [&](const ContentId& tree) {
      return session().trees.has_kept(tree) || parts().trees->is_pinned(tree);
    });
    if (!asked_.job.tree.empty() && !artifact::Digest::from_bytes(asked_.job.tree))
      return refuse(Error{Code::invalid, "its tree is no content's name"});
    const auto found = [this](const Status& brought) {
      if (brought.ok()) return admit_job();
      // The client has it, and is quicker than a search.
      const bool is_missing = brought.error().code == Code::not_found;
      refuse(is_missing ? Error{Code::not_found, "its files are not here: submit it again"}
                        : brought.error());
    };
    parts().pulls->bring_all(std::move(trees), has_tree_, session().number(), guarded(found),
                             !has_tree_ || has_tree_ == parts().identity.peer);
  }

  /// The tree is pinned until the job's own pin has been asked for, and after.
  void admit_job() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    auto admitted =
        admit(*state, asked_, session().submitter(), all_have_reported(*parts().consensus),
              posix::wall_clock(), parts().can_place(*state), parts().unlinked(*state));
    if (auto* refused = std::get_if<wire::Refused>(&admitted)) return answer(std::move(*refused));
    Command command = std::move(std::get<command::Submit>(admitted));
    // In the log it is one of a list: a byte more.
    if (const std::size_t bytes = wire::encode(command).size(); bytes >= raft::entry_limit_bytes)
      return refuse(too_long(bytes));
    if (asked_.secrets.empty()) return propose(std::move(command));
    parts().pool->ask(
        parts().ticket,
        [secrets = *parts().secrets, request = asked_.request, values = asked_.secrets] {
          return secrets.keep(request, values);
        },
        [this, asker = ticket().watch(), &parts = parts(), command](const Status& kept) {
          if (!asker.expired()) return kept.ok() ? propose(command) : refuse(kept.error());
          // As if its client had left a moment later: the log says what becomes of the secrets.
          if (kept.ok() && parts.consensus) propose_submit(parts, command, [](const auto&) {});
        });
  }

  void propose(Command command) {
    auto held = guarded([this] {
      held_ = true;
      look();
    });
    held_limit_ = parts().loop.after(held_within, [this, held]() mutable {
      parts().note("a job's files are still on their way to a second peer: it begins without");
      held();
    });
    std::optional<PeerId> worker;
    for (const command::Placing& placing : std::get<command::Submit>(command).placings)
      if (!worker || placing.peer != parts().identity.peer) worker = placing.peer;
    parts().trees->hold_elsewhere(asked_, worker, held);
    // Who stays with a job that begins at once sees it run, and can end it, while gigabytes are
    // copied.
    if (asked_.attached && worker && !asked_.job.requirement.data.empty())
      held_limit_ = parts().loop.after(held_for_attached_within, held);
    propose_submit(parts(), std::move(command), guarded([this](Result<Applied> applied) {
                     applied_ = std::move(applied);
                     look();
                   }));
  }

  void look() {
    if (!applied_ || !held_ || std::exchange(answered_, true)) return;
    if (!applied_->ok()) return answer(not_applied(applied_->error()));
    if (applied_->value().refused) return refuse(*applied_->value().refused);
    submitted(*applied_->value().job);
  }

  /// Who stays attached follows it by the same question.
  void submitted(JobId job) {
    answer(wire::Submitted{job});
    if (!asked_.attached) return;
    wire::Follow follow;
    follow.job = job;
    follow.attached = true;
    follow_job(session(), question(), follow);
  }

  std::optional<Result<Applied>> applied_;
  bool held_ = false;
  bool answered_ = false;
  posix::Timer held_limit_;
};

/// A submit of what an earlier job was. Its tree is kept for as long as that is known, unless a
/// person has freed it.
class RerunAnswer : public SubmitAnswer {
 public:
  RerunAnswer(ClientSession& session, OpenQuestion question, const wire::RerunJob& asked,
              const JobRecord& earlier)
      : SubmitAnswer(session, std::move(question), {asked.request, {}, {}, false, asked.again}),
        rerun_(asked),
        is_own_(is_own(earlier, session.submitter())) {
    has_tree_ = earlier.submitter.peer;
  }

  void begin() override {
    read_descriptions({rerun_.job}, [this](JobHistory::Descriptions found) {
      if (found.empty()) return refuse(Error{Code::not_found, options_lost});
      JobDescription& job = asked_.job = std::move(found.begin()->second);
      if (!job.spec.secrets.empty())
        return refuse(
            Error{Code::unsupported, "it had secrets, which are gone with it: submit it again"});
      // The new one is the asker's, and must not name paths that a later rerun would take from
      // there.
      if (!is_own_) job.spec.data = job.spec.stage = {};
      job.after.clear();  // it has ended otherwise than they can ask, or they have ended
      if (const Status some = rerun_.tasks.empty() ? success() : narrow_to(job, rerun_.tasks);
          !some.ok())
        return refuse(some.error());
      SubmitAnswer::begin();
    });
  }

 private:
  wire::RerunJob rerun_;
  bool is_own_;
};

}  // namespace

void submit_job(ClientSession& session, const OpenQuestion& question, wire::SubmitJob& asked) {
  session.work_on<SubmitAnswer>(question, std::move(asked));
}

void rerun_job(ClientSession& session, const OpenQuestion& question, const wire::RerunJob& asked) {
  const JobRecord* job = session.job_for(question, asked.job, true);
  if (job == nullptr) return;
  session.work_on<RerunAnswer>(question, asked, *job);
}

/// Only who has drawn a request's id knows it.
void withdraw_job(ClientSession& session, const OpenQuestion& question,
                  const wire::WithdrawJob& asked) {
  Consensus& consensus = *session.parts().consensus;
  if (const auto job = consensus.state() != nullptr ? consensus.state()->find_request(asked.request)
                                                    : std::nullopt)
    if (session.job_for(question, *job, true) == nullptr) return;
  const command::Withdraw word{asked.request, posix::wall_clock()};
  // The kernel would deliver it once a link that is cut is back.
  if (consensus.withdraw(asked.request)) session.parts().mesh->drop_stuck_links();
  consensus.propose(word, session.guarded([&session, question](const Result<Applied>& applied) {
    session.answer(question,
                   applied.ok() ? wire::Answer(wire::Done{}) : not_applied(applied.error()));
  }));
}

void keep_copy(ClientSession& session, const OpenQuestion& question, const wire::KeepCopy& asked) {
  session.parts().trees->keep_copy(asked, session.guarded([&session, question](const Status& kept) {
    kept.ok() ? session.answer(question, wire::Done{}) : session.refuse(question, kept.error());
  }));
}

void tell_secrets(ClientSession& session, const OpenQuestion& question,
                  const wire::AskSecrets& asked) {
  Result<std::vector<wire::Secret>> found = session.parts().secrets->find(asked.request);
  if (!found.ok()) return session.refuse(question, found.error());
  session.answer(question, wire::SecretsAre{std::move(found).value()});
}

void change_job(ClientSession& session, const OpenQuestion& question, JobId job, Command command) {
  if (session.job_for(question, job, true) == nullptr) return;
  session.parts().consensus->propose(
      std::move(command), session.guarded([&session, question](Result<Applied> applied) {
        // Nobody leads for a minute. To ask for the same later is harmless.
        if (!applied.ok() && applied.error().code == Code::busy)
          return session.refuse(question, applied.error());
        if (!applied.ok()) return session.answer(question, not_applied(applied.error()));
        if (applied.value().refused) return session.refuse(question, *applied.value().refused);
        session.answer(question, wire::Done{});
      }));
}

}  // namespace gpl::peer
