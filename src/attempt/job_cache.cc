#include "gpl/attempt/job_cache.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <sys/stat.h>
#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/core/owner.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t cache_name_digits = 16;

std::string cache_name_of(const std::string& owner_key) {
  return artifact::digest_of(owner_key).hex().substr(0, cache_name_digits);
}

/// A job that submits another with its whole environment passes on its own machine's paths.
bool is_job_cache_path(std::string_view path) {
  const std::vector<std::string_view> parts = split(path, '/');
  for (std::size_t i = 0; i + 2 < parts.size(); ++i)
    if (parts[i] == caches_directory && parts[i + 1].size() == cache_name_digits &&
        parts[i + 2] == cache_files_directory)
      return true;
  return false;
}

/// Sets the variable to `directory` + `suffix`. Returns false if the user has set it.
bool set_cache_variable(std::vector<std::string>& environment, std::string_view name,
                        std::string_view directory, std::string_view suffix) {
  const auto name_in = [](std::string_view entry) { return entry.substr(0, entry.find('=')); };
  auto entry = std::ranges::lower_bound(environment, name, {}, name_in);
  if (entry == environment.end() || name_in(*entry) != name)
    entry = environment.emplace(entry);
  else if (!is_job_cache_path(*entry))
    return false;
  entry->reserve(name.size() + 1 + directory.size() + suffix.size());
  entry->assign(name).append("=").append(directory).append(suffix);
  return true;
}

/// False on a noexec mount, from which a compiled kernel could not be loaded.
bool allows_executables(int directory) {
  constexpr const char* name = "exec-test";
  if (::faccessat(directory, name, X_OK, 0) == 0) return true;
  const posix::Fd created(::openat(directory, name, O_RDONLY | O_CREAT | O_CLOEXEC, 0700));
  return ::faccessat(directory, name, X_OK, 0) == 0;
}

}  // namespace

posix::Fd lock_environment(int owner, const std::string& name, int operation) {
  ::mkdirat(owner, "users", 0700);
  posix::Fd file(::openat(owner, ("users/" + name).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  // Where locks do not work, eviction gets none either.
  if (file.valid() && ::flock(file.get(), operation) != 0 &&
      (errno == EWOULDBLOCK || (operation & LOCK_EX) != 0))
    file.reset();
  return file;
}

std::string cache_key(const Submitter& owner, const Isolation* isolation) {
  // Code that was cached under one account must not run under another.
  return owner_of(owner) +
         (isolation != nullptr ? " as " + std::to_string(isolation->account.uid) : "");
}

Result<std::shared_ptr<JobCache>> JobCache::open(const std::string& state_directory,
                                                 const std::string& owner_key, Registry& registry) {
  std::weak_ptr<JobCache>& known = registry[owner_key];
  // Someone may have deleted the directory by hand.
  if (auto cache = known.lock();
      cache && ::faccessat(cache->descriptor(), cache_files_directory, F_OK, 0) == 0)
    return cache;
  const std::string parent =
      state_directory + "/" + caches_directory + "/" + cache_name_of(owner_key);
  auto cache = std::make_shared<JobCache>();
  cache->path_ = parent + "/" + cache_files_directory;
  if (::access(cache->path_.c_str(), F_OK) != 0)
    if (Status made = posix::make_folders(cache->path_, 0700); !made.ok()) return made.error();
  Result<posix::Fd> lock = posix::open_folder(parent);
  if (!lock.ok()) return lock.error();
  cache->lock_ = std::move(lock).value();
  // Compilers put the path on command lines, and not all of them quote it.
  cache->suits_compilers_ = parent.find_first_of(" \t\n'\"\\") == std::string::npos &&
                            allows_executables(cache->descriptor());
  known = cache;
  return cache;
}

Result<std::shared_ptr<JobCache>> JobCache::open_locked(const std::string& state_directory,
                                                        const std::string& owner_key,
                                                        const std::string& environment) {
  Registry registry;
  Result<std::shared_ptr<JobCache>> cache = open(state_directory, owner_key, registry);
  while (cache.ok() && !cache.value()->try_lock()) ::flock(cache.value()->descriptor(), LOCK_SH);
  if (cache.ok())
    cache.value()->environment_lock_ =
        lock_environment(cache.value()->descriptor(), environment, LOCK_SH);
  return cache;
}

bool JobCache::try_lock() {
  // Where locks do not work, eviction cannot take one either, and removes nothing.
  is_locked_ = is_locked_ || ::flock(lock_.get(), LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK;
  return is_locked_;
}

void JobCache::add_variables(std::vector<std::string>& environment) const {
  const auto set = [&](std::string_view name, std::string_view suffix) {
    return set_cache_variable(environment, name, path_, suffix);
  };
  set("GPL_CACHE_DIR", "");
  if (!suits_compilers_) return;
  set("CUDA_CACHE_PATH", "/cuda");
  set("CUPY_CACHE_DIR", "/cupy");
  // Either of these also moves Triton's cache. Inductor's entries refer to Triton's, so both are
  // one unit of eviction.
  if (set("TORCHINDUCTOR_CACHE_DIR", "/torchinductor") &&
      !posix::value_in(environment, "TRITON_HOME"))
    set("TRITON_CACHE_DIR", "/torchinductor/triton");
}

}  // namespace gpl::attempt
