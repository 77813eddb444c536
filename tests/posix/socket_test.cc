#include "gpl/posix/socket.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <cerrno>
#include <string>

#include "../temporary_folder.h"
#include "gpl/posix/file.h"
#include "gpl/posix/peer_credentials.h"
#include "gpl/posix/tcp_sockets.h"
#include "gpl/posix/unix_socket.h"

TEST_SUITE("socket") {

using namespace gpl::posix;

namespace {

struct ServedUnixSocket {
  ServedUnixSocket() {
    REQUIRE(bind_in_directory(listener.get(), {opened.get(), directory.path(), "s"}));
    REQUIRE(::chmod(path.c_str(), 0600) == 0);
    REQUIRE(::listen(listener.get(), 4) == 0);
  }

  TemporaryFolder directory;
  Fd opened = open_folder(directory.path()).value();
  std::string path = directory / "s";
  Fd listener = make_nonblocking_socket(AF_UNIX);
  std::shared_ptr<void> registration = register_listener(path);
  Fd client = make_nonblocking_socket(AF_UNIX);
};

bool socket_becomes_readable(const Fd& socket) {
  pollfd state{socket.get(), POLLIN, 0};
  return ::poll(&state, 1, 10'000) == 1;
}

}  // namespace

TEST_CASE("a socket pair blocks and is closed on exec") {
  int ends[2];
  REQUIRE(make_socket_pair(ends));
  for (const int end : ends) {
    const Fd owner(end);
    CHECK(::fcntl(end, F_GETFD) == FD_CLOEXEC);
    CHECK((::fcntl(end, F_GETFL) & O_NONBLOCK) == 0);
  }
}

TEST_CASE_FIXTURE(ServedUnixSocket, "clients in any process learn the listener's process") {
  const pid_t server = ::getpid();
  REQUIRE(connect_unix(client.get(), path));
  CHECK(peer_credentials(client.get()).value().pid == server);
  const pid_t child = ::fork();
  if (child == 0) ::_exit(peer_credentials(client.get()).value_or({}).pid == server ? 0 : 1);
  int status = -1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(status == 0);
}

TEST_CASE_FIXTURE(ServedUnixSocket, "only the kernel can identify a client of a shared socket") {
  REQUIRE(connect_unix(client.get(), path));
  const Fd accepted = accept_socket(listener.get(), nullptr, nullptr);
  CHECK(peer_credentials(accepted.get()).value().uid == ::geteuid());
  REQUIRE(::chmod(path.c_str(), 0660) == 0);
  CHECK(peer_credentials(accepted.get()).ok() == has_kernel_credentials());
}

TEST_CASE_FIXTURE(ServedUnixSocket, "a full backlog differs from a dead listener") {
  std::vector<Fd> clients;
  while (connect_unix(clients.emplace_back(make_nonblocking_socket(AF_UNIX)).get(), path)) {
  }
  const int when_full = errno;
  CHECK(when_full == EAGAIN);
  listener.reset();
  registration.reset();
  const int when_dead = connect_unix(client.get(), path) ? 0 : errno;
  CHECK(when_dead == ECONNREFUSED);
}

TEST_CASE("a socket works in a directory whose path is too long for an address") {
  const TemporaryFolder root;
  const std::string path = root / std::string(200, 'd');
  REQUIRE(make_folders(path, 0700).ok());
  const Fd directory = open_folder(path).value();
  const Fd listener = make_socket(AF_UNIX);
  REQUIRE(bind_in_directory(listener.get(), {directory.get(), path, "s"}));
  REQUIRE(::listen(listener.get(), 1) == 0);
  CHECK(exists_at(directory.get(), "s").value());
  CHECK(connect_in_directory(make_socket(AF_UNIX).get(), {directory.get(), path, "s"}));
}

TEST_CASE("a half-close differs from a reset") {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* name = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const Fd listener = make_nonblocking_socket(AF_INET);
  REQUIRE(::bind(listener.get(), name, size) == 0);
  REQUIRE(::listen(listener.get(), 1) == 0);
  REQUIRE(::getsockname(listener.get(), name, &size) == 0);
  for (const RemoteEnd expected : {RemoteEnd::finished_sending, RemoteEnd::reset}) {
    Fd client = make_socket(AF_INET);
    REQUIRE(::connect(client.get(), name, size) == 0);
    REQUIRE(socket_becomes_readable(listener));
    const Fd accepted = accept_socket(listener.get(), nullptr, nullptr);
    CHECK((::fcntl(accepted.get(), F_GETFL) & O_NONBLOCK) != 0);
    CHECK(user_at_other_end(accepted.get()) == ::geteuid());
    CHECK(remote_end_of(accepted.get()) == RemoteEnd::open);
    REQUIRE(set_socket_option(client.get(), SOL_SOCKET, SO_LINGER, linger{1, 0}));
    if (expected == RemoteEnd::reset)
      client.reset();
    else
      ::shutdown(client.get(), SHUT_WR);
    REQUIRE(socket_becomes_readable(accepted));
    CHECK(remote_end_of(accepted.get()) == expected);
  }
}

}  // TEST_SUITE("socket")
