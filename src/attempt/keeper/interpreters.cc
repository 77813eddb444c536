#include "attempt/keeper/interpreters.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdio>
#include <cstring>

#include "attempt/attempt_launch.h"
#include "attempt/guard.h"
#include "attempt/isolation/errands.h"
#include "attempt/project_view.h"
#include "gpl/artifact/folder.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/core/job_fields.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/privileges.h"
#include "gpl/wire/codec.h"

namespace gpl::attempt {
namespace {

constexpr Duration warm_for = seconds(300);
// Others than this keeper cannot say that they wait for them.
constexpr Duration warm_with_devices_for = seconds(60);

/// Of a variable, "NAME=VALUE" or its name: it is another in each task.
bool is_of_task(std::string_view variable) {
  const std::string_view name = variable.substr(0, variable.find('='));
  return name == "GPL_CALLS" || name == "GPL_INPUT" || name == "GPL_JOB_ID" ||
         name == "GPL_TASK_ID" || name == "GPL_ATTEMPT" || name == "GPL_GIT_COMMIT" ||
         name == "GPL_GIT_DIRTY" || name.starts_with("SLURM_ARRAY_");
}

/// Equal for the calls that one interpreter may serve.
std::string interpreter_key(const AttemptOrder& order, const wire::to_keeper::Start& start,
                            const AttemptSite& site) {
  AttemptOrder same;
  same.allocation = order.allocation;
  same.allocation.borrows_cpus = false;
  copy_fields(FieldUse::interpreter, order.description, same.description);
  // The rest of a layout concerns one call, and its identities carry the time of the submission.
  if (auto& layout = *same.description.spec.layout)
    *layout = JobLayout{layout->directory, layout->project_levels};
  same.description.spec.env = site.job_variables;
  // A card's index can stop being valid when another card fails.
  if (const auto devices = device_variables(order, site.offer, OtherCards::accessible);
      devices.ok())
    std::ranges::copy(devices.value().set, std::back_inserter(same.description.spec.env));
  for (const EnvironmentVariable& variable : order.description.spec.env)
    if (!is_of_task(variable.name)) same.description.spec.env.push_back(variable);
  wire::to_keeper::Start key{std::move(same), {}};
  key.submitter = start.submitter;
  key.limits = start.limits;
  if (*start.isolation) *key.isolation = Isolation{(*start.isolation)->account};
  return wire::encode(wire::PeerToKeeper(std::move(key)));
}

/// The task's tree and variables; its stdout, its stderr and the lock of its folder. Last comes the
/// listening socket of a call that streams its values.
bool send_task(int socket, const ContentId& tree, const Launch& launch, bool streams) {
  std::vector<std::string> variables = {hex_of_bytes(tree)};
  std::copy_if(launch.command.environment.begin(), launch.command.environment.end(),
               std::back_inserter(variables), is_of_task);
  if (launch.command.account) posix::share_pipe(launch.stdio.err);
  const std::string packet = joined(variables, std::string_view("\0", 1));
  if (streams)
    return posix::send_packet(
        socket, packet, posix::Blocking::no,
        {launch.stdio.out, launch.stdio.err, launch.locks.front(), launch.stdio.in});
  return posix::send_packet(socket, packet, posix::Blocking::no,
                            {launch.stdio.out, launch.stdio.err, launch.locks.front()});
}

bool swap_folders(const std::string& one, const std::string& other) {
  return posix::exchange_paths(AT_FDCWD, one.c_str(), AT_FDCWD, other.c_str());
}

}  // namespace

/// Its guard ends it when this goes.
struct Interpreters::Interpreter {
  Interpreter(AttemptSite& on, int in, AttemptFolder own)
      : site(on),
        parent(in),
        folder(std::move(own)),
        work(call_path(folder.path())),
        guard(on.family) {}
  ~Interpreter() {
    if (!temp_folder.empty() && !space) site.removal.remove_temp_folder(temp_folder);
    if (space && !temp_folder.empty()) remove_temp_folder_in(*space, temp_folder);
    if (!has_borrowed_work(folder.path())) site.removal.remove_tree(parent, folder.path());
  }

