#include "gpl/client/embedded_run.h"
#include "gpl/attempt/cache_eviction.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <csignal>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/downloads/known_files.h"
#include "client/environments/locked_python.h"
#include "client/inputs/unstaged_data.h"
#include "client/local/embedded_attempt.h"
#include "client/local/local_build.h"
#include "client/local/local_cards.h"
#include "client/services/local_forward.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/materialise.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/attempt/device_ledger.h"
#include "gpl/attempt/pixi_activation.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/left_behind.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/python_hints.h"
#include "gpl/client/run_folders.h"
#include "gpl/client/taken_files.h"
#include "gpl/config/job_environment.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/runtime_choice.h"
#include "gpl/core/scheduler.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/signals.h"
#include "gpl/probe/conda_environment.h"
#include "gpl/probe/container_runtimes.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/last_crash.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/python_env.h"
#include "gpl/probe/runtime_check.h"

namespace gpl::client {
namespace {

constexpr const char* runtime_problem = "container runtime";

// An environment named as a folder is known by its root, without links.
Requirement with_real_environment(Requirement requirement) {
  if (requirement.environment.find('/') == std::string::npos) return requirement;
  char real[PATH_MAX];
  if (::realpath(requirement.environment.c_str(), real) != nullptr) requirement.environment = real;
  return requirement;
}

bool asks_about_devices(const Requirement& requirement) {
  return requirement.gpus > 0 ||
         std::any_of(requirement.frameworks.begin(), requirement.frameworks.end(),
                     [](const FrameworkWish& wish) { return wish.backend.has_value(); });
}

/// Tests the runtimes until one suits the job. The reasons against the others become problems.
void find_runtime(const Requirement& requirement, const config::Configuration& configuration,
                  PeerOffer& offer) {
  config::RuntimeChoice choice =
      config::choose_runtimes(configuration, config::RuntimeUser::local_run);
  offer.host.container_runtimes = choice.allowed;
  while (const auto runtime = choose_runtime(requirement, offer.host)) {
    const probe::RuntimeCheck check = probe::check_runtime(*runtime, may_use_cuda(requirement));
    if (check.has_passed()) return;
    probe::apply_check(check, offer.host);
    choice.excluded.push_back(probe::finding_of(check));
  }
  for (const Finding& each : choice.excluded)
    offer.problems.push_back({runtime_problem, std::nullopt, each.subject + ": " + each.text});
}

/// This machine. Looks only at what the requirement asks about: devices take a vendor's tool,
/// environments a scan of their packages.
PeerOffer offer_for(const Requirement& requirement, const config::Configuration& configuration,
                    LocalCards& cards) {
  PeerOffer offer;
  offer.name = probe::host_name();
  if (asks_about_devices(requirement)) {
    probe::DeviceReport report = cards.first_probe();
    offer.host = std::move(report.host);
    offer.accelerators = std::move(report.accelerators);
    offer.problems = std::move(report.problems);
  } else if (requirement.cpus || requirement.memory_bytes || *requirement.platform ||
             *requirement.image) {
    offer.host = probe::host_facts(probe::SystemRoot());
  }
  offer.host.can_mount = *requirement.same_path && posix::can_create_mounts();
  if (*requirement.image) find_runtime(requirement, configuration, offer);
  // A refusal names one that can drive the GPU.
  if (requirement.wants_environment() || (requirement.python && requirement.gpus > 0 &&
                                          !requirement.python->environment.frameworks.empty())) {
    probe::EnvironmentSearch search = probe::own_environment_search();
    search.configured = configuration.environments;
    // A folder that the user names need not be a place where gpl would look.
    if (requirement.environment.find('/') != std::string::npos)
      search.asked.push_back(requirement.environment);
    probe::FoundEnvironments found = probe::find_environments(search);
    offer.environments = std::move(found.environments);
    offer.problems.insert(offer.problems.end(), found.problems.begin(), found.problems.end());
  }
  return offer;
}

PeerView view_now(const PeerOffer& offer) {
  PeerView view = view_of(offer);
  view.reported_at = posix::wall_clock();
  // A local run has not seen such a card work, so it does not wait for the card to return.
  for (Accelerator& card : view.accelerators) card.outage = DeviceOutage::none;
  return view;
}

/// Places the job, but for its devices, which are taken once its files are there. Code::unsupported
/// when it can never run here.
Status admit(AttemptOrder& order, const PeerOffer& here, const LocalCards& cards) {
  const Requirement& requirement = order.description.requirement;
  const PeerView view = view_now(here);
  const Explanation explanation = explain(requirement, {view}, *view.reported_at);
  const std::optional<Placement>& placement = explanation.peers.front().fit.placement;
  if (placement && requirement.gpus == 0)
    order.allocation = allocation_of(requirement, *placement, view);
  if (explanation.verdict != Verdict::never) return success();
  std::string text = headline_without_verdict(explanation);
  bool lacks_gpu = false;
  for (const Reason& reason : explanation.peers.front().fit.reasons)
    lacks_gpu = lacks_gpu || reason.code == ReasonCode::gpu_none;
  if (lacks_gpu) text += ". Run 'gpl devices' to see which GPUs gpl detects";
  if (requirement.gpus > 0 && !cards.visible().empty())
    text += ". CUDA_VISIBLE_DEVICES is " + in_quotes(cards.visible()) +
            ", so gpl uses no other NVIDIA GPU";
  for (const ProbeProblem& problem : here.problems)
    if (problem.source == runtime_problem) text += "\n" + problem.message;
  if (!explanation.nearest.empty()) text += "\nclosest match: " + explanation.nearest;
  return Error{Code::unsupported, std::move(text)};
}

/// Requires that the job is admitted.
void activate_python(SubmissionRequest& request, const AttemptOrder& order, const PeerOffer& here,
                     const config::Configuration& configuration, const Voice& voice) {
  const Requirement& requirement = order.description.requirement;
  std::string root = request.conda_prefix;
  if (*requirement.locked) {
    root = order.allocation.environment;
  } else if (requirement.python) {
    root = requirement.python->environment.root;
  } else if (requirement.wants_environment()) {
    const Fit fit = judge(requirement, view_now(here), posix::wall_clock());
    if (!fit.fits() || !fit.placement->environment) return;
    root = here.environments[*fit.placement->environment].root;
  }
  const probe::Activation activation = probe::activate_conda(
      root, attempt::early_activation(order.description), configuration.forward_env);
  if (!activation.warning.empty()) voice.say(activation.warning);
  probe::add_activation(activation, request.job.spec);
}

/// Makes the folder of a run, with the private copy in it.
class Workplace {
 public:
  Workplace(RunFolders& runs, SubmissionRequest& request, const Voice& voice)
      : runs_(runs), request_(request), voice_(voice) {}

