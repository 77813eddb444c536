// What the worker sends to the root helper. No accepted request may mount a path outside the
// worker's directory, and no owner may resolve to root or to the worker.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <string_view>

#include "gpl/config/job_accounts.h"
#include "gpl/helper/request.h"

namespace {

void require_below(const std::string& path, const std::string& directory) {
  if (!path.starts_with(directory) || std::filesystem::path(path).lexically_normal() != path)
    std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace gpl::helper;
  const std::string_view packet(reinterpret_cast<const char*>(data), size);
  (void)decode_response(packet);
  const std::optional<Request> request = decode_request(packet);
  if (!request) return 0;
  if (encode_request(*request) != packet) std::abort();
  if (const auto* mount = std::get_if<Mount>(&*request)) {
    require_below(mount->path, "/var/lib/gpl/");
    require_below(mount->source, "/var/lib/gpl/");
  } else if (const auto* unmount = std::get_if<Unmount>(&*request)) {
    require_below(unmount->path, "/var/lib/gpl/");
  } else if (const auto* start = std::get_if<Start>(&*request); start != nullptr && start->graft) {
    require_below(start->graft->source, "/var/lib/gpl/");
    require_below(start->graft->target, "/");
    if (start->role != Role::guard || start->graft->target == "/") std::abort();
  } else if (const auto* open = std::get_if<Open>(&*request)) {
    for (const std::string& node : open->hidden_nvidia) require_below(node, "/dev/nvidia");
    for (const std::string& node : open->hidden_renders)
      require_below("/dev/dri/" + node, "/dev/dri/renderD");
    constexpr std::uint32_t worker = 999;
    const auto account = gpl::config::resolve_account(open->owner, {worker, worker});
    if (account.ok() &&
        (account.value().uid == 0 || account.value().uid == worker || account.value().gid == 0))
      std::abort();
  }
  return 0;
}
