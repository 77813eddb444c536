#include "gpl/bridge/package_server.h"

#include <poll.h>
#include <unistd.h>

#include <csignal>
#include <map>
#include <set>

#include "bridge/abandoned_values.h"
#include "bridge/burst_collector.h"
#include "bridge/caller_variables.h"
#include "bridge/nested_calls.h"
#include "bridge/package_channel.h"
#include "gpl/bridge/python_origins.h"
#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/client/actor_relay.h"
#include "gpl/client/call_values.h"
#include "gpl/client/function_calls.h"
#include "gpl/client/prepared_calls.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/peer/identity.h"
#include "gpl/views/json.h"

namespace gpl::bridge {
namespace {

using client::FunctionCalls;

/// A call is pipelined only if the cluster has accepted one with the same options this recently.
constexpr Duration max_acceptance_age = milliseconds(250);
constexpr std::size_t max_pipelined_calls = 256;
/// With this many calls open, further ones are collected, so that they share a log entry.
constexpr std::size_t min_backlog_calls = 16;

Error invalid_package_request(const Json::exception& error) {
  return {Code::invalid,
          std::string("invalid request. --serve requires the gpulayer package of the same gpl "
                      "version; run 'gpl python --install': ") +
              error.what()};
}

std::vector<std::string> changed_variables_in(const Json& asked) {
  return asked.value("variables", std::vector<std::string>());
}

/// Makes the job for a request of the package, without its calls.
Result<client::SubmissionRequest> package_job(const Json& asked, jobspec::Surroundings around) {
  const CallerVariables variables(changed_variables_in(asked));
  Result<cli::ParsedOptions> options =
      cli::parse_options(jobspec::call_options, asked.at("words").get<std::vector<std::string>>());
  if (!options.ok()) return options.error();
  options.value().rest = {asked.at("name").get<std::string>()};
  around.here = asked.at("folder");
  if (::chdir(around.here.c_str()) != 0)
    return Error{Code::not_found,
                 "directory " + around.here + " does not exist or is not accessible"};
  Result<client::SubmissionRequest> request = jobspec::function_request(options.value(), around);
  if (!request.ok()) return request;
  for (const Json& module : asked.value("modules", Json::array()))
    request.value().modules.push_back({"", module.at(0), module.at(1)});
  return request;
}

std::vector<JobId> job_numbers_in(const Json& asked, const char* key) {
  std::vector<JobId> jobs;
  for (const Json& number : asked.value(key, Json::array())) jobs.push_back(JobId{number});
  return jobs;
}

/// How often a call may run again because its stored result is lost.
std::uint32_t allowed_repeats(const JobDescription& job) {
  const bool survives_loss = job.on_loss == OnLoss::retry || job.on_loss == OnLoss::restart;
  return std::max(job.retries, survives_loss ? 1U : 0U);
}

/// `records` are the request, the function, and the arguments of each call.
client::CallList package_calls(const Json& asked, std::vector<std::string> records,
                               const client::SubmissionRequest& job) {
  Json header = asked.at("header");
  add_python_origins(header, job);
  client::CallList calls{
      to_text(header),
      std::move(records[1]),
      {std::move_iterator(records.begin() + 2), std::move_iterator(records.end())},
      asked.value("files", ""),
      asked.at("batch"),
      asked.value("segments", std::vector<std::string>())};
  calls.values = job_numbers_in(asked, "stored");
  calls.sources = job_numbers_in(asked, "sources");
  calls.is_detached = asked.value("detached", false);
  if (asked.value("packed", false)) calls.format = CallFormat::packed;
  if (asked.contains("stream")) calls.format = CallFormat::streamed;
  if (asked.contains("actor")) calls.format = CallFormat::actor;
  calls.fails_without_files = true;
  if (const Json& shared = header["shared"]; shared.is_array())
    calls.segments = shared.at(1).get<std::string>();
  calls.restarts = asked.value("restarts", 0U);
  return calls;
}

FunctionCalls::Told package_events(PackageChannel& channel, std::uint64_t id) {
  return {
      [&channel, id](std::size_t call, FunctionCalls::Answer kind, std::string_view data) {
        channel.send(id, static_cast<PackageEvent>(kind), call, data);
      },
      [&channel, id](std::string_view text) { channel.send(id, PackageEvent::printed, 0, text); },
      [&channel, id](JobId job) { channel.send(id, PackageEvent::taken, job.value); }};
}

/// Returns the ID of the session's peer if it is the one of this user's state directory.
std::optional<PeerId> own_peer_of(const client::Session& session, const config::Folders& folders) {
  const auto* socket = std::get_if<std::string>(&session.peer_place());
  const auto identity = peer::read_identity(folders.state).value_or(std::nullopt);
  if (socket == nullptr || !identity ||
      *socket != config::socket_path(folders.state, "peer.sock").value_or(""))
    return std::nullopt;
  return identity->peer;
}

/// Serves the requests of one Python program.
class PackageServer {
 public:
  /// `session` must outlive it.
  PackageServer(jobspec::Surroundings around, client::Session& session)
      : around_(std::move(around)),
        session_(session),
        channel_(&session.loop()),
        prepared_(session, voice_),
        values_(session, own_peer_of(session, around_.folders), voice_),
        relay_(session) {}

