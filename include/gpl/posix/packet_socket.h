#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "gpl/posix/fd.h"

/// Messages with descriptors between two related processes. Linux uses SOCK_SEQPACKET. macOS lacks
/// it, so the portable back end uses a stream and puts a native 32-bit length before each packet.
namespace gpl::posix {

constexpr std::size_t max_packet_bytes = std::size_t{64} * 1024;
constexpr std::size_t max_packet_descriptors = 64;

enum class Blocking { no, yes };

/// Both ends are closed on exec. Returns false with errno set.
bool make_packet_pair(int ends[2]);

/// An unconnected socket of the same type, for a Unix address.
Fd make_packet_socket();

/// Returns false if the packet is too large, the other end is closed, or there is no room.
bool send_packet(int socket, std::string_view bytes, Blocking blocking,
                 const std::vector<int>& descriptors = {});

struct ReceivedPacket {
  enum class Kind { nothing_yet, packet, descriptors_lost, end };
  Kind kind = Kind::end;
  std::size_t size = 0;
};
/// The caller owns the received descriptors, which are closed on exec. If `descriptors` is null,
/// any that were sent are discarded.
ReceivedPacket receive_packet(int socket, std::span<char> buffer, Blocking blocking,
                              std::vector<int>* descriptors = nullptr);

}  // namespace gpl::posix