  /// With what the first call was to run with.
  Status start(Launch launch) {
    temp_folder = folder.take_temp_folder();
    // The guard of an isolated interpreter creates its directory.
    if (space) site.removal.remove_temp_folder(std::exchange(temp_folder, {}));
    const bool has_temp_folder = !temp_folder.empty();
    if (!has_temp_folder) temp_folder = TempFolder::plan();
    // By which the next keeper finds it.
    if (Status noted = folder.write_order({}, {temp_folder, std::nullopt}); !noted.ok())
      return noted;
    if (!has_temp_folder && !space) {
      Result<TempFolder> made = TempFolder::make_at(temp_folder);
      if (!made.ok()) return made.error();
      temp_folder = made.value().release();
    }
    if (space)
      launch.temp_folder = temp_folder;
    else
      temp_folder_lock = protect_from_cleaning(temp_folder);
    int ends[2];
    if (!posix::make_packet_pair(ends))
      return posix::io_error("cannot create a socket for a Python interpreter");
    socket.reset(ends[0]);
    const posix::Fd its(ends[1]);
    launch.command.argv.emplace_back("--warm");
    std::erase_if(launch.command.environment, is_of_task);
    // The first call's directory is reused under another name.
    const std::string bin = launch.work.substr(0, launch.work.rfind('/')) + "/bin";
    if (const std::string python =
            artifact::read_link(AT_FDCWD, (bin + "/python").c_str()).value_or("");
        !space && !python.empty()) {
      if (Status linked = folder.link_python(python); !linked.ok()) return linked;
      move_command(launch.command, bin, folder.path() + "/bin");
    }
    move_command(launch.command, std::exchange(launch.work, work), work);
    for (std::string& variable : launch.command.environment)
      if (variable.starts_with("TMPDIR=")) variable = "TMPDIR=" + temp_folder;
    launch.project = {};
    launch.stdio = {its.get(), launch.stdio.err, launch.stdio.err};
    launch.locks.erase(launch.locks.begin());
    has_devices = !devices.empty();
    launch.mark.clear();
    launch.mark_to = -1;
    return guard.start(launch);
  }

  /// An isolated interpreter stays in the mount namespace of its first call. This mounts the files
  /// of the current call there.
  Status show_files(const Launch& launch) {
    std::vector<posix::JobMount> wanted = launch.mounts;
    wanted.front().path = work;
    // Its PATH names the `bin` of its first call.
    const auto is_bin = [](const posix::JobMount& each) { return each.path.ends_with("/bin"); };
    if (!space) {
      space = launch.space;
      std::vector<posix::JobMount> bin;
      std::ranges::copy_if(wanted, std::back_inserter(bin), is_bin);
      first_mounts = MountSet::create(space, bin).value_or(nullptr);
    }
    std::erase_if(wanted, is_bin);
    Result<std::unique_ptr<MountSet>> mounted = MountSet::create(space, wanted);
    if (!mounted.ok()) return mounted.error();
    mounts = std::move(mounted).value();
    return success();
  }

  AttemptSite& site;
  int parent;  ///< of its folder
  AttemptFolder folder;
  std::string work;  ///< where it sees the files of each call
  GuardRunner guard;
  std::string key;
  std::string temp_folder;
  posix::Fd temp_folder_lock;
  posix::Fd socket;
  std::shared_ptr<JobNamespace> space;  ///< if it is isolated
  std::unique_ptr<MountSet> first_mounts;
  std::unique_ptr<MountSet> mounts;
  bool has_devices = false;
  std::vector<DeviceClaim> devices;
  posix::Timer end;
};

/// A task that the interpreter has answered has ended. Whatever else happens, ends the interpreter,
/// and is told by its guard.
class Interpreters::CallRunner : public Runner {
 public:
  CallRunner(Interpreters& all, std::string key, const AttemptOrder& order)
      : all_(all),
        key_(std::move(key)),
        tree_(order.description.tree),
        directory_(layout_of(order.description.spec).directory),
        devices_(order.allocation.devices),
        streams_(has_caller_socket(order.description.spec)) {}