  /// After an error nothing is left; see `stopped_by`.
  Status make() {
    Result<artifact::Selection> selection = select_for_job(request_, voice_);
    Status made = selection.ok() ? begin() : Status(selection.error());
    for (const DataWish& wish : request_.data)
      if (made.ok()) made = add_data(selection.value(), wish.path, wish.name);
    if (made.ok()) made = check_unstaged_data(request_.job.spec, request_.data, selection.value());
    if (made.ok()) {
      announce_left_out(request_, selection.value(), voice_);
      notice_project_path(request_, selection.value(), voice_);
    }
    std::optional<attempt::TempFolder> temp;
    if (made.ok()) made = add_attachments(selection.value(), request_.attachments, temp);
    if (made.ok()) made = copy(std::move(selection).value());
    if (!made.ok() && run_) (void)runs_.remove(run_->job);
    return made;
  }

  RunFolders::Run& run() { return *run_; }
  posix::Signals& signals() { return *signals_; }
  const artifact::Selection& staged() const { return staged_; }
  /// The signal that ended the making; 0: none.
  int stopped_by() const { return stopped_by_; }

 private:
  /// Nothing is made before this, however long it takes to look at devices and files: until then
  /// signals simply end the process.
  Status begin() {
    Result<posix::Signals> signals =
        posix::Signals::create({SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2});
    if (!signals.ok()) return std::move(signals).error();
    signals_.emplace(std::move(signals).value());
    Result<RunFolders::Run> run = runs_.make();
    if (!run.ok()) return std::move(run).error();
    run_.emplace(std::move(run).value());
    return success();
  }

