#include "attempt/container_launch.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "attempt/container_signals.h"
#include "attempt/project_view.h"
#include "gpl/attempt/docker_lifeline.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/config/configuration.h"
#include "gpl/core/container.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/posix/random.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/container_gpus.h"
#include "gpl/probe/container_runtimes.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"

namespace gpl::attempt {
namespace {

/// "CONTAINER=PATH_OF_PODMAN", in the environment of the runtime alone.
constexpr std::string_view podman_container_variable = "_GPL_PODMAN_CONTAINER";
constexpr Duration container_removal_timeout = seconds(30);

void unset_variable(posix::Command& command, std::string_view name) {
  std::erase_if(command.environment, [&](const std::string& entry) {
    return entry.starts_with(std::string(name) + "=");
  });
}

bool matches_any_glob(std::string_view name, std::initializer_list<std::string_view> globs) {
  return std::ranges::any_of(globs,
                             [&](std::string_view glob) { return probe::matches(glob, name); });
}

/// The host's values of these make no sense in an image.
bool describes_host(std::string_view name) {
  return matches_any_glob(name, {"PATH", "SHELL", "LANG", "VIRTUAL_ENV", "CONDA_PREFIX",
                                 "LD_LIBRARY_PATH", "LD_PRELOAD"});
}

/// A job's values of these would break the runtime itself.
bool would_disturb_runtime(std::string_view name) {
  return matches_any_glob(
      name, {"PATH", "HOME", "XDG_*_HOME", "XDG_RUNTIME_DIR", "CONTAINER_HOST", "STORAGE_DRIVER",
             "DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "DOCKER_API_VERSION", "DOCKER_TLS*",
             "DOCKER_CERT_PATH", "LD_LIBRARY_PATH", "LD_PRELOAD"});
}

/// The worker's settings for the runtimes. An isolated job gets no credentials or directories.
bool configures_runtime(std::string_view name, bool is_isolated) {
  if (matches_any_glob(name, {"PATH", "*_proxy", "*_PROXY", "SSL_CERT_*"})) return true;
  return !is_isolated &&
         matches_any_glob(name, {"HOME", "APPTAINER_*", "SINGULARITY_*", "DOCKER_*", "CONTAINERS_*",
                                 "XDG_*", "REGISTRY_AUTH_FILE", "DBUS_SESSION_BUS_ADDRESS"});
}

/// The runtimes read --mount as CSV, but podman before 4.1 accepts no quotes.
std::string csv_field(const std::string& text) {
  if (text.find_first_of(",\"\n") == std::string::npos) return text;
  std::string quoted;
  for (const char c : text) quoted.append(c == '"' ? 2 : 1, c);
  return "\"" + quoted + "\"";
}

bool is_set_by_job(const AttemptOrder& order, const std::string& name) {
  return std::ranges::count(order.description.spec.env, name, &EnvironmentVariable::name) > 0;
}

/// The line of the docker client or of the init that says why the command has not started.
std::optional<std::string_view> find_docker_error(int exit_code, std::string_view errors) {
  if (exit_code < 125 || exit_code > 127) return std::nullopt;
  // The progress of a pull can come first.
  for (const std::string_view line : split(errors, '\n'))
    if (TextCursor text(line); text.take(container_init_prefix) || text.take("docker: "))
      return text.rest();
  return std::nullopt;
}

std::pair<std::string, std::string> split_variable(const std::string& entry) {
  const std::size_t equals = entry.find('=');
  return {entry.substr(0, equals), entry.substr(equals + 1)};
}

std::string bind_mount_option(const std::string& source, const std::string& destination) {
  return "--mount=type=bind," + csv_field("source=" + source) + "," +
         csv_field("destination=" + destination);
}

/// Includes the project's parents, in which a write would end with the container, unless they hide
/// the image's software or one of the `shared` directories.
std::string project_mount_option(const ProjectMount& project, std::set<std::string> shared) {
  shared.insert({"/usr", "/opt", "/etc", "/var/lib"});
  std::filesystem::path source = project.source;
  std::filesystem::path target = project.target;
  while (source.filename() == target.filename() && depth_of(target.native()) > 2) {
    const std::string parent = target.parent_path().string() + "/";
    const auto overlaps = [&](const std::string& path) {
      return parent.starts_with(path + "/") || path.starts_with(parent);
    };
    const bool is_former_copy =
        parent.find("/" + std::string(stable_name_prefix)) != std::string::npos;
    if (!is_former_copy && (target.filename().native().starts_with(stable_name_prefix) ||
                            std::ranges::any_of(shared, overlaps)))
      break;
    source = source.parent_path();
    target = target.parent_path();
  }
  return bind_mount_option(source, target);
}

}  // namespace

Result<ContainerLaunch> ContainerLaunch::prepare(const AttemptOrder& order, const AttemptSite& site,
                                                 const ResourceLimits& limits,
                                                 const posix::Command& command,
                                                 const ProjectMount& project) {
  const bool mounts_project = project.when == ProjectMount::When::in_container;
  posix::Command inner = command;
  if (mounts_project) move_command(inner, project.source, project.target);
  const PeerOffer& offer = site.offer;
  ContainerLaunch launch;
  launch.image_ = **order.description.requirement.image;
  if (is_gang(order.description)) launch.node_suffix_ = " on " + offer.name;
  const std::optional<ContainerRuntime> runtime =
      choose_runtime(order.description.requirement, offer.host);
  launch.arguments_ = {runtime ? probe::find_container_runtime(*runtime) : ""};
  if (launch.arguments_.front().empty())
    return Error{Code::not_found,
                 "cannot find the container runtime on " + offer.name +
                     ". If the worker's PATH has changed, stop the worker, let its "
                     "jobs end, and start it again"};
  launch.runtime_ = *runtime;

  launch.environment_["HOME"] =
      command.account ? command.account->home : probe::current_user().home;
  for (const std::string& entry : probe::own_environment())
    if (auto [name, value] = split_variable(entry);
        configures_runtime(name, command.account.has_value()))
      launch.environment_[name] = std::move(value);
  // In the private queue, the runtime has the caller's settings.
  if (const CallerState* caller = order.description.spec.caller->get();
      caller != nullptr && *order.description.requirement.shell)
    for (const auto& [name, value] : unpack_environment(caller->variables).value_or({}))
      if (configures_runtime(name, false)) launch.environment_[name] = value;
  // The home directory is visible, but the host's packages in it must not replace the image's.
  Variables inside = {{"PYTHONNOUSERSITE", "1"}};
  for (const std::string& entry : inner.environment) {
    const auto [name, value] = split_variable(entry);
    if (!describes_host(name) || is_set_by_job(order, name)) inside[name] = value;
  }
  const Result<std::vector<std::string>> gpu_options = launch.pass_gpus(order, offer, inside);
  if (!gpu_options.ok()) return gpu_options.error();
  for (const auto& [name, value] : inside)
    if (!would_disturb_runtime(name)) launch.environment_[name] = value;
  std::erase_if(inside, [&](const auto& each) {
    return each.first.starts_with("APPTAINER") ||
           (*runtime == ContainerRuntime::singularity && each.first.starts_with("SINGULARITY"));
  });

  std::set<std::string> directories = {std::string(
      ancestor_of(command.working_folder, depth_of(layout_of(order.description.spec).directory)))};
  for (const WorkerData& data : worker_data_of(order.description.spec))
    directories.insert(data.path);
  const auto add_if_present = [&](const std::string& path) {
    if (path.size() > 1 && path.starts_with('/') && site.can_access({path, F_OK}))
      directories.insert(path);
  };
  // The guard of an isolated job creates its TMPDIR later.
  if (command.account && !is_set_by_job(order, "TMPDIR"))
    directories.insert(inside["TMPDIR"]);
  else
    add_if_present(inside["TMPDIR"]);
  if (*order.description.spec.is_session) {
    const std::string& session = launch.session_directory_ = inside["GPL_SESSION"];
    directories.insert(session.substr(0, session.rfind('/')));
  }
  launch.lifeline_directory_ =
      directories.contains(inside["TMPDIR"]) ? inside["TMPDIR"] : command.working_folder;
  if (is_apptainer_like(*runtime)) {
    launch.configure_apptainer(inner.working_folder, inside);
  } else {
    *runtime == ContainerRuntime::podman ? launch.configure_podman()
                                         : launch.configure_docker(limits);
    launch.add_arguments({"--rm", "--interactive", "--network=host", "--uts=host",
                          "--log-driver=none", "--security-opt=label=disable", "--workdir",
                          inner.working_folder});
    // A name alone takes the value from the environment, which keeps secrets off the command line.
    for (const auto& [name, value] : inside)
      launch.add_arguments({"--env=" + name + (would_disturb_runtime(name) ? "=" + value : "")});
    add_if_present(inside["HOME"]);
    add_if_present("/dev/shm");  // the runtime's own 64 MB are too small for data loaders
  }
  for (const std::string& option : gpu_options.value()) launch.add_arguments({option});
  for (const std::string& directory : directories)
    launch.add_arguments({bind_mount_option(directory, directory)});
  directories.insert(launch.environment_["HOME"]);
  if (mounts_project) launch.add_arguments({project_mount_option(project, directories)});
  if (*runtime == ContainerRuntime::docker || command.argv.front() == program_in_image)
    launch.add_arguments(
        {bind_mount_option(posix::installed_program(), program_in_image) + ",readonly"});
  return launch;
}

/// Returns the runtime's options, and makes the variables match the cards that they pass.
Result<std::vector<std::string>> ContainerLaunch::pass_gpus(const AttemptOrder& order,
                                                            const PeerOffer& offer,
                                                            Variables& inside) const {
  std::vector<DeviceChoice> chosen;
  for (const DeviceClaim& claim : order.allocation.devices) chosen.push_back(claim.device);
  // CUDA images set this to "all", which NVIDIA's runtime obeys if it is Docker's default.
  if (runtime_ == ContainerRuntime::docker &&
      (chosen.empty() || chosen.front().kind != AcceleratorKind::cuda))
    inside.try_emplace("NVIDIA_VISIBLE_DEVICES", "void");
  if (chosen.empty()) return std::vector<std::string>();
  probe::ContainerGpus gpus = probe::container_gpus(runtime_, chosen, offer.accelerators);
  if (!gpus.others) return std::move(gpus.options);
  const Result<DeviceEnvironment> variables =
      device_environment(chosen, offer.accelerators, *gpus.others);
  if (!variables.ok()) return variables.error();
  for (const auto& [name, value] : variables.value().set)
    if (!is_set_by_job(order, name)) inside[name] = value;
  return std::move(gpus.options);
}

void ContainerLaunch::configure_apptainer(const std::string& directory, const Variables& inside) {
  // Without --no-eval, a shell would expand the values of variables.
  add_arguments({"--silent", "--nocolor", "exec", "--cleanenv", "--no-eval", "--pwd", directory});
  // Only variables with this prefix override the image's own.
  const std::string prefix =
      runtime_ == ContainerRuntime::apptainer ? "APPTAINERENV_" : "SINGULARITYENV_";
  for (const auto& [name, value] : inside) environment_[prefix + name] = value;
}

void ContainerLaunch::configure_podman() {
  // User 0 is the worker's account, which must own the output files. systemd would move a rootless
  // container out of the cgroup of the job or of its allocation.
  add_arguments({"--log-level=error", "--cgroup-manager=cgroupfs", "run", "--quiet",
                 "--entrypoint=", "--user=0", "--group-add=keep-groups", "--pid=host",
                 "--cgroups=no-conmon", "--detach-keys="});
  // The default is 2048 threads. With cgroup v1, rootless podman has none, and warns of the option.
  if (::geteuid() == 0 || ::access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0)
    add_arguments({"--pids-limit=0"});
}

void ContainerLaunch::configure_docker(const ResourceLimits& limits) {
  // The job gets no more rights than its user has. Docker cannot turn its detach keys off.
  add_arguments({"run", "--init=false", "--no-healthcheck", "--userns=host", "--cap-drop=ALL",
                 "--security-opt=no-new-privileges", "--detach-keys=ctrl-^,ctrl-^,ctrl-^",
                 "--user=" + std::to_string(::geteuid()) + ":" + std::to_string(::getegid())});
  std::vector<gid_t> groups(static_cast<std::size_t>(std::max(::getgroups(0, nullptr), 0)));
  if (::getgroups(static_cast<int>(groups.size()), groups.data()) < 0) groups.clear();
  for (const gid_t group : groups) add_arguments({"--group-add=" + std::to_string(group)});
  if (!limits.is_enforced) return;
  constexpr std::uint64_t min_memory_bytes = std::uint64_t{6} << 20;  // Docker refuses less
  if (limits.memory_bytes > 0)
    add_arguments({"--memory=" + std::to_string(std::max(limits.memory_bytes, min_memory_bytes))});
  if (limits.processes > 0) add_arguments({"--pids-limit=" + std::to_string(limits.processes)});
}

void ContainerLaunch::share_directory(const std::string& path) {
  add_arguments({bind_mount_option(path, path)});
}

void ContainerLaunch::wrap(posix::Command& command, bool has_terminal) const {
  command.environment.clear();
  for (const auto& [name, value] : environment_)
    command.environment.push_back(joined({name, value}, "="));
  unset_variable(command, podman_container_variable);
  std::vector<std::string> prefix = arguments_;
  if (runtime_ == ContainerRuntime::podman) {
    const std::string name = "gpl-" + hex(posix::some_number());
    prefix.push_back("--name=" + name);
    command.environment.push_back(
        joined({std::string(podman_container_variable), name, arguments_.front()}, "="));
  }
  if (has_terminal && !is_apptainer_like(runtime_))
    prefix.insert(prefix.end(), {"--tty", "--env=TERM"});
  prefix.push_back(image_argument(image_, runtime_));
  if (runtime_ == ContainerRuntime::docker)
    prefix.insert(prefix.begin(), {posix::own_program(), "__docker", lifeline_directory_,
                                   std::to_string(prefix.size())});
  if (!session_directory_.empty())
    prefix.insert(prefix.begin(), {posix::own_program(), "__dev", "image-host"});
  command.argv.insert(command.argv.begin(), prefix.begin(), prefix.end());
}

void ContainerLaunch::wrap_exec(posix::Command& command, bool has_terminal) const {
  if (session_directory_.empty()) return wrap(command, has_terminal);
  unset_variable(command, podman_container_variable);
  command.argv.insert(command.argv.begin(),
                      {posix::own_program(), "__dev", "enter", session_directory_});
}

std::optional<FailedToStart> ContainerLaunch::find_start_failure(int exit_code,
                                                                 std::string_view errors) const {
  const auto mentions = [&](std::string_view text) { return errors.find(text) != errors.npos; };
  TextCursor message(errors);
  int code = 125;
  if (runtime_ == ContainerRuntime::docker) {
    const std::optional<std::string_view> line = find_docker_error(exit_code, errors);
    if (!line) return std::nullopt;
    message = TextCursor(*line);
    code = exit_code;
  } else if (runtime_ == ContainerRuntime::podman) {
    // Warnings about cgroups can come first.
    if (mentions("OCI ")) message = TextCursor(split(trimmed(errors), '\n').back());
    const bool is_from_podman =
        exit_code == 125 || ((exit_code == 126 || exit_code == 127) && mentions("OCI "));
    if (!is_from_podman || !message.take("Error: ")) return std::nullopt;
    code = exit_code;
  } else if (exit_code == 255 && message.take("FATAL:   ")) {
    const std::string_view cause = trimmed(message.rest());
    if (mentions("executable file not found") || cause.starts_with("stat ")) code = 127;
    if (cause == "permission denied" || cause == "is a directory") code = 126;
  } else {
    message.take("\x1b[91m");
    if (exit_code != 1 || !message.take("ERROR  : ")) return std::nullopt;  // apptainer's starter
  }
  return FailedToStart{0, code,
                       std::string(enumerator_name(runtime_)) + " cannot start the command in " +
                           image_.reference + node_suffix_ + ": " +
                           std::string(split(message.rest(), '\n').front())};
}

bool can_leave_container(const posix::Command& wrapped) {
  return posix::value_in(wrapped.environment, podman_container_variable).has_value();
}

void remove_container(posix::Command wrapped) {
  const auto [name, podman] = split_variable(
      std::string(posix::value_in(wrapped.environment, podman_container_variable).value_or("")));
  // The job's directories, mounts and cgroup may be gone.
  unset_variable(wrapped, "TMPDIR");
  posix::ToolRun removal(
      {.argv = {podman, "--cgroup-manager=cgroupfs", "rm", "--force", "--volumes", name},
       .environment = std::move(wrapped.environment),
       .working_folder = "/",
       .account = wrapped.account});
  const Instant deadline = posix::awake_clock() + container_removal_timeout;
  while (removal.failure() == 0 && !removal.status() && posix::awake_clock() < deadline)
    ::poll(nullptr, 0, container_poll_ms);
}

}  // namespace gpl::attempt
