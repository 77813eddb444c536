#include "gpl/dev/session_client.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <thread>

#include "gpl/client/build_watch.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_log.h"
#include "gpl/client/job_words.h"
#include "gpl/client/port_forward.h"
#include "gpl/client/submission.h"
#include "gpl/dev/sync_record.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/socket.h"

namespace gpl::dev {
namespace {

constexpr const char* admit_key_script = R"sh(PATH=/usr/bin:/bin:$PATH
cd "$GPL_SESSION" 2>/dev/null && [ -e ready ] && kill -0 "$(cat pid)" 2>/dev/null || exit 1
grep -qsxF "$1" authorized_keys || echo "$1" >>authorized_keys && cat ready)sh";

/// The keys pass through gpl's authenticated connection, so ssh trusts nothing on first use.
/// Code::busy if it should be tried again.
Result<SessionLogin> admit_key(client::Session& peer, const wire::JobSummary& job,
                               const std::string& public_key, const bool& is_interrupted) {
  std::string output;
  std::string problem;
  bool is_done = false;
  const std::uint32_t connection = peer.connection();
  const client::Asked request =
      peer.ask(wire::ExecInTask{job.id,
                                tasks_of(job.description->shape).first,
                                {"/bin/sh", "-c", admit_key_script, "sh", public_key}},
               [&](wire::Answer&& response) {
                 const auto* some = std::get_if<wire::Output>(&response);
                 if (some != nullptr)
                   (some->at.stream == wire::OutputStream::out ? output : problem) += some->data;
                 if (const auto* refused = std::get_if<wire::Refused>(&response))
                   problem = refused->message;
                 is_done = is_done || some == nullptr;
               });
  if (Status waited = peer.run_until(
          [&] { return is_done || is_interrupted || peer.connection() != connection; });
      !waited.ok())
    return Error{Code::io, waited.error().message};
  const std::vector<std::string_view> fields = split(output, '\0');
  if (fields.size() < 4) return Error{Code::busy, std::string(trimmed(problem))};
  return SessionLogin{std::string(fields[0]), std::string(fields[1]), std::string(fields[2]),
                      std::string(fields[3])};
}

std::string quote_session_log(client::Session& peer, JobId job) {
  std::string quoted;
  const std::string output = client::last_output(peer, job, std::nullopt, 2048);
  for (const std::string_view line : split(output, '\n'))
    if (!trimmed(line).empty()) quoted.append("\n  | ").append(trimmed(line));
  return quoted;
}

Error early_end(client::Session& peer, const wire::JobSummary& job) {
  return {Code::not_found, "the session (" + name_of_job(job.id) +
                               ") has ended: " + client::outcome_words(*job.outcome) +
                               quote_session_log(peer, job.id)};
}

/// ssh never half-closes its transport, so the end of one direction is the end of both.
[[noreturn]] void copy_until_end(int from, int to) {
  std::array<char, 65536> buffer;
  for (;;) {
    const ssize_t size = ::read(from, buffer.data(), buffer.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0 || !posix::write_all(to, {buffer.data(), static_cast<std::size_t>(size)}).ok())
      ::_exit(size == 0 ? 0 : 1);
  }
}

}  // namespace

Result<wire::JobSummary> describe_job(client::Session& peer, JobId job) {
  auto jobs = client::list_jobs(peer, client::ask_about(job).queries, true);
  if (!jobs.ok()) return jobs.error();
  if (jobs.value().empty() || !jobs.value().front().description)
    return Error{Code::not_found, name_of_job(job) + " does not exist, or belongs to another user"};
  return std::move(jobs.value().front());
}

Result<std::optional<JobId>> find_session(client::Session& peer, const std::string& name,
                                          const std::string& state_directory) {
  const auto jobs = client::list_jobs(peer, {{wire::JobQuery::Which::active, {}, {}, true}}, false);
  if (!jobs.ok()) return jobs.error();
  std::optional<JobId> found;
  for (const wire::JobSummary& job : jobs.value()) {
    if (job.name != name || job.ended_at ||
        (!job.is_own && !SyncRecord(state_directory, job).load()))
      continue;
    const Result<wire::JobSummary> details = describe_job(peer, job.id);
    if (!details.ok()) return details.error();
    if (*details.value().description->spec.is_session) found = job.id;
  }
  return found;
}

