#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::engine {

/// A pool's private directory: NUMBER.ticket and NUMBER.log for each allocation, and copies of gpl.
class PoolFiles {
 public:
  static constexpr std::size_t max_finished_logs = 32;

  explicit PoolFiles(std::string directory) : directory_(std::move(directory)) {}

  std::string ticket_path(std::uint64_t number) const;
  Status write_ticket(std::uint64_t number, std::string_view ticket) const;
  Result<std::string> read_ticket(std::uint64_t number) const;
  void remove_ticket(std::uint64_t number) const;

  std::string log_path(std::uint64_t number) const;
  Status write_log(std::uint64_t number, std::string_view text) const;
  /// Returns the last Engine::max_log_bytes, or Code::not_found.
  Result<std::string> read_log(std::uint64_t number) const;
  /// Removes the oldest logs of allocations that have no ticket.
  void prune_logs() const;

  /// Returns the path of a copy of the running program. Copies of other versions are removed when
  /// no ticket is left: on NFS, removing a program crashes the processes that run it.
  Result<std::string> install_program() const;

 private:
  std::vector<std::string> names() const;

  std::string directory_;
};

}  // namespace gpl::engine