  Status serve() {
    outlive_enclosing_job();
    channel_.send(0, PackageEvent::hello,
                  session_.is_child_peer()      ? 2
                  : session_.is_private_queue() ? 1
                                                : 0,
                  to_text({{"protocol", wire::protocol}}));
    channel_.flush();
    bool has_input = false;
    posix::Watch input;
    Result<posix::Watch> watch =
        session_.loop().watch_shared(STDIN_FILENO, posix::Ready::read, [&] {
          has_input = true;
          input.want(false);
        });
    if (!watch.ok()) return watch.error();
    input = std::move(watch).value();
    while (is_listening_ || !open_.empty()) {
      Status done = session_.run_until([&] { return has_input || !due_.empty(); });
      if (done.ok() && std::exchange(has_input, false)) {
        pollfd ready{STDIN_FILENO, POLLIN, 0};
        if (::poll(&ready, 1, 0) > 0) done = handle(PackageChannel::read());
        input.want(is_listening_);
      }
      if (!done.ok()) return done;
      for (const std::uint64_t id : std::exchange(due_, {})) advance(id);
    }
    values_.release_all();
    return success();
  }

 private:
  struct OpenCalls {
    std::string key;
    std::uint64_t actor = 0;  ///< the same for all replicas; 0 for a function
    std::unique_ptr<FunctionCalls> calls = {};
    JobId job = {};
    client::PreparedCalls::Prepared repeatable = {};  ///< set if its value may be computed again
  };

  Status handle(std::vector<std::string> records) try {
    if (records.empty()) {
      is_listening_ = false;
      for (auto& [id, open] : open_) open.calls->abandon();
      // Without a leader, the cancellations may take long.
      clean_up_ = session_.loop().after(seconds(1), [] { remove_abandoned_values(0); });
      return success();
    }
    const Json asked = Json::parse(records.front());
    if (asked.contains("cancel")) {
      cancel(asked.at("cancel"));
    } else if (asked.contains("wait")) {
      waits_.set(asked.at("wait"), asked.at("for").get<std::vector<std::uint64_t>>());
    } else if (asked.contains("release")) {
      values_.release(JobId{asked.at("release")});
    } else if (asked.contains("forget")) {
      repeatable_.erase(asked.at("forget").get<std::uint64_t>());
    } else if (asked.contains("resume")) {
      if (const auto open = open_.find(asked.at("resume").get<std::uint64_t>());
          open != open_.end())
        open->second.calls->resume(job_numbers_in(asked, "sources"));
    } else if (Status begun = begin(asked, std::move(records)); !begun.ok()) {
      end(asked.at("id"), begun);
    }
    return success();
  } catch (const Json::exception& error) {
    return invalid_package_request(error);
  }

  void cancel(std::uint64_t id) {
    if (const auto open = open_.find(id); open != open_.end()) open->second.calls->cancel();
    if (waiting_.erase(id) > 0) end(id, Error{Code::busy, "the call was cancelled"});
  }

  void end(std::uint64_t id, const Status& status) {
    channel_.send(id, PackageEvent::ended, 0, status.ok() ? "" : status.error().message);
    unacknowledged_.erase(id);
    waits_.remove(id);
    const auto open = open_.extract(id);
    if (!open) return;
    relay_.remove(open.mapped().job);
    actor_jobs_.erase(open.mapped().job);
    if (!status.ok()) accepted_at_.erase(open.mapped().key);
  }

  void advance(std::uint64_t id) {
    const auto open = open_.find(id);
    if (open == open_.end() || !open->second.calls->is_due()) return;
    const Result<bool> is_over = open->second.calls->go_on();
    if (!is_over.ok() || is_over.value()) end(id, is_over.ok() ? success() : is_over.error());
  }