Result<SessionLogin> await_session(client::Session& peer, JobId id, const std::string& public_key,
                                   const client::Voice& voice) {
  posix::Loop& loop = peer.loop();
  bool is_interrupted = false;
  const Result<posix::Signals> signals =
      posix::Signals::create(loop, {SIGINT}, [&](int) { is_interrupted = true; });
  client::QueueWatch queue(peer, id, true, voice);
  client::BuildWatch build(peer, id, voice);
  std::string reported;
  for (const Moment started = loop.now(); !is_interrupted;) {
    const Result<wire::JobSummary> job = describe_job(peer, id);
    if (!job.ok()) return job.error();
    if (job.value().outcome) return early_end(peer, job.value());
    const Duration elapsed = loop.now() - started;
    if (!client::is_waiting(job.value())) {
      std::string problem = job.value().why;
      if (job.value().status.state == JobState::running &&
          job.value().status.reason != JobReason::lost_contact) {
        Result<SessionLogin> login = admit_key(peer, job.value(), public_key, is_interrupted);
        if (login.ok() || login.error().code != Code::busy) return login;
        problem = login.error().message;
      }
      const std::string message = "waiting for " + name_of_job(id) + " on " +
                                  in_words(job.value().where) +
                                  (problem.empty() ? "" : ": " + problem);
      std::string gist = message;
      std::erase_if(gist, is_digit);
      if (elapsed >= seconds(2) && std::exchange(reported, gist) != gist) voice.say(message);
    }
    bool is_due = false;
    const posix::Timer pause =
        loop.after(std::clamp(milliseconds(elapsed.count_ms / 10), milliseconds(30), seconds(1)),
                   [&] { is_due = true; });
    if (Status waited = peer.run_until([&] { return is_due || is_interrupted; }); !waited.ok())
      return waited.error();
  }
  return Error{Code::busy,
               "the session keeps starting. Run 'gpl dev' again to wait for it, or end it with "
               "'gpl cancel " +
                   client::job_argument(id) + "'"};
}

Status check_login(client::Session& peer, JobId job, const SshEntry& entry,
                   const client::Voice& voice) {
  if (entry.test(true).ok()) return success();
  const Status plain = entry.test(false);
  const std::string log = quote_session_log(peer, job);
  if (!plain.ok()) return Error{Code::io, plain.error().message + log};
  const std::string warning =
      "warning: a login with a terminal failed. Editors and 'ssh -T' work. In a container, root's "
      "sshd needs the capability AUDIT_WRITE" +
      log;
  for (const std::string_view line : split(warning, '\n')) voice.complain(line);
  return success();
}

Error proxy_to_session(client::Session& peer, JobId job, const config::Folders& folders,
                       const client::Voice& voice) {
  const Result<wire::JobSummary> known = describe_job(peer, job);
  if (!known.ok())
    return {Code::not_found, known.error().message + ". Start a session with 'gpl dev'"};
  if (known.value().outcome)
    return {Code::not_found,
            "the session has ended: " + client::outcome_words(*known.value().outcome) +
                ". 'gpl get " + client::job_argument(job) +
                "' downloads its files, and 'gpl dev' starts a new one"};
  int ends[2];
  if (!posix::make_socket_pair(ends)) return posix::io_error("cannot create a socket");
  ::fcntl(ends[1], F_SETFL, O_NONBLOCK);
  client::PortForward forward(peer, folders, voice);
  forward.adopt(posix::Fd(ends[1]));
  forward.follow({"", job, std::nullopt});
  std::thread(copy_until_end, STDIN_FILENO, ends[0]).detach();
  std::thread(copy_until_end, ends[0], STDOUT_FILENO).detach();
  peer.reconnect_forever();
  const Status waited = peer.run_until([&] { return forward.refusal().has_value(); });
  return waited.ok() ? *forward.refusal() : waited.error();
}

}  // namespace gpl::dev
