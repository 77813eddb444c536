#include "gpl/startup/private_peer.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include <csignal>
#include "gpl/attempt/job_cache.h"
#include "gpl/attempt/keeper_files.h"
#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/job_environment.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/spawn.h"
#include "startup/worker_loop.h"
#include "startup/worker_process.h"

namespace gpl::startup {
namespace {

constexpr Duration private_peer_timeout = seconds(30);
constexpr Duration brief_idle_time = milliseconds(150);

enum class QueueStart { resume, create, replace };

/// Takes the lock on a file of the state directory within `private_peer_timeout`.
Result<posix::Fd> await_lock(const std::string& path) {
  posix::Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file.valid()) return posix::io_error("cannot open " + path);
  const Instant deadline = posix::awake_clock() + private_peer_timeout;
  while (::flock(file.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return posix::io_error("cannot lock " + path);
    if (posix::awake_clock() > deadline)
      return Error{Code::busy, "another process has held " + path + " for " +
                                   format_short(private_peer_timeout)};
    ::usleep(5'000);
  }
  return file;
}

/// Waits until a peer that is starting listens, or one that is exiting is gone. Returns the process
/// of the former, or 0.
Result<pid_t> settled_peer(const std::string& directory) {
  const Instant deadline = posix::awake_clock() + private_peer_timeout;
  while (posix::awake_clock() < deadline) {
    if (const pid_t pid = listening_peer(directory); pid > 0) return pid;
    if (::access((directory + "/peer").c_str(), F_OK) != 0 ||
        peer::Peer::await_end(directory, milliseconds(10)))
      return 0;
  }
  return Error{Code::busy, "its previous peer has not exited. See " + directory + "/peer.log"};
}

Status stop_private_peer(const std::string& state) {
  const Result<pid_t> pid = settled_peer(state);
  if (!pid.ok()) return pid.error();
  return pid.value() > 0 ? stop_process(pid.value(), state) : success();
}

Result<auth::Key> read_private_key(const std::string& directory) {
  const std::string path = config::private_mark_path(directory);
  const Result<std::string> line = posix::read_file_at(AT_FDCWD, path, 1024);
  if (!line.ok()) return line.error();
  Result<auth::Key> key = auth::Key::parse(line.value());
  return key.ok() ? key : Error{Code::io, path + " is damaged"};
}

Status mark_as_private(const std::string& state, const auth::Key& key) {
  if (Status made = posix::make_folders(state + "/peer", 0700); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(state + "/peer");
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), "private", key.text(),
                                posix::Durability::synced);
}

/// Each job brings these from its own shell, so those of the first one must not reach the others.
void forget_shell(const config::Configuration& configuration) {
  for (const EnvironmentVariable& each : config::worker_variables(configuration, false))
    if (each.name != "LD_LIBRARY_PATH" && each.name != "PATH" && each.name != "HOME" &&
        !each.name.starts_with("XDG_"))
      ::unsetenv(each.name.c_str());
  for (const EnvironmentVariable& each : config::toolchain_variables())
    ::unsetenv(each.name.c_str());
  for (const char* name :
       {"LANG", "VIRTUAL_ENV", "CONDA_PREFIX", "CUDA_VISIBLE_DEVICES", "GPL_PEERS"})
    ::unsetenv(name);
}

Result<Service> make_private_service(const std::string& state, const std::string& directory) {
  Result<Service> made = make_service({}, true);
  if (!made.ok()) return made;
  Result<auth::Key> key = read_private_key(directory);
  if (!key.ok()) return std::move(key).error();
  Service& service = made.value();
  peer::PeerOptions& options = service.options;
  forget_shell(options.configuration);
  service.detached = true;
  service.log_path = directory + "/peer.log";
  service.folders.state = options.state_folder = directory;
  options.key = std::move(key).value();
  options.mdns = false;
  options.seeds.clear();
  options.visible_cards.clear();
  options.private_queue = {options.configuration.queue_idle_time, state, true};
  return made;
}

Status await_keepers(const std::string& state) {
  for (const std::uint32_t generation : attempt::list_generations(state))
    if (const auto gone = await_lock(attempt::keeper_lock_path(state, generation)); !gone.ok())
      return gone.error();
  return success();
}

/// Requires that the peer has exited.
Status move_queue(const std::string& state) {
  // The keeper ends its warm interpreters first.
  if (Status gone = await_keepers(state); !gone.ok()) return gone;
  return peer::Peer::move_data(state, config::moved_queue_directory(state));
}

Result<int> start_under_lock(const config::Folders& folders, QueueStart start, bool is_brief,
                             int early_crashes);

/// Runs the peer in a child, and replaces it after a crash. No client may be left to do that, and
/// queued jobs would wait. `early_crashes` counts the predecessors in a row that died young.
int supervise_private_peer(const config::Folders& folders, const Service& service,
                           Announcement& announcement, int early_crashes) {
  constexpr int max_early_crashes = 5;
  const Instant started_at = posix::awake_clock();
  sigset_t blocked;
  ::sigprocmask(SIG_BLOCK, nullptr, &blocked);
  bool is_supervisor = false;
  const int exit_code = serve_as_init(
      [&] {
        posix::set_process_title("gpl-queue");
        return serve_once(service, announcement).value_or(0);
      },
      [&] {
        is_supervisor = true;
        announcement.hand_to_child();
        posix::set_process_title("gpl-queue-watch");
      });
  // These signals are requests to stop. They kill a peer that is starting or already exiting.
  const int signal = exit_code - 128;
  if (!is_supervisor || signal <= 0 || signal == SIGTERM || signal == SIGINT || signal == SIGHUP)
    return exit_code;
  ::sigprocmask(SIG_SETMASK, &blocked, nullptr);
  ::signal(SIGCHLD, SIG_DFL);
  early_crashes = posix::awake_clock() - started_at < seconds(60) ? early_crashes + 1 : 0;
  const bool gives_up = early_crashes > max_early_crashes;
  cli::complain("the peer was killed by signal " + std::to_string(signal) +
                (gives_up ? " again. The next command restarts it" : ". Restarting it"));
  if (gives_up) return exit_code;
  ::usleep(static_cast<useconds_t>(100'000 * early_crashes));
  const Result<int> restarted =
      start_under_lock(folders, QueueStart::resume,
                       service.options.private_queue->idle_time == brief_idle_time, early_crashes);
  return restarted.ok() ? restarted.value() : cli::complain_of(restarted.error(), exit_no_service);
}

/// Creates the queue if there is none, and returns its state directory. Requires the lock.
Result<std::string> prepare_queue(const config::Folders& folders) {
  const std::string& state = folders.state;
  if (std::optional<std::string> found = config::find_private_queue(state)) {
    if (!config::is_private_queue(*found))
      if (Status moved = move_queue(state); !moved.ok()) return moved.error();
    return *found;
  }
  const std::string directory = client::private_queue_directory(folders);
  if (Status marked = mark_as_private(directory, auth::Key::draw()); !marked.ok())
    return marked.error();
  // A worker that is starting creates its key, and then looks for the mark.
  if (directory != state ||
      ::access(config::key_file_path(folders.configuration).c_str(), F_OK) != 0)
    return directory;
  ::unlink(config::private_mark_path(state).c_str());
  return prepare_queue(folders);
}

Result<posix::Fd> lock_usable_state(const std::string& state) {
  if (Status usable = config::use_state_folder(state); !usable.ok())
    return Error{usable.error().code,
                 usable.error().message + ". Set XDG_STATE_HOME to use another state directory"};
  return lock_private_queue(state);
}

Result<int> start_under_lock(const config::Folders& folders, QueueStart start, bool is_brief,
                             int early_crashes) {
  const std::string& state = folders.state;
  Result<posix::Fd> lock = lock_usable_state(state);
  if (!lock.ok()) return lock.error();
  if (start != QueueStart::create && !config::find_private_queue(state)) return 0;
  const Result<std::string> prepared = prepare_queue(folders);
  if (!prepared.ok()) return prepared.error();
  const std::string& directory = prepared.value();
  if (start == QueueStart::replace)
    if (Status stopped = stop_private_peer(directory); !stopped.ok()) return stopped.error();
  const Result<pid_t> running = settled_peer(directory);
  if (!running.ok()) return running.error();
  if (running.value() > 0) return 0;
  Result<Service> service = make_private_service(state, directory);
  if (!service.ok()) return service.error();
  if (is_brief) service.value().options.private_queue->idle_time = brief_idle_time;
  bool is_peer = false;
  const int exit_code = detach(service.value().log_path, [&](Announcement& announcement) {
    is_peer = true;
    lock.value().reset();
    return supervise_private_peer(folders, service.value(), announcement, early_crashes);
  });
  return is_peer || exit_code != 0 ? exit_code : cli::print("started\n");
}

/// Creates the directory of a child peer, with the queue's key. The queue does not import it while
/// the result is open.
Result<posix::Fd> create_scratch_state(const config::Folders& folders, const std::string& name) {
  const std::string& state = folders.state;
  const Result<posix::Fd> lock = lock_usable_state(state);
  if (!lock.ok()) return lock.error();
  const Result<std::string> queue = prepare_queue(folders);
  if (!queue.ok()) return queue.error();
  const Result<auth::Key> key = read_private_key(queue.value());
  if (!key.ok()) return key.error();
  const std::string hidden = state + "/scratch/.new";
  const std::string caches = state + "/" + attempt::caches_directory;
  if (Status gone = posix::remove_tree_at(AT_FDCWD, hidden); !gone.ok()) return gone.error();
  if (Status made = posix::make_folders(caches, 0700); !made.ok()) return made.error();
  if (Status marked = mark_as_private(hidden, key.value()); !marked.ok()) return marked.error();
  Result<posix::Fd> directory = posix::open_folder(hidden);
  if (!directory.ok()) return directory;
  if (::flock(directory.value().get(), LOCK_EX) != 0 ||
      ::symlinkat(caches.c_str(), directory.value().get(), attempt::caches_directory) != 0 ||
      ::rename(hidden.c_str(), (state + "/scratch/" + name).c_str()) != 0)
    return posix::io_error("cannot set up " + hidden);
  return directory;
}

Result<int> start_child_peer(const config::Folders& folders, const std::string& name,
                             bool offers_all) {
  Result<posix::Fd> lock = create_scratch_state(folders, name);
  if (!lock.ok()) return lock.error();
  const std::string directory = folders.state + "/scratch/" + name;
  Result<Service> service = make_private_service(folders.state, directory);
  if (!service.ok()) return service.error();
  peer::PeerOptions& options = service.value().options;
  options.private_queue = {longest_duration, folders.state, false};
  if (offers_all) options.lending.labels = std::exchange(options.lending, {}).labels;
  service.value().lifeline = ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3);
  return detach(service.value().log_path, [&](Announcement& announcement) {
    posix::set_process_title("gpl-queue-child");
    const int exit_code = serve_once(service.value(), announcement).value_or(0);
    return await_keepers(directory).ok() ? exit_code : exit_no_service;
  });
}

Result<int> run_step(const config::Folders& folders, std::string_view step) {
  const std::string_view verb = step.substr(0, step.find(' '));
  const std::string argument(trimmed(step.substr(verb.size())));
  if (verb.ends_with("child")) return start_child_peer(folders, argument, verb != "child");
  const QueueStart start = verb == "create"    ? QueueStart::create
                           : verb == "replace" ? QueueStart::replace
                                               : QueueStart::resume;
  return start_under_lock(folders, start, argument == "brief", 0);
}

Status check_queue_is_idle(client::Session& session) {
  const auto status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return status.error();
  const std::uint64_t count = status.value().active.size() + status.value().more_active;
  if (count == 0) return success();
  return Error{Code::busy, "the private queue on this machine has " +
                               counted(count, "unfinished job") + ". Run 'gpl wait all --peers " +
                               config::private_queue_url +
                               "' or cancel there, and repeat this command"};
}

}  // namespace

Result<posix::Fd> lock_private_queue(const std::string& state_directory) {
  return await_lock(state_directory + "/queue.lock");
}

Status end_private_queue(const config::Folders& folders) {
  const client::Voice quiet(true);
  const auto session = client::open_private_queue(folders, client::QueueUse::if_present, quiet);
  if (!session.ok()) return session.error();
  if (session.value() == nullptr) return success();
  if (Status idle = check_queue_is_idle(*session.value()); !idle.ok()) return idle;
  const std::string directory = config::find_private_queue(folders.state).value_or(folders.state);
  if (Status stopped = stop_private_peer(directory); !stopped.ok()) return stopped;
  return await_keepers(directory);
}

void restore_private_queue(const config::Folders& folders, const auth::Key& key) {
  const Result<posix::Fd> lock = lock_private_queue(folders.state);
  // Another worker may have started at the same time.
  if (!lock.ok() || !peer::Peer::await_end(folders.state, milliseconds(10)) ||
      !mark_as_private(folders.state, key).ok())
    return;
  ::unlink(config::key_file_path(folders.configuration).c_str());
}

int run_queue_step(std::string_view step) {
  posix::close_descriptors_but({});  // The caller may wait for the end of a pipe among them.
  const Result<config::Folders> folders = config::user_folders();
  const Result<int> exit_code = folders.ok() ? run_step(folders.value(), step) : folders.error();
  return exit_code.ok() ? exit_code.value() : cli::complain_of(exit_code.error(), exit_no_service);
}

Status release_private_queue(const config::Folders& folders, bool joins) {
  const std::string& state = folders.state;
  if (!config::is_private_queue(state)) return success();
  const Result<auth::Key> own = read_private_key(state);
  if (!own.ok()) return own.error();
  const Result<std::optional<auth::Key>> shared = config::read_key(folders.configuration);
  if (!shared.ok()) return shared.error();
  // The key is the queue's own if an earlier conversion was interrupted.
  const bool moves = joins || shared.value().value_or(own.value()) != own.value() ||
                     ::access(config::membership_path(state).c_str(), F_OK) == 0 ||
                     config::find_private_queue(state) != state;
  const client::Voice quiet(true);
  const auto session =
      moves ? client::open_private_queue(folders, client::QueueUse::if_present, quiet)
            : std::unique_ptr<client::Session>();
  if (!session.ok()) return session.error();
  const Result<posix::Fd> lock = lock_private_queue(state);
  if (!lock.ok()) return lock.error();
  if (!config::is_private_queue(state)) return success();
  if (session.value())
    if (Status idle = check_queue_is_idle(*session.value()); !idle.ok()) return idle;
  if (Status stopped = stop_private_peer(state); !stopped.ok()) return stopped;
  if (moves) {
    Status moved = move_queue(state);
    if (moved.ok()) client::report_private_queue(folders, client::Voice(false));
    return moved;
  }
  if (!shared.value())
    if (Status kept = config::create_key_file(folders.configuration, own.value().text());
        !kept.ok())
      return kept;
  const Result<posix::Fd> directory = posix::open_folder(state + "/peer");
  if (!directory.ok()) return directory.error();
  if (::unlink(config::private_mark_path(state).c_str()) != 0 ||
      !posix::sync_file(directory.value().get()))
    return posix::io_error("cannot remove " + config::private_mark_path(state));
  return success();
}

}  // namespace gpl::startup
