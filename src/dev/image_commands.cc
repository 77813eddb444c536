#include "dev/image_commands.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/un.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>

#include "gpl/attempt/guard_runner.h"
#include "gpl/attempt/terminal.h"
#include "gpl/core/text.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/socket.h"
#include "gpl/posix/spawn.h"

// A caller's first packet has its three streams, and fields that are separated by NUL: the signal
// for the loss of the caller, the variables, an empty field, and the arguments. Each later packet
// is a signal number. The only response is the exit code.
namespace gpl::dev {
namespace {

using PacketKind = posix::ReceivedPacket::Kind;

/// Uses a relative path, because the directory's may be too long for a socket address.
Result<posix::Fd> open_command_socket(const std::string& directory, bool listens) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::ranges::copy("commands", address.sun_path);
  const auto* name = reinterpret_cast<const sockaddr*>(&address);
  const posix::Fd here(::open(".", O_RDONLY | O_CLOEXEC));
  posix::Fd socket = posix::make_packet_socket();
  if (!socket.valid() || ::chdir(directory.c_str()) != 0 ||
      (listens ? ::bind(socket.get(), name, sizeof address) != 0 ||
                     ::listen(socket.get(), SOMAXCONN) != 0 || ::fchdir(here.get()) != 0
               : ::connect(socket.get(), name, sizeof address) != 0))
    return posix::io_error(listens ? "cannot create a socket in " + directory
                                   : "the session's container is not running yet");
  if (listens) ::fcntl(socket.get(), F_SETFL, O_NONBLOCK);
  return socket;
}

void send_byte(int socket, int value) {
  (void)posix::send_packet(socket, std::string(1, static_cast<char>(value)), posix::Blocking::no);
}

struct CommandCaller {
  posix::Fd socket;
  pid_t pid = 0;
  int loss_signal = 0;
};

void finish_command(CommandCaller& caller, int exit_code) {
  send_byte(caller.socket.get(), exit_code);
  caller.socket.reset();
}

void start_command(CommandCaller& caller, std::string_view request, const std::vector<int>& streams,
                   posix::Command command) {
  const std::vector<std::string_view> fields = split(request, '\0');
  const auto gap = std::find(fields.begin() + 1, fields.end(), "");
  if (streams.size() != 3 || fields.end() - gap < 2) return caller.socket.reset();
  caller.loss_signal = number_in<int>(fields.front()).value_or(0);
  command.argv.assign(gap + 1, fields.end());
  for (const std::string_view entry : std::span(fields.begin() + 1, gap)) {
    std::erase_if(command.environment, [&](const std::string& old) {
      return old.starts_with(entry.substr(0, entry.find('=') + 1));
    });
    command.environment.emplace_back(entry);
  }
  posix::Program program = posix::find_program(command);
  if (program.failure.errno_value == 0)
    caller.pid = posix::spawn(program.path, command, {streams[0], streams[1], streams[2]},
                              program.failure, posix::signals_not_by_default());
  if (caller.pid > 0) return;
  (void)posix::write_all(
      streams[2],
      "gpl: " + attempt::failure_of(command.argv.front(), program.failure).message + "\n");
  finish_command(caller, program.failure.exit_status);
}

void read_from_caller(CommandCaller& caller, const posix::Command& base) {
  std::string bytes(posix::max_packet_bytes, '\0');
  std::vector<int> streams;
  const auto packet =
      posix::receive_packet(caller.socket.get(), bytes, posix::Blocking::no, &streams);
  if (packet.kind == PacketKind::nothing_yet) return;
  const bool is_lost = packet.kind != PacketKind::packet;
  if (caller.pid > 0)
    ::kill(-caller.pid, is_lost ? caller.loss_signal : static_cast<unsigned char>(bytes.front()));
  else if (!is_lost)
    start_command(caller, {bytes.data(), packet.size}, streams, base);
  if (is_lost) caller.socket.reset();
  for (const int stream : streams) ::close(stream);
}

TerminalSize own_terminal_size() {
  winsize size{};
  ::ioctl(STDIN_FILENO, TIOCGWINSZ, &size);
  return {size.ws_row, size.ws_col};
}

/// `keys` is the input of the command's terminal, or -1.
Result<int> await_exit_code(int socket, int keys, posix::Signals& signals) {
  std::array<char, 4096> bytes{};
  for (std::string unsent;;) {
    pollfd events[] = {{socket, POLLIN, 0},
                       {signals.descriptor(), POLLIN, 0},
                       {keys >= 0 && unsent.empty() ? STDIN_FILENO : -1, POLLIN, 0},
                       {unsent.empty() ? -1 : keys, POLLOUT, 0}};
    (void)::poll(events, 4, -1);
    if (events[0].revents != 0) break;
    for (const int number : signals.take()) {
      if (number != SIGWINCH)
        send_byte(socket, number);
      else if (keys >= 0)
        unsent += attempt::encode_size(own_terminal_size());
    }
    if (events[2].revents != 0) {
      const ssize_t size = ::read(STDIN_FILENO, bytes.data(), bytes.size());
      if (size <= 0) return 128 + SIGHUP;
      unsent += attempt::encode_keys({bytes.data(), static_cast<std::size_t>(size)});
    }
    if (const ssize_t size = unsent.empty() ? 0 : ::write(keys, unsent.data(), unsent.size());
        size > 0)
      unsent.erase(0, static_cast<std::size_t>(size));
  }
  if (posix::receive_packet(socket, bytes, posix::Blocking::yes).kind != PacketKind::packet)
    return Error{Code::io, "the session's container has ended"};
  return int{static_cast<unsigned char>(bytes.front())};
}

}  // namespace

