// The handler of AskQueue.
#include <algorithm>
#include <optional>
#include <utility>

#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"
#include "peer/clients/status/queue_listing.h"

namespace gpl::peer {
namespace {

class QueueAnswer : public AnsweringWith<StatusContext> {
 public:
  QueueAnswer(ClientSession& session, OpenQuestion question, const StatusContext& context,
              wire::AskQueue request)
      : AnsweringWith(session, std::move(question), context), request_(std::move(request)) {}

  void begin() override {
    if (const ClusterState* state = session().state_for(question())) respond(*state);
  }

 private:
  void respond(const ClusterState& state) {
    page_ = queue_page(
        state, request_, [this](PeerId peer) { return context().names.of(peer); },
        posix::wall_clock());
    const UserOf user_of = displayed_user_of(context());
    const Submitter caller = session().submitter();
    const bool shares_key = !caller.client.empty() && caller.person->empty();
    const auto without_host = [](const std::string& user) {
      return user.substr(0, user.find('@'));
    };
    std::vector<JobId> abridged_jobs;
    for (wire::QueueJob& entry : page_.jobs) {
      const JobRecord& job = *state.find_job(entry.id);
      entry.user = without_host(user_of(job));
      entry.is_own =
          session().owns(job) && (!shares_key || entry.user == without_host(session().user_name()));
      if (!session().has_every_right() && !session().owns(job)) hide_start_errors(entry);
      if (!request_.details) continue;
      if (job.is_abridged) {
        abridged_jobs.push_back(job.id);
        continue;
      }
      entry.details = details_of(job, *job.description);
      entry.details->blocked_by = state.blocked_by(job.id);
    }
    if (abridged_jobs.empty()) return answer(std::move(page_));
    read_descriptions(abridged_jobs, [this](const JobHistory::Descriptions& whole) {
      for (wire::QueueJob& entry : page_.jobs) {
        const JobRecord* job = context().replicated.known_job(entry.id);
        if (job == nullptr || !whole.contains(entry.id)) continue;
        entry.details = details_of(*job, whole.at(entry.id));
        entry.priority = whole.at(entry.id).priority;
      }
      answer(std::move(page_));
    });
  }

  /// They may name the job's directory.
  static void hide_start_errors(wire::QueueJob& job) {
    for (wire::QueueTasks& tasks : job.tasks)
      if (auto* failure = tasks.outcome ? std::get_if<FailedToStart>(&*tasks.outcome) : nullptr)
        failure->message.clear();
  }

  wire::QueueDetails details_of(const JobRecord& job, const JobDescription& description) const {
    wire::QueueDetails details;
    details.cpus = static_cast<std::uint32_t>(description.requirement.cpus.value_or(1));
    // 0 stands for all CPUs of each node. The script has the requested number.
    if (*description.requirement.is_exclusive && description.spec.batch->has_value())
      details.cpus = 0;
    details.memory_bytes = description.requirement.memory_bytes.value_or(0);
    details.gpus = static_cast<std::uint32_t>(description.requirement.gpus);
    details.command = shortened(description.spec.command);
    if (session().has_every_right() || session().owns(job)) {
      details.directory = description.spec.folder;
      details.batch = *description.spec.batch;
    } else if (const BatchScript* batch = description.spec.batch->get()) {
      details.batch.emplace().tasks = batch->tasks;
      details.batch->cpus_per_task = batch->cpus_per_task;
      details.batch->labels->qos = batch->labels->qos;
    }
    return details;
  }

  wire::AskQueue request_;
  wire::QueuePage page_;
};

}  // namespace

void list_queue(const StatusContext& context, ClientSession& session, const OpenQuestion& question,
                wire::AskQueue& request) {
  if (request.jobs.size() > wire::AskQueue::max_jobs || !std::ranges::is_sorted(request.jobs) ||
      request.from.task.value > last_task)
    return session.refuse(question,
                          Error{Code::invalid, "a listing takes a valid cursor and at most " +
                                                   std::to_string(wire::AskQueue::max_jobs) +
                                                   " job numbers in ascending order"});
  session.work_on<QueueAnswer>(question, context, std::move(request));
}

}  // namespace gpl::peer
