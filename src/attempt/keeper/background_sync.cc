#include "attempt/keeper/background_sync.h"

#include <fcntl.h>

#include <string>
#include <utility>

#include "gpl/attempt/attempt_folder.h"

namespace gpl::attempt {

void BackgroundSync::remove(const Fence& attempt) {
  waiting_.erase(attempt);
  syncing_.erase(attempt);
}

void BackgroundSync::step(bool is_needed) {
  bool has_new_markers = false;
  if (const std::optional<SyncResult> result = process_.take_result()) {
    // After a failed sync the data may be lost, although a second sync would succeed.
    has_new_markers = result->status.ok() && create_markers();
    syncing_.clear();
  }
  if (is_busy() || !(has_new_markers || (is_needed && !waiting_.empty()))) return;
  syncing_ = std::exchange(waiting_, {});
  SyncRequest request{SyncRequest::Kind::file_system, {}};
  for (const Fence& attempt : syncing_) request.paths.push_back(AttemptFolder::name_of(attempt));
  process_.request(request);
}

bool BackgroundSync::create_markers() const {
  bool created = false;
  for (const Fence& attempt : syncing_) {
    const std::string path = AttemptFolder::name_of(attempt) + "/" + AttemptFolder::synced_name;
    const posix::Fd marker(
        ::openat(attempts_, path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
    created = created || marker.valid();
  }
  return created;
}

}  // namespace gpl::attempt
