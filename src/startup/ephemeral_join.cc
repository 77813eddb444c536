#include "startup/ephemeral_join.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>

#include "gpl/cli/session.h"
#include "gpl/cli/user_files.h"
#include "gpl/core/text.h"
#include "gpl/engine/allocation.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/startup/enrolment.h"
#include "gpl/startup/invitation.h"

namespace gpl::startup {
namespace {

Moment steady_now() { return Moment{posix::boot_clock().since_epoch_ms}; }

Result<auth::JoinTicket> read_worker_ticket(const std::string& path) {
  const Result<std::string> text = cli::read_text_file(path, 4 * auth::JoinTicket::max_text_bytes);
  if (!text.ok()) return text.error();
  if (trimmed(text.value()).empty()) return Error{Code::not_found, "the ticket file is empty"};
  Result<auth::JoinTicket> ticket = auth::JoinTicket::parse(text.value());
  if (!ticket.ok() || ticket.value().role == MemberRole::worker) return ticket;
  return Error{Code::invalid,
               "the ticket is for a person, and is still unused. Create one with 'gpl invite NAME "
               "--role worker'"};
}

Result<auth::JoinTicket> request_worker_ticket(const cli::ParsedOptions& options) {
  cli::ParsedOptions connection;
  if (!options.last("join").empty()) connection.values["peers"] = {options.last("join")};
  const client::Voice voice(true);
  const auto session = cli::open_session(connection, voice, client::QueueUse::never);
  if (!session.ok()) return session.error();
  return request_ticket(*session.value(), {"", "ephemeral", MemberRole::worker, seconds(600), {}},
                        voice);
}

}  // namespace

Result<EphemeralOptions> read_ephemeral_options(const cli::ParsedOptions& options) {
  EphemeralOptions ephemeral;
  ephemeral.started_at = steady_now();
  for (const std::string name : {"idle-timeout", "time-limit"}) {
    if (!options.has(name)) continue;
    const Result<Duration> time = parse_duration(options.last(name));
    if (!time.ok()) return Error{Code::invalid, "--" + name + ": " + time.error().message};
    if (time.value() < seconds(1))
      return Error{Code::invalid, "--" + name + " must be at least 1s"};
    (name == "idle-timeout" ? ephemeral.idle_timeout : ephemeral.time_limit.emplace()) =
        time.value();
  }
  if (const std::optional<Duration> left = engine::allocation_time_left())
    ephemeral.time_limit = std::min(*left, ephemeral.time_limit.value_or(*left));
  return ephemeral;
}

Result<auth::JoinTicket> obtain_worker_ticket(const cli::ParsedOptions& options) {
  constexpr int input_timeout_ms = 5000;
  if (options.last("ticket-file").starts_with("gpl-ticket-") &&
      ::access(options.last("ticket-file").c_str(), F_OK) != 0)
    return Error{Code::invalid,
                 "--ticket-file takes the path of a file, because other users can see command-line "
                 "arguments"};
  if (options.has("ticket-file")) return read_worker_ticket(options.last("ticket-file"));
  Result<auth::JoinTicket> requested = request_worker_ticket(options);
  if (requested.ok()) return requested;
  // Under srun, standard input is a pipe that stays empty.
  if (pollfd input{STDIN_FILENO, POLLIN, 0};
      ::isatty(STDIN_FILENO) == 0 && ::poll(&input, 1, input_timeout_ms) > 0)
    if (auto piped = read_worker_ticket("-"); piped.ok() || piped.error().code != Code::not_found)
      return piped;
  return Error{Code::denied,
               "an ephemeral worker needs a ticket. Save the output of 'gpl invite NAME --role "
               "worker' in a file, and "
               "pass it with --ticket-file\nrequesting a ticket from here failed: " +
                   requested.error().message};
}

Status join_as_ephemeral(auth::JoinTicket ticket, peer::PeerOptions& options,
                         const Announcement& announcement) {
  // The home directory may hold the cluster key, and settings that are meant for a login node.
  const config::Folders folders{options.state_folder, options.state_folder};
  const Result<posix::Fd> directory = posix::open_folder(folders.configuration);
  if (!directory.ok()) return directory.error();
  if (Status written =
          posix::replace_file_at(directory.value().get(), "gpl.toml", "mdns = false\n");
      !written.ok())
    return written;
  for (const net::PeerAddress& seed : options.seeds)
    ticket.addresses.insert(ticket.addresses.begin(), net::to_text(seed));
  const Duration timeout = std::clamp(options.ephemeral->idle_timeout, seconds(10), seconds(60));
  const Moment deadline = steady_now() + timeout;
  const std::string unreachable = "cannot reach the cluster at " + joined(ticket.addresses, ", ");
  const auto join = [&] { return join_with(ticket, true, {}, folders, client::Voice(true), true); };
  const auto may_pass = [](const Result<MemberRecord>& result) {
    return !result.ok() &&
           (result.error().code == Code::not_found || result.error().code == Code::unreachable ||
            result.error().code == Code::busy);
  };
  Result<MemberRecord> member = join();
  if (may_pass(member))
    announcement.report_progress(unreachable + " yet. Trying for " + format_duration(timeout));
  while (may_pass(member) && steady_now() < deadline) {
    ::sleep(1);
    member = join();
  }
  if (may_pass(member))
    return Error{Code::io, unreachable + " from " + probe::host_name() +
                               ". Check the firewall, or name another address with 'gpl pool add "
                               "--address' or 'gpl worker --join=HOST:PORT'"};
  if (!member.ok()) return member.error();
  options.ephemeral->clock_offset = member.value().added_at - posix::wall_clock();
  if (const std::string& name = member.value().name; name.starts_with(pool_member_prefix)) {
    // The pool plans with this label alone.
    options.lending.labels = {{pool_label, name.substr(pool_member_prefix.size())}};
  }
  return configure_member_peer(options, folders);
}

}  // namespace gpl::startup
