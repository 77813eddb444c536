#include "gpl/posix/packet_socket.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <string>

#include "gpl/posix/fd.h"
#include "gpl/posix/socket.h"
#include "posix/descriptor_passing.h"

namespace gpl::posix {
namespace {

/// Transfers the rest of a packet that has begun. If that fails, the stream has lost its framing
/// and is shut down.
bool finish_packet(int socket, std::span<char> rest, short direction) {
  constexpr int timeout_ms = 5000;
  while (!rest.empty()) {
    const ssize_t count = direction == POLLIN
                              ? ::recv(socket, rest.data(), rest.size(), MSG_DONTWAIT)
                              : send_without_waiting(socket, {rest.data(), rest.size()});
    pollfd ready{socket, direction, 0};
    if (count > 0) {
      rest = rest.subspan(static_cast<std::size_t>(count));
    } else if (count == 0 || errno != EAGAIN || ::poll(&ready, 1, timeout_ms) == 0) {
      ::shutdown(socket, SHUT_RDWR);
      return false;
    }
  }
  return true;
}

}  // namespace

bool make_packet_pair(int ends[2]) {
  if (!make_socket_pair(ends)) return false;
  // A whole packet has to fit, and macOS starts with 8 KiB.
  constexpr int size = 4 * max_packet_bytes;
  for (const int end : {ends[0], ends[1]})
    for (const int option : {SO_SNDBUF, SO_RCVBUF})
      ::setsockopt(end, SOL_SOCKET, option, &size, sizeof size);
  return true;
}

Fd make_packet_socket() { return make_socket(AF_UNIX); }

bool send_packet(int socket, std::string_view bytes, Blocking blocking,
                 const std::vector<int>& descriptors) {
  if (bytes.size() > max_packet_bytes) return false;
  const auto size = static_cast<std::uint32_t>(bytes.size());
  std::string frame(reinterpret_cast<const char*>(&size), sizeof size);
  frame += bytes;
  // macOS ignores MSG_DONTWAIT when sending.
  const int mode = ::fcntl(socket, F_GETFL);
  if (blocking == Blocking::no) ::fcntl(socket, F_SETFL, mode | O_NONBLOCK);
  const ssize_t sent = send_with_descriptors(socket, frame, descriptors, flags_for(blocking));
  if (blocking == Blocking::no) ::fcntl(socket, F_SETFL, mode);
  return sent > 0 &&
         finish_packet(socket, std::span(frame).subspan(static_cast<std::size_t>(sent)), POLLOUT);
}

ReceivedPacket receive_packet(int socket, std::span<char> buffer, Blocking blocking,
                              std::vector<int>* descriptors) {
  std::uint32_t size = 0;
  const std::span<char> header(reinterpret_cast<char*>(&size), sizeof size);
  const ReceivedPacket start =
      receive_with_descriptors(socket, header, descriptors, flags_for(blocking));
  if (start.size == 0) return start;
  if (descriptors != nullptr)
    for (const int descriptor : *descriptors) ::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
  if (!finish_packet(socket, header.subspan(start.size), POLLIN) || size > buffer.size() ||
      !finish_packet(socket, buffer.first(size), POLLIN))
    return {ReceivedPacket::Kind::end};
  return {start.kind, size};
}

}  // namespace gpl::posix
