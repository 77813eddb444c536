// The steps that `gpl init` runs on a host to link it.
#include <unistd.h>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/startup/enrolment.h"
#include "gpl/startup/host_links.h"
#include "startup/host_link_table.h"
#include "startup/link_keys.h"

namespace gpl::startup {
namespace {

/// Like `gpl join`, but an inviter that this machine cannot reach is no failure.
Result<std::string> try_to_join(const config::Folders& folders, const std::string& text) {
  const Result<auth::JoinTicket> ticket = auth::JoinTicket::parse(text);
  if (!ticket.ok()) return ticket.error();
  const client::Voice quiet(true);
  const Result<MemberRecord> joined = join_with(ticket.value(), false, {}, folders, quiet);
  if (joined.ok()) return std::string();
  if (joined.error().code != Code::not_found && joined.error().code != Code::unreachable)
    return joined.error();
  return "unreachable " + joined.error().message;
}

Result<std::string> perform_link_step(const std::string& step, const config::Folders& folders) {
  const std::string& state = folders.state;
  if (step == "show") return read_host_links(state).text();
  if (step == "key") return ensure_link_key(state);
  const std::string input(
      trimmed(posix::read_bytes(STDIN_FILENO, max_link_file_bytes).value_or("")));
  if (step == "join") return try_to_join(folders, input);
  Status done = Error{Code::invalid, "unknown step " + in_quotes(step)};
  if (step == "set") done = write_host_links(state, HostLinks::parse(input));
  if (step == "authorize") done = authorize_link_key(input);
  if (step == "revoke") done = revoke_link_key(input);
  if (step == "test") {
    const Result<net::PeerAddress> address = parse_route(input);
    done = address.ok() ? test_ssh_link(state, address.value()) : address.error();
  }
  return done.ok() ? Result(std::string()) : done.error();
}

}  // namespace

int run_link_step(const std::string& step) {
  const Result<config::Folders> folders = cli::own_folders();
  const Result<std::string> output =
      folders.ok() ? perform_link_step(step, folders.value()) : folders.error();
  return output.ok() ? cli::print(output.value()) : cli::complain_of(output.error(), 1);
}

}  // namespace gpl::startup
