#include "gpl/startup/worker_start.h"

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <thread>

#include "gpl/attempt/isolation.h"
#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/config/job_environment.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/set_up_check.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/engine/allocation.h"
#include "gpl/migrate/format_1.h"
#include "gpl/peer/offer.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/privileges.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/machine.h"
#include "gpl/startup/private_peer.h"
#include "startup/ephemeral_join.h"
#include "startup/scratch_directory.h"
#include "startup/worker_loop.h"

namespace gpl::startup {
namespace {

/// An allocation's GPUs are selected only once, so this waits for a driver that fails at first.
Result<peer::Lending> find_allocation(const peer::Lending& lending) {
  constexpr Duration driver_timeout = seconds(180);
  constexpr std::chrono::seconds retry_delay(2);
  Result<peer::Lending> allocated = engine::restrict_to_allocation(lending);
  const std::string granted = config::inherited_visible_cards();
  const auto is_none = [](const peer::Lending& each) {
    return each.devices && each.devices->empty();
  };
  if (!allocated.ok() || !is_none(allocated.value()) || is_none(lending) || granted.empty() ||
      granted == "-1" || granted == "NoDevFiles")
    return allocated;
  const Instant deadline = posix::awake_clock() + driver_timeout;
  for (bool is_first = true; posix::awake_clock() < deadline; is_first = false) {
    const probe::DeviceReport report = probe::probe_devices({});
    const std::string failure = peer::nvidia_failure(report.accelerators, report.problems);
    if (failure.empty()) return engine::restrict_to_allocation(lending);
    if (is_first)
      cli::complain("waiting up to " + format_duration(driver_timeout) +
                    " for the NVIDIA driver: " + printable(failure));
    std::this_thread::sleep_for(retry_delay);
  }
  return allocated;
}

/// Jobs would inherit them.
bool has_unit_capabilities() { return ::geteuid() != 0 && posix::has_privileges(0); }

}  // namespace

void complete_ssh_path() {
  const char* home = std::getenv("HOME");
  const char* path = std::getenv("PATH");
  if (std::getenv("SSH_CONNECTION") == nullptr || home == nullptr || path == nullptr) return;
  const std::string directory = std::string(home) + "/.local/bin";
  if (directory.starts_with('/') && directory.find(':') == std::string::npos &&
      std::ranges::count(split(path, ':'), directory) == 0)
    ::setenv("PATH", (path + (":" + directory)).c_str(), 1);
}

int start_ephemeral(const cli::ParsedOptions& options) {
  const auto failed = [](const Error& error) { return cli::complain_of(error, exit_no_service); };
  if (has_unit_capabilities()) posix::drop_privileges();
  const Result<EphemeralOptions> ephemeral = read_ephemeral_options(options);
  if (!ephemeral.ok()) return failed(ephemeral.error());
  Result<Service> made = make_service(options, true);
  if (!made.ok()) return failed(made.error());
  Service& service = made.value();
  const Result<peer::Lending> lending = find_allocation(service.options.lending);
  if (!lending.ok()) return failed(lending.error());
  const Result<auth::JoinTicket> ticket = obtain_worker_ticket(options);
  if (!ticket.ok()) return failed(ticket.error());
  const Result<ScratchDirectory> scratch = ScratchDirectory::create(options.last("scratch-dir"));
  if (!scratch.ok()) return failed(scratch.error());
  engine::remove_allocation_variables();
  service.options.ephemeral = ephemeral.value();
  service.options.lending = lending.value();
  service.options.state_folder = scratch.value().path();
  service.folders = {scratch.value().path(), scratch.value().path()};
  if (service.detached && !options.has("log"))
    service.log_path = service.folders.state + "/peer.log";
  const auto supervise = [&](Announcement& announcement) {
    if (service.detached)
      announcement.report_progress("to stop this worker, run 'kill " + std::to_string(::getpid()) +
                                   "'");
    return scratch.value().supervise(
        [&] {
          const Status joined = join_as_ephemeral(ticket.value(), service.options, announcement);
          if (joined.ok()) return serve_once(service, announcement).value_or(0);
          announcement.tell(joined.error().message, exit_no_service);
          return exit_no_service;
        },
        announcement);
  };
  Announcement to_stderr;
  return service.detached ? detach(service.log_path, supervise) : supervise(to_stderr);
}

int start_worker(const cli::ParsedOptions& options, bool lends) {
  if (has_unit_capabilities()) {
    posix::drop_privileges();
    // Such a unit does not start the root helper, so no job could run.
    if (config::is_system_state(cli::own_folders().value_or({}).state))
      return cli::complain_of(
          {Code::invalid,
           "gpl-worker.service grants capabilities, so it is a copy of an outdated unit. Run 'sudo "
           "systemctl revert gpl-worker', and then 'sudo systemctl restart gpl-worker'"},
          cli::exit_usage);
  }
  complete_ssh_path();
  Result<Service> service = make_service_with_key(options, lends);
  if (!service.ok()) {
    cli::complain(service.error().message);
    return service.error().code == Code::invalid ? cli::exit_usage : exit_no_service;
  }
  const std::string& state = service.value().folders.state;
  if (service.value().options.configuration.isolate_jobs == true) {
    posix::start_isolating_jobs();
    // Now the helper is still this binary. The peer reports a failure, and tries again.
    (void)attempt::connect_to_helper();
  }
  const Result<bool> is_known = posix::exists_at(AT_FDCWD, state);
  if (is_known.ok() && !is_known.value())
    if (const std::string words = config::words_on_other_peers(state); !words.empty())
      cli::complain(words);
  if (Status made = config::use_state_folder(state); !made.ok()) {
    cli::complain(made.error().message);
    return exit_no_service;
  }
  if (Status migrated = migrate::migrate_peer(state, cli::complain); !migrated.ok()) {
    cli::complain(migrated.error().message);
    return exit_no_service;
  }
  // A new key must not outlive this failure: later commands would search for its cluster. A FIFO
  // is not opened here, because closing it would end its reader.
  std::error_code ignored;
  if (const std::string& log = service.value().log_path; !log.empty() &&
                                                         !std::filesystem::is_fifo(log, ignored) &&
                                                         !open_log_file(service.value()).valid()) {
    cli::complain(posix::io_error("cannot open log file " + log).message);
    if (service.value().was_private)
      restore_private_queue(service.value().folders, *service.value().options.key);
    if (service.value().new_key)
      std::remove(config::key_file_path(service.value().folders.configuration).c_str());
    return exit_no_service;
  }
  const auto in_foreground = [&] {
    Announcement announcement;
    return serve(service.value(), announcement);
  };
  if (service.value().detached) {
    // On macOS, looking up the account here could crash the name lookups of the forked worker.
    if (!posix::is_macos()) {
      const Finding lingering = config::check_lingering(probe::current_user(), "");
      if (lingering.level != Finding::Level::ok)
        cli::complain("warning: lingering is " + lingering.text);
    }
    return detach(service.value().log_path,
                  [&](Announcement& announcement) { return serve(service.value(), announcement); });
  }
  return ::getpid() == 1 ? serve_as_init(in_foreground) : in_foreground();
}

Status check_restart(const cli::ParsedOptions& options, bool lends) {
  const Result<Service> service = make_service(options, lends);
  if (!service.ok()) return service.error();
  const auto joined = config::read_membership(service.value().folders.state);
  if (!joined.ok()) return joined.error();
  if (joined.value()) return success();
  const std::string& configuration = service.value().folders.configuration;
  const Result<std::optional<auth::Key>> key = config::read_key(configuration);
  if (!key.ok()) return key.error();
  if (!key.value() || key.value()->role() != auth::Role::peer)
    return Error{Code::invalid,
                 "the cluster's key is not in " + config::key_file_path(configuration)};
  return success();
}

}  // namespace gpl::startup
