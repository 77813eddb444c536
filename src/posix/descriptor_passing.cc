#include "posix/descriptor_passing.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace gpl::posix {
namespace {

union DescriptorBuffer {
  cmsghdr head;
  // CMSG_SPACE is not a constant expression everywhere. The second header covers the padding.
  char bytes[2 * sizeof(cmsghdr) + max_packet_descriptors * sizeof(int)];
};

}  // namespace

int flags_for(Blocking blocking) { return blocking == Blocking::yes ? 0 : MSG_DONTWAIT; }

ssize_t send_with_descriptors(int socket, std::string_view bytes,
                              const std::vector<int>& descriptors, int flags) {
  if (descriptors.empty()) return ::send(socket, bytes.data(), bytes.size(), flags | MSG_NOSIGNAL);
  errno = EMSGSIZE;
  if (descriptors.size() > max_packet_descriptors) return -1;
  const std::size_t size = descriptors.size() * sizeof(int);
  iovec part{const_cast<char*>(bytes.data()), bytes.size()};
  DescriptorBuffer control = {.bytes = {}};
  msghdr message = {};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control.bytes;
  message.msg_controllen = static_cast<socklen_t>(CMSG_SPACE(size));
  control.head.cmsg_level = SOL_SOCKET;
  control.head.cmsg_type = SCM_RIGHTS;
  control.head.cmsg_len = static_cast<socklen_t>(CMSG_LEN(size));
  std::memcpy(CMSG_DATA(&control.head), descriptors.data(), size);
  return ::sendmsg(socket, &message, flags | MSG_NOSIGNAL);
}

ReceivedPacket receive_with_descriptors(int socket, std::span<char> buffer,
                                        std::vector<int>* descriptors, int flags) {
  using Kind = ReceivedPacket::Kind;
  DescriptorBuffer control;
  iovec part{buffer.data(), buffer.size()};
  msghdr message = {};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  if (descriptors != nullptr) {
    descriptors->clear();
    message.msg_control = control.bytes;
    message.msg_controllen = sizeof control.bytes;
  }
  ssize_t got = ::recvmsg(socket, &message, flags);
  // The other end was closed with unread data. Linux reports that once, before the last packets.
  if (got < 0 && errno == ECONNRESET) got = ::recvmsg(socket, &message, flags);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return {Kind::nothing_yet};
  if (got <= 0) return {Kind::end};
  const auto size = static_cast<std::size_t>(got);
  if (descriptors == nullptr) return {Kind::packet, size};
  if (message.msg_controllen != 0) {
    descriptors->resize((control.head.cmsg_len - CMSG_LEN(0)) / sizeof(int));
    std::memcpy(descriptors->data(), CMSG_DATA(&control.head), descriptors->size() * sizeof(int));
  }
  if ((message.msg_flags & MSG_CTRUNC) == 0) return {Kind::packet, size};
  for (const int descriptor : std::exchange(*descriptors, {})) ::close(descriptor);
  return {Kind::descriptors_lost, size};
}

}  // namespace gpl::posix
