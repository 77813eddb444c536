#include "gpl/posix/packet_socket.h"

#include <sys/socket.h>

#include "posix/descriptor_passing.h"

namespace gpl::posix {

bool make_packet_pair(int ends[2]) {
  return ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0;
}

Fd make_packet_socket() { return Fd(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)); }

bool send_packet(int socket, std::string_view bytes, Blocking blocking,
                 const std::vector<int>& descriptors) {
  return bytes.size() <= max_packet_bytes &&
         send_with_descriptors(socket, bytes, descriptors, flags_for(blocking)) > 0;
}

ReceivedPacket receive_packet(int socket, std::span<char> buffer, Blocking blocking,
                              std::vector<int>* descriptors) {
  return receive_with_descriptors(socket, buffer, descriptors,
                                  flags_for(blocking) | MSG_CMSG_CLOEXEC);
}

}  // namespace gpl::posix
