#include "gpl/probe/user_directory.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "probe/devices/probe_process.h"

namespace gpl::probe {
namespace {

constexpr const char* getent_path = "/usr/bin/getent";
constexpr Duration getent_timeout = seconds(5);
constexpr Duration directory_cache_time = seconds(10);
constexpr std::size_t max_directory_cache_entries = 1024;
constexpr std::size_t max_getent_line_bytes = std::size_t{16} << 10U;

struct DirectoryCache {
  std::mutex mutex;
  /// Each result with its expiry time, by query.
  std::map<std::string, std::pair<Result<std::string>, Instant>> results;
  Instant hangs_until;
};

Error getent_error(const std::string& query, const std::string& reason) {
  return {Code::busy, "'getent " + query + "' " + reason};
}

Result<std::string> line_of_getent(const std::string& query, const ProbeAnswer& run) {
  if (run.ending == ProbeAnswer::Ending::timed_out) return getent_error(query, "timed out");
  if (run.ending == ProbeAnswer::Ending::not_started)
    return getent_error(query, "cannot be run: " + posix::errno_text(run.number));
  if (run.ending == ProbeAnswer::Ending::exited && run.number == 2)
    return getent_error(query, "finds no such user");
  const std::size_t end = run.out.find('\n');
  if (run.ending != ProbeAnswer::Ending::exited || run.number != 0 || end > max_getent_line_bytes)
    return getent_error(query, "failed");
  return run.out.substr(0, end);
}

}  // namespace

bool is_valid_user_name(std::string_view name) {
  constexpr std::size_t max_name_bytes = 64;
  const auto is_allowed = [](char c) {
    return is_alphanumeric(c) || c == '.' || c == '_' || c == '@' || c == '-';
  };
  return name.size() <= max_name_bytes && !name.starts_with('-') &&
         std::ranges::all_of(name, is_allowed) && !std::ranges::all_of(name, is_digit);
}

Result<std::string> query_user_directory(UserDatabase database, const std::string& user) {
  if (!is_valid_user_name(user) && !number_in<std::uint32_t>(user))
    return Error{Code::invalid, "invalid user name " + in_quotes(user)};
  const std::string table = database == UserDatabase::passwd ? "passwd" : "initgroups";
  const std::string query = table + " " + user;
  static DirectoryCache cache;
  std::unique_lock lock(cache.mutex);
  const Instant asked_at = posix::boot_clock();
  if (const auto known = cache.results.find(query);
      known != cache.results.end() && asked_at < known->second.second)
    return known->second.first;
  if (asked_at < cache.hangs_until) return getent_error(query, "timed out");
  lock.unlock();

  const ProbeRequest request{{{getent_path, table, user}, {}, "/"}, getent_timeout.count_ms};
  const ProbeAnswer run = std::move(run_probes({request}).front());
  Result<std::string> line = line_of_getent(query, run);

  lock.lock();
  const Instant expires_at = posix::boot_clock() + directory_cache_time;
  if (run.ending == ProbeAnswer::Ending::timed_out) cache.hangs_until = expires_at;
  if (cache.results.size() >= max_directory_cache_entries) cache.results.clear();
  cache.results.insert_or_assign(query, std::pair(line, expires_at));
  return line;
}

}  // namespace gpl::probe
