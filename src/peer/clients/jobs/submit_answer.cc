#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/core/copies.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/job_reach.h"
#include "gpl/core/owner.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/raft/entry.h"
#include "gpl/wire/codec.h"
#include "peer/clients/answers.h"
#include "peer/clients/jobs/admission.h"
#include "peer/clients/jobs/service_owners.h"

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
    if (secret.name == environment_secret)
      if (const auto variables = unpack_environment(secret.value); !variables.ok())
        return variables.error();
    bytes += secret.name.size() + secret.value.size();
  }
  const auto& wanted = asked.job.spec.secrets;
  if (names != std::set<std::string>(wanted.begin(), wanted.end()))
    return Error{Code::invalid, "the secret values do not match the job's --secret names"};
  if (bytes > max_bytes_of(asked.secrets))
    return Error{Code::too_large, "the job's secrets are too large: " + format_file_size(bytes) +
                                      " (the limit is " +
                                      format_file_size(max_bytes_of(asked.secrets)) + ")"};
  return success();
}

Error too_long(std::size_t bytes) {
  return Error{Code::too_large,
               "the job's command and options are too large: " + std::to_string(bytes) +
                   " bytes (they must be under " + std::to_string(raft::entry_limit_bytes) +
                   "). Put long values into a file in the job's directory"};
}

Error missing_inputs() {
  return {Code::not_found, "the job's input files are no longer stored. Submit the job again"};
}

/// Its secrets go if it is refused for good; what only may have been lost is told again.
void propose_submit(const SubmitContext& context, Command command, Consensus::Done told,
                    bool is_in_burst = false) {
  const RequestId request = std::get<command::Submit>(command).request;
  Consensus::Done done = [&context, request, told = std::move(told)](Result<Applied> applied) {
    if (applied.ok() && applied.value().refused) context.secrets.remove(request);
    told(std::move(applied));
  };
  Consensus& consensus = context.replicated.consensus();
  if (is_in_burst) return consensus.propose_in_burst(std::move(command), std::move(done));
  consensus.propose(std::move(command), std::move(done));
}

/// One submit, until it is acknowledged: once the job is durable, and its tree and secrets are with
/// a second peer.
class SubmitAnswer : public AnsweringWith<SubmitContext> {
 public:
  SubmitAnswer(ClientSession& session, OpenQuestion question, const SubmitContext& context,
               wire::SubmitJob&& asked, std::optional<PeerId> has_tree)
      : AnsweringWith(session, std::move(question), context),
        asked_(std::move(asked)),
        has_tree_(has_tree) {}

  void begin() override {
    if (!asked_.again && !may_lag_behind_dependency()) return submit();
    // Once all that was proposed before has been applied, or never will be: what the state says
    // then of an earlier request is final. There is no job 0: this changes nothing, and has its
    // place in the log.
    context().replicated.propose(Command{command::Release{JobId{}, posix::wall_clock()}},
                                 guarded([this](const Result<Applied>& applied) {
                                   if (!applied.ok())
                                     return answer(wire::Again{applied.error().message});
                                   submit();
                                 }));
  }

 private:
  /// Another peer can acknowledge a job before this one has applied it.
  bool may_lag_behind_dependency() {
    const ClusterState* state = context().replicated.state();
    return state != nullptr && context().replicated.consensus().may_lag() &&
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
    if (context().lender.is_leaving())
      return refuse(Error{Code::busy, "this peer is leaving the cluster and accepts no new jobs"});
    if (const auto full = context().disk.shortage()) {
      if (std::exchange(has_made_room_, true))
        return answer(disk_full_refusal(context().local.identity, *full));
      return context().eviction.make_room(0, guarded([this] { submit(); }));
    }
    // Otherwise the cluster would decrypt another job's values for this one.
    if (!asked_.job.spec.sealed->empty())
      return refuse(Error{Code::invalid, "a submission cannot contain encrypted values"});
    if (!asked_.job.spec.variables_tree->empty())
      return refuse(
          Error{Code::not_found, "the job's variables are no longer stored. Submit the job again"});
    if (!context().local.reserve_job_number) {  // Only a private queue has it.
      asked_.job.requirement.is_lone_call = false;
      if (*asked_.job.requirement.guard_id != 0)
        return refuse(Error{
            Code::invalid, "the private queue has become a cluster meanwhile. Repeat the command"});
    }
    if (Status fine = check_secrets(asked_); !fine.ok()) return refuse(fine.error());
    if (Status valid = validate(asked_.job.requirement); !valid.ok()) return refuse(valid.error());
    if (Status placed = check_layout(asked_.job); !placed.ok()) return refuse(placed.error());
    if (check_own_runtime() && may_use_inputs(*state) && check_checkpoint_origin(*state))
      check_trees();
  }

