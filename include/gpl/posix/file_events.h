#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/posix/fd.h"

/// Reports changes to the entries of directories. Only Linux can do this.
namespace gpl::posix {

struct FileEvent {
  enum class Kind {
    created,
    modified,
    closed,    ///< a descriptor that was open for writing, possibly by a process's death
    renamed,   ///< to this name
    gone,      ///< by removal or by a rename
    overflow,  ///< events of all directories were lost
  };
  Kind kind = Kind::overflow;
  int watch = -1;
  std::string name;
  bool is_directory = false;
  std::uint32_t cookie = 0;  ///< the same for the two events of a rename, and otherwise 0
};

/// The descriptor is readable while there are events. It is invalid if the system has none.
Fd open_file_events();
/// Returns the number of the watch, which is the same each time for one directory, or -1.
int watch_file_events(int events, int directory);
void unwatch_file_events(int events, int watch);
/// Returns some of the waiting events in their order, and none only if there are none.
std::vector<FileEvent> take_file_events(int events);

}  // namespace gpl::posix