Result<posix::Fd> listen_for_commands(const std::string& directory) {
  return open_command_socket(directory, true);
}

void serve_commands(int listener, posix::Signals& signals) {
  ::signal(SIGPIPE, SIG_IGN);
  posix::adopt_orphans();
  const posix::Command base = posix::command_here({});
  std::vector<CommandCaller> callers;
  for (bool is_ending = false;;) {
    std::erase_if(callers, [](const CommandCaller& each) { return !each.socket.valid(); });
    std::vector<pollfd> events = {{listener, POLLIN, 0}, {signals.descriptor(), POLLIN, 0}};
    for (const CommandCaller& each : callers) events.push_back({each.socket.get(), POLLIN, 0});
    (void)::poll(events.data(), static_cast<unsigned>(events.size()), -1);
    if (std::ranges::count(signals.take(), SIGTERM) > 0) is_ending = true;
    if (posix::Fd socket = posix::accept_socket(listener, nullptr, nullptr); socket.valid())
      callers.push_back({std::move(socket)});
    for (CommandCaller& each : callers) read_from_caller(each, base);
    int status = 0;
    pid_t pid = 0;
    while ((pid = ::waitpid(-1, &status, WNOHANG)) > 0)
      if (const auto caller = std::ranges::find(callers, pid, &CommandCaller::pid);
          caller != callers.end())
        finish_command(*caller, WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
    if (is_ending && pid < 0) return;
  }
}

Result<int> run_in_image(const std::string& directory, ImageCommand command) {
  const Result<posix::Fd> socket = open_command_socket(directory, false);
  if (!socket.ok()) return socket.error();
  Result<posix::Signals> signals = posix::Signals::create(
      command.is_login ? std::vector{SIGWINCH}
                       : std::vector{SIGWINCH, SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2});
  if (!signals.ok()) return signals.error();
  // A container may have its own /dev/pts, so the command gets a second terminal there. The first
  // exists only for this process, and need not be restored.
  posix::Pipe keys;
  termios modes{};
  const bool has_terminal = ::tcgetattr(STDIN_FILENO, &modes) == 0;
  if (has_terminal) {
    Result<posix::Pipe> pipe = posix::make_pipe();
    if (!pipe.ok()) return pipe.error();
    keys = std::move(pipe).value();
    ::fcntl(keys.write.get(), F_SETFL, O_NONBLOCK);
    ::cfmakeraw(&modes);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &modes);
    attempt::give_terminal(own_terminal_size(), command.arguments);
  }
  const int hangup = has_terminal ? SIGHUP : 0;
  std::string request = std::to_string(command.is_login ? hangup : SIGKILL) + '\0';
  for (const std::string& entry : command.variables) request.append(entry).push_back('\0');
  for (const std::string& argument : command.arguments) request.append(1, '\0').append(argument);
  if (request.size() > posix::max_packet_bytes)
    return Error{Code::too_large, "the command exceeds 64 KiB. Put it into a script"};
  if (!posix::send_packet(
          socket.value().get(), request, posix::Blocking::yes,
          {has_terminal ? keys.read.get() : STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}))
    return posix::io_error("cannot reach the session's container");
  return await_exit_code(socket.value().get(), keys.write.get(), signals.value());
}

}  // namespace gpl::dev