  bool is_interrupted() {
    for (const int number : signals_->take()) stopped_by_ = number;
    return stopped_by_ != 0;
  }

  Status copy(artifact::Selection selection) {
    const std::string& directory = layout_of(request_.job.spec).directory;
    if (Status made = run_->folder.make_directory(directory); !made.ok()) return made;
    if (Status noted = run_->folder.write_layout(); !noted.ok()) return noted;
    if (!selection.entries.empty() &&
        (request_.job.spec.staging == StagingMode::copy || !request_.attachments.empty())) {
      std::map<std::size_t, std::vector<artifact::Entry>> levels;
      for (artifact::Entry& entry : selection.entries) {
        if (artifact::is_scaffolding(entry.path)) continue;
        const std::size_t level = split_level(entry.path).level;
        if (level > 0) entry.path.erase(0, entry.path.find('/') + 1);
        levels[level].push_back(std::move(entry));
      }
      for (const auto& [level, entries] : levels)
        if (Status copied = copy_level(level, entries, selection.notes); !copied.ok())
          return copied;
      if (levels.size() > 1) std::ranges::sort(staged_.entries, {}, &artifact::Entry::path);
    }
    say_notes(selection.notes, voice_);
    staged_.notes = std::move(selection.notes);
    staged_.ignored = std::move(selection.ignored);
    return run_->folder.write_staged({});
  }

  Status copy_level(std::size_t level, const std::vector<artifact::Entry>& entries,
                    std::vector<artifact::Note>& notes) {
    const std::string target =
        run_->folder.work_path() + "/" +
        std::string(ancestor_of(layout_of(request_.job.spec).directory, level));
    Result<artifact::Materialised> made = artifact::materialise(
        request_.source, entries, target, [this] { return is_interrupted(); });
    if (!made.ok()) return std::move(made).error();
    for (artifact::Entry& entry : made.value().entries) {
      entry.path = stored_path(level, entry.path);
      staged_.entries.push_back(std::move(entry));
    }
    for (const artifact::Note& note : made.value().notes)
      notes.push_back({note.kind, stored_path(level, note.path), note.reason});
    return success();
  }

  RunFolders& runs_;
  SubmissionRequest& request_;
  const Voice& voice_;
  std::optional<posix::Signals> signals_;
  std::optional<RunFolders::Run> run_;
  artifact::Selection staged_;
  int stopped_by_ = 0;
};

/// What a keeper is to its attempts: in this process, and for one.
class OwnKeeper {
 public:
  OwnKeeper(posix::Loop& loop, posix::Signals& signals, const config::Configuration& configuration,
            const std::string& state_folder, PeerOffer here)
      : loop_(loop), signals_(signals), removal_(family_) {
    options_.state_folder = state_folder;
    options_.forward_env = configuration.forward_env;
    site_.offer = std::move(here);
    site_.job_variables = config::worker_variables(configuration, false);
    site_.owner = " of " + probe::current_user().name + " (pid " + std::to_string(::getpid()) + ")";
  }

  attempt::AttemptSite& site() { return site_; }

  /// Has the attempt choose among current readings. Both arguments outlive `run`.
  void follow(LocalCards& cards, const Voice& voice) {
    site_.may_begin = [this, &cards, &voice](const Fence&, const Fence*) {
      const bool is_current = cards.refresh(site_.offer.accelerators, voice);
      site_.seen_holds = cards.holds();
      return is_current ? std::optional(loop_.now()) : std::nullopt;
    };
  }

  /// Until it is over.
  void run(EmbeddedAttempt& attempt) {
    attempt_ = &attempt;
    const posix::Watch signalled = site_.watch(signals_.descriptor(), posix::Ready::read, [] {});
    stir();
    loop_.run();
  }

  /// After the attempt has gone: its guard has ended, and its temporary folder is removed.
  void tidy() {
    site_.call_view.view.reset();  // the loop has stopped, so its timer cannot end its holder
    removal_.step();
    family_.wait();
  }

 private:
  void stir() {
    if (std::exchange(stirred_, true)) return;
    loop_.at_end_of_turn([this] {
      stirred_ = false;
      const Moment now = loop_.now();
      attempt_->step(now);
      // After the step in which it may have begun: they are the job's.
      for (const int number : signals_.take()) {
        attempt_->on_signal(number);
        stir();
      }
      if (attempt_->over()) return loop_.stop();
      if (const auto at = attempt_->wake_at(now)) wake_ = loop_.at(*at, [this] { stir(); });
    });
  }

