#include "cluster/worker.h"
#include "commands.h"
#include "gpl/startup/cluster_removal.h"
#include "gpl/startup/cluster_setup.h"
#include "gpl/startup/host_links.h"
#include "gpl/startup/private_peer.h"
#include "gpl/startup/worker_control.h"
#include "gpl/startup/worker_install.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow init_rows[] = {
    {"upgrade", Kind::flag, "",
     "Options:", "install this gpl on the hosts while jobs keep running"},
    {"remove", Kind::flag, "",
     "Options:", "take the hosts out of the cluster, and delete gpl there"},
    {"force", Kind::flag, "",
     "Options:", "with --remove: cancel jobs, and delete results that nobody has downloaded"},
    {"binary", Kind::list, "FILE",
     "Options:", "a build of gpl for hosts of another platform (repeatable)"},
    {"role", Kind::value, "ROLE", "Options:",
     "for hosts that join: admin (the default) may vote and keep second copies; worker only runs "
     "jobs"},
    {"address", Kind::list, "HOST=ADDRESS:PORT", "Options:",
     "the public address that is mapped to port 7457 of HOST (repeatable). Without it, hosts that "
     "cannot reach each other are linked through ssh"},
    {"quiet", Kind::flag, "", "Options:", "print only warnings and errors"},
};

constexpr const char* init_help =
    R"(Set up a cluster on your servers through ssh, and make it your default.

  gpl init lab1 lab2 ana@lab3
  gpl init --binary ./gpl-linux lab1      from a Mac
  gpl init                                start stopped workers
  gpl init --upgrade

Usage: gpl init [OPTIONS] [[ssh://][USER@]HOST[:PORT]...]

It copies gpl to each host if necessary, starts workers or finds running ones,
and runs a first job. It needs no root access. This machine stays a client, and
may go offline. Without hosts, it uses those of your default cluster.
)";

/// As with ssh, the scheme is optional.
Result<client::SshAddress> parse_host(const std::string& name) {
  return client::SshAddress::parse(
      name.contains("://") ? name : std::string(client::SshAddress::scheme) + name);
}

std::string hosts_fault(const std::vector<std::string>& urls) {
  if (urls.size() > startup::max_setup_hosts)
    return "at most " + counted(startup::max_setup_hosts, "host") + " can be set up at a time";
  for (const std::string& url : urls)
    if (const auto address = parse_host(url); !address.ok()) return address.error().message;
  return "";
}

std::string init_fault(const ParsedOptions& options) {
  if (options.has("role") && options.last("role") != "worker" && options.last("role") != "admin")
    return "--role must be worker or admin";
  for (const std::string other : {"upgrade", "binary", "role", "address"})
    if (options.has("remove") && options.has(other))
      return "--remove cannot be combined with --" + other;
  if (options.has("force") && !options.has("remove")) return "--force applies only to --remove";
  if (options.has("force") && options.rest.empty())
    return "--force deletes results, so name the hosts, as in 'gpl init --remove --force "
           "ssh://lab1'";
  return hosts_fault(options.rest);
}

/// Returns why the hosts of gpl.toml cannot stand for the user's cluster, or "".
std::string configured_hosts_fault(const std::vector<std::string>& urls, bool creates) {
  if (urls.empty() && !creates)
    return "gpl.toml lists no ssh:// hosts, so name the ones that you mean";
  if (urls.empty())
    return "name a server, as in 'gpl init ssh://lab1'. For a cluster on this machine, run 'gpl "
           "worker --detach'";
  if (!cluster_choice({}).peers.empty())
    return "GPL_PEERS overrides the hosts in gpl.toml, so name the ones that you mean";
  return hosts_fault(urls);
}

Result<std::vector<startup::PublicAddress>> read_public_addresses(
    const ParsedOptions& options, const std::vector<client::SshAddress>& hosts) {
  std::vector<startup::PublicAddress> all;
  for (const std::string& value : options.all("address")) {
    const std::size_t equals = value.find('=');
    const auto host = parse_host(value.substr(0, equals));
    if (equals == std::string::npos || !host.ok() || std::ranges::count(hosts, host.value()) == 0)
      return Error{
          Code::invalid,
          "--address " + in_quotes(value) +
              ": expected one of the hosts as you named it, '=', and its public ADDRESS:PORT"};
    const auto address = net::parse_peer_address(value.substr(equals + 1));
    if (!address.ok()) return Error{Code::invalid, "--address: " + address.error().message};
    all.push_back({host.value(), net::to_text(address.value())});
  }
  return all;
}

int run_init(Call& call) {
  const ParsedOptions& options = call.options;
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_of(folders.error(), 1);
  // A mistake in gpl.toml is reported before any host is changed.
  const Result<config::Configuration> settings = cli::own_configuration(folders.value());
  if (!settings.ok()) return complain_of(settings.error(), 1);
  const bool has_hosts = !options.rest.empty();
  const std::vector<std::string>& urls =
      has_hosts ? options.rest : settings.value().meeting.ssh_peers;
  const bool creates = !options.has("remove") && !options.has("upgrade");
  if (const std::string fault = has_hosts ? "" : configured_hosts_fault(urls, creates);
      !fault.empty())
    return usage_error("init", fault);
  std::vector<client::SshAddress> addresses;
  for (const std::string& url : urls)
    if (const auto address = parse_host(url); std::ranges::count(addresses, address.value()) == 0)
      addresses.push_back(address.value());
  const auto public_addresses = read_public_addresses(options, addresses);
  if (!public_addresses.ok()) return usage_error("init", public_addresses.error().message);
  const startup::SetupOptions setup{
      .addition = {.role =
                       options.last("role") == "worker" ? MemberRole::worker : MemberRole::admin,
                   .binaries = options.all("binary"),
                   .as_service = true},
      .public_addresses = public_addresses.value(),
      .upgrades = options.has("upgrade"),
      .always_runs_job = has_hosts && !options.has("upgrade")};
  const Status done =
      options.has("remove")
          ? startup::remove_from_hosts(addresses, options.has("force"), folders.value(), call.voice)
          : startup::set_up_cluster(addresses, setup, folders.value(), call.voice);
  return done.ok() ? 0 : complain_of(done.error(), 1);
}

int run_service_step(Call& call) {
  const std::string step = joined(call.options.rest, " ");
  if (step == "start") return startup::start_worker_service();
  if (step == "resume") return startup::resume_worker();
  if (TextCursor cursor(step); cursor.take("queue"))
    return startup::run_queue_step(trimmed(cursor.rest()));
  if (TextCursor cursor(step); cursor.take("links "))
    return startup::run_link_step(std::string(cursor.rest()));
  if (TextCursor cursor(step); cursor.take("check-upgrade"))
    return startup::check_upgrade(std::string(trimmed(cursor.rest())), check_worker_arguments);
  if (step == "check-restart") return startup::check_package_restart(check_worker_arguments);
  if (step == "forward") return relay_to_peer_port();
  if (step == "report") return startup::report_worker_persistence();
  if (step == "neighbours") return startup::report_other_clusters();
  if (step == "prepare-removal") return startup::prepare_removal_of_this_host();
  if (step == "remove" || step == "remove force")
    return startup::remove_from_this_host(step != "remove");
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
