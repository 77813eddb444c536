#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

/// Notices that other processes open or read a file. Only Linux can do this.
namespace gpl::posix {

/// Makes each other open of the file wait, and send `signal_number` to this process. The file must
/// not be open anywhere else. Returns false where that is impossible, as on NFS.
bool block_opens(int file, int signal_number);
void unblock_opens(int file);
enum class WaitingOpen : std::uint8_t { none, for_reading, for_writing };
/// Requires `block_opens`.
WaitingOpen waiting_open(int file);
/// Returns the flags of the opens for writing in which these processes wait, as far as this process
/// may inspect them.
std::vector<int> waiting_open_flags(const std::vector<pid_t>& processes);

struct UseEvent {
  enum class Kind : std::uint8_t { opened, read, written, touched, closed };
  Kind kind = Kind::opened;  ///< `touched` is a change of its attributes
  int watch = -1;
};
/// `events` is from `open_file_events`. Returns the number of the watch, or -1.
int watch_uses(int events, int file_or_directory);
/// Returns all waiting events in their order.
std::vector<UseEvent> take_uses(int events);

}  // namespace gpl::posix
