#include <csignal>
#include <string>

#include "commands.h"
#include "gpl/client/job_words.h"
#include "gpl/config/project_file.h"
#include "gpl/core/job_kind.h"
#include "gpl/dev/earlier_edits.h"
#include "gpl/dev/project_sync.h"
#include "gpl/dev/session_client.h"
#include "gpl/dev/session_host.h"
#include "gpl/dev/session_request.h"
#include "gpl/dev/ssh_entry.h"
#include "gpl/jobspec/dry_run.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr const char* dev_help_head =
    R"(Start a development session that ssh and editors can enter, or reattach to it.

  gpl dev --gpus 1                  then: ssh dev.gpl
  gpl dev --gpus 1 --sync           also copy local edits as you save them
  gpl dev --from 12                 open what job 12 ran, with its checkpoint

Usage: gpl dev [OPTIONS]

A session is a job with its own sshd. A login has the job's copy of this
directory, its Python and its GPUs. The session runs until 'gpl cancel NAME'.
'gpl get NAME' downloads the files that changed there, also after it has ended.
)";
constexpr const char* dev_help_tail =
    R"(
Exit code: 0 the session is ready; 1 it has ended, or ssh or --sync failed;
125 job rejected or cluster unreachable; 130 interrupted; 2 usage error.
)";

std::string dev_fault(const ParsedOptions& options) {
  if (!options.rest.empty())
    return "unexpected argument: " + shell_words(options.rest) +
           ". Name the session with --name, and run commands in it with ssh";
  if (options.has("sync") && options.has("no-stage"))
    return check_kind({JobTrait::sync, JobTrait::no_stage}).error().message;
  if (options.has("dry-run") && options.has("from"))
    return "--dry-run cannot be combined with --from, which uploads nothing. Use 'gpl status JOB'";
  const Status valid =
      options.has("name") ? dev::validate_session_name(options.last("name")) : success();
  return valid.ok() ? "" : valid.error().message;
}

Status check_sync_source(const Call& call, const wire::JobSummary& job, const std::string& here) {
  const JobSpec& spec = job.description->spec;
  if (!call.options.has("sync")) return success();
  if (spec.staging == StagingMode::none) return check_kind({JobTrait::sync, JobTrait::no_stage});
  if (spec.folder == here) return success();
  return Error{Code::invalid, "--sync: " + name_of_job(job.id) + " has the files of " +
                                  spec.folder +
                                  ". Run the command there, or start another session with --name"};
}

Result<wire::JobSummary> reattach_session(Call& call, JobId id, const std::string& here) {
  Result<wire::JobSummary> job = dev::describe_job(*call.session, id);
  if (!job.ok()) return job;
  if (Status usable = check_sync_source(call, job.value(), here); !usable.ok())
    return usable.error();
  const std::string& folder = job.value().description->spec.folder;
  const bool ignores_options =
      dev::has_job_options(call.options) || (call.options.has("from") && call.options.has("name"));
  call.voice.say(
      "reattaching to " + name_of_job(id) +
      (folder == here ? "" : ", which has the files of " + folder) +
      (ignores_options ? ". It keeps the options that it started with" : "") +
      (ignores_options || folder != here ? ". For another session, pass a new --name" : ""));
  return job;
}

/// Any local file may differ from those of another user's job.
Instant selection_time_of(const wire::JobSummary& job, const jobspec::Surroundings& around) {
  return job.is_own ? dev::SyncRecord(around.folders.state, job).selected_at() : Instant{};
}