  /// A private queue has no other machine, so a job would wait forever if its runtime's test failed
  /// after the admission. Returns false if the request is refused or has to wait for that test.
  bool check_own_runtime() {
    if (!context().local.reserve_job_number || !*asked_.job.requirement.image ||
        asked_.job.allow_pending)
      return true;
    const Lender& lender = context().lender;
    const auto runtime = lender.probed()
                             ? choose_runtime(asked_.job.requirement, lender.probed()->host)
                             : std::nullopt;
    if (!lender.probed() || (runtime && !lender.runtimes().is_tested(*runtime))) {
      runtime_wait_ = context().local.loop.after(milliseconds(20), [this] { submit(); });
      return false;
    }
    std::string reasons;
    for (const Finding& each : lender.runtimes().findings())
      if (each.level != Finding::Level::ok) reasons += "\n" + each.subject + ": " + each.text;
    if (runtime || reasons.empty()) return true;
    refuse(Error{Code::unsupported, "no container runtime here can run this job" + reasons});
    return false;
  }

  /// Refuses the request unless the submitter may read the checkpoints of the job that it repeats.
  bool check_checkpoint_origin(const ClusterState& state) {
    if (!asked_.job.checkpoint) return true;
    CheckpointWish& wish = *asked_.job.checkpoint;
    wish.is_given =
        !*wish.is_pattern &&
        std::ranges::any_of(*asked_.job.spec.inputs, [&](const JobInput& input) {
          return artifact::covers(wish, input.name) || wish.folder.starts_with(input.name + "/");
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
      for (const InputLayer& layer : *input.layers)
        if (session().job_for(question(), layer.job, true) == nullptr) return false;
      const JobRecord* producer = state.find_job(input.job);
      if (producer != nullptr && session().job_for(question(), input.job, true) == nullptr)
        return false;
      if (producer != nullptr && !producer->rules->has_no_rows) continue;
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

  /// The refusal is the same whether another user has the tree or nobody has. The trees of a rerun
  /// are those of a job that the submitter may read.
  void check_trees() {
    if (!asked_.job.tree.empty() && !artifact::Digest::from_bytes(asked_.job.tree))
      return refuse(Error{Code::invalid, "invalid tree hash"});
    if (has_tree_) return find_trees();
    session().trees.check_access(trees_of(asked_.job), guarded([this](bool is_allowed) {
                                   is_allowed ? find_trees() : refuse(missing_inputs());
                                 }));
  }

  /// They may have been brought in by a connection that is gone: their pins went with that.
  void find_trees() {
    std::vector<ContentId> trees = trees_of(asked_.job);
    std::erase_if(trees, [&](const ContentId& tree) {
      return session().trees.has_kept(tree) || context().trees.is_pinned(tree);
    });
    const auto found = [this](const Status& brought) {
      if (brought.ok()) return store_variables();
      // The client has it, and is quicker than a search.
      refuse(brought.error().code == Code::not_found ? missing_inputs() : brought.error());
    };
    context().pulls.bring_all(std::move(trees), has_tree_, session().number(), guarded(found),
                              !has_tree_ || has_tree_ == context().local.identity.peer);
  }

  void store_variables() {
    const std::string plain = encode_variables(asked_.job.spec);
    if (plain.empty()) return admit_job();
    *asked_.job.spec.caller = {};
    session().trees.store_variables(plain, guarded([this](const Result<ContentId>& tree) {
                                      if (!tree.ok()) return refuse(tree.error());
                                      asked_.job.spec.variables_tree = tree.value();
                                      admit_job();
                                    }));
  }

  /// A call borrows its parent's CPUs and can mark it as blocked. A job connects as its owner or as
  /// a local account of its machine.
  bool may_call_from(const ClusterState& state, JobId parent) {
    const Submitter& submitter = session().submitter();
    const JobRecord* job = state.find_job(parent);
    if (job == nullptr || session().has_every_right() || is_own(*job, submitter)) return true;
    return submitter.client.empty() &&
           std::ranges::any_of(state.placed_of(parent), [&](AttemptId id) {
             return state.find_placed(id)->peer == submitter.peer;
           });
  }

  /// Returns the job whose owner also owns this one, or null. A job that is not isolated connects
  /// as its worker's account. That is an administrator, who can act for any owner anyway.
  const JobRecord* owning_parent(const ClusterState& state) {
    const JobRecord* parent = state.find_job(*asked_.job.parent);
    if (parent == nullptr || !session().has_every_right() ||
        !needs_shared_directory(asked_.job.spec) || has_tree_)
      return nullptr;
    // The number alone could be that of a job in another queue.
    for (const AttemptId id : state.placed_of(parent->id))
      if (*asked_.job.submitted_by ==
          "@" + state.find_peer(state.find_placed(id)->peer)->offer.name)
        return parent;
    return nullptr;
  }

  /// A job that submits another connects as its worker's account, from a shell that gpl has made.
  void inherit_from_caller(const ClusterState& state, Submitter& owner) {
    const JobRecord* parent = state.find_job(*asked_.job.parent);
    if (parent == nullptr || !session().came_from_here() || session().crosses_network() ||
        (!session().has_every_right() && !session().owns(*parent)) ||
        std::ranges::none_of(state.placed_of(parent->id), [&](AttemptId id) {
          return state.find_placed(id)->peer == context().local.identity.peer;
        }))
      return;
    if (const Boxed<SubmittingShell>& shell = *parent->description->requirement.shell;
        shell && *asked_.job.requirement.shell) {
      SubmittingShell own = **asked_.job.requirement.shell;
      own.visible_cards = shell->visible_cards;
      *asked_.job.requirement.shell = std::move(own);
    }
    const Submitter& above = parent->submitter;
    const std::string_view person = person_of(*parent);
    if (above.device->empty() &&
        ((session().owns(*parent) && *above.counted_as == *owner.counted_as &&
          above.person == owner.person) ||
         !session().is_from_job()))
      return;
    owner.device = device_of(above);
    if (owner.person->empty()) owner.person = above.person;
    if (person != person_of(owner, asked_.job)) owner.counted_as = std::string(person);
  }

  /// The tree is pinned until the job's own pin has been asked for, and after.
  void admit_job() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (const auto& error = session().caller().submit_error) return refuse(*error);
    const JobRecord* parent = owning_parent(*state);
    Submitter owner = parent != nullptr ? parent->submitter : session().submitter();
    if (parent != nullptr && !has_access(owner, state->roster(), posix::wall_clock()))
      return refuse(
          Error{Code::denied, "the owner of this job no longer has access to the cluster"});
    asked_.job.submitted_by =
        parent != nullptr ? *parent->description->submitted_by : session().user_name();
    // This is not an error, because the number may come from another cluster.
    if (asked_.job.spec.calls && !may_call_from(*state, *asked_.job.parent))
      asked_.job.parent = JobId{};
    asked_.job.caller_site = caller_site();
    if (parent == nullptr) inherit_from_caller(*state, owner);
    if (!set_service_owners(session(), question(), *state, asked_.job)) return;
    note_ = apply_defaults(state->accounts().quota_of(person_of(*state, owner, asked_.job)),
                           asked_.job);
    auto admitted =
        admit(*state, asked_, owner, all_have_reported(context().replicated.consensus()),
              posix::wall_clock(), context().placer.can_place(*state),
              context().placer.unlinked(*state), context().replicated.consensus().last_of_burst());
    if (auto* refused = std::get_if<wire::Refused>(&admitted)) {
      if (!note_.empty()) refused->message += " (" + note_ + ")";
      return answer(std::move(*refused));
    }
    erase_private_values(std::get<command::Submit>(admitted).job.spec);
    if (!context().log_keys.seal(*state, std::get<command::Submit>(admitted).job.spec))
      return answer(wire::Again{"the cluster is replacing the key that encrypts calls"});
    Command command = std::move(std::get<command::Submit>(admitted));
    if (const auto& reserve = context().local.reserve_job_number) {
      const Result<JobId> lowest = reserve(state->next_job());
      if (!lowest.ok())
        return lowest.error().code == Code::busy ? answer(wire::Again{}) : refuse(lowest.error());
      if (lowest.value() > state->next_job())
        std::get<command::Submit>(command).lowest_id = lowest.value();
    }
    if (lacks_package_list(*state, owner))
      std::get<command::Submit>(command).packages = asked_.packages;
    // In the log it is one of a list: a byte more.
    if (wire::encode(command).size() >= raft::entry_limit_bytes) {
      // The name and the packages must not push a job over the limit.
      std::get<command::Submit>(command).packages->clear();
      std::get<command::Submit>(command).job.submitted_by->clear();
      if (const std::size_t bytes = wire::encode(command).size(); bytes >= raft::entry_limit_bytes)
        return refuse(too_long(bytes));
    }
    if (asked_.secrets.empty()) return propose(std::move(command));
    context().pool.ask(
        context().ticket,
        [secrets = context().secrets, request = asked_.request, values = asked_.secrets] {
          return secrets.keep(request, values);
        },
        [this, asker = ticket().watch(), &context = context(), command](const Status& kept) {
          if (!asker.expired()) return kept.ok() ? propose(command) : refuse(kept.error());
          // As if its client had left a moment later: the log says what becomes of the secrets.
          if (kept.ok() && context.replicated.is_open())
            propose_submit(context, command, [](const auto&) {});
        });
  }

  /// Calls that need a connection, files or a loan of CPUs gain nothing from waiting in a slot.
  CallerSite caller_site() {
    const JobSpec& spec = asked_.job.spec;
    if (!spec.calls || !asked_.attached || !spec.outputs.empty() ||
        !asked_.job.parent.is_default() ||
        (*spec.call_format != CallFormat::plain && *spec.call_format != CallFormat::packed))
      return CallerSite::none;
    return session().came_from_here() && !session().crosses_network() ? CallerSite::home
                                                                      : CallerSite::remote;
  }

  bool lacks_package_list(const ClusterState& state, const Submitter& owner) const {
    const JobPython* python = asked_.job.requirement.python.get();
    return python != nullptr && asked_.packages->size() <= PackageRecord::max_list_bytes &&
           state.package_list(owner, python->environment.packages).empty();
  }

  bool is_from_caller() const {
    return asked_.attached && (asked_.job.spec.calls || *asked_.job.requirement.guard_id != 0);
  }

  void propose(Command command) {
    if (is_from_caller()) context().follow.call_owners.add(session().number(), asked_.request);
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
    auto on_applied = guarded([this](Result<Applied> applied) {
      applied_ = std::move(applied);
      look();
    });
    // The owner's peer counts as a holder once it applies the command. If a job has submitted this
    // one on another machine, the copy must therefore arrive there first.
    if (const PeerId home = std::get<command::Submit>(command).submitter.peer;
        home != context().local.identity.peer && needs_shared_directory(asked_.job.spec))
      return make_first_copy(home, [&context = context(), command, held, on_applied]() mutable {
        held();
        if (context.replicated.is_open()) propose_submit(context, std::move(command), on_applied);
      });
    make_first_copy(
        tree_of(asked_.job, DataSet::Kind::task_files).empty() ? worker : planned_holder(), held);
    // Who stays with a job that begins at once sees it run, and can end it, while gigabytes are
    // copied.
    if (asked_.attached && worker && !asked_.job.requirement.data.empty())
      held_limit_ = context().local.loop.after(held_for_attached_within, held);
    propose_submit(context(), std::move(command), on_applied, *asked_.is_in_burst);
  }

  /// The peer that `plan_copies` chooses for trees that no worker needs whole.
  std::optional<PeerId> planned_holder() const {
    const ClusterState* state = context().replicated.state();
    if (state == nullptr) return std::nullopt;
    std::vector<PeerId> peers = state->peers();
    peers.insert(peers.begin(), context().replicated.consensus().facts().leader);
    for (const PeerId id : first_copy_candidates(*state, std::move(peers)))
      if (const PeerRecord* peer = state->find_peer(id); peer != nullptr && !peer->down_at &&
                                                         id != context().local.identity.peer &&
                                                         !state->roster().is_worker(id))
        return id;
    return std::nullopt;
  }

  /// The worker needs the files anyway. `done` is also called if no peer takes them.
  void make_first_copy(std::optional<PeerId> worker, const std::function<void()>& done) {
    const LocalPeer& local = context().local;
    const wire::KeepCopy item{asked_.request, local.identity.peer, trees_of(asked_.job),
                              asked_.secrets};
    if (item.trees.empty() && item.secrets.empty()) return done();
    if (worker == item.home) worker.reset();
    const auto copied = [&local, done](const Result<PeerId>& holder) {
      if (!holder.ok() && holder.error().code != Code::not_found)
        local.note("cannot copy a job's files to a second peer: " + holder.error().message);
      done();
    };
    if (*asked_.is_in_burst && item.secrets.empty())
      return context().tree_copies.share_first_copy(item, worker, copied);
    context().tree_copies.make_first_copy(item, worker, copied);
  }

  void look() {
    if (!applied_ || !held_ || std::exchange(answered_, true)) return;
    if (!applied_->ok()) return answer(not_applied(applied_->error()));
    if (applied_->value().refused) return refuse(*applied_->value().refused);
    submitted(*applied_->value().job);
  }

  /// Who stays attached follows it by the same question.
  void submitted(JobId job) {
    answer(wire::Submitted{job, note_});
    if (!asked_.attached) return;
    wire::Follow follow;
    follow.job = job;
    follow.attached = true;
    follow.is_caller = is_from_caller();
    follow_job(context().follow, session(), question(), follow);
  }

  wire::SubmitJob asked_;
  std::optional<PeerId> has_tree_;  ///< who has it, if it is not here
  std::optional<Result<Applied>> applied_;
  std::string note_;
  bool has_made_room_ = false;
  bool held_ = false;
  bool answered_ = false;
  posix::Timer held_limit_;
  posix::Timer runtime_wait_;
};

}  // namespace

void submit_job(const SubmitContext& context, ClientSession& session, const OpenQuestion& question,
                wire::SubmitJob& asked, std::optional<PeerId> has_tree) {
  session.work_on<SubmitAnswer>(question, context, std::move(asked), has_tree);
}

}  // namespace gpl::peer
