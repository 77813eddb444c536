// Lists a job's output files.
#include <algorithm>
#include <cstddef>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/core/grid.h"
#include "peer/clients/answers.h"
#include "peer/clients/members/permissions.h"
#include "peer/results/loose_files.h"
#include "peer/results/result_search.h"
#include "peer/results/source_search.h"

namespace gpl::peer {
namespace {

/// How long a request waits for a peer that may be restarting, or for a disk that was full.
constexpr Duration listing_timeout = seconds(5);
constexpr Duration attached_listing_timeout = seconds(60);
constexpr std::size_t max_page_bytes = std::size_t{1} << 20U;

std::size_t encoded_size(const wire::ResultFile& file) {
  constexpr std::size_t fixed_bytes = 100;
  return fixed_bytes + file.path.size() + file.directory->size() +
         (*file.stored ? file.stored->value().content.size() : 0);
}

/// Waits for the job to end, unless the request is for the files so far. A client gets the files of
/// all peers, and another peer those of this one.
class ResultsAnswer : public AnsweringWith<ResultsContext> {
 public:
  ResultsAnswer(ClientSession& session, OpenQuestion question, const ResultsContext& context,
                wire::AskResults request)
      : AnsweringWith(session, std::move(question), context),
        request_(std::move(request)),
        news_(context.news.subscribe(request_.job, [this] { check(); })) {}

  void begin() override {
    context().local.loop.at_end_of_turn(guarded([this] { check(); }));
  }

  /// Sends pages as fast as the client reads them.
  void go_on() override {
    while (results_ && !session().is_full()) {
      std::vector<wire::ResultFile>& files = results_->files;
      wire::Results page;
      for (std::size_t bytes = 0; sent_ < files.size() && bytes < max_page_bytes; ++sent_) {
        if (grid_) files[sent_].directory = task_directory(*grid_, files[sent_].task);
        bytes += encoded_size(files[sent_]);
        page.files.push_back(std::move(files[sent_]));
      }
      page.has_more = sent_ < files.size();
      if (!*page.has_more) {
        files = std::move(page.files);
        page = *std::exchange(results_, std::nullopt);
      }
      answer(std::move(page));
    }
  }

 private:
  Duration timeout() const {
    return request_.attached ? attached_listing_timeout : listing_timeout;
  }

  void check() {
    if (has_started_) return;
    if (*request_.source) return list_source();
    if (*request_.only_stored) return list({});
    const ClusterState* state = context().replicated.state();
    if (state == nullptr || !context().attempts.complete()) return;
    if (has_ended(state, request_.job) ? !is_collected() : !request_.so_far) return;
    has_started_ = true;
    list_uncollected_files(context().loose_files, request_.job, ticket(),
                           [this](Result<std::vector<wire::ResultFile>> files) {
                             files.ok() ? list(std::move(files).value()) : refuse(files.error());
                           });
  }

  /// Refuses the request if the collection keeps failing.
  bool is_collected() {
    const LocalAttempts& attempts = context().attempts;
    for (const Fence& fence : attempts.of(request_.job)) {
      const LocalAttempt& attempt = *attempts.find(fence);
      if (attempt.collected) continue;
      if (!attempt.not_collected) return false;
      const Moment now = context().local.loop.now();
      if (!failing_since_) failing_since_ = now;
      if (now - *failing_since_ >= timeout())
        refuse(Error{Code::io, "the job's output files are kept, but cannot be listed yet: " +
                                   attempt.not_collected->message});
      return false;
    }
    return true;
  }

  void list(std::vector<wire::ResultFile> uncollected) {
    has_started_ = true;
    if (!session().caller().is_peer) {
      search_.emplace(context().search, request_, timeout(), std::move(uncollected),
                      [this](Result<MergedResults> merged) { found(std::move(merged)); });
      return;
    }
    context().reader.list(request_.job, requested_tasks(request_), ticket(),
                          [this, uncollected = std::move(uncollected)](wire::Results here) mutable {
                            std::ranges::move(uncollected, std::back_inserter(here.files));
                            send(std::move(here));
                          });
  }

