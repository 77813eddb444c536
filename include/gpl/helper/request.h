#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/job_mounts.h"

/// Everything that the system worker can ask of the root helper. Each request and each response is
/// one packet of words that end with a NUL byte. See docs/internals/helper.md.
namespace gpl::helper {

/// systemd listens here, and starts a helper for each connection.
inline constexpr const char* socket_path = "/run/gpl-helper.sock";

inline constexpr std::size_t max_request_bytes = std::size_t{64} * 1024;

/// Creates a mount namespace for one account. It is the only request on the connection, and carries
/// a socket for its response and for the other requests. The namespace ends with that socket.
struct Open {
  std::string build;                        ///< must equal the helper's `own_build`
  std::string owner;                        ///< for config::resolve_account
  std::vector<std::string> hidden_nvidia;   ///< such as /dev/nvidia1
  std::vector<std::string> hidden_renders;  ///< such as renderD128
  friend bool operator==(const Open&, const Open&) = default;
};
using Mount = posix::JobMount;
/// Has no response.
struct Unmount {
  std::string path;
  friend bool operator==(const Unmount&, const Unmount&) = default;
};
enum class Role { guard, errand };
/// The path at which a guard and its job see a directory. See posix::DirectoryGraft.
struct Graft {
  std::string source;
  std::string target;
  bool hides_target = false;  ///< otherwise a directory that exists at `target` stays visible
  std::vector<std::string> kept = {};
  friend bool operator==(const Graft&, const Graft&) = default;
};
/// Forks a process of the account without capabilities, which serves the socket that this request
/// carries. The response is its process ID.
struct Start {
  Role role = Role::guard;
  std::optional<Graft> graft = {};  ///< only for a guard
  friend bool operator==(const Start&, const Start&) = default;
};
using Request = std::variant<Open, Mount, Unmount, Start>;

std::string encode_request(const Request& request);
/// Accepts only what `encode_request` produces, with plain paths below the system worker's home
/// directory and the names of GPU device nodes. A graft's target and kept paths may lie anywhere.
/// Safe with any bytes.
std::optional<Request> decode_request(std::string_view packet);

/// A successful response has a number: a process ID, or 0.
std::string encode_response(const Result<pid_t>& response);
Result<pid_t> decode_response(std::string_view packet);

/// Distinguishes binaries, because a guard is forked from the helper and talks to the keeper.
std::string own_build();
inline constexpr const char* other_build_message =
    "the installed gpl has changed. Run 'sudo systemctl restart gpl-worker', and let running jobs "
    "end";

}  // namespace gpl::helper
