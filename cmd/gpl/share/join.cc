#include <poll.h>
#include <unistd.h>

#include <cerrno>

#include "commands.h"
#include "gpl/client/job_words.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/members.h"
#include "gpl/core/user_text.h"
#include "gpl/posix/error.h"
#include "gpl/startup/enrolment.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow join_rows[] = {
    {"force", Kind::flag, "", "Options:", "join although this device uses another cluster"},
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    {"peers", Kind::value, "HOST[:PORT],...", "Connection:",
     "the address of the machine that issued the ticket, if those in the ticket do not work here"},
};

constexpr const char* join_help =
    R"(Join a cluster with a ticket from 'gpl invite', read from standard input.

  gpl join                 paste the ticket and press Enter
  gpl join < ticket.txt

Usage: gpl join [OPTIONS]

Afterwards, gpl commands on this device use that cluster. To let the machine run
jobs, join with a ticket for the role worker or admin, then run
'gpl worker --detach'. To stop using the cluster, run 'gpl leave'.
)";

/// Finds the ticket in a pasted message. It may continue over several lines.
Result<auth::JoinTicket> find_ticket(std::string_view text) {
  if (const std::size_t start = text.find("gpl-ticket-"); start != std::string_view::npos)
    text.remove_prefix(start);
  for (std::size_t end = 0; end < text.size(); ++end)
    if (is_whitespace(text[end]))
      if (auto ticket = auth::JoinTicket::parse(text.substr(0, end)); ticket.ok()) return ticket;
  return auth::JoinTicket::parse(text);
}

/// Reads until the ticket is complete, the input ends, or a terminal has no more pasted lines.
Result<auth::JoinTicket> read_ticket() {
  constexpr std::size_t max_input_bytes = 4 * auth::JoinTicket::max_text_bytes;
  constexpr int paste_pause_ms = 300;
  const bool is_terminal = ::isatty(STDIN_FILENO) != 0;
  if (is_terminal) complain("paste the ticket, then press Enter");
  for (std::string bytes; bytes.size() <= max_input_bytes;) {
    char chunk[4096];
    const ssize_t got = ::read(STDIN_FILENO, chunk, sizeof chunk);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return posix::io_error("cannot read standard input");
    bytes.append(chunk, static_cast<std::size_t>(got));
    const std::string text = decode_text(bytes).value_or(bytes);
    if (trimmed(text).empty()) {
      if (got > 0) continue;
      return Error{
          Code::invalid,
          "no ticket on standard input. An administrator creates one with 'gpl invite NAME'"};
    }
    Result<auth::JoinTicket> ticket = find_ticket(text);
    pollfd input{STDIN_FILENO, POLLIN, 0};
    if (ticket.ok() || got == 0 || (is_terminal && ::poll(&input, 1, paste_pause_ms) == 0))
      return ticket;
  }
  return Error{Code::invalid, "standard input is too long to be a ticket"};
}

/// The argument is not repeated, because it may be a ticket.
std::string join_fault(const ParsedOptions& options) {
  return options.rest.empty()
             ? ""
             : "the ticket is read from standard input, because other users can see command-line "
               "arguments. To join with the shared key, run 'gpl worker --join'";
}

/// Returns the warning if an ssh:// route takes precedence over the membership, or "".
std::string format_earlier_route(const config::Folders& folders) {
  const auto format = [](const std::string& peers, const std::string& remedy) {
    return "warning: your jobs still go to " + peers + ". To use this membership instead, " +
           remedy;
  };
  if (const std::string named = cluster_choice({}).peers; !named.empty())
    return named.find(client::SshAddress::scheme) == named.npos ? ""
                                                                : format(named, "unset GPL_PEERS");
  const Result<config::Configuration> settings = cli::own_configuration(folders);
  if (!settings.ok() || settings.value().meeting.ssh_peers.empty() ||
      config::has_cluster_peer(folders.state))
    return "";
  return format(joined(settings.value().meeting.ssh_peers, ","),
                "remove 'peers' from " + folders.configuration + "/gpl.toml");
}

int do_join(Call& call) {
  const auto failed = [](const Error& error) {
    complain("join: " + error.message);
    report_failure(error);
    return 1;
  };
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return failed(folders.error());
  const Result<auth::JoinTicket> ticket = read_ticket();
  if (!ticket.ok()) return failed(ticket.error());
  const Result<MemberRecord> result =
      startup::join_with(ticket.value(), call.options.has("force"), cluster_choice(call.options),
                         folders.value(), call.voice);
  if (!result.ok()) return failed(result.error());
  const MemberRecord& member = result.value();
  std::string line = "joined cluster " + peer::short_name(ticket.value().cluster) + " as " +
                     member.name + " (" + std::string(enumerator_name(member.role)) + ")";
  if (member.expires_at) line += " until " + client::local_time(*member.expires_at);
  const std::string earlier_route =
      member.role == MemberRole::worker ? "" : format_earlier_route(folders.value());
  if (member.role != MemberRole::worker && earlier_route.empty())
    line += ". Your commands now go to this cluster";
  const std::string start = config::is_system_state(folders.value().state)
                                ? "'sudo systemctl start gpl-worker'"
                                : "'gpl worker --detach'";
  line += member.is_machine() ? ". Next, run " + start : ". Next, run 'gpl status'";
  if (member.role == MemberRole::admin)
    line += ". To add this machine if no worker runs here yet, run " + start;
  call.voice.say(line);
  report("name", to_text(Json(member.name)));
  report("role", to_text(Json(enumerator_name(member.role))));
  if (!earlier_route.empty()) complain(earlier_route);
  if (!member.is_machine()) client::report_private_queue(folders.value(), call.voice);
  if (const auto own = config::read_membership(folders.value().state).value_or(std::nullopt);
      own && own->is_worker && !own->person.empty())
    complain(
        "warning: this account also runs a worker, so other people's jobs here can read the key "
        "of " +
        own->person + ". A separate account for the worker prevents that");
  return 0;
}

}  // namespace

const Command join_command = {.name = "join",
                              .summary = "join a cluster with a ticket",
                              .run = do_join,
                              .options = join_rows,
                              .help = join_help,
                              .takes = Takes::refused_word,
                              .fault = join_fault};

}  // namespace gpl::cmd
