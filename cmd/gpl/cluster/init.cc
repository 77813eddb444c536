#include "commands.h"
#include "gpl/startup/cluster_setup.h"
#include "gpl/startup/worker_install.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow init_rows[] = {
    {"binary", Kind::list, "FILE",
     "Options:", "a build of gpl for hosts of another platform (repeatable)"},
    {"role", Kind::value, "ROLE", "Options:",
     "for hosts that join: admin (the default) may vote and keep second copies; worker only runs "
     "jobs"},
    {"quiet", Kind::flag, "", "Options:", "print only warnings and errors"},
};

constexpr const char* init_help =
    R"(Set up a cluster on your servers through ssh, and make it your default.

  gpl init ssh://lab1
  gpl init ssh://lab1 ssh://lab2 ssh://lab3
  gpl init --binary ./gpl-linux ssh://lab1      from a Mac

Usage: gpl init [OPTIONS] ssh://[USER@]HOST[:PORT]...

It copies gpl to each host if necessary, starts workers or finds running ones,
and runs a first job. It needs no root access. This machine stays a client, and
may go offline. Repeat the command to add hosts or to start stopped workers.
)";

std::string init_fault(const ParsedOptions& options) {
  if (options.rest.empty())
    return "name a server, as in 'gpl init ssh://lab1'. For a cluster on this machine, run 'gpl "
           "worker --detach'";
  if (options.rest.size() > startup::max_setup_hosts)
    return "at most " + counted(startup::max_setup_hosts, "host") + " can be set up at a time";
  if (options.has("role") && options.last("role") != "worker" && options.last("role") != "admin")
    return "--role must be worker or admin";
  for (const std::string& url : options.rest)
    if (const auto address = client::SshAddress::parse(url); !address.ok())
      return address.error().message;
  return "";
}

int run_init(Call& call) {
  std::vector<client::SshAddress> addresses;
  for (const std::string& url : call.options.rest)
    if (const auto address = client::SshAddress::parse(url);
        std::ranges::count(addresses, address.value()) == 0)
      addresses.push_back(address.value());
  const startup::AdditionOptions options{
      .role = call.options.last("role") == "worker" ? MemberRole::worker : MemberRole::admin,
      .binaries = call.options.all("binary"),
      .as_service = true};
  const Status done = startup::set_up_cluster(addresses, options, call.voice);
  return done.ok() ? 0 : complain_of(done.error(), 1);
}

int run_service_step(Call& call) {
  const std::string step = joined(call.options.rest, " ");
  if (step == "start") return startup::start_worker_service();
  if (step == "report") return startup::report_worker_persistence();
  return usage_error("__service", "this internal command is run by 'gpl init'");
}

}  // namespace

/// The part of `gpl init` that runs on a host (gpl-protocol(7), SSH).
const Command service_step_command = {.name = "__service", .summary = "", .run = run_service_step};

const Command init_command = {.name = "init",
                              .summary = "set up a cluster on your servers through ssh",
                              .run = run_init,
                              .options = init_rows,
                              .help = init_help,
                              .takes = Takes::ssh_hosts,
                              .fault = init_fault};

}  // namespace gpl::cmd
