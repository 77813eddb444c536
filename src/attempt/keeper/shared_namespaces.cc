#include "attempt/keeper/shared_namespaces.h"

#include <sys/stat.h>

#include <utility>

#include "attempt/attempt_mounts.h"
#include "gpl/config/job_accounts.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::attempt {
namespace {

constexpr Duration namespace_idle_time = seconds(2);
/// Limits how long an earlier resolution of the account serves new attempts.
constexpr Duration max_namespace_age = seconds(60);

std::string namespace_key(const Isolation& isolation, const probe::DeviceNodes& hidden) {
  const JobAccount& account = isolation.account;
  std::string key = joined(
      {*isolation.owner, account.name, joined(hidden.nvidia, ","), joined(hidden.drm, ",")}, " ");
  for (const std::uint32_t id : {account.uid, account.gid}) key += " " + std::to_string(id);
  for (const std::uint32_t id : account.groups) key += "," + std::to_string(id);
  // A namespace has copies of these, and loses its mounts of them when they are replaced.
  for (const char* database : {"/etc/passwd", "/etc/group"})
    if (struct stat file{}; ::stat(database, &file) == 0)
      key += " " + std::to_string(posix::ctime_ns(file));
  // An administrator may delete a generated home directory, which the peer then creates again.
  if (struct stat home{};
      config::is_reserved_id(account.uid) && ::stat(account.home.c_str(), &home) == 0)
    key += " " + std::to_string(home.st_ino);
  return key;
}

}  // namespace

Result<std::shared_ptr<JobNamespace>> SharedNamespaces::find(const AttemptRun& run) {
  if (run.mounts().awaits_hiding_check()) return std::shared_ptr<JobNamespace>();
  const Isolation& isolation = *run.mounts().isolation();
  const probe::DeviceNodes hidden = run.mounts().nodes_to_hide().value_or(probe::DeviceNodes());
  const std::string key = namespace_key(isolation, hidden);
  auto entry = entries_.find(key);
  if (entry != entries_.end() && entry->second.space->pid() != 0 &&
      !entry->second.space->is_usable()) {
    entries_.erase(entry);
    entry = entries_.end();
  }
  if (entry == entries_.end()) {
    auto space = JobNamespace::open(*isolation.owner, hidden);
    if (!space.ok()) return space;
    entry = entries_.try_emplace(key, Entry{space.value(), site_.loop.now(), {}}).first;
    entry->second.opening =
        site_.watch(space.value()->descriptor(), posix::Ready::read, [&own = entry->second] {
          own.space->await_opening({});
          own.opening.want(false);
        });
    if (!expiry_.pending()) expiry_ = site_.loop.after(namespace_idle_time, [this] { expire(); });
  }
  const std::optional<Status>& opened = entry->second.space->await_opening({});
  if (!opened) return std::shared_ptr<JobNamespace>();
  entry->second.opening.cancel();
  if (!opened->ok()) return opened->error();
  return entry->second.space;
}

void SharedNamespaces::expire() {
  std::erase_if(entries_, [&](const auto& each) {
    const Entry& entry = each.second;
    return site_.loop.now() - entry.opened_at >= max_namespace_age ||
           (entry.space.use_count() == 1 && entry.space->await_opening({}));
  });
  if (!entries_.empty()) expiry_ = site_.loop.after(namespace_idle_time, [this] { expire(); });
  site_.stir();
}

}  // namespace gpl::attempt
