// Records that output files were downloaded, and deletes them.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/copies.h"
#include "gpl/core/links.h"
#include "peer/clients/answers.h"
#include "peer/results/result_merge.h"

namespace gpl::peer {
namespace {

constexpr Duration forget_timeout = seconds(60);
constexpr Duration file_use_timeout = seconds(5);

/// Records the use here, and passes it on to the connected peers that may hold the files.
class FileUseAnswer : public AnsweringWith<ForgetContext> {
 public:
  FileUseAnswer(ClientSession& session, OpenQuestion question, const ForgetContext& context,
                wire::ForgetFiles request)
      : AnsweringWith(session, std::move(question), context), request_(std::move(request)) {}

  void begin() override {
    const bool only_fetched = *request_.only_fetched;
    context().results.record_use(request_);
    context().file_copies.record_use(request_);
    const std::vector<PeerId> holders = other_holders();
    // The delivery changes what status shows, so the client waits for it.
    if (!only_fetched)
      return ask_each(holders, request_, file_use_timeout,
                      [this](const Said& said) { done(said); });
    for (const PeerId peer : holders)
      static_cast<void>(context().far.ask(peer, request_, [](const auto&) {}));
    answer(wire::Done{});
  }

 private:
  std::vector<PeerId> other_holders() const {
    const ClusterState* state = context().replicated.state();
    const JobRecord* job = state != nullptr ? state->find_job(request_.job) : nullptr;
    if (session().caller().is_peer || job == nullptr) return {};
    ResultSources sources =
        find_result_sources({*state, *job, TaskRange{request_.task, request_.task}, false,
                             [&](PeerId peer) { return context().names.of(peer); }});
    // The state does not name a copy that is still being made.
    for (const PeerId worker : sources.required)
      if (const std::optional<PeerId> holder = copy_holder(*state, *job, worker))
        sources.optional.insert(*holder);
    // The leader decides how long a spawned value is kept.
    if (request_.paths.empty()) {
      sources.optional.insert(context().replicated.consensus().leader());
      for (const CopyItem& item : copy_items(*state, *job, TaskRange{request_.task, request_.task}))
        sources.optional.insert(item.holders.begin(), item.holders.end());
    }
    sources.required.merge(sources.optional);
    std::vector<PeerId> holders;
    for (const PeerId peer : sources.required)
      if (context().mesh.is_up(peer)) holders.push_back(peer);
    return holders;
  }

  void done(const Said& said) {
    for (const auto& [peer, response] : said)
      if (const auto* refused = std::get_if<wire::Refused>(&response))
        return refuse(
            Error{Code::io, "peer " + context().names.of(peer) + ": " + refused->message});
    answer(wire::Done{});
  }

  wire::ForgetFiles request_;
};

/// Here, and then on all others.
class ForgetJobAnswer : public AnsweringWith<ForgetContext> {
 public:
  ForgetJobAnswer(ClientSession& session, OpenQuestion question, const ForgetContext& context,
                  wire::ForgetJob asked)
      : AnsweringWith(session, std::move(question), context), asked_(asked) {}

  void begin() override {
    const auto deleted = [this](const Status& status) {
      if (!status.ok()) return refuse(status.error());
      session().caller().is_peer ? answer(wire::Done{}) : ask_others();
    };
    if (!context().deletion.request(asked_, guarded(deleted))) answer(wire::Again{});
  }

 private:
  void ask_others() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    std::vector<PeerId> others = state->peers();
    std::erase(others, context().local.identity.peer);
    const Mesh& mesh = context().mesh;
    std::vector<PeerId> reachable = mesh.up_among(others);
    std::erase_if(reachable, [&](PeerId peer) { return mesh.is_ephemeral(peer); });
    for (const PeerId peer : others)
      if (mesh.roster().is_ephemeral(peer) && mesh.is_up(peer) && may_keep_some(peer))
        reachable.push_back(peer);
    // They have handed over what they had, and may leave at any moment.
    std::erase_if(others, [&](PeerId peer) { return mesh.roster().is_ephemeral(peer); });
    // Asking everyone would link to and wake a whole large cluster.
    if (const JobRecord* job = state->find_job(asked_.job);
        job != nullptr && others.size() >= max_fully_linked_peers)
      for (std::vector<PeerId>* peers : {&others, &reachable})
        std::erase_if(*peers, [&](PeerId peer) {
          return peer != job->submitter.peer && !may_keep_some(peer);
        });
    ask_each(reachable, asked_, forget_timeout, [this, others](const Said& said) {
      for (const PeerId peer : others) {
        const auto its = said.find(peer);
        if (its == said.end() && context().mesh.is_up(peer)) return answer(wire::Again{});
        if (its != said.end() && !std::holds_alternative<wire::Done>(its->second))
          return answer(its->second);
        if (its == said.end() && may_keep_some(peer))
          return refuse(
              Error{Code::not_found,
                    context().names.of(peer) +
                        " is unreachable, so its copy of the job's files was not deleted"});
      }
      answer(wire::Done{});
    });
  }

  bool may_keep_some(PeerId peer) const {
    const JobRecord* job = context().replicated.known_job(asked_.job);
    if (job == nullptr) return false;
    const ClusterState& state = *context().replicated.known_state();
    if (job->rules->has_no_rows)
      return is_spread(*job->description) || !job->checkpoints.empty() ||
             state.try_of(job->id, {}) > 1 || job->ran_on == context().names.of(peer);
    const auto has_copy = [&](const CopyItem& item) {
      return item.is_held_by(peer) && (asked_.everything || item.kind != CopyKind::output);
    };
    const auto has_checkpoint = [&](const command::Checkpoint& saved) {
      return std::ranges::count(saved.holders, peer) > 0;
    };
    return std::ranges::count(*job->attempt_peers, peer, &JobWorker::id) > 0 ||
           std::ranges::any_of(copy_items(state, *job), has_copy) ||
           std::ranges::any_of(job->checkpoints, has_checkpoint);
  }

  wire::ForgetJob asked_;
};

}  // namespace

void forget_job(const ForgetContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::ForgetJob& asked) {
  if (!session.ensure_caught_up(question)) return;
  const JobRecord* job = session.job_for(question, asked.job, true);
  if (job == nullptr) return;
  if (job->has_ended()) return session.work_on<ForgetJobAnswer>(question, context, asked);
  // The requesting peer has applied the end already.
  if (session.caller().is_peer) return session.answer(question, wire::Again{});
  const std::string number = std::to_string(asked.job.value);
  session.refuse(question,
                 Error{Code::unsupported,
                       "job " + number + " has not ended. Wait for it, or run 'gpl cancel --wait " +
                           number + "'"});
}

void forget_files(const ForgetContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::ForgetFiles& asked) {
  if (session.may_change(question, asked.job))
    session.work_on<FileUseAnswer>(question, context, std::move(asked));
}

}  // namespace gpl::peer