Result<wire::JobSummary> find_or_submit_session(Call& call, const std::string& name,
                                                const std::optional<client::ChosenJob>& origin,
                                                const jobspec::Surroundings& around, bool& is_new) {
  client::Session& peer = *call.session;
  const Result<std::optional<JobId>> found = dev::find_session(peer, name, around.folders.state);
  if (!found.ok()) return found.error();
  is_new = !found.value();
  if (found.value()) return reattach_session(call, *found.value(), around.here);
  if (Status usable = origin ? check_sync_source(call, origin->job, around.here) : success();
      !usable.ok())
    return usable.error();
  const Instant selected_at = origin ? selection_time_of(origin->job, around) : posix::wall_clock();
  const Result<JobId> id =
      origin ? dev::submit_session_from(peer, *origin, call.options, name, call.voice)
             : dev::submit_session(call.options, name, call.voice);
  Result<wire::JobSummary> job = id.ok() ? dev::describe_job(peer, id.value()) : id.error();
  if (!job.ok()) return job;
  dev::SyncRecord record(around.folders.state, job.value());
  record.root = job.value().description->spec.folder;
  Status recorded = record.save_selected_at(selected_at);
  if (recorded.ok())
    recorded = origin ? record.save()
                      : dev::record_submitted_files(record, *job.value().description, selected_at);
  if (!recorded.ok())
    complain("warning: --sync may miss deletions, and 'gpl get' may overwrite earlier edits: " +
             recorded.error().message);
  return job;
}

/// ssh must reach the same cluster from any directory.
std::string named_peers(const ParsedOptions& options) {
  const client::ClusterChoice choice = cluster_choice(options);
  if (!choice.peers.empty() || !choice.uses_project) return choice.peers;
  return config::project_peers(own_folders().value_or({})).value_or("");
}

int announce_session(Call& call, JobId id, const dev::SshEntry& entry,
                     const dev::SessionLogin& login, bool is_new) {
  const std::string number = client::job_argument(id);
  if (!login.warning.empty()) complain("warning: " + login.warning);
  Status usable = entry.write(id, login, named_peers(call.options));
  if (usable.ok()) usable = dev::check_login(*call.session, id, entry, call.voice);
  const Result<wire::JobSummary> job =
      usable.ok() ? dev::describe_job(*call.session, id) : usable.error();
  if (!job.ok()) {
    // An older session may have running programs.
    const bool is_cancelled =
        is_new && !usable.ok() && call.session->do_it(wire::CancelJob{id, {}}).ok();
    const std::string state =
        is_cancelled ? name_of_job(id) + " is cancelled" : "'gpl cancel " + number + "' ends it";
    return complain_of(
        {Code::io, "cannot log in to the session: " + job.error().message + "\n" + state}, 1);
  }
  const bool is_included = entry.ensure_included(call.options.has("edit-ssh-config"), call.voice);
  call.voice.say(entry.host() + " is ready on " + in_words(job.value().where) +
                 ". End it with 'gpl cancel " + number + "'");
  if (call.options.has("json"))
    return print(to_text({{"schema", 1},
                          {"job", id},
                          {"host", entry.host()},
                          {"ssh_config", entry.file()},
                          {"directory", login.directory}}));
  if (!is_included) return print(shell_words({"ssh", "-F", entry.file(), entry.host()}) + "\n");
  call.voice.say("for VS Code, run: " +
                 shell_words({"code", "--remote", "ssh-remote+" + entry.host(), login.directory}));
  return print("ssh " + entry.host() + "\n");
}

int sync_session(Call& call, const wire::JobSummary& job, const dev::SshEntry& entry,
                 const jobspec::Surroundings& around) {
  if (Status usable = check_sync_source(call, job, around.here); !usable.ok())
    return complain_of(usable.error(), 1);
  if (const int code = flush_json(); code != 0) return code;
  call.session->reconnect_forever();
  std::optional<Outcome> outcome;
  const auto has_ended = [&]() -> Result<bool> {
    const Result<wire::JobSummary> now = dev::describe_job(*call.session, job.id);
    if (!now.ok()) return now.error();
    outcome = now.value().outcome;
    return outcome.has_value();
  };
  const Status synced = dev::sync_project({around.folders.state, job}, *job.description, entry,
                                          has_ended, call.voice);
  if (!synced.ok()) return complain_of(synced.error(), 1);
  complain("the session has ended: " + client::outcome_words(*outcome) + ". 'gpl get " +
           client::job_argument(job.id) + "' downloads the files that changed there");
  return 1;
}