  bool has_temp_folder() const override { return true; }
  bool take_held_devices() override { return (interpreter_ = all_.take_idle(key_)) != nullptr; }

  Status start(const Launch& launch) override {
    const bool is_new = !interpreter_;
    if (is_new) {
      std::optional<AttemptFolder> folder = all_.folders_.take_for_interpreter();
      if (!folder) return Error{Code::io, "cannot create a directory for a Python interpreter"};
      interpreter_ =
          std::make_unique<Interpreter>(all_.site_, all_.folders_.descriptor(), std::move(*folder));
      interpreter_->key = key_;
      interpreter_->devices = devices_;
      if (Status made = make_call_path(interpreter_->folder.path(), directory_); !made.ok())
        return made;
    }
    if (Status marked = posix::write_all(launch.mark_to, launch.mark); !marked.ok()) return marked;
    Status started = launch.space ? interpreter_->show_files(launch) : borrow_work(launch);
    if (started.ok() && is_new) started = interpreter_->start(launch);
    if (!started.ok()) {
      return_work();
      return started;
    }
    if (!is_new && launch.lease.kill_at_ms != 0) renew(launch.lease);
    has_lease_ = launch.lease.kill_at_ms != 0;
    if (!send_task(interpreter_->socket.get(), tree_, launch, streams_)) end(0);
    return success();
  }

  void warn(int number, bool) override { signal(number); }
  void signal(int number) override {
    if (interpreter_) interpreter_->guard.signal(number);
  }
  void end(std::int64_t grace_ms) override {
    if (interpreter_) interpreter_->guard.end(grace_ms);
    ends_ = true;
  }
  void renew(const LeaseEnd& lease) override {
    if (interpreter_) interpreter_->guard.renew(lease);
  }
  void abandon() override {
    if (interpreter_) interpreter_->guard.abandon();
  }
  int descriptor() const override {
    return interpreter_ && !ends_ ? interpreter_->socket.get() : -1;
  }
  int wait_ms() const override { return interpreter_ && ends_ ? 2 : -1; }

  std::vector<RunnerEvent> take_events() override {
    std::vector<RunnerEvent> events;
    while (interpreter_ && !ends_) {
      char packet[32];
      const posix::ReceivedPacket received =
          posix::receive_packet(interpreter_->socket.get(), packet, posix::Blocking::no);
      if (received.kind == posix::ReceivedPacket::Kind::nothing_yet) return events;
      TextCursor said({packet, received.size});
      if (said.take("began ")) {
        events.emplace_back(Started{number_in<pid_t>(said.rest()).value_or(1)});
      } else if (said.take("ended ")) {
        if (has_lease_) renew({});
        const bool is_alive = take_limit_events(events);
        events.emplace_back(FirstProcessEnded{W_EXITCODE(said.rest() == "0" ? 0 : 1, 0)});
        events.emplace_back(AllGone{});
        if (return_work() && is_alive) all_.keep(std::move(interpreter_));
        return events;
      } else {
        ends_ = true;
      }
    }
    for (const RunnerEvent& event :
         interpreter_ ? interpreter_->guard.take_events() : std::vector<RunnerEvent>()) {
      if (std::holds_alternative<Started>(event)) continue;
      events.push_back(event);
      if (!std::holds_alternative<FirstProcessEnded>(event) &&
          !std::holds_alternative<LimitExceeded>(event) &&
          !std::holds_alternative<LeaseExpired>(event))
        return_work();
    }
    return events;
  }

 private:
  /// Returns false if the guard also reports that the interpreter has ended.
  bool take_limit_events(std::vector<RunnerEvent>& events) {
    bool is_alive = true;
    for (const RunnerEvent& event : interpreter_->guard.take_events()) {
      const bool is_limit = std::holds_alternative<LimitExceeded>(event);
      if (is_limit || std::holds_alternative<LeaseExpired>(event)) events.push_back(event);
      if (!is_limit && !std::holds_alternative<Started>(event)) is_alive = false;
    }
    return is_alive;
  }

