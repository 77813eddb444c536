#include "startup/service_manager.h"

#include <poll.h>
#include <unistd.h>

#include <cstdlib>
#include <optional>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/spawn.h"

namespace gpl::startup {

ManagerResponse ask_manager(const std::vector<std::string>& argv, Duration timeout) {
  constexpr int check_interval_ms = 20;
  constexpr std::size_t max_message_bytes = 2000;
  posix::Command command = posix::command_here(argv);
  command.working_folder = "/";  // the worker's own may be unmounted or deleted
  const std::string name = "'" + shell_words(argv) + "'";
  posix::ToolRun run(command);
  if (run.failure() != 0)
    return {false, "", "cannot run " + name + ": " + posix::errno_text(run.failure())};
  const Instant deadline = posix::awake_clock() + timeout;
  std::optional<int> status = run.status();
  for (; !status; status = run.status()) {
    if (posix::awake_clock() >= deadline)
      return {false, "", name + " did not finish within " + format_duration(timeout)};
    pollfd process{run.descriptor(), POLLIN, 0};
    ::poll(&process, 1, check_interval_ms);
  }
  const std::string reason = printable(trimmed(run.err()).substr(0, max_message_bytes));
  return {*status == 0, std::string(trimmed(run.out())),
          name + " failed" + (reason.empty() ? "" : ": " + reason)};
}

bool is_system_shutting_down() {
  constexpr Duration timeout = seconds(5);
  // systemd.exec(5): only a user's manager sets MANAGERPID. Other workers outlive that manager.
  if (std::getenv("MANAGERPID") != nullptr &&
      ask_manager({"systemctl", "--user", "is-system-running"}, timeout).out == "stopping")
    return true;
  const std::string state = ask_manager({"systemctl", "is-system-running"}, timeout).out;
  if (!state.empty() && state != "unknown") return state == "stopping";
  // Without root the query needs D-Bus, which a shutdown may have stopped already. By then
  // systemd-user-sessions(8) has forbidden logins.
  return ::access("/run/systemd/system", F_OK) == 0 && ::access("/run/nologin", F_OK) == 0;
}

}  // namespace gpl::startup
