#include "peer/results/metrics_cache.h"

#include <map>
#include <mutex>

namespace gpl::peer {

MetricsReadings read_once(const std::string& key, const MetricsBudget& budget,
                          const std::function<MetricsReadings()>& read) {
  constexpr std::size_t max_cached_bytes = 64U << 20U;
  static std::mutex mutex;
  static std::map<std::string, MetricsReadings> cache;
  static std::size_t cached_bytes = 0;
  std::unique_lock lock(mutex);
  if (const auto at = cache.find(key); at != cache.end()) return at->second;
  lock.unlock();
  MetricsReadings readings = read();
  // A file that was started late may have been read in part.
  const bool may_be_partial = budget.is_spent();
  std::size_t bytes = key.size();
  for (const wire::TaskMetrics& file : readings) {
    if (key.empty() || !file.problem.empty() || (may_be_partial && !file.note.empty()))
      return readings;
    bytes += sizeof(file) + file.path.size() + file.note.size();
    for (const wire::MetricValue& value : file.values)
      bytes += sizeof(value) + value.name.size() + value.text.size() + 8 * value.points.size();
  }
  lock.lock();
  if (cached_bytes + bytes > max_cached_bytes) {
    cache.clear();
    cached_bytes = 0;
  }
  if (cache.emplace(key, readings).second) cached_bytes += bytes;
  return readings;
}

}  // namespace gpl::peer
