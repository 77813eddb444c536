#include "startup/worker_settings.h"

#include "gpl/auth/key.h"
#include "gpl/cli/session.h"
#include "gpl/config/job_environment.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/input_warnings.h"
#include "gpl/net/listener.h"
#include "gpl/peer/offer.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/machine.h"
#include "gpl/startup/enrolment.h"
#include "gpl/startup/host_links.h"
#include "gpl/startup/private_peer.h"
#include "startup/last_start.h"

namespace gpl::startup {
namespace {

/// Limits that this machine cannot keep are an error of who set them: told before anything runs.
Status check_lending(const Service& service) {
  const peer::Lending& lending = service.options.lending;
  if (!lending.devices && !lending.cpus && !lending.memory_bytes) return success();
  PeerOffer machine;
  machine.name = probe::host_name();
  machine.host = probe::host_facts(probe::SystemRoot(""));
  if (lending.devices && !lending.devices->empty()) {
    probe::DeviceProbeOptions options;
    // The worker itself waits for a slower driver, and runs CPU jobs meanwhile.
    options.deadline_ms = 10'000;
    options.reads_topology = false;
    probe::DeviceReport report = probe::probe_devices(options);
    machine.accelerators = std::move(report.accelerators);
    machine.problems = std::move(report.problems);
  }
  return peer::check_limits(machine, lending);
}

/// The cluster's key: the user's, or a new one for who may found a cluster.
Result<auth::Key> find_key(const config::Folders& folders, bool joins, bool& is_new) {
  Result<std::optional<auth::Key>> present = config::read_key(folders.configuration);
  if (!present.ok()) return std::move(present).error();
  if (present.value()) {
    if (present.value()->role() == auth::Role::peer) return *std::move(present).value();
    return Error{Code::invalid, "this machine has only a derived key (" +
                                    std::string(auth::name_of(present.value()->role())) +
                                    "), but a worker needs the cluster key. Run 'gpl key show' on "
                                    "a machine in the cluster, then 'gpl key set --force' here"};
  }
  if (joins)
    return Error{Code::invalid,
                 "--join needs the cluster key. Run 'gpl key show' on a machine in the cluster, "
                 "then 'gpl key set' here"};
  const auth::Key key = auth::Key::draw();
  const Status created = config::create_key_file(folders.configuration, key.text());
  // Another one was quicker.
  if (!created.ok() && created.error().code == Code::busy) return find_key(folders, joins, is_new);
  if (!created.ok()) return created.error();
  is_new = true;
  return key;
}

/// How it meets its cluster: the configuration, and what the command line says beside it.
Status set_meeting(const cli::ParsedOptions& options, Service& service) {
  const config::Meeting& meeting = service.options.configuration.meeting;
  service.may_found = !options.has("join");
  service.options.mdns = meeting.mdns;
  const auto add_seeds = [&](const std::string& list) -> Status {
    Result<std::vector<net::PeerAddress>> seeds = net::parse_peer_addresses(list);
    if (!seeds.ok()) return std::move(seeds).error();
    service.options.seeds.insert(service.options.seeds.end(), seeds.value().begin(),
                                 seeds.value().end());
    return success();
  };
  if (const std::string named = options.last("join"); !named.empty())
    if (Status added = add_seeds(named); !added.ok()) return added;
  for (const std::string& peer : meeting.peers)
    if (Status added = add_seeds(peer); !added.ok()) return added;
  const std::string listen = options.has("listen") ? options.last("listen") : meeting.listen;
  if (listen.empty()) return success();
  Result<net::PeerAddress> address = net::parse_listen_address(listen);
  if (!address.ok()) return std::move(address).error();
  Result<std::vector<std::string>> hosts = net::resolve(address.value().host);
  if (!hosts.ok()) return Error{Code::invalid, "listen: " + hosts.error().message};
  if (hosts.value().empty())
    return Error{Code::invalid, "listen: " + listen + " does not resolve to an address"};
  service.options.listen = {std::move(hosts.value().front()), address.value().port};
  return success();
}

/// Settles the limits and the isolation of jobs in the service's configuration.
Status set_confinement(const cli::ParsedOptions& options, Service& service) {
  config::Configuration& settings = service.options.configuration;
  if (options.has("limits")) {
    const Result<bool> enforces = config::parse_limit_mode(options.last("limits"));
    if (!enforces.ok()) return Error{Code::invalid, "--limits: " + enforces.error().message};
    settings.enforce_limits = enforces.value();
  }
  if (options.has("max-processes")) {
    const Result<std::uint32_t> count = config::parse_process_limit(options.last("max-processes"));
    if (!count.ok()) return Error{Code::invalid, "--max-processes: " + count.error().message};
    settings.max_processes = count.value();
  }
  const bool is_system = config::is_system_state(service.folders.state);
  settings.enforce_limits = settings.enforce_limits.value_or(is_system);
  settings.isolate_jobs = settings.isolate_jobs.value_or(is_system);
  if (*settings.isolate_jobs && !is_system)
    return Error{Code::invalid, "gpl.toml: isolate_jobs = true needs the system worker"};
  return success();
}

}  // namespace

Result<Service> make_service(const cli::ParsedOptions& options, bool lends) {
  Result<config::Folders> folders = cli::own_folders();
  // A container may have no home directory.
  if (!folders.ok() && options.has("ephemeral")) folders = config::Folders{"/etc/gpl", ""};
  if (!folders.ok()) return std::move(folders).error();
  Result<config::Configuration> configuration = cli::own_configuration(folders.value());
  if (!configuration.ok()) return std::move(configuration).error();
  Service service;
  service.folders = std::move(folders).value();
  service.options.state_folder = service.folders.state;
  service.arguments = format_worker_options(options, probe::working_folder());
  service.arguments.insert(service.arguments.begin(), lends ? "worker" : "coordinator");
  service.options.program = posix::own_program();
  service.options.configuration = std::move(configuration).value();
  if (options.has("ephemeral")) {
    // On a shared home directory, these settings describe another machine.
    config::Configuration& settings = service.options.configuration;
    settings.meeting = {.peers = {}, .listen = "", .mdns = false};
    settings.lending.labels = std::exchange(settings.lending, {}).labels;
    settings.isolate_jobs = false;
  }
  if (Status meeting = set_meeting(options, service); !meeting.ok())
    return std::move(meeting).error();
  service.options.lending = peer::lend_nothing();
  if (lends) {
    if (Status set = set_confinement(options, service); !set.ok()) return set.error();
    peer::LendingOptions asked;
    if (options.has("offer")) asked.offer = options.last("offer");
    if (options.has("cpus")) asked.cpus = options.last("cpus");
    if (options.has("memory")) asked.memory = options.last("memory");
    Result<peer::Lending> lending =
        peer::with_options(service.options.configuration.lending, asked);
    if (!lending.ok()) return std::move(lending).error();
    service.options.lending = std::move(lending).value();
    if (!asked.offer && !service.options.configuration.has_devices && !options.has("ephemeral"))
      service.options.visible_cards = config::inherited_visible_cards();
    if (const auto bytes = service.options.lending.memory_bytes)
      jobspec::warn_if_size_lacks_unit(asked.memory ? "--memory" : "gpl.toml: memory",
                                       asked.memory.value_or(std::to_string(*bytes)));
    if (const Status fine = check_lending(service); !fine.ok()) return fine.error();
  }
  const std::string level = options.has("log-level") ? options.last("log-level") : "trouble";
  if (level != "trouble" && level != "info")
    return Error{Code::invalid,
                 "invalid --log-level " + in_quotes(level) + ": expected trouble or info"};
  service.events = level == "info";
  service.detached = options.has("detach");
  service.log_path = options.last("log");
  if (service.detached && service.log_path.empty())
    service.log_path = service.folders.state + "/peer.log";
  return service;
}

/// The key comes last, so that none is created for invalid options.
Result<Service> make_service_with_key(const cli::ParsedOptions& options, bool lends) {
  Result<Service> service = make_service(options, lends);
  if (!service.ok()) return service;
  const config::Folders& folders = service.value().folders;
  const bool was_private = config::is_private_queue(folders.state);
  // Without a key, --join is refused below, and the queue must then stay where it is.
  if (!options.has("join") || config::read_key(folders.configuration).value_or(std::nullopt) ||
      config::read_membership(folders.state).value_or(std::nullopt))
    if (Status released = release_private_queue(folders, options.has("join")); !released.ok())
      return released.error();
  service.value().was_private = was_private && config::has_cluster_peer(folders.state);
  use_host_links(service.value().options);
  if (Status joined = configure_member_peer(service.value().options, service.value().folders);
      !joined.ok())
    return joined.error();
  if (service.value().options.key) return service;
  Result<auth::Key> key =
      find_key(service.value().folders, options.has("join"), service.value().new_key);
  if (!key.ok()) return std::move(key).error();
  service.value().options.key = std::move(key).value();
  // A command may have created a private queue before it could see the key.
  if (Status released = release_private_queue(folders, false); !released.ok())
    return released.error();
  return service;
}

}  // namespace gpl::startup