  posix::Loop& loop_;
  posix::Signals& signals_;
  attempt::KeeperOptions options_;
  attempt::GuardFamily family_;
  attempt::BackgroundRemoval removal_;
  attempt::AttemptSite site_{options_, loop_, [this] { stir(); }, family_, removal_, {}, {}};
  EmbeddedAttempt* attempt_ = nullptr;
  posix::Timer wake_;
  bool stirred_ = false;
};

// Output that could not be delivered becomes a file among those that are kept.
void keep_output(const RunFolders::Run& run, std::vector<artifact::Entry>& kept) {
  const int folder = run.folder.descriptor();
  for (const char* stream : {"stdout", "stderr"}) {
    struct stat status;
    if (::fstatat(folder, stream, &status, AT_SYMLINK_NOFOLLOW) != 0) continue;
    ::mkdirat(folder, "files", 0700);
    artifact::Entry entry;
    entry.path = "job-" + std::to_string(run.job.value) + "." + stream;
    entry.size_bytes = static_cast<std::uint64_t>(status.st_size);
    if (::renameat(folder, stream, folder, ("files/" + entry.path).c_str()) == 0)
      kept.push_back(std::move(entry));
  }
}

/// False also where the source is not as it was any more.
bool differs_from_source(const artifact::Entry& file, const std::string& work,
                         const std::string& source) {
  const std::string original = file.source.empty() ? source + "/" + file.path : file.source;
  const posix::Fd before = artifact::open_own_file(AT_FDCWD, original);
  const posix::Fd after = artifact::open_own_file(AT_FDCWD, work + "/" + relative_path(file.path));
  bool differs = false;
  for (std::uint64_t index = 0; !differs && index < artifact::chunk_count(file.size_bytes);
       ++index) {
    const auto was = artifact::read_chunk_at(before.get(), file.size_bytes, index);
    const auto is = artifact::read_chunk_at(after.get(), file.size_bytes, index);
    differs = was && is && was->view() != is->view();
  }
  struct stat status;
  return differs && ::stat(original.c_str(), &status) == 0 &&
         posix::mtime_ns(status) == file.mtime_ns;
}

/// Writes what --out names to the caller's folder, keeps every other new or changed file, and
/// removes the rest. Whatever goes wrong, no file that the command made is removed.
Results settle(const RunFolders& runs, const RunFolders::Run& run, const SubmissionRequest& request,
               const std::vector<artifact::Entry>& staged, Instant taken_at, const Outcome& outcome,
               const Voice& voice) {
  Results results;
  const JobSpec& spec = request.job.spec;
  const auto fail = [&](const Error& error) {
    voice.complain(error.message + ". The job's files are still in " + run.folder.path());
    results.complete = false;
    return results;
  };
  // Without a private copy the results are where they were made.
  if (spec.staging == StagingMode::copy) {
    const Result<std::optional<attempt::StagedMark>> mark = run.folder.staged();
    if (!mark.ok()) return fail(mark.error());
    const std::int64_t began_ns = mark.value() ? mark.value()->changed_ns : 0;
    const auto rewritten = [&](const artifact::Entry& file) {
      return differs_from_source(file, run.folder.work_path() + "/" + layout_of(spec).directory,
                                 request.source);
    };
    if (const auto made = run.folder.collect({began_ns, &staged, rewritten}, layout_of(spec));
        !made.ok())
      return fail(made.error());
    Result<std::vector<artifact::Entry>> files = run.folder.files();
    if (!files.ok()) return fail(files.error());
    std::vector<artifact::Entry> originals;
    std::ranges::set_intersection(staged, files.value(), std::back_inserter(originals), {},
                                  &artifact::Entry::path, &artifact::Entry::path);
    record_received(run.job, originals);
    const auto bring = [&](const std::vector<artifact::Entry>& wanted) {
      artifact::Sparing sparing =
          sparing_for_out(run.job, local_name(run.job), taken_at, request.follows_links,
                          spec.outputs, request.typed_outputs);
      KnownFiles known(run.job);
      known.apply_to(sparing);
      Result<artifact::Delivered> delivered = artifact::deliver_through_gate(
          run.folder.files_path(), wanted, request.source, artifact::Handover::move, sparing);
      known.record_edited();
      if (delivered.ok()) record_delivered(request.source, delivered.value().done);
      return delivered;
    };
    const Result<std::vector<std::string>> left_out = run.folder.left_out();
    if (!left_out.ok()) return fail(left_out.error());
    for (const std::string& message : left_out.value()) voice.complain(message);
    results = bring_results(std::move(files).value(), spec, bring, voice,
                            std::holds_alternative<FailedToStart>(outcome));
    if (!left_out.value().empty() && !spec.outputs.empty()) results.complete = false;
  }
  const std::size_t made = results.kept.size();
  std::vector<std::string> paths;
  paths.reserve(staged.size());
  for (const artifact::Entry& entry : staged) paths.push_back(entry.path);
  std::string words = made > 0 ? count_kept(results.kept, &paths) : "undelivered output";
  keep_output(run, results.kept);
  if (results.kept.empty() && results.environments.empty()) {
    if (Status gone = runs.remove(run.job); !gone.ok()) voice.complain(gone.error().message);
    return results;
  }
  if (Status kept = runs.commit_files(run, format_run_outcome(outcome)); !kept.ok())
    voice.complain(kept.error().message);
  report_environments(results.environments, local_name(run.job), voice);
  report_withheld(results.withheld, local_name(run.job), voice);
  if (results.kept.size() == results.withheld.size()) return results;
  words += results.kept.size() == 1 ? " was kept (" : " were kept (";
  const char* advice = spec.outputs.empty() && made > 0 ? ", or pass --out next time" : "";
  voice.say(words + name_some(results.kept) + "). Fetch with 'gpl get " + local_name(run.job) +
            (results.needs_follow_links ? " --follow-links'" : "'") + advice);
  return results;
}

RunReport interrupted_report(int signal_number) {
  RunReport report;
  report.outcome = Cancelled{};
  report.exit_status = 128 + signal_number;
  report.interrupted = true;
  return report;
}

}  // namespace

Result<Explanation> explain_here(const Requirement& asked,
                                 const config::Configuration& configuration) {
  Requirement requirement = with_real_environment(asked);
  *requirement.hosts = {};
  LocalCards cards(configuration);
  PeerView view = view_now(offer_for(requirement, configuration, cards));
  if (requirement.gpus > 0) {
    Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
    if (!ledger.ok()) return std::move(ledger).error();
    view.holds = ledger.value().holds(view.accelerators);
  }
  return explain(requirement, {view}, *view.reported_at);
}

Result<RunReport> run_embedded(SubmissionRequest request, const OutputTargets& targets,
                               const config::Configuration& configuration,
                               const std::string& state_folder, const Voice& voice,
                               const std::function<void()>& copied) {
  // The guard has no standard error to report a crash on.
  posix::record_crash_in(probe::last_crash_path(state_folder));
  // These are the job's, also when they come before it has begun.
  const Result<posix::Signals> early = posix::Signals::create({SIGUSR1, SIGUSR2});
  if (!early.ok()) return early.error();
  Result<std::unique_ptr<posix::Loop>> loop = posix::Loop::create();
  if (!loop.ok()) return std::move(loop).error();
  LocalForward forward(*loop.value(), voice);
  if (request.forward)
    if (Status opened = forward.open(*request.forward, request.job.spec); !opened.ok())
      return std::move(opened).error();
  if (Status chosen = choose_layout(request); !chosen.ok()) return chosen.error();
  if (Status settled = settle_lock(request); !settled.ok()) return std::move(settled).error();
  add_lock_if_incomplete(
      request, [](const Requirement&) { return true; }, voice);
  // Every try of such a job is its first, and it has one task.
  AttemptOrder order;
  order.fence.attempt = AttemptId{1};
  order.description = request.job;
  order.description.requirement = with_real_environment(request.job.requirement);
  LocalCards cards(configuration);
  PeerOffer here = offer_for(order.description.requirement, configuration, cards);
  if (const auto hosts = std::exchange(*order.description.requirement.hosts, {});
      hosts && std::ranges::count(hosts->excluded, here.name) > 0)
    voice.say("warning: #SBATCH --exclude names this machine, but has no effect on a local run");
  if (Status admitted = admit(order, here, cards); !admitted.ok())
    return std::move(admitted).error();
  auto cache = build_locally(request, state_folder, order, voice);
  if (!cache.ok()) return cache.error();
  if (request.tools) {
    order.tools_path = request.tools->root + "/bin";
    request.conda_prefix = request.tools->root;
  }
  activate_python(request, order, here, configuration, voice);
  Result<RunFolders> runs = RunFolders::open(state_folder);
  if (!runs.ok()) return std::move(runs).error();
  runs.value().sweep();
  const Instant taken_at = posix::wall_clock();
  if (probe::uses_rootless_podman(order.description.requirement, here.host))
    probe::start_podman_namespaces();
  Workplace place(runs.value(), request, voice);
  Status ready = place.make();
  // A git that nobody has waited for ends here: who waits for the job's processes would take it,
  // and its number could be another's when it is killed at the end.
  request.listing.reset();
  const std::string temp_folder = attempt::TempFolder::plan();
  if (ready.ok()) {
    order.job = place.run().job;
    // An older job of the private queue must not silently stand for this run.
    if (const JobSpec& spec = order.description.spec; config::find_private_queue(state_folder)) {
      ready = runs.value().record_name("last", order.job);
      if (ready.ok() && !spec.name.empty() && !spec.calls)
        ready = runs.value().record_name(spec.name, order.job);
    }
    order.description.spec.env = request.job.spec.env;
    order.description.spec.layout = request.job.spec.layout;
    // scontrol must not take this run's number for that of a job in the cluster.
    if (*request.job.spec.batch) order.description.spec.env.push_back({"GPL_BATCH_IS_LOCAL", "1"});
    if (ready.ok()) ready = place.run().folder.write_order(order, {temp_folder, std::nullopt});
    if (!ready.ok()) {
      place.run().folder.close_order();
      (void)runs.value().remove(order.job);
    }
  }
  if (place.stopped_by() != 0) return interrupted_report(place.stopped_by());
  if (!ready.ok()) return std::move(ready).error();
  if (copied) copied();
  RunFolders::Run& run = place.run();

  OwnKeeper keeper(*loop.value(), place.signals(), configuration, state_folder, std::move(here));
  if (order.description.requirement.gpus > 0) keeper.follow(cards, voice);
  RunReport report;
  report.job = run.job;
  report.attempt = order.fence.attempt;
  report.peer = keeper.site().offer.name;
  report.started_ms = posix::wall_clock().since_epoch_ms;
  {
    EmbeddedAttempt attempt(keeper.site(), std::move(order), std::move(run.folder), temp_folder,
                            targets, voice);
    attempt.use_cache_of({});
    attempt.begin(std::move(request.secrets));
    keeper.run(attempt);
    cards.stop();
    report.ended_ms = posix::wall_clock().since_epoch_ms;
    forward.finish();
    report.outcome = attempt.outcome();
    report.exit_status = attempt.exit_status();
    report.usage = attempt.usage();
    run.folder = attempt.take_folder();
    run.folder.close_order();
    const std::string hint = report.exit_status != 0 && !request.job.spec.calls
                                 ? python_failure_hint(attempt.last_words(), request.job.spec)
                                 : "";
    if (!hint.empty()) voice.say(hint);
    if (report.exit_status != 0 && hint.empty() && request.job.spec.staging == StagingMode::copy)
      if (const std::string line = left_behind(attempt.last_words(), request.source, place.staged(),
                                               request.data, request.job);
          !line.empty())
        voice.say(line);
  }
  keeper.tidy();
  cache.value().reset();
  report.results =
      settle(runs.value(), run, request, place.staged().entries, taken_at, *report.outcome, voice);
  if (!report.results.complete && report.exit_status == 0) report.exit_status = 125;
  if (const Status trimmed =
          attempt::trim_caches_if_due(state_folder, configuration.max_cache_bytes);
      !trimmed.ok())
    voice.say("warning: " + trimmed.error().message);
  return report;
}

}  // namespace gpl::client