int develop(Call& call) {
  ::signal(SIGPIPE, SIG_IGN);
  const Result<jobspec::Surroundings> around = jobspec::look_around();
  if (!around.ok()) return complain_of(around.error(), exit_failed);
  std::optional<client::ChosenJob> origin;
  if (call.options.has("from")) {
    Result<client::ChosenJob> chosen = dev::choose_origin(*call.session, call.options.last("from"));
    if (!chosen.ok()) return complain_of(chosen.error(), exit_failed);
    origin = std::move(chosen).value();
  }
  std::string name = origin ? "dev-" + client::selector_of({*origin}) : "dev";
  std::ranges::replace(name, '.', '-');
  if (call.options.has("name")) name = call.options.last("name");
  if (call.options.has("dry-run")) {
    const Result<jobspec::JobRequest> asked = dev::read_session_request(call.options, name);
    const Result<std::string> text =
        asked.ok() ? jobspec::dry_run_text(*call.session, jobspec::dev_options, asked.value(),
                                           around.value(), call.voice)
                   : asked.error();
    return text.ok() ? print(text.value()) : complain_of(text.error(), exit_failed);
  }

  const dev::SshEntry entry(around.value().folders, name);
  bool is_new = false;
  Result<posix::Fd> lock = entry.lock();
  const Result<std::string> key = lock.ok() ? entry.public_key() : lock.error();
  const Result<wire::JobSummary> job =
      key.ok() ? find_or_submit_session(call, name, origin, around.value(), is_new) : key.error();
  if (!job.ok()) return complain_of(job.error(), exit_failed);
  lock.value().reset();

  if (is_new)
    dev::mention_earlier_edits(*call.session, name, around.value().folders.state, call.voice);
  call.session->set_job(job.value().id);
  const Result<dev::SessionLogin> login =
      dev::await_session(*call.session, job.value().id, key.value(), call.voice);
  if (!login.ok() && login.error().code == Code::busy)
    return complain_of(login.error(), 128 + SIGINT);
  // The session was cancelled just before this command.
  if (!login.ok() && login.error().code == Code::not_found && !is_new && job.value().started_at &&
      call.session->connected())
    return develop(call);
  if (!login.ok()) return complain_of_answer(login.error(), *call.session);
  const int code = announce_session(call, job.value().id, entry, login.value(), is_new);
  return code == 0 && call.options.has("sync")
             ? sync_session(call, job.value(), entry, around.value())
             : code;
}

/// `proxy JOB` is stored in users' ssh files, so its form must not change.
int run_session_process(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  const std::string role = words.size() >= 2 ? words[0] : "";
  const auto exit_code = [](const Result<int>& code) {
    return code.ok() ? code.value() : complain_of(code.error(), exit_failed);
  };
  if (role == "host") return exit_code(dev::host_session(words[1], {}));
  if (role == "login") return exit_code(dev::log_in(words[1]));
  if (role == "image-host")
    return exit_code(dev::host_session("", {words.begin() + 1, words.end()}));
  if (role == "image") return exit_code(dev::serve_image(words[1]));
  if (role == "enter")
    return exit_code(dev::enter_image(words[1], {words.begin() + 2, words.end()}));
  const auto job = role == "proxy" ? number_in<std::uint64_t>(words[1]) : std::nullopt;
  if (!job) return usage_error("__dev", "this command is for gpl's own use");
  ::signal(SIGPIPE, SIG_IGN);
  if (::chdir("/") != 0) return exit_failed;  // ssh may run in a project that names other peers
  const Result<config::Folders> folders = own_folders();
  const auto peer = folders.ok() ? open_session(call.options, call.voice) : folders.error();
  if (!peer.ok()) return complain_of(peer.error(), exit_failed);
  return complain_of(dev::proxy_to_session(*peer.value(), JobId{*job}, folders.value(), call.voice),
                     1);
}

}  // namespace

const Command dev_command = {.name = "dev",
                             .summary = "start a session for ssh and editors",
                             .run = develop,
                             .options = jobspec::dev_options,
                             .help = dev_help_head,
                             .more_help = dev_help_tail,
                             .takes = Takes::refused_word,
                             .needs = Needs::cluster,
                             .fault = dev_fault,
                             .queue = client::QueueUse::create};
const Command session_process_command = {
    .name = "__dev", .summary = "", .run = run_session_process};

}  // namespace gpl::cmd
