// Jobs come, and are changed; what of them is with two peers.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/core/upgrade.h"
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
    return Error{Code::invalid, "the secret values do not match the job's --secret names"};
  if (bytes > most_secret_bytes)
    return Error{Code::too_large, "the job's secrets are too large: " + format_file_size(bytes) +
                                      " (the limit is " + format_file_size(most_secret_bytes) +
                                      ")"};
  return success();
}

Error too_long(std::size_t bytes) {
  return Error{Code::too_large, "the job's command, environment and options are too large: " +
                                    std::to_string(bytes) + " bytes (they must be under " +
                                    std::to_string(raft::entry_limit_bytes) +
                                    "). Put long values into a file in the job's directory"};
}

/// What was proposed may be in the log all the same, and be done later: that is no refusal.
wire::Answer not_applied(const Error& error) {
  if (is_final(error)) return refusal(error);
  return wire::Again{error.message};
}

/// Its secrets go if it is refused for good; what only may have been lost is told again.
void propose_submit(ClientContext& context, Command command, Consensus::Done told) {
  const RequestId request = std::get<command::Submit>(command).request;
  context.cluster.replicated().propose(
      std::move(command), [&context, request, told = std::move(told)](Result<Applied> applied) {
        if (applied.ok() && applied.value().refused) context.storage.secrets().remove(request);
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
    if (!asked_.again && !may_lag_behind_dependency()) return submit();
    // Once all that was proposed before has been applied, or never will be: what the state says
    // then of an earlier request is final. There is no job 0: this changes nothing, and has its
    // place in the log.
    context().cluster.replicated().propose(Command{command::Release{JobId{}, posix::wall_clock()}},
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
  /// Another peer can acknowledge a job before this one has applied it.
  bool may_lag_behind_dependency() {
    const ClusterState* state = context().cluster.replicated().state();
    return state != nullptr && context().cluster.consensus().may_lag() &&
           (is_service(asked_.job) || !asked_.job.services->empty() ||
            std::ranges::any_of(asked_.job.after, [&](const Dependency& dependency) {
              return dependency.job >= state->next_job();
            }));
  }

  void submit() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (const auto job = state->find_request(asked_.request)) {
      if (session().job_for(question(), *job, true) != nullptr) submitted(*job);
      return;
    }
    if (context().execution.lender().is_leaving())
      return refuse(Error{Code::busy, "this peer is leaving the cluster and accepts no new jobs"});
    if (const auto full = context().storage.disk().shortage()) {
      if (std::exchange(has_made_room_, true))
        return answer(disk_full_refusal(context().local.identity, *full));
      return context().storage.eviction().make_room(0, guarded([this] { submit(); }));
    }
    if (Status level = check_feature_level(*state, required_level(asked_.job)); !level.ok())
      return answer(not_applied(level.error()));
    if (Status fine = check_secrets(asked_); !fine.ok()) return refuse(fine.error());
    if (Status valid = validate(asked_.job.requirement); !valid.ok()) return refuse(valid.error());
    if (may_use_inputs(*state) && check_checkpoint_origin(*state)) find_trees();
  }

  /// Refuses the request unless the submitter may read the checkpoints of the job that it repeats.
  bool check_checkpoint_origin(const ClusterState& state) {
    if (!asked_.job.checkpoint) return true;
    CheckpointWish& wish = *asked_.job.checkpoint;
    wish.is_given = std::ranges::any_of(*asked_.job.spec.inputs, [&](const JobInput& input) {
      return wish.covers(input.name) || wish.folder.starts_with(input.name + "/");
    });
    if (!*wish.resumes && state.find_job(*wish.rerun_of) == nullptr) {
      wish.rerun_of = JobId{};
      return true;
    }
    return session().job_for(question(), *wish.rerun_of, true) != nullptr;
  }

  /// Refuses the request unless the submitter may read the files of every job that it takes from.
  bool may_use_inputs(const ClusterState& state) {
    for (const JobInput& input : *asked_.job.spec.inputs) {
      const JobRecord* producer = state.find_job(input.job);
      if (producer != nullptr && session().job_for(question(), input.job, true) == nullptr)
        return false;
      if (producer != nullptr && producer->feature_level() >= StoredPart::added_in) continue;
      refuse(Error{
          Code::not_found,
          "the job needs " + in_quotes(input.path) + " from " + name_of_job(input.job) +
              (producer == nullptr ? ", which is no longer in the cluster's history"
                                   : ", which was submitted before the cluster was upgraded") +
              ". Submit it again with another --data"});
      return false;
    }
    return true;
  }

  /// Refuses the request unless the submitter may use the services that the job names or updates.
  /// The state machine checks that they still have these owners.
  bool set_service_owners(const ClusterState& state) {
    const auto find_owner = [&](const std::string& name, Submitter& owner) {
      const std::vector<const JobRecord*> versions = active_versions(state, name);
      const ServiceOptions* current =
          versions.empty() ? nullptr : service_of(*versions.back()->description);
      owner = current != nullptr ? current->owner : session().submitter();
      return versions.empty() || session().may_use(question(), *versions.back());
    };
    for (ServiceUse& use : *asked_.job.services)
      if (!find_owner(use.name, use.owner)) return false;
    auto* service = std::get_if<Service>(&asked_.job.shape);
    if (service == nullptr || !*service->options) return true;
    service->peak_replicas = 0;
    for (const JobRecord* old : active_versions(state, asked_.job.spec.name)) {
      if (std::ranges::count(asked_.job.after, old->id, &Dependency::job) == 0) continue;
      refuse(
          Error{Code::invalid,
                "an update cannot wait for " + name_of_job(old->id) +
                    ", which it replaces. Download its files with 'gpl get', or cancel it first"});
      return false;
    }
    ServiceOptions& options = **service->options;
    return find_owner(asked_.job.spec.name, options.owner) &&
           (std::exchange(options.updates_any_owner, false) || require_own_service(state));
  }

  /// A name collision must not replace another user's service, or give that user the new secrets.
  bool require_own_service(const ClusterState& state) {
    const std::vector<const JobRecord*> versions = active_versions(state, asked_.job.spec.name);
    if (versions.empty() || is_own(*versions.back(), session().submitter())) return true;
    refuse(Error{Code::denied, "service " + asked_.job.spec.name + " (" +
                                   name_of_job(versions.back()->id) +
                                   ") was started by another user or from another machine. Choose "
                                   "another name, or update it with 'gpl serve --everyone'"});
    return false;
  }

  /// They may have been brought in by a connection that is gone: their pins went with that.
  void find_trees() {
    std::vector<ContentId> trees = trees_of(asked_.job);
    std::erase_if(trees, [&](const ContentId& tree) {
      return session().trees.has_kept(tree) || context().storage.trees().is_pinned(tree);
    });
    if (!asked_.job.tree.empty() && !artifact::Digest::from_bytes(asked_.job.tree))
      return refuse(Error{Code::invalid, "invalid tree hash"});
    const auto found = [this](const Status& brought) {
      if (brought.ok()) return admit_job();
      // The client has it, and is quicker than a search.
      const bool is_missing = brought.error().code == Code::not_found;
      refuse(is_missing ? Error{Code::not_found,
                                "the job's input files are no longer stored. Submit the job again"}
                        : brought.error());
    };
    context().storage.pulls().bring_all(std::move(trees), has_tree_, session().number(),
                                        guarded(found),
                                        !has_tree_ || has_tree_ == context().local.identity.peer);
  }

  /// The tree is pinned until the job's own pin has been asked for, and after.
  void admit_job() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    asked_.job.submitted_by = session().user_name();
    if (!set_service_owners(*state)) return;
    auto admitted = admit(*state, asked_, session().submitter(),
                          all_have_reported(context().cluster.consensus()), posix::wall_clock(),
                          context().execution.placer().can_place(*state),
                          context().execution.placer().unlinked(*state));
    if (auto* refused = std::get_if<wire::Refused>(&admitted)) return answer(std::move(*refused));
    Command command = std::move(std::get<command::Submit>(admitted));
    // In the log it is one of a list: a byte more.
    if (wire::encode(command).size() >= raft::entry_limit_bytes) {
      // The name must not push a job over the limit.
      std::get<command::Submit>(command).job.submitted_by->clear();
      if (const std::size_t bytes = wire::encode(command).size(); bytes >= raft::entry_limit_bytes)
        return refuse(too_long(bytes));
    }
    if (asked_.secrets.empty()) return propose(std::move(command));
    context().storage.pool().ask(
        context().ticket,
        [secrets = context().storage.secrets(), request = asked_.request, values = asked_.secrets] {
          return secrets.keep(request, values);
        },
        [this, asker = ticket().watch(), &context = context(), command](const Status& kept) {
          if (!asker.expired()) return kept.ok() ? propose(command) : refuse(kept.error());
          // As if its client had left a moment later: the log says what becomes of the secrets.
          if (kept.ok() && context.cluster.replicated().is_open())
            propose_submit(context, command, [](const auto&) {});
        });
  }

  void propose(Command command) {
    auto held = guarded([this] {
      held_ = true;
      look();
    });
    held_limit_ = context().local.loop.after(held_within, [this, held]() mutable {
      context().local.note(
          "a job's input files are not yet copied to a second peer; accepting the job with one "
          "copy");
      held();
    });
    std::optional<PeerId> worker;
    for (const command::Placing& placing : std::get<command::Submit>(command).placings)
      if (!worker || placing.peer != context().local.identity.peer) worker = placing.peer;
    make_first_copy(worker, held);
    // Who stays with a job that begins at once sees it run, and can end it, while gigabytes are
    // copied.
    if (asked_.attached && worker && !asked_.job.requirement.data.empty())
      held_limit_ = context().local.loop.after(held_for_attached_within, held);
    propose_submit(context(), std::move(command), guarded([this](Result<Applied> applied) {
                     applied_ = std::move(applied);
                     look();
                   }));
  }

  /// The worker needs the files anyway. `done` is also called if no peer takes them.
  void make_first_copy(std::optional<PeerId> worker, const std::function<void()>& done) {
    const LocalPeer& local = context().local;
    const wire::KeepCopy item{asked_.request, local.identity.peer, trees_of(asked_.job),
                              asked_.secrets};
    if (item.trees.empty() && item.secrets.empty()) return done();
    context().execution.tree_copies().make_first_copy(
        item, worker != item.home ? worker : std::nullopt,
        [&local, done](const Result<PeerId>& holder) {
          if (!holder.ok() && holder.error().code != Code::not_found)
            local.note("cannot copy a job's files to a second peer: " + holder.error().message);
          done();
        });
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
  bool has_made_room_ = false;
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
      if (is_actor(job.spec))
        return refuse(Error{Code::unsupported,
                            "the job is an actor, which serves only the program that created it. "
                            "Run that program again"});
      if (!job.spec.secrets.empty())
        return refuse(Error{Code::unsupported,
                            "the job used --secret, and secrets are deleted when a job ends. "
                            "Submit the job again"});
      // The new one is the asker's, and must not name paths that a later rerun would take from
      // there.
      if (!is_own_) job.spec.data = job.spec.stage = {};
      // The old conditions applied to the first run. Inputs only need their jobs to have ended.
      job.after = *rerun_.after;
      job.parent = rerun_.parent;
      if (job.checkpoint) {
        job.checkpoint->rerun_of = rerun_.job;
        job.checkpoint->resumes = rerun_.resumes;
      } else if (*rerun_.resumes) {
        return refuse(Error{Code::invalid, "cannot resume a job that has no --checkpoint"});
      }
      for (const JobInput& input : *job.spec.inputs)
        if (std::ranges::count(job.after, input.job, &Dependency::job) == 0)
          job.after.push_back({input.job, After::any});
      if (const Status some = rerun_.tasks.empty() ? success() : narrow_to(job, rerun_.tasks);
          !some.ok())
        return refuse(some.error());
      find_holder();
    });
  }

 private:
  /// The job's home peer may have evicted its inputs because another peer holds them.
  void find_holder() {
    const std::vector<ContentId> trees = trees_of(asked_.job);
    const auto is_here = [&](const ContentId& tree) {
      return context().storage.trees().is_pinned(tree);
    };
    const auto lacking = std::ranges::find_if_not(trees, is_here);
    if (has_tree_ != context().local.identity.peer || lacking == trees.end())
      return SubmitAnswer::begin();
    context().cluster.far().ask_in_turn<wire::TreeKept>(
        context().cluster.mesh().trusted({}), wire::AskTree{*lacking},
        guarded([this](PeerId peer, const Result<wire::TreeKept>& kept) {
          if (kept.ok()) has_tree_ = peer;
          SubmitAnswer::begin();
        }));
  }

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
  Consensus& consensus = session.context().cluster.consensus();
  if (const auto job = consensus.state() != nullptr ? consensus.state()->find_request(asked.request)
                                                    : std::nullopt)
    if (session.job_for(question, *job, true) == nullptr) return;
  const command::Withdraw word{asked.request, posix::wall_clock()};
  // The kernel would deliver it once a link that is cut is back.
  if (consensus.withdraw(asked.request)) session.context().cluster.mesh().drop_stuck_links();
  consensus.propose(word, session.guarded([&session, question](const Result<Applied>& applied) {
    session.answer(question,
                   applied.ok() ? wire::Answer(wire::Done{}) : not_applied(applied.error()));
  }));
}

void keep_copy(ClientSession& session, const OpenQuestion& question, const wire::KeepCopy& asked) {
  session.context().storage.trees().keep_copy(
      asked, session.guarded([&session, question](const Status& kept) {
        kept.ok() ? session.answer(question, wire::Done{}) : session.refuse(question, kept.error());
      }));
}

void tell_secrets(ClientSession& session, const OpenQuestion& question,
                  const wire::AskSecrets& asked) {
  Result<std::vector<wire::Secret>> found = session.context().storage.secrets().find(asked.request);
  if (!found.ok()) return session.refuse(question, found.error());
  session.answer(question, wire::SecretsAre{std::move(found).value()});
}

void change_job(ClientSession& session, const OpenQuestion& question, JobId job, Command command) {
  if (session.job_for(question, job, true) == nullptr) return;
  session.context().cluster.replicated().propose(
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
