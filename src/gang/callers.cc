// What launchers run, and what then calls on its node: gpl rsh, and gpl-rank.
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>

#include "gang/launchers.h"
#include "gang/links.h"
#include "gpl/core/text.h"
#include "gpl/gang/child.h"
#include "gpl/gang/remote_input.h"
#include "gpl/gang/roles.h"
#include "gpl/net/dialer.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/signals.h"
#include "gpl/wire/codec.h"

namespace gpl::gang {
namespace {

/// A connection to this machine's node, whose end stops the loop.
class NodeCall {
 public:
  Status open(const std::function<void(const wire::GangWord&)>& heard,
              std::function<void(int)> caught) {
    const char* path = std::getenv(node_socket_variable);
    if (path == nullptr)
      return Error{Code::not_found,
                   "this command works only inside a job started with 'gpl run --nodes'"};
    auto loop = posix::Loop::create();
    if (!loop.ok()) return loop.error();
    loop_ = std::move(loop).value();
    std::optional<Result<posix::Fd>> socket;
    const net::Dialer dialer = net::Dialer::unix_socket(
        *loop_, path, seconds(60), [&](Result<posix::Fd> made) { socket = std::move(made); });
    while (!socket) loop_->run_one(seconds(1));
    if (!socket->ok()) return socket->error();
    Result<net::Connection> made = net::Connection::adopt(
        *loop_, std::move(*socket).value(), word_limits,
        told_words([heard](const wire::GangMessage& message) { heard(message.word); },
                   [this] { loop_->stop(); }));
    if (!made.ok()) return made.error();
    connection_ = std::move(made).value();
    Result<posix::Signals> signals = posix::Signals::create(
        *loop_, {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2}, std::move(caught));
    if (!signals.ok()) return signals.error();
    signals_ = std::move(signals).value();
    return success();
  }
  void say(wire::GangWord word) {
    connection_->send(wire::encode(wire::GangMessage{std::move(word)}));
  }
  posix::Loop& loop() { return *loop_; }

 private:
  std::unique_ptr<posix::Loop> loop_;
  std::optional<net::Connection> connection_;
  std::optional<posix::Signals> signals_;
};

}  // namespace

bool is_inside_gang() { return std::getenv(node_socket_variable) != nullptr; }

Result<int> be_rsh(const std::string& host, const std::string& command) {
  using namespace wire::in_gang;
  // A task's command holds the script's variables, which ps would show to every user.
  if (command.starts_with(remote_task_prefix)) posix::set_process_title("gpl rsh");
  NodeCall call;
  Result<int> status = Error{Code::io, "lost the connection to " + host};
  const bool sends_input = command.starts_with(remote_reader_prefix);
  TaskInputSender input([&](wire::GangWord word) { call.say(std::move(word)); });
  const auto heard = [&](const wire::GangWord& word) {
    if (const auto* took = std::get_if<Took>(&word); took && sends_input)
      return input.grant(call.loop(), took->bytes);
    if (const auto* wrote = std::get_if<Wrote>(&word)) {
      const Status written =
          posix::write_all(wrote->to_stderr ? STDERR_FILENO : STDOUT_FILENO, wrote->bytes);
      if (written.ok()) return call.say(Took{wrote->bytes.size()});
      status = written.error();
    } else if (const auto* over = std::get_if<Over>(&word)) {
      status = over->wait_status;
    }
    call.loop().stop();
  };
  if (Status opened =
          call.open(heard, [&](int number) { call.say(Signal{posix::to_cluster_signal(number)}); });
      !opened.ok())
    return opened.error();
  call.say(Run{host, command, posix::command_here({}).working_folder});
  call.loop().run();
  if (!input.status().ok()) return input.status().error();
  return status;
}

Result<int> be_rank(std::vector<std::string> words) {
  using namespace wire::in_gang;
  posix::Command command = posix::command_here(std::move(words));
  // Open MPI looks into the current folder too.
  if (posix::find_program(command).failure.errno_value == ENOENT &&
      ::access(command.argv[0].c_str(), X_OK) == 0)
    command.argv[0].insert(0, "./");
  const auto value_of = [&](std::string_view name) {
    return posix::value_in(command.environment, name).value_or("");
  };
  const auto rank = number_in<std::uint32_t>(value_of(value_of(rank_name_variable)));
  if (!rank)
    return Error{Code::invalid, "the launcher did not set a rank in " +
                                    in_quotes(value_of(rank_name_variable)) + " (rank_variable)"};
  // JAX recognizes Open MPI by this variable, which version 5 no longer sets.
  if (const std::string endpoint(value_of("JAX_COORDINATOR_ADDRESS"));
      !endpoint.empty() && !value_of("OMPI_COMM_WORLD_RANK").empty() &&
      value_of("OMPI_MCA_orte_hnp_uri").empty())
    command.environment.push_back("OMPI_MCA_orte_hnp_uri=0.0;tcp://" + endpoint);
  NodeCall call;
  std::optional<Child> child;
  int status = SIGKILL;  // which it gets when this process goes first
  bool is_stopped = false;
  const auto caught = [&](int number) {
    is_stopped = is_stopped || number == SIGTERM;
    if (number != SIGCHLD) return child->obey(Signal{posix::to_cluster_signal(number)});
    int ended = 0;
    for (pid_t pid = 0; (pid = ::waitpid(-1, &ended, WNOHANG)) > 0;) child->reaped(pid, ended);
  };
  if (Status opened = call.open([&](const auto& word) { child->obey(word); }, caught); !opened.ok())
    return opened.error();
  posix::set_process_title("gpl-rank");
  call.say(Began{*rank});
  child.emplace(call.loop(), command, [&](wire::GangWord word) {
    if (auto* over = std::get_if<Over>(&word)) {
      status = over->wait_status;
      over->was_stopped = is_stopped;
    }
    call.say(std::move(word));
  });
  call.loop().run();
  return status;
}

}  // namespace gpl::gang
