#include "attempt/container_launch.h"

#include <unistd.h>

#include <algorithm>
#include <set>

#include "gpl/config/configuration.h"
#include "gpl/core/container.h"
#include "gpl/core/text.h"
#include "gpl/probe/container_runtimes.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"

namespace gpl::attempt {
namespace {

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
  return matches_any_glob(name, {"PATH", "HOME", "XDG_*_HOME", "XDG_RUNTIME_DIR", "CONTAINER_HOST",
                                 "STORAGE_DRIVER", "LD_LIBRARY_PATH", "LD_PRELOAD"});
}

/// The worker's settings for the runtimes. An isolated job gets no credentials or directories.
bool configures_runtime(std::string_view name, bool is_isolated) {
  if (matches_any_glob(name, {"PATH", "*_proxy", "*_PROXY", "SSL_CERT_*"})) return true;
  return !is_isolated && matches_any_glob(name, {"HOME", "APPTAINER_*", "CONTAINERS_*", "XDG_*",
                                                 "REGISTRY_AUTH_FILE", "DBUS_SESSION_BUS_ADDRESS"});
}

/// Both runtimes read this option as CSV, but podman before 4.1 accepts no quotes.
std::string bind_mount_option(const std::string& path) {
  if (path.find_first_of(",\"\n") == std::string::npos)
    return "--mount=type=bind,source=" + path + ",destination=" + path;
  std::string quoted;
  for (const char c : path) quoted.append(c == '"' ? 2 : 1, c);
  return "--mount=type=bind,\"source=" + quoted + "\",\"destination=" + quoted + "\"";
}

std::pair<std::string, std::string> split_variable(const std::string& entry) {
  const std::size_t equals = entry.find('=');
  return {entry.substr(0, equals), entry.substr(equals + 1)};
}

}  // namespace

Result<ContainerLaunch> ContainerLaunch::prepare(const AttemptOrder& order, const HostFacts& host,
                                                 const posix::Command& command) {
  ContainerLaunch launch;
  launch.image_ = **order.description.requirement.image;
  const std::optional<ContainerRuntime> runtime = choose_runtime(launch.image_, host);
  launch.arguments_ = {runtime ? probe::find_container_runtime(*runtime) : ""};
  if (launch.arguments_.front().empty())
    return Error{Code::not_found,
                 "cannot find the container runtime on " + host.name +
                     ". If the worker's PATH has changed, stop the worker, let its "
                     "jobs end, and start it again"};
  launch.runtime_ = *runtime;

  launch.environment_["HOME"] =
      command.account ? command.account->home : probe::current_user().home;
  for (const std::string& entry : probe::own_environment())
    if (auto [name, value] = split_variable(entry);
        configures_runtime(name, command.account.has_value()))
      launch.environment_[name] = std::move(value);
  // The home directory is visible, but the host's packages in it must not replace the image's.
  Variables inside = {{"PYTHONNOUSERSITE", "1"}};
  for (const std::string& entry : command.environment) {
    const auto [name, value] = split_variable(entry);
    if (describes_host(name) &&
        std::ranges::count(order.description.spec.env, name, &EnvironmentVariable::name) == 0)
      continue;
    inside[name] = value;
  }
  for (const auto& [name, value] : inside)
    if (!would_disturb_runtime(name)) launch.environment_[name] = value;
  std::erase_if(inside, [](const auto& each) { return each.first.starts_with("APPTAINER"); });

  std::optional<AcceleratorKind> gpus;
  if (!order.allocation.devices.empty()) gpus = order.allocation.devices.front().device.kind;
  std::set<std::string> directories = {command.working_folder};
  const auto add_if_present = [&](const std::string& path) {
    if (path.size() > 1 && path.starts_with('/') && ::access(path.c_str(), F_OK) == 0)
      directories.insert(path);
  };
  add_if_present(inside["TMPDIR"]);
  if (*runtime == ContainerRuntime::apptainer) {
    launch.configure_apptainer(command.working_folder, inside, gpus);
  } else {
    launch.configure_podman(command.working_folder, inside, gpus);
    add_if_present(inside["HOME"]);
    add_if_present("/dev/shm");  // podman's own 64 MB are too small for data loaders
  }
  for (const std::string& directory : directories)
    launch.add_arguments({bind_mount_option(directory)});
  return launch;
}

void ContainerLaunch::configure_apptainer(const std::string& directory, const Variables& inside,
                                          std::optional<AcceleratorKind> gpus) {
  // Without --no-eval, a shell would expand the values of variables.
  add_arguments({"--silent", "--nocolor", "exec", "--cleanenv", "--no-eval", "--pwd", directory});
  if (gpus == AcceleratorKind::cuda) add_arguments({"--nv"});
  if (gpus == AcceleratorKind::rocm) add_arguments({"--rocm"});
  // Only variables with this prefix override the image's own.
  for (const auto& [name, value] : inside) environment_["APPTAINERENV_" + name] = value;
}

void ContainerLaunch::configure_podman(const std::string& directory, const Variables& inside,
                                       std::optional<AcceleratorKind> gpus) {
  // User 0 is the worker's account, which must own the output files. systemd would move a rootless
  // container out of the cgroup of the job or of its allocation.
  add_arguments({"--log-level=error", "--cgroup-manager=cgroupfs", "run", "--rm", "--quiet",
                 "--interactive", "--entrypoint=", "--user=0", "--group-add=keep-groups",
                 "--network=host", "--pid=host",

                 "--uts=host", "--cgroups=no-conmon",

                 "--log-driver=none", "--detach-keys=", "--security-opt=label=disable", "--workdir",
                 directory});
  // As without a container, variables select the job's cards.
  if (gpus == AcceleratorKind::cuda) add_arguments({"--device=nvidia.com/gpu=all"});
  if (gpus == AcceleratorKind::rocm) add_arguments({"--device=/dev/kfd"});
  if (gpus == AcceleratorKind::rocm || gpus == AcceleratorKind::xpu)
    add_arguments({"--device=/dev/dri"});
  // A name alone takes the value from the environment, which keeps secrets off the command line.
  for (const auto& [name, value] : inside)
    add_arguments({"--env=" + name + (would_disturb_runtime(name) ? "=" + value : "")});
}

void ContainerLaunch::wrap(posix::Command& command, bool has_terminal) const {
  std::vector<std::string> prefix = arguments_;
  if (has_terminal && runtime_ == ContainerRuntime::podman)
    prefix.insert(prefix.end(), {"--tty", "--env=TERM"});
  prefix.push_back(image_argument(image_, runtime_));
  command.argv.insert(command.argv.begin(), prefix.begin(), prefix.end());
  command.environment.clear();
  for (const auto& [name, value] : environment_)
    command.environment.push_back(joined({name, value}, "="));
}

std::optional<FailedToStart> ContainerLaunch::find_start_failure(int exit_code,
                                                                 std::string_view errors) const {
  const auto mentions = [&](std::string_view text) { return errors.find(text) != errors.npos; };
  TextCursor message(errors);
  int code = 125;
  if (runtime_ == ContainerRuntime::podman) {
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
                           image_.reference + ": " +
                           std::string(split(message.rest(), '\n').front())};
}

}  // namespace gpl::attempt