  /// A request without records waits for the results of other calls, and comes again with them. Its
  /// files are those of the first time.
  Status begin(const Json& asked, std::vector<std::string> records) {
    const std::uint64_t id = asked.at("id");
    const std::string key =
        Json::array({asked.at("folder"), asked.at("words"), asked.value("modules", Json())}).dump();
    if (asked.contains("repeats")) {
      const auto first = repeatable_.find(asked.at("repeats").get<std::uint64_t>());
      if (first == repeatable_.end()) return Error{Code::not_found, "the call cannot be repeated"};
      waiting_.emplace(id, first->second);
    }
    const auto waited = waiting_.extract(id);
    if (!waited && asked.value("resumes", false)) return success();  // it was cancelled
    if (std::vector<std::string> changed = changed_variables_in(asked);
        changed != changed_variables_) {
      changed_variables_ = std::move(changed);
      prepared_.invalidate();
    }
    const auto prepared = waited
                              ? waited.mapped()
                              : prepared_.prepare(key, [&] { return package_job(asked, around_); });
    if (!prepared.ok()) return prepared.error();
    if (records.size() < 3) return wait(id, prepared.value());
    client::SubmissionRequest job = *prepared.value();
    job.job.spec.command = {asked.at("name").get<std::string>()};
    // This tells a generator from other streamed calls.
    *job.job.spec.is_generator = asked.contains("generator");
    if (asked.at("only_now") && !fits_now(job.job.requirement)) {
      channel_.send(id, PackageEvent::busy);
      return success();
    }
    client::CallList list = package_calls(asked, std::move(records), job);
    // The next call's placement of large arguments depends on this one's.
    const bool is_pipelined =
        asked.value("pipelines", false) && list.files.empty() && may_pipeline(key);
    list.is_in_burst = is_pipelined && open_.size() >= min_backlog_calls;
    list.is_alone = asked.contains("group") ||
                    (!asked.value("pipelines", false) && !asked.contains("detached") &&
                     list.batch == 0 && std::ranges::all_of(open_, [](const auto& each) {
                       return each.second.actor != 0 || each.second.calls->is_answered();
                     }));
    list.is_in_burst ? burst_.add() : burst_.send();
    // An earlier call has brought the list of packages.
    if (std::exchange(last_prepared_, prepared.value()) == prepared.value() && list.is_in_burst)
      job.python_is_settled = true;
    OpenCalls& open = open_[id] = {key, asked.value("group", std::uint64_t{0})};
    if (asked.value("repeatable", false) && allowed_repeats(job.job) > 0)
      open.repeatable = prepared.value();
    FunctionCalls::Told events = events_of(id, asked.value("actor", ""), asked.value("stream", ""));
    if (asked.value("restores", false))
      events.lacks_values = [this, id] { channel_.send(id, PackageEvent::lacks_values); };
    open.calls =
        std::make_unique<FunctionCalls>(std::move(job), std::move(list), std::move(events), voice_);
    waits_.add(id, key, *open.calls);
    if (Status sent = open.calls->submit(session_, values_); !sent.ok()) return sent;
    if (is_pipelined) {
      unacknowledged_.insert(id);
      channel_.send(id, PackageEvent::queued);
    }
    return success();
  }

  Status wait(std::uint64_t id, const client::PreparedCalls::Prepared& prepared) {
    const JobDescription& job = prepared->job;
    const auto said = session_.ask_for<wire::Explained>(
        wire::AskExplanation{std::nullopt, job.requirement, job.spec.time_limit});
    if (!said.ok()) return said.error();
    if (const Explanation& why = said.value().explanation;
        why.verdict == Verdict::never && !job.allow_pending)
      return client::refusal({cli::exit_failed, headline_without_verdict(why), why});
    waiting_.emplace(id, prepared);
    channel_.send(id, PackageEvent::queued);
    return success();
  }

  void note_stored(std::uint64_t id) {
    const OpenCalls& open = open_.at(id);
    values_.add_stored(open.job);
    if (!open.repeatable) return;
    repeatable_[id] = open.repeatable;
    channel_.send(id, PackageEvent::repeatable, allowed_repeats(open.repeatable->job));
  }

  bool may_pipeline(const std::string& key) {
    const Moment now = session_.loop().now();
    std::erase_if(accepted_at_, [&](auto& each) { return now - each.second > max_acceptance_age; });
    return accepted_at_.contains(key) && unacknowledged_.size() < max_pipelined_calls;
  }