  Status borrow_work(const Launch& launch) {
    const std::string& work = launch.work;
    lender_ = work.substr(0, work.rfind('/'));
    return lend_work(lender_, interpreter_->folder.path());
  }

  /// After a failure, the peer tries again when it collects the files.
  bool return_work() { return lender_.empty() || reclaim_work(std::exchange(lender_, {})).ok(); }

  Interpreters& all_;
  std::string key_;
  ContentId tree_;
  std::string directory_;
  std::vector<DeviceClaim> devices_;
  bool streams_;
  std::unique_ptr<Interpreter> interpreter_;
  std::string lender_;  ///< the attempt's directory, while the interpreter has its files
  bool ends_ = false;   ///< the interpreter
  bool has_lease_ = false;
};

Interpreters::Interpreters(AttemptSite& site, AttemptFolders& folders)
    : site_(site), folders_(folders) {}
Interpreters::~Interpreters() = default;

std::unique_ptr<Runner> Interpreters::runner_for(const AttemptOrder& order,
                                                 const wire::to_keeper::Start& start) {
  const JobSpec& spec = order.description.spec;
  // Checkpoints are taken from the attempt's own directory, which a warm interpreter would borrow.
  const bool stays = spec.calls && !order.description.checkpoint && !is_actor(spec) &&
                     !*order.description.requirement.same_path && spec.secrets.empty() &&
                     spec.staging == StagingMode::copy && can_swap();
  const std::string key = stays ? interpreter_key(order, start, site_) : "";
  // What they hold of memory is nowhere accounted for.
  if (order.allocation.memory_bytes > 0)
    std::erase_if(idle_, [&](const auto& each) { return each->key != key; });
  if (!stays) return nullptr;
  return std::make_unique<CallRunner>(*this, key, order);
}

/// NFS cannot.
bool Interpreters::can_swap() {
  if (can_swap_) return true;
  std::optional<AttemptFolder> one = folders_.take_spare();
  std::optional<AttemptFolder> other = folders_.take_spare();
  can_swap_ = one && other && swap_folders(one->work_path(), other->work_path());
  for (auto* spare : {&one, &other})
    if (*spare) folders_.put_spare(std::move(**spare));
  return can_swap_;
}

std::unique_ptr<Interpreters::Interpreter> Interpreters::take_idle(const std::string& key) {
  std::erase_if(idle_, [](const auto& each) {
    pollfd has_ended{each->socket.get(), POLLIN, 0};
    return ::poll(&has_ended, 1, 0) > 0 || (each->space && !each->space->is_usable());
  });
  const auto found = std::find_if(idle_.rbegin(), idle_.rend(),
                                  [&](const auto& each) { return each->key == key; });
  if (found == idle_.rend()) return nullptr;
  std::unique_ptr<Interpreter> taken = std::move(*found);
  idle_.erase(std::next(found).base());
  taken->end.cancel();
  return taken;
}

void Interpreters::keep(std::unique_ptr<Interpreter> interpreter) {
  interpreter->end = site_.loop.after(
      interpreter->has_devices ? warm_with_devices_for : warm_for, [this, old = interpreter.get()] {
        site_.stir();
        std::erase_if(idle_, [old](const auto& each) { return each.get() == old; });
      });
  if (std::ssize(idle_) > std::max(site_.offer.host.cpus, 1)) idle_.erase(idle_.begin());
  idle_.push_back(std::move(interpreter));
  free_withdrawn_devices();
}

void Interpreters::free_withdrawn_devices() {
  const auto must_be_closed = [&](const DeviceClaim& claim) {
    const Accelerator* card = find_device(site_.offer.accelerators, claim.device);
    return site_.offer.closed == draining_word || (card != nullptr && is_withdrawn(*card));
  };
  std::erase_if(
      idle_, [&](const auto& each) { return std::ranges::any_of(each->devices, must_be_closed); });
}

void Interpreters::free_devices() {
  std::erase_if(idle_, [](const auto& each) { return each->has_devices; });
}

void Interpreters::end_idle() { idle_.clear(); }

}  // namespace gpl::attempt
