#include "gpl/client/submission.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <climits>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <utility>

#include "client/environments/editable_sources.h"
#include "client/environments/python_files.h"
#include "client/environments/tool_environment.h"
#include "client/environments/unsent_environments.h"
#include "client/inputs/layer_search.h"
#include "client/inputs/producer.h"
#include "client/inputs/submission_data.h"
#include "client/inputs/task_files.h"
#include "client/inputs/tree_upload.h"
#include "client/run/placement_warnings.h"
#include "gpl/artifact/manifest.h"
#include "gpl/artifact/stat_cache.h"
#include "gpl/artifact/tree_snapshot.h"
#include "gpl/client/caller_state.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/file_fates.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_grid.h"
#include "gpl/client/job_platform.h"
#include "gpl/client/private_queue.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/status_table.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "gpl/posix/signals.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"

namespace gpl::client {
namespace {

constexpr const char* task_files_suffix = "/tasks/";
constexpr Duration told_after = seconds(3);

using artifact::Digest;
constexpr int most_uploads = 5;
constexpr int most_submits = 5;

constexpr Duration ask_transfers_every = milliseconds(300);
/// A folder of less is as well on one peer as on another.
constexpr std::uint64_t worth_a_name_bytes = std::uint64_t{1} << 20U;

std::uint64_t size_of(const artifact::Manifest& manifest) {
  std::uint64_t bytes = 0;
  for (const artifact::TreeEntry& entry : manifest.entries) bytes += entry.size_bytes;
  return bytes;
}

/// What is at `path` as a tree of its own, which is the same whatever a job calls it.
artifact::Manifest part_of(const artifact::Manifest& all, const std::string& path) {
  artifact::Manifest part;
  const std::string below = path + "/";
  for (const artifact::TreeEntry& entry : all.entries) {
    if (entry.path != path && !entry.path.starts_with(below)) continue;
    part.entries.push_back(entry);
    part.entries.back().path.replace(0, path.size(), "data");
  }
  return part;
}

/// Has everything: a tree is only named.
class NoSink : public artifact::ChunkSink {
 public:
  Result<std::vector<Digest>> missing(const std::vector<Digest>&) override {
    return std::vector<Digest>();
  }
  Status put(const artifact::Chunk&) override { return success(); }
};

Result<wire::Submitted> submit_or_withdraw(Session& session, const wire::SubmitJob& job) {
  int caught = 0;
  const auto signals = posix::Signals::create(session.loop(), {SIGINT, SIGTERM},
                                              [&](int number) { caught = number; });
  std::optional<wire::Answer> answer;
  Asked asked = session.ask(job, [&](wire::Answer&& told) { answer = std::move(told); });
  if (Status waited = session.run_until([&] { return answer || caught != 0; }); !waited.ok())
    return waited.error();
  if (caught != 0) {
    asked.give_up();
    session.insist(wire::WithdrawJob{job.request});
    ::raise(caught);  // as a shell's loop wants it; once `signals` is gone
    return Error{Code::busy, "interrupted"};
  }
  if (const auto* submitted = std::get_if<wire::Submitted>(&*answer)) return *submitted;
  return Session::unexpected(*answer);
}

/// Only its id where there is no upload.
Result<ContentId> commit_to(std::optional<TreeUpload>& upload, const artifact::Manifest& manifest) {
  if (upload) return upload->commit(manifest);
  const Result<artifact::EncodedTree> tree = artifact::encode_tree(manifest);
  if (!tree.ok()) return tree.error();
  return ContentId(tree.value().id().bytes());
}

}  // namespace

Result<RequestId> draw_request_id() {
  const Result<std::uint64_t> high = posix::drawn_number();
  if (!high.ok()) return high.error();
  const Result<std::uint64_t> low = posix::drawn_number();
  if (!low.ok()) return low.error();
  return RequestId{high.value(), low.value()};
}

Status upload_with_retries(Session& session, const std::function<Status()>& upload) {
  for (int tries = 0; tries < most_uploads; ++tries) {
    Status brought = session.run_until([&] { return session.connected(); });
    if (!brought.ok()) return brought;
    brought = upload();
    if (brought.ok() || brought.error().code != Code::busy) return brought;
  }
  return Error{Code::io, "cannot upload the job's files: the connection to the peer was lost " +
                             std::to_string(most_uploads) +
                             " times. Run the command again to resume the upload"};
}

Result<Submission> Submission::begin(Session& session, SubmissionRequest request,
                                     const Voice& voice) {
  request.job.requirement.shell = shell_for(session);
  Result<std::vector<std::string>> of_tasks = stage_task_files(request);
  if (!of_tasks.ok()) return of_tasks.error();
  std::vector<std::string> task_paths = std::move(of_tasks).value();
  stage_project_data(request);
  if (Status chosen = choose_layout(request); !chosen.ok()) return chosen.error();
  JobDescription checked = request.job;
  if (!request.attachments.empty())
    checked.tree = ContentId(Digest::size_bytes, '\0');  // it will have one
  if (Status valid = validate(checked); !valid.ok()) return std::move(valid).error();
  if (Status resolved = resolve_dependencies(session, request.job.after, request.after_names);
      !resolved.ok())
    return resolved.error();
  if (!request.skips_directory ||
      std::ranges::count(request.data, ContainerImage::staged_path, &DataWish::name) > 0)
    detect_platform(request);
  warn_of_placement(session, request.job, voice);
  warn_of_unequal_lists(session, request, voice);
  Submission submission(std::move(request));
  Result<RequestId> id = draw_request_id();
  if (!id.ok()) return std::move(id).error();
  submission.id_ = id.value();
  if (Status placed = settle_python(session, submission.request_, voice); !placed.ok())
    return std::move(placed).error();
  if (!submission.request_.python_is_settled) {
    choose_shadowed_conda(submission.request_);
    leave_needs_to_pixi(submission.request_);
    warn_of_pathless_activation(submission.request_, voice);
  }
  if (submission.request_.tools) submission.command_without_tools_ = submission.job().spec.command;
  Result<std::vector<artifact::Entry>> tools = settle_tools(session, submission.request_, voice);
  if (!tools.ok()) return tools.error();
  submission.tool_files_ = std::move(tools).value();
  if (Status settled = settle_caller(submission.request_); !settled.ok()) return settled.error();
  if (Status asked = prefer_suitable_gpus(session, submission.request_, voice); !asked.ok())
    return asked.error();
  Result<artifact::Selection> selection = select_for_job(submission.request_, voice);
  if (!selection.ok()) return std::move(selection).error();
  submission.selection_ = std::move(selection).value();
  if (const JobDescription& job = submission.job();
      *job.line_use != LineUse::argument && job.spec.staging == StagingMode::copy)
    add_shared_output_directories(submission.selection_.entries, job.spec);
  if (Status taken = submission.take_python(); !taken.ok()) return std::move(taken).error();
  if (Status taken = submission.take_editable_sources(voice); !taken.ok())
    return std::move(taken).error();
  if (!submission.request_.skips_directory)
    add_python_path(submission.selection_, submission.request_.job.spec, submission.request_.source,
                    voice);
  if (Status taken = settle_data(session, submission.request_, submission.selection_, voice);
      !taken.ok())
    return std::move(taken).error();
  if (Status withheld = submission.withhold_files(session); !withheld.ok()) return withheld.error();
  notice_project_path(submission.request_, submission.selection_);
  if (Status moved = submission.attach_long_command(); !moved.ok()) return std::move(moved).error();
  if (Status added =
          add_attachments(submission.selection_, submission.request_.attachments, submission.temp_);
      !added.ok())
    return std::move(added).error();
  if (Status allowed = check_uploads(submission.request_, submission.selection_.entries,
                                     submission.python_files_,
                                     submission.temp_ ? submission.temp_->path() : "", voice);
      !allowed.ok())
    return std::move(allowed).error();
  std::vector<std::string>& stage = submission.request_.job.spec.stage;
  stage.erase(stage.begin(), stage.begin() + std::ssize(task_paths));
  submission.task_paths_ = std::move(task_paths);
  for (const artifact::Entry& entry : submission.selection_.entries) {
    submission.staged_.push_back(entry.path);
  }
  return submission;
}

Status Submission::make_temp_folder() {
  if (temp_) return success();
  Result<attempt::TempFolder> folder = attempt::TempFolder::make_at(attempt::TempFolder::plan());
  if (!folder.ok()) return std::move(folder).error();
  temp_.emplace(std::move(folder).value());
  return success();
}

Status Submission::withhold_files(Session& session) {
  if (request_.skips_directory || !*request_.job.spec.layout) return success();
  std::vector<artifact::WithheldRow> rows = decide_fates(request_, selection_);
  for (const JobInput& input : *request_.job.spec.inputs) {
    const auto inherited = find_withheld(session, input);
    if (!inherited.ok()) return inherited.error();
    for (const artifact::WithheldRow& row : inherited.value())
      if (!std::ranges::contains(rows, row.path, &artifact::WithheldRow::path)) rows.push_back(row);
  }
  if (rows.empty()) return success();
  (*request_.job.spec.layout)->withholds = true;
  const std::string name(withheld_list);
  if (Status made = make_temp_folder(); !made.ok()) return made;
  const std::string path = temp_->path() + "/" + name;
  const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  // Equal files make an equal tree.
  constexpr timespec times[] = {{0, UTIME_OMIT}, {1, 0}};
  struct stat status = {};
  if (!posix::write_all(file.get(), artifact::encode_withheld(rows)).ok() ||
      ::futimens(file.get(), times) != 0 || ::fstat(file.get(), &status) != 0)
    return posix::io_error("cannot write " + path);
  std::vector<artifact::Entry>& entries = selection_.entries;
  entries
      .insert(std::ranges::lower_bound(entries, name, {}, &artifact::Entry::path),
              artifact::entry_of(name, status))
      ->source = path;
  return success();
}

/// Moves the command into the tree if the job would probably not fit a log entry with it.
Status Submission::attach_long_command() {
  constexpr std::size_t max_job_bytes = 65536;  // LIMITS in gpl(1)
  constexpr std::size_t min_command_bytes = 4096;
  // The job's data sets and first assignments are added later.
  constexpr std::size_t reserve_bytes = 1024;
  JobSpec& spec = request_.job.spec;
  std::string command = joined(spec.command, std::string_view("\0", 1)) + '\0';
  if (command.size() < min_command_bytes ||
      wire::encode(Command(command::Submit{id_, {}, request_.job, {}, {}})).size() + reserve_bytes <
          max_job_bytes)
    return success();
  if (command.size() > attempt::max_command_bytes)
    return Error{Code::too_large,
                 "the command is longer than " + format_memory_size(attempt::max_command_bytes)};
  request_.attachments[std::string(attempt::command_path)] = std::move(command);
  spec.command = gpl::shortened(spec.command);
  spec.has_long_command = true;
  return success();
}

Status Submission::take_python() {
  Boxed<JobPython>& python = request_.job.requirement.python;
  if (!python || !python->travels || request_.python_is_settled) return success();
  if (Status made = make_temp_folder(); !made.ok()) return made;
  const bool has_copy =
      request_.job.spec.staging == StagingMode::none || !is_home_or_root(request_.source);
  Result<std::vector<artifact::Entry>> files =
      python_files(*request_.python, has_copy ? request_.source : "", selection_.ignored,
                   temp_->path(), selection_.packages);
  if (!files.ok())
    return Error{files.error().code, "cannot upload the Python environment " +
                                         python->environment.name + ": " + files.error().message +
                                         ". Pass --environment none to run without it"};
  python_files_ = std::move(files).value();
  // What pip did not install has no tags.
  if (std::any_of(python_files_.begin(), python_files_.end(),
                  [](const artifact::Entry& entry) { return entry.path.ends_with(".so"); }))
    python->arch = probe::architecture();
  return success();
}

/// Only the submitter's own machine uses an environment with editable installs in place.
Status Submission::take_editable_sources(const Voice& voice) {
  Boxed<JobPython>& python = request_.job.requirement.python;
  if (!python || !python->has_sources || python->peer.empty() || !request_.python ||
      request_.job.spec.staging == StagingMode::none)
    return success();
  if (Status made = make_temp_folder(); !made.ok()) return made;
  const Result<bool> has_hook = add_editable_sources(
      selection_, *request_.python, is_home_or_root(request_.source) ? "" : request_.source,
      temp_->path(), voice);
  if (!has_hook.ok()) return has_hook.error();
  python->has_import_hook = has_hook.value();
  return success();
}

Status Submission::bring_tree(Session& session, const Voice& voice) {
  // No gigabytes are sent for a refusal.
  if (Status fits = artifact::check_tree_size(selection_.entries); !fits.ok()) return fits;
  const Requirement& needs = request_.job.requirement;
  const bool is_native = needs.python && !request_.python_is_settled && !needs.python->arch.empty();
  if ((!python_files_.empty() || is_native || *needs.image) && !request_.job.allow_pending) {
    const auto said = session.ask_for<wire::Explained>(
        wire::AskExplanation{std::nullopt, request_.job.requirement});
    if (!said.ok()) return said.error();
    const Explanation& why = said.value().explanation;
    // A private queue refuses such a job itself, with the result of its runtime's test.
    const bool lacks_own_runtime =
        session.is_private_queue() && !why.peers.empty() &&
        std::ranges::contains(why.peers.front().fit.reasons, ReasonCode::container_runtime,
                              &Reason::code);
    if (why.verdict == Verdict::never && !lacks_own_runtime) {
      Error error =
          refusal({125, headline_without_verdict(why) + suggest_nodes(request_.job, why), why});
      error.message += suggest_other_python(session, request_, why);
      return error;
    }
  }
  session.prefer_when_full(needs.on);
  return upload_with_retries(session, [&] { return take_trees(&session, voice); });
}

Status Submission::take_trees(Session* session, const Voice& voice) {
  std::vector<DataSet>& sets = request_.job.requirement.data;
  std::erase_if(sets, [&](const DataSet& set) {
    return !is_environment(set) || !request_.python_is_settled;
  });
  std::vector<artifact::Note> notes = selection_.notes;
  for (const auto* files : {&python_files_, &tool_files_}) {
    if (files->empty()) continue;
    const bool can_restore_command = !*job().spec.has_long_command ||
                                     command_without_tools_.empty() ||
                                     command_without_tools_.front() == job().spec.command.front();
    const bool is_python = files == &python_files_;
    const std::string& root = is_python ? request_.python->environment.root : request_.tools->root;
    const Result<Tree> tree = take_tree(session, root, *files, notes, voice, "/");
    if (!tree.ok() && !is_python && can_restore_command && tree.error().code != Code::busy &&
        session != nullptr && session->connected()) {
      drop_tools(tree.error(), voice);
      continue;
    }
    if (!tree.ok()) return tree.error();
    sets.push_back({is_python ? DataSet::Kind::python : DataSet::Kind::tools, root, tree.value().id,
                    size_of(tree.value().manifest)});
  }
  if (!selection_.entries.empty())
    if (Status taken = take_directory(session, notes, voice); !taken.ok()) return taken;
  if (!std::exchange(notes_told_, true)) say_notes(notes, voice);
  return success();
}

void Submission::drop_tools(const Error& cause, const Voice& voice) {
  voice.complain("warning: the job runs without the environment " +
                 printable(request_.tools->root) +
                 ", because it cannot be uploaded: " + cause.message);
  tool_files_.clear();
  *request_.job.requirement.tools = {};
  if (!*request_.job.spec.has_long_command) request_.job.spec.command = command_without_tools_;
}

Status Submission::take_directory(Session* session, std::vector<artifact::Note>& notes,
                                  const Voice& voice) {
  std::vector<artifact::Entry> shared;
  if (!task_paths_.empty()) {
    shared = selection_.entries;
    const std::vector<artifact::Entry> own = extract_task_files(shared, task_paths_, request_);
    add_shared_output_directories(shared, request_.job.spec);
    const Result<Tree> tree =
        take_tree(session, request_.source, own, notes, voice, task_files_suffix);
    if (!tree.ok()) return tree.error();
    const std::string first = placed_path(request_.source, task_paths_.front()).value_or("");
    request_.job.requirement.data.push_back({DataSet::Kind::task_files,
                                             std::string(ancestor_of(first, 1)), tree.value().id,
                                             size_of(tree.value().manifest)});
  }
  const Result<Tree> tree = take_tree(
      session, request_.source, task_paths_.empty() ? selection_.entries : shared, notes, voice);
  if (!tree.ok()) return tree.error();
  request_.job.tree = tree.value().id;
  return name_parts(session, tree.value(), voice);
}

Result<Submission::Tree> Submission::take_tree(Session* session, const std::string& root,
                                               const std::vector<artifact::Entry>& entries,
                                               std::vector<artifact::Note>& notes,
                                               const Voice& voice,
                                               const std::string& cache_suffix) const {
  const auto load_cache = [&] {
    auto loaded = artifact::StatCache::load(request_.cache_folder, root + cache_suffix);
    std::error_code missing;
    for (const DataWish& wish : request_.data)
      if (cache_suffix.empty())
        loaded.add_part(wish.name, std::filesystem::canonical(
                                       std::filesystem::path(root) / wish.path, missing));
    return loaded;
  };
  artifact::StatCache cache = load_cache();
  std::optional<TreeUpload> upload;
  if (session != nullptr) upload.emplace(*session, root.substr(root.rfind('/') + 1), voice);
  // No worker needs all files of the tasks.
  if (upload && cache_suffix != task_files_suffix)
    upload->forward_for(request_.job.requirement, entries);
  NoSink nowhere;
  const auto hash = [&]() -> Result<artifact::Manifest> {
    auto hashed = artifact::snapshot_tree(root, entries, &cache, nowhere, posix::wall_clock(), {});
    if (!hashed.ok()) return hashed.error();
    (void)cache.save(posix::wall_clock());
    cache = load_cache();
    return std::move(hashed).value().manifest;
  };
  if (Status fits = upload ? upload->find_room(entries, hash) : success(); !fits.ok())
    return fits.error();
  Result<artifact::TreeSnapshot> taken = artifact::snapshot_tree(
      root, entries, &cache, upload ? static_cast<artifact::ChunkSink&>(*upload) : nowhere,
      posix::wall_clock(), {});
  (void)cache.save(posix::wall_clock());  // the next time takes longer, no more
  if (!taken.ok()) return std::move(taken).error();
  notes.insert(notes.end(), taken.value().notes.begin(), taken.value().notes.end());
  Result<ContentId> id = commit_to(upload, taken.value().manifest);
  if (!id.ok()) return std::move(id).error();
  return Tree{std::move(id).value(), std::move(taken.value().manifest)};
}

Status Submission::name_parts(Session* session, const Tree& tree, const Voice& voice) {
  std::vector<DataSet>& sets = request_.job.requirement.data;
  const std::uint64_t all_bytes = size_of(tree.manifest);
  std::uint64_t rest_bytes = all_bytes;
  for (const DataWish& wish : request_.data) {
    if (sets.size() + 1 == most_data_sets) break;  // the others travel without a name
    const artifact::Manifest part = part_of(tree.manifest, wish.name);
    std::optional<TreeUpload> upload;
    if (session != nullptr)
      if (const Result<bool> has = upload.emplace(*session, wish.name, voice).has_all_of(part);
          !has.ok())
        return has.error();
    Result<ContentId> id = commit_to(upload, part);
    if (!id.ok()) return std::move(id).error();
    const std::string name =
        wish.job.empty()
            ? (std::filesystem::path(request_.source) / wish.path).lexically_normal().string()
            : wish.job + ":" + wish.path;
    sets.push_back({DataSet::Kind::data, name, std::move(id).value(), size_of(part)});
    rest_bytes -= std::min(rest_bytes, sets.back().size_bytes);
  }
  if (all_bytes >= worth_a_name_bytes)
    sets.push_back({DataSet::Kind::folder, request_.source, tree.id, rest_bytes});
  return success();
}

TransferWatch::TransferWatch(Session& session, std::vector<DataSet> sets, const Voice& voice)
    : session_(session), sets_(std::move(sets)), shows_(voice.shows_progress()) {
  if (!sets_.empty()) due_ = session_.loop().after(ask_transfers_every, [this] { ask(); });
}

void TransferWatch::ask() {
  wire::AskTransfers question;
  for (const DataSet& set : sets_) question.trees.push_back(set.tree);
  asked_ = session_.ask(std::move(question), [this](wire::Answer&& answer) {
    due_ = session_.loop().after(ask_transfers_every, [this] { ask(); });
    const auto* said = std::get_if<wire::Transfers>(&answer);
    if (said == nullptr || said->transfers.empty()) return line_.reset();
    // The latest of the peer that was shown, or else of any.
    const std::vector<wire::Transfer>& all = said->transfers;
    const auto same = std::find_if(all.rbegin(), all.rend(), [&](const wire::Transfer& each) {
      return each.peer == shown_.peer;
    });
    const wire::Transfer& now = same != all.rend() ? *same : all.back();
    if (!line_ || now.peer != shown_.peer || now.tree != shown_.tree) line_.emplace(shows_);
    shown_ = now;
    for (const DataSet& set : sets_)
      if (set.tree == now.tree)
        line_->show(set.name.substr(set.name.rfind('/') + 1) + " to " + now.peer, now.here_bytes,
                    now.all_bytes);
  });
}

void TransferWatch::stop() {
  due_.cancel();
  asked_.forget();
  line_.reset();
}

wire::SubmitJob Submission::question(bool attached) const {
  wire::SubmitJob question{id_, request_.job, request_.secrets, attached};
  question.job.parent = enclosing_job();
  if (request_.python) question.packages = request_.python->package_list;
  return question;
}

JobId enclosing_job() {
  const char* number = std::getenv("GPL_JOB_ID");
  return JobId{number_in<std::uint64_t>(number != nullptr ? number : "").value_or(0)};
}

NotTaken::NotTaken(Session& session, const TransferWatch* transfers, const Voice& voice)
    : session_(session),
      transfers_(transfers),
      voice_(voice),
      due_(session.loop().after(told_after, [this] { ask(); })) {}

void NotTaken::ask() {
  if (!session_.connected() ||
      (transfers_ != nullptr && transfers_->sees_one())) {  // which others tell
    due_ = session_.loop().after(told_after, [this] { ask(); });
    return;
  }
  asked_ = session_.ask(wire::AskCluster{}, [this](wire::Answer&& answer) {
    const auto* status = std::get_if<wire::ClusterStatus>(&answer);
    const std::string waits = std::string("the cluster has no leader, so ") +
                              (transfers_ != nullptr ? "the job" : "this request") + " waits";
    if (const std::string advice = status != nullptr ? lost_leader_advice(*status) : "";
        !advice.empty())
      voice_.say(waits + ". " + advice);
    else if (status != nullptr && status->leader.empty())
      voice_.say(waits + " until one is elected. See 'gpl status'");
    else if (transfers_ != nullptr)
      voice_.say("waiting for the cluster to accept the job");
  });
}

QueueWatch::QueueWatch(Session& session, JobId job, bool eagerly, const Voice& voice)
    : session_(session),
      job_(job),
      eagerly_(eagerly),
      voice_(voice),
      due_(session.loop().after(seconds(eagerly ? 1 : 10), [this] { look(); })) {}

void QueueWatch::look() {
  asked_ = session_.ask(ask_about(job_), [this](wire::Answer&& answer) {
    const auto* list = std::get_if<wire::JobList>(&answer);
    const wire::JobSummary* job =
        list != nullptr && !list->jobs.empty() ? &list->jobs.front() : nullptr;
    if (job != nullptr && (job->status.state == JobState::running || has_ended(*job))) return;
    due_ = session_.loop().after(seconds(2), [this] { look(); });
    if (job == nullptr) return;
    if (is_waiting(*job)) return explain(job->why);
    // A terminal shows how far its files are.
    if (!eagerly_) say("waiting to start on " + short_list(job->where));
  });
}

/// `why`: what its listing says, for want of an explanation.
void QueueWatch::explain(std::string why) {
  asked_ = session_.ask(wire::AskExplanation{job_, {}},
                        [this, why = std::move(why)](wire::Answer&& answer) {
                          const auto* explained = std::get_if<wire::Explained>(&answer);
                          if (explained == nullptr) return say(why);
                          // Else it is about to begin, or has begun meanwhile.
                          if (explained->explanation.verdict != Verdict::fits)
                            say(explained->explanation.headline);
                        });
}

/// A headline whose numbers alone differ is no news.
void QueueWatch::say(const std::string& words) {
  std::string gist = words;
  std::erase_if(gist, is_digit);
  if (words.empty() || std::exchange(said_, gist) == gist) return;
  voice_.say(name_of_job(job_) + ": " + words);
  if (!eagerly_) due_.cancel();
}

Result<JobId> submit_detached(Session& session, Submission& submission, const Voice& voice) {
  for (int tries = 1;; ++tries) {
    if (Status brought = submission.bring_tree(session, voice); !brought.ok()) {
      return std::move(brought).error();
    }
    const TransferWatch transfers(session, submission.job().requirement.data, voice);
    const NotTaken not_taken(session, &transfers, voice);
    const std::uint32_t connection = session.connection();
    Result<wire::Submitted> submitted = submit_or_withdraw(session, submission.question(false));
    if (submitted.ok()) return submitted.value().job;
    // The tree was safe on that connection alone.
    if (session.connection() == connection || tries == most_submits) {
      return std::move(submitted).error();
    }
  }
}

}  // namespace gpl::client