  FunctionCalls::Told events_of(std::uint64_t id, const std::string& actor_directory,
                                const std::string& stream_directory) {
    FunctionCalls::Told told = package_events(channel_, id);
    told.answer = [this, id, send = told.answer](std::size_t call, FunctionCalls::Answer kind,
                                                 std::string_view data) {
      if (kind == FunctionCalls::Answer::value && data.starts_with('F')) note_stored(id);
      send(call, kind, data);
    };
    told.taken = [this, id, actor_directory, send = told.taken](JobId job) {
      OpenCalls& open = open_.at(id);
      open.job = job;
      accepted_at_[open.key] = session_.loop().now();
      unacknowledged_.erase(id);
      if (open.actor != 0) actor_jobs_[job] = open.actor;
      if (!actor_directory.empty())
        relay_.add(job, actor_directory, [&open](const Error& why) { open.calls->fail(why); });
      send(job);
    };
    if (!stream_directory.empty())
      told.awaits_connection = [this, id, stream_directory] {
        OpenCalls& open = open_.at(id);
        relay_.add(open.job, stream_directory,
                   [&open](const Error& why) { open.calls->fail(why); });
      };
    told.deadlocked = [this, id](const std::string& reason) {
      // A program that waits only in order to exit would not show the exception.
      voice_.say("cancelling " + name_of_job(open_.at(id).job) + ": " + reason);
      waits_.fail_alike(id, reason);
    };
    told.due = [this, id] { due_.insert(id); };
    // Of many queued calls, only the first says what it waits for. Each actor says so itself.
    told.of_waiting = [this, id] {
      const auto is_call = [](const auto& each) { return each.second.actor == 0; };
      return open_.at(id).actor != 0 || std::ranges::find_if(open_, is_call)->first == id;
    };
    told.waiting_advice = [this, id] { return advice_on_actors(open_.at(id).actor); };
    return told;
  }

  /// A program can wait forever for the resources of its own actors.
  std::string advice_on_actors(std::uint64_t except) const {
    const auto other =
        std::ranges::find_if(actor_jobs_, [&](const auto& each) { return each.second != except; });
    return other == actor_jobs_.end()
               ? ""
               : "this program's streams and actors, such as " + name_of_job(other->first) +
                     ", keep their CPUs and GPUs until they end. Call close() on an old handle "
                     "before you replace it";
  }

  bool fits_now(Requirement requirement) {
    requirement.environment.clear();
    requirement.python = {};
    requirement.data.clear();
    const auto said = session_.ask_for<wire::Explained>(
        wire::AskExplanation{std::nullopt, std::move(requirement)});
    return said.ok() && said.value().explanation.verdict == Verdict::fits;
  }

  jobspec::Surroundings around_;
  client::Session& session_;
  const client::Voice voice_{false};
  PackageChannel channel_;
  client::PreparedCalls prepared_;
  client::CallValues values_;
  client::ActorRelay relay_;
  std::map<std::uint64_t, OpenCalls> open_;
  std::map<std::uint64_t, client::PreparedCalls::Prepared> waiting_;
  /// The files and options of ended calls whose stored values may have to be computed again.
  std::map<std::uint64_t, client::PreparedCalls::Prepared> repeatable_;
  std::map<JobId, std::uint64_t> actor_jobs_;  ///< to OpenCalls::actor
  ProgramWaits waits_{session_.loop()};
  BurstCollector burst_{session_};
  client::PreparedCalls::Prepared last_prepared_;
  std::vector<std::string> changed_variables_;  ///< of the last request
  std::set<std::uint64_t> due_;
  std::set<std::uint64_t> unacknowledged_;
  std::map<std::string, Moment> accepted_at_;  ///< by key
  bool is_listening_ = true;
  posix::Timer clean_up_;
};

/// Removes the package's variable, which is not meant for jobs.
Status check_package_protocol() {
  constexpr const char* variable = "GPL_PACKAGE_PROTOCOL";
  const char* stated = std::getenv(variable);
  const bool matches = stated != nullptr && stated == std::to_string(wire::protocol);
  ::unsetenv(variable);
  if (matches) return success();
  return Error{Code::unsupported, "the gpulayer package is of another version than gpl " GPL_VERSION
                                  ". Run 'gpl python --install' in this Python environment"};
}

}  // namespace

int serve_package(const client::ClusterChoice& cluster, const client::Voice& voice) {
  const pid_t caller = ::getppid();
  ::signal(SIGPIPE, SIG_IGN);
  const Status matches = check_package_protocol();
  Result<jobspec::Surroundings> around = matches.ok() ? jobspec::look_around() : matches.error();
  const Result<std::unique_ptr<client::Session>> session =
      around.ok() ? client::find_cluster(cluster, around.value().folders, voice) : around.error();
  if (!session.ok()) {
    PackageChannel(nullptr).send(0, PackageEvent::ended, 0, session.error().message);
    return cli::exit_failed;
  }
  const Status served = PackageServer(std::move(around).value(), *session.value()).serve();
  // After an error, the caller normally continues, and waits for this process.
  pollfd input{STDIN_FILENO, POLLIN, 0};
  const bool has_closed =
      served.ok() || (::poll(&input, 1, 0) > 0 && (input.revents & POLLHUP) != 0);
  remove_abandoned_values(has_closed ? caller : 0);
  return served.ok() ? 0 : cli::complain_for("python", served.error(), cli::exit_failed);
}

}  // namespace gpl::bridge
