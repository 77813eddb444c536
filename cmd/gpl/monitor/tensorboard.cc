#include "monitor/tensorboard.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/tcp_sockets.h"
#include "gpl/posix/this_process.h"

namespace gpl::cmd {

Status TensorBoard::start(const cli::ParsedOptions& options, std::uint16_t port) {
  port_ = port;
  auto made = attempt::TempFolder::make_at(attempt::TempFolder::plan());
  if (!made.ok()) return made.error();
  const std::string& root = directory_.emplace(std::move(made).value()).path();
  const std::string logs = root + "/logs";
  posix::Command command = posix::command_here(
      {"tensorboard", "--logdir", logs, "--host", "127.0.0.1", "--port", std::to_string(port)});
  // TensorBoard leaves files in its temporary directory.
  std::erase_if(command.environment, [](const auto& each) { return each.starts_with("TMPDIR="); });
  command.environment.push_back("TMPDIR=" + root);
  if (const int failure = server_.emplace(command).failure(); failure != 0)
    return Error{Code::not_found, "cannot run tensorboard: " + posix::errno_text(failure) +
                                      ". Activate an environment that has it, or run 'pip install "
                                      "tensorboard'"};
  for (const std::string& job : options.rest) {
    std::string label = job.starts_with('.') ? "_" + job : job;
    std::ranges::replace(label, '/', '-');
    const std::string target = options.rest.size() == 1 ? logs : joined({logs, label}, "/");
    std::vector<std::string> get = {
        posix::own_program(), "get", "--follow", "--per-task", "--quiet", "--into", target};
    for (const std::string flag : {"local", "everyone"})
      if (options.has(flag)) get.push_back("--" + flag);
    for (const std::string& peers : options.all("peers")) get.push_back("--peers=" + peers);
    get.insert(get.end(), {job, "**/*tfevents*"});
    auto started = posix::ForegroundProcess::start(
        std::move(get), {.in = STDIN_FILENO, .out = STDERR_FILENO, .err = STDERR_FILENO});
    if (!started.ok()) return started.error();
    downloads_.push_back(std::move(started).value());
  }
  return success();
}

bool TensorBoard::is_listening() const {
  return std::ranges::count(posix::tcp_listeners(), port_, &posix::TcpListener::port) > 0;
}

Status TensorBoard::check() {
  if (server_->status())
    return Error{Code::io, "tensorboard has exited:\n" + std::string(trimmed(server_->err()))};
  if (!std::ranges::all_of(downloads_,
                           [](auto& get) { return get->wait_for({}).value_or(0) != 0; }))
    return success();
  // A download also fails if only some tasks lack their files.
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(directory_->path() + "/logs", error), end;
       at != end; at.increment(error))
    if (at->is_regular_file(error)) return success();
  return Error{Code::not_found, "there are no event files to show"};
}

}  // namespace gpl::cmd
