#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "gpl/posix/fd.h"

namespace gpl::posix {

/// Returns the number after `key` in lines such as "Threads: 4" or "oom_kill 1".
std::optional<std::uint64_t> parse_counter(std::string_view text, std::string_view key);

struct ProcessUsage {
  std::uint64_t memory_bytes = 0;  ///< anonymous, shared and swapped; not the page cache
  std::uint64_t threads = 0;
};
/// Adds up the processes. A sum above `exact_above_bytes` is measured again so that each shared
/// page counts once, which walks the page tables.
ProcessUsage measure_usage(const std::vector<pid_t>& processes, std::uint64_t exact_above_bytes);

/// Makes the kernel's OOM killer prefer the children that this process starts between `raise` and
/// `restore`. Inheriting the score is cheaper than opening each child's file in /proc.
class OomScore {
 public:
  OomScore();
  void raise() const;
  void restore() const { set(own_); }

 private:
  void set(int score) const;

  Fd file_;
  int own_ = 0;
};

/// Makes these processes the OOM killer's first victims, or gives them the score of
/// `OomScore::raise` again. Their later children inherit it.
void set_first_oom_victims(const std::vector<pid_t>& processes, bool are_first);

}  // namespace gpl::posix
