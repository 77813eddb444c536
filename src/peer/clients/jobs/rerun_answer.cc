#include <algorithm>
#include <utility>

#include "gpl/config/caller_variables.h"
#include "gpl/core/job_fields.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/text.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

/// A submit of what an earlier job was. Its tree is kept for as long as that is known, unless a
/// person has freed it.
class RerunAnswer : public AnsweringWith<RerunContext> {
 public:
  RerunAnswer(ClientSession& session, OpenQuestion question, const RerunContext& context,
              const wire::RerunJob& asked, const JobRecord& earlier)
      : AnsweringWith(session, std::move(question), context),
        asked_{asked.request, {}, {}, false, asked.again},
        rerun_(asked),
        is_own_(session.owns(earlier)),
        has_tree_(earlier.submitter.peer) {}

  void begin() override {
    read_with_variables({rerun_.job}, seconds(30), [this](JobHistory::Descriptions found) {
      if (found.empty()) return refuse(Error{Code::not_found, options_lost});
      JobDescription& job = asked_.job;
      for (const FieldUse use : {FieldUse::rerun, FieldUse::rerun_merged})
        copy_fields(use, found.begin()->second, job);
      original_trees_ = trees_of(job);
      original_tree_ = job.tree;
      if (const JobId sweep = *found.begin()->second.sweep; is_own_)
        job.sweep = sweep == JobId{} ? rerun_.job : sweep;
      if (*rerun_.description) job = **rerun_.description;
      job.requirement.shell = rerun_.shell;
      choose_caller(found.begin()->second);
      // It must not get the warm interpreter of the program that made the call.
      for (EnvironmentVariable& variable : job.spec.env)
        if (variable.name == "GPL_CALLER") variable.value = "rerun-" + hex(asked_.request.low);
      if (!*job.spec.layout) job.spec.layout = found.begin()->second.spec.layout;
      if (const Status permitted = check_kind(kind_of(job).with({JobTrait::rerun}));
          !permitted.ok())
        return refuse(Error{Code::unsupported, permitted.error().message});
      if (*rerun_.description) return submit_replacement();
      if (!job.spec.secrets.empty())
        return refuse(Error{Code::unsupported,
                            "the job used --secret, and secrets are deleted when a job ends. "
                            "Submit the job again, or pass --secret"});
      // The new one is the asker's, and must not name paths that a later rerun would take from
      // there.
      if (!is_own_) job.spec.data = job.spec.stage = {};
      // The old conditions applied to the first run. Inputs only need their jobs to have ended.
      job.after = *rerun_.after;
      job.parent = rerun_.parent;
      if (!rerun_.tasks.empty()) job.continues = rerun_.job;
      if (job.checkpoint) {
        job.checkpoint->rerun_of = rerun_.job;
        job.checkpoint->resumes = rerun_.resumes;
        job.checkpoint->generation = Generation::latest;
      } else if (*rerun_.resumes) {
        return refuse(Error{Code::invalid, "the job has no --checkpoint. Omit --resume"});
      }
      depend_on_inputs(job);
      if (const Status some = rerun_.tasks.empty() ? success() : narrow_to(job, rerun_.tasks);
          !some.ok())
        return refuse(some.error());
      find_holder();
    });
  }

 private:
  /// The client has the stored variables only if it owns the job.
  void choose_caller(const JobDescription& earlier) {
    Boxed<CallerState>& caller = *asked_.job.spec.caller;
    if (*earlier.spec.caller && (!is_own_ || !caller)) caller = *earlier.spec.caller;
    if (!caller) caller = *rerun_.caller;
    // The private queue may have become a cluster.
    if (caller) config::restrict_variables(*caller, asked_.job);
  }

  /// The right to read the earlier job is what gives access to the trees.
  void submit_replacement() {
    asked_.secrets = *rerun_.secrets;
    asked_.packages = rerun_.packages;
    std::vector<ContentId> added = trees_of(asked_.job);
    std::erase_if(added, [&](const ContentId& tree) {
      return std::ranges::count(original_trees_, tree) > 0;
    });
    const std::function<void(bool)> checked = guarded([this](bool is_allowed) {
      if (is_allowed) return find_holder();
      refuse(Error{Code::invalid, "a rerun can use only the files of the original job"});
    });
    *rerun_.replaced_paths ? session().trees.check_access(added, checked) : checked(added.empty());
  }

  /// The job's home peer may have evicted its inputs because another peer holds them.
  void find_holder() {
    const std::vector<ContentId>& trees = original_trees_;
    const auto is_here = [&](const ContentId& tree) { return context().trees.is_pinned(tree); };
    const auto lacking = std::ranges::find_if_not(trees, is_here);
    if (has_tree_ != context().local.identity.peer || lacking == trees.end()) return merge_trees();
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    context().far.ask_in_turn<wire::TreeKept>(
        context().mesh.trusted({}, state->peers()), wire::AskTree{*lacking},
        guarded([this](PeerId peer, const Result<wire::TreeKept>& kept) {
          if (kept.ok()) has_tree_ = peer;
          merge_trees();
        }));
  }

  void merge_trees() {
    if (!*rerun_.description || !*rerun_.replaced_paths) return submit();
    const TreeOverlay overlay{original_tree_, **rerun_.replaced_paths,
                              asked_.job.tree == original_tree_ ? "" : asked_.job.tree};
    if (overlay.added.empty() && (overlay.removed.empty() || overlay.base.empty())) return submit();
    session().trees.merge(
        overlay, has_tree_, guarded([this](const Result<ContentId>& tree) {
          if (!tree.ok() && tree.error().code == Code::not_found)
            return refuse(
                Error{Code::not_found,
                      "the job's input files are no longer stored. Submit the job again"});
          if (!tree.ok()) return refuse(tree.error());
          asked_.job.tree = tree.value();
          for (DataSet& set : asked_.job.requirement.data)
            if (set.kind == DataSet::Kind::folder) set.tree = tree.value();
          submit();
        }));
  }

  void submit() { submit_job(context().submit, session(), question(), asked_, has_tree_); }

  wire::SubmitJob asked_;
  wire::RerunJob rerun_;
  ContentId original_tree_;
  std::vector<ContentId> original_trees_;
  bool is_own_;
  PeerId has_tree_;
};

}  // namespace

void rerun_job(const RerunContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::RerunJob& asked) {
  const JobRecord* job = session.job_for(question, asked.job, true);
  if (job == nullptr) return;
  session.work_on<RerunAnswer>(question, context, asked, *job);
}

}  // namespace gpl::peer