  void list_source() {
    has_started_ = true;
    const JobRecord* job = session().job_for(question(), request_.job, !session().caller().is_peer);
    if (job == nullptr) return;
    source_search_.emplace(
        context().search, *context().replicated.known_state(), *job, !session().caller().is_peer,
        request_, [this](Result<wire::Results> listing) {
          if (!listing.ok() && listing.error().code == Code::busy)
            return answer(wire::Again{listing.error().message});
          listing.ok() ? send(std::move(listing).value()) : refuse(listing.error());
        });
  }

  void found(Result<MergedResults> merged) {
    if (!merged.ok() && merged.error().code == Code::busy)
      return answer(wire::Again{merged.error().message});
    if (!merged.ok()) return refuse(merged.error());
    auto& [results, listed_by, removed, directories] = merged.value();
    const JobRecord* job = context().replicated.known_job(request_.job);
    if (const Grid* grid = job != nullptr ? grid_of(*job->description) : nullptr) grid_ = *grid;
    auto& far_files = session().far_files[request_.job];
    for (std::size_t i = 0; i < results.files.size(); ++i) {
      wire::ResultFile& file = results.files[i];
      file.is_unfinished = job != nullptr &&
                           std::holds_alternative<Array>(job->description->shape) &&
                           !has_succeeded(*job, file);
      // A download starts with the first holder, and this peer need not relay what it has.
      if (std::optional<wire::StoredFile>& stored = *file.stored)
        std::stable_partition(stored->holders.begin(), stored->holders.end(), [this](PeerId peer) {
          return peer == context().local.identity.peer;
        });
      // A client that has followed a running file also reads its end in pieces.
      if (*file.stored && !far_files.contains({file.task, file.path})) continue;
      if (listed_by[i].value_or(context().local.identity.peer) == context().local.identity.peer)
        far_files.erase({file.task, file.path});
      else
        far_files[{file.task, file.path}] = *listed_by[i];
    }
    if (*request_.with_changes) {
      for (auto& directory : directories) results.files.push_back(std::move(directory.second));
      for (const auto& [task, path] : removed)
        results.files.emplace_back(wire::ResultFile{task, path}).is_removed = true;
    }
    results.ran_on_worker = job != nullptr && has_run_on_worker(*job);
    send(std::move(results));
  }

  /// The role of a machine that has left is no longer known.
  bool has_run_on_worker(const JobRecord& job) const {
    const ClusterState& state = *context().replicated.known_state();
    return std::ranges::any_of(*job.attempt_peers, [&](const JobWorker& peer) {
      return state.roster().is_worker(peer.id) || state.find_peer(peer.id) == nullptr;
    });
  }

  bool has_succeeded(const JobRecord& job, const wire::ResultFile& file) const {
    std::optional<Outcome> outcome =
        context().replicated.known_state()->outcome_of(job.id, array_task_of(file.task));
    if (const LocalAttempt* own = context().attempts.find(file.attempt); !outcome && own != nullptr)
      outcome = own->outcome;
    return outcome == Outcome{Exited{0}};
  }

  void send(wire::Results results) {
    const ClusterState* state = context().replicated.known_state();
    if (const Caller& caller = session().caller();
        caller.rights == Caller::Rights::worker &&
        (state == nullptr || !needs_content(*state, caller.worker, request_)))
      for (wire::ResultFile& file : results.files)
        if (*file.stored && !file.is_link) (*file.stored)->content.clear();
    results_ = std::move(results);
    go_on();
  }

  wire::AskResults request_;
  JobNews::Subscription news_;
  bool has_started_ = false;
  std::optional<Moment> failing_since_;
  std::optional<ResultSearch> search_;
  std::optional<Grid> grid_;  ///< only for a client
  std::optional<SourceSearch> source_search_;
  std::optional<wire::Results> results_;  ///< while pages remain to be sent
  std::size_t sent_ = 0;                  ///< files
};

}  // namespace

void tell_results(const ResultsContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::AskResults& asked) {
  if (session.may_change(question, asked.job))
    session.work_on<ResultsAnswer>(question, context, asked);
}

void tell_kept_jobs(const ResultsContext& context, ClientSession& session,
                    const OpenQuestion& question, wire::AskKeptJobs& asked) {
  std::erase_if(asked.jobs, [&](JobId job) { return !context.results.has_kept(job); });
  session.answer(question, wire::KeptJobs{std::move(asked.jobs)});
}

}  // namespace gpl::peer
