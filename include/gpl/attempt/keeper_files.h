#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"

/// After an upgrade, keepers of several versions share a state directory. Each has a *generation*:
/// a number in the names of its socket, lock and journal. The names of generation 0 have no number.
/// Numbers are reused, and so do not show a keeper's age.
namespace gpl::attempt {

inline constexpr std::uint32_t max_generations = 16;

/// The name in STATE/attempts: "exits", "exits.1", ...
std::string journal_name(std::uint32_t generation);
/// STATE/keeper.lock, STATE/keeper.1.lock, ...
std::string keeper_lock_path(const std::string& state_directory, std::uint32_t generation);
Result<std::string> keeper_socket_path(const std::string& state_directory,
                                       std::uint32_t generation);

/// The generations that have a journal, in ascending order. A keeper creates its journal before it
/// touches anything else, and the keeper that takes over its attempts deletes it.
std::vector<std::uint32_t> list_generations(const std::string& state_directory);

/// Takes the lock that a keeper holds for life. Code::busy if it is still held after `timeout`.
Result<posix::Fd> lock_generation(const std::string& state_directory, std::uint32_t generation,
                                  Duration timeout = {});
bool is_generation_locked(const std::string& state_directory, std::uint32_t generation);

/// Returns a non-blocking socket. Code::not_found if no keeper listens.
Result<posix::Fd> connect_to_keeper(const std::string& state_directory, std::uint32_t generation);

}  // namespace gpl::attempt
