#include "attempt/isolation/errands.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <span>
#include <utility>

#include "attempt/guard.h"
#include "gpl/attempt/isolation.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/config/job_accounts.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/job_cgroup.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/tcp_sockets.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"

namespace gpl::attempt {
namespace {

using ErrandWords = std::vector<std::string>;

constexpr std::size_t max_errand_bytes = std::size_t{16} << 20U;
/// For errands that only read /proc or the temporary directory, which the keeper waits for.
constexpr Duration quick_errand_timeout = seconds(2);
constexpr Duration slow_errand_timeout = seconds(60);

/// Each word follows its length and a colon.
std::string pack_errand(const ErrandWords& words) {
  std::string bytes;
  for (const std::string& word : words)
    bytes.append(std::to_string(word.size())).append(":").append(word);
  return bytes;
}

ErrandWords unpack_errand(std::string_view bytes) {
  ErrandWords words;
  while (!bytes.empty()) {
    const std::size_t colon = bytes.find(':');
    const auto size = number_in<std::size_t>(bytes.substr(0, colon));
    if (colon == std::string_view::npos || !size || *size > bytes.size() - colon - 1) return {};
    words.emplace_back(bytes.substr(colon + 1, *size));
    bytes.remove_prefix(colon + 1 + *size);
  }
  return words;
}

/// The request is a file, so that sending it never waits. The response comes through a pipe.
posix::Fd start_errand(JobNamespace& space, ErrandWords words) {
  words.insert(words.begin(), pack_errand(probe::own_environment()));
  int ends[2];
  if (!posix::make_packet_pair(ends)) return {};
  posix::Fd own(ends[0]);
  const posix::Fd other(ends[1]);
  const posix::Fd request = posix::make_memory_file();
  Result<posix::Pipe> response = posix::make_pipe();
  if (!response.ok() || !posix::write_all(request.get(), pack_errand(words)).ok() ||
      !posix::send_packet(own.get(), "e", posix::Blocking::no,
                          {request.get(), response.value().write.get()}) ||
      !space.start({helper::Role::errand}, other.get()).ok())
    return {};
  return std::move(response.value().read);
}

ErrandWords ask_errand(JobNamespace& space, ErrandWords words, Duration timeout) {
  const posix::Fd response = start_errand(space, std::move(words));
  const Instant deadline = posix::awake_clock() + timeout;
  std::string bytes;
  while (response.valid() && bytes.size() <= max_errand_bytes && posix::awake_clock() < deadline) {
    constexpr int poll_ms = 100;
    pollfd readable{response.get(), POLLIN, 0};
    if (::poll(&readable, 1, poll_ms) <= 0) continue;
    std::array<char, 16384> buffer;
    const ssize_t size = ::read(response.get(), buffer.data(), buffer.size());
    if (size <= 0) return unpack_errand(bytes);
    bytes.append(buffer.data(), static_cast<std::size_t>(size));
  }
  return {};
}

template <class Number>
Number errand_number(const std::string& word) {
  return number_in<Number>(word).value_or(0);
}

PythonReading read_own_environment(const std::string& path, PythonReading last) {
  const std::int64_t stamp = last.found ? probe::stamp_of({*last.found}) : -1;
  if (last.found && stamp == last.stamp) return last;
  // The stamp is from before the reading, so that what is installed meanwhile is noticed. The first
  // reading has none: it tells where to look.
  auto python = probe::read_python(path, probe::own_environment_search());
  return {python ? std::optional(std::move(python->environment)) : std::nullopt, stamp};
}

ErrandWords pack_reading(const PythonReading& reading) {
  return {std::to_string(reading.stamp), reading.found ? wire::encode(*reading.found) : ""};
}

PythonReading unpack_reading(std::span<const std::string> words) {
  if (words.size() != 2) return {};
  Result<PythonEnvironment> found = wire::decode<PythonEnvironment>(words[1]);
  return {found.ok() ? std::optional(std::move(found).value()) : std::nullopt,
          number_in<std::int64_t>(words[0]).value_or(-1)};
}

ErrandWords answer_activation(std::span<const std::string> words) {
  JobAccount account{::geteuid(), ::getegid(), {}, words[2], words[3]};
  const probe::Activation activation =
      probe::activate_conda(words[0], words[1], {words.begin() + 4, words.end()}, account);
  ErrandWords response = {activation.warning};
  for (const auto& [name, value] : activation.variables)
    response.insert(response.end(), {name, value});
  return response;
}

ErrandWords answer_errand(const std::string& name, std::span<const std::string> words) {
  ErrandWords response;
  if (name == "sockets") {
    std::vector<pid_t> processes;
    for (const std::string& word : words) processes.push_back(errand_number<pid_t>(word));
    for (const auto& [inode, path] : posix::sockets_of(processes))
      response.insert(response.end(), {std::to_string(inode), path});
  } else if (name == "holders" && words.size() == 2) {
    if (const Result<posix::Fd> directory = posix::open_folder(words[0]); directory.ok())
      for (const pid_t pid :
           posix::descendants_holding(directory.value().get(), words[1], ::getppid()))
        response.push_back(std::to_string(pid));
  } else if (name == "exists" && words.size() == 1) {
    if (const auto exists = posix::exists_at(AT_FDCWD, words[0]); exists.ok())
      response = {exists.value() ? "yes" : "no"};
  } else if (name == "remove" && words.size() == 1) {
    (void)TempFolder::remove(words[0]);
  } else if (name == "run" && words.size() > 1) {
    const probe::ProbeAnswer answer =
        probe::run_probes({{{{words.begin() + 1, words.end()}, probe::own_environment(), "/"},
                            errand_number<std::int64_t>(words[0])}})
            .front();
    response = {std::to_string(static_cast<int>(answer.ending)), std::to_string(answer.number),
                answer.out, answer.err};
  } else if (name == "python" && words.size() == 3) {
    response = pack_reading(read_own_environment(words[0], unpack_reading(words.subspan(1))));
  } else if (name == "activate" && words.size() >= 4) {
    response = answer_activation(words);
  } else if (name == "cgroup") {
    response = {posix::control_groups_of(::getpid())};
  }
  return response;
}

void serve_errand(int socket) {
  std::array<char, 1> packet{};
  std::vector<int> files;
  posix::receive_packet(socket, packet, posix::Blocking::yes, &files);
  if (files.size() != 2) return;
  ::lseek(files[0], 0, SEEK_SET);
  const ErrandWords words =
      unpack_errand(posix::read_bytes(files[0], max_errand_bytes).value_or(""));
  if (words.size() < 2) return;
  // The keeper waits for these, so they keep the worker's real ID, and the job cannot stop them.
  const bool is_awaited = words[1] == "sockets" || words[1] == "holders" || words[1] == "exists";
  if (!is_awaited && !posix::leave_worker_account()) return;
  ErrandWords variables = unpack_errand(words[0]);
  std::vector<char*> environment;
  for (std::string& variable : variables) environment.push_back(variable.data());
  environment.push_back(nullptr);
  char** const before = std::exchange(::environ, environment.data());
  (void)posix::write_all(files[1],
                         pack_errand(answer_errand(words[1], std::span(words).subspan(2))));
  ::environ = before;
}

}  // namespace

void serve_as_job(const helper::Start& request, posix::Fd socket) {
  if (request.role == helper::Role::guard) run_isolated_guard(std::move(socket), request.graft);
  posix::set_process_title("gpl-errand");
  serve_errand(socket.get());
  ::_exit(0);
}

Result<std::shared_ptr<JobNamespace>> open_and_await(const std::string& owner,
                                                     const probe::DeviceNodes& hidden) {
  Result<std::shared_ptr<JobNamespace>> space = JobNamespace::open(owner, hidden);
  if (!space.ok()) return space;
  const std::optional<Status>& opened = space.value()->await_opening(slow_errand_timeout);
  if (!opened) return Error{Code::busy, "the root helper does not respond"};
  return opened->ok() ? std::move(space) : opened->error();
}

std::map<std::uint64_t, std::string> sockets_in(JobNamespace& space,
                                                const std::vector<pid_t>& processes) {
  ErrandWords words = {"sockets"};
  for (const pid_t pid : processes) words.push_back(std::to_string(pid));
  words = ask_errand(space, std::move(words), quick_errand_timeout);
  std::map<std::uint64_t, std::string> sockets;
  for (std::size_t i = 0; i + 1 < words.size(); i += 2)
    sockets[errand_number<std::uint64_t>(words[i])] = words[i + 1];
  return sockets;
}

std::vector<pid_t> holders_in(JobNamespace& space, const std::string& directory,
                              const std::string& path) {
  std::vector<pid_t> holders;
  for (const std::string& word :
       ask_errand(space, {"holders", directory, path}, quick_errand_timeout))
    holders.push_back(errand_number<pid_t>(word));
  return holders;
}

std::optional<bool> exists_in(JobNamespace& space, const std::string& path) {
  const ErrandWords response = ask_errand(space, {"exists", path}, quick_errand_timeout);
  return response.empty() ? std::nullopt : std::optional(response.front() == "yes");
}

void remove_temp_folder_in(JobNamespace& space, const std::string& path) {
  if (!posix::exists_at(AT_FDCWD, path).value_or(true) ||
      start_errand(space, {"remove", path}).valid())
    return;
  const auto other = JobNamespace::open(space.owner());
  if (other.ok() && other.value()->await_opening(quick_errand_timeout))
    start_errand(*other.value(), {"remove", path});
}

probe::ProbeAnswer run_in(JobNamespace& space, const std::vector<std::string>& argv,
                          Duration limit) {
  ErrandWords words = {"run", std::to_string(limit.count_ms)};
  words.insert(words.end(), argv.begin(), argv.end());
  words = ask_errand(space, std::move(words),
                     milliseconds(limit.count_ms + quick_errand_timeout.count_ms));
  probe::ProbeAnswer answer;
  answer.ending = probe::ProbeAnswer::Ending::not_started;
  if (words.size() != 4) return answer;
  answer.ending = static_cast<probe::ProbeAnswer::Ending>(errand_number<int>(words[0]));
  answer.number = errand_number<int>(words[1]);
  answer.out = words[2];
  answer.err = words[3];
  return answer;
}

Result<IsolationSupport> check_isolation(const std::string& state_folder) {
  const auto space = open_and_await(config::anonymous_owner);
  if (!space.ok()) return space.error();
  const std::string directory = state_folder + "/isolation-check";
  Status usable = posix::make_folders(directory, 0700);
  if (usable.ok())
    usable = space.value()->mount({posix::JobMount::Kind::read_only, directory, directory});
  ::rmdir(directory.c_str());
  if (!usable.ok()) return usable.error();
  const ErrandWords groups = ask_errand(*space.value(), {"cgroup"}, slow_errand_timeout);
  if (groups.empty())
    return Error{Code::denied, "the root helper cannot switch to a job's account"};
  return IsolationSupport{posix::parse_delegated_cgroup(groups.front()).has_value()};
}

probe::Activation activate_conda_as(const Isolation& isolation, const std::string& root,
                                    const std::string& script,
                                    const std::vector<std::string>& forward_env) {
  const auto failed = [&](const std::string& reason) {
    return probe::Activation{{}, "warning: cannot activate " + root + ": " + reason};
  };
  const auto space = open_and_await(*isolation.owner);
  if (!space.ok()) return failed(space.error().message);
  for (const std::string& path : isolation.readable)
    if (const Status mounted = space.value()->mount({posix::JobMount::Kind::read_only, path, path});
        !mounted.ok())
      return failed(mounted.error().message);
  ErrandWords words = {"activate", root, script, isolation.account.name, isolation.account.home};
  words.insert(words.end(), forward_env.begin(), forward_env.end());
  words = ask_errand(*space.value(), std::move(words), slow_errand_timeout);
  if (words.empty()) return failed("its process was killed or did not finish");
  probe::Activation activation{{}, words.front()};
  for (std::size_t i = 1; i + 1 < words.size(); i += 2)
    activation.variables.push_back({words[i], words[i + 1]});
  return activation;
}

PythonReading read_environment(const std::string& path, PythonReading last, bool is_anonymous) {
  if (!is_anonymous) return read_own_environment(path, std::move(last));
  const auto space = open_and_await(config::anonymous_owner);
  if (!space.ok()) return {};
  ErrandWords words = pack_reading(last);
  words.insert(words.begin(), {"python", path});
  return unpack_reading(ask_errand(*space.value(), std::move(words), slow_errand_timeout));
}

}  // namespace gpl::attempt
