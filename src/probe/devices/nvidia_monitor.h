#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "probe/devices/nvidia_sample.h"
#include "probe/devices/nvidia_side_queries.h"
#include "probe/devices/reading_store.h"
#include "probe/devices/sampler_stop.h"
#include "probe/devices/sampler_times.h"

namespace gpl::probe {

/// Records the readings and the faults of NVIDIA cards. Runs on its own thread.
///
/// While all cards work, one `nvidia-smi` runs in loop mode. Anything unusual ends it, and single
/// queries then determine which cards are affected. They continue while any card has a fault,
/// because a running nvidia-smi prevents a GPU reset and a driver reload.
class NvidiaMonitor {
 public:
  NvidiaMonitor(std::vector<Accelerator> cards, DeviceProbeOptions options, SamplerTimes times,
                ReadingStore& store, SamplerStop& stop, NvidiaSideQueries::Link& side_queries);

  /// Returns when a stop is requested.
  void run();

 private:
  using Cards = std::vector<const Accelerator*>;

  struct Query {
    Cards cards;
    Duration timeout;  ///< for the first row
    bool loops = false;
    bool selects_by_index = false;
  };

  struct Response {
    std::map<const Accelerator*, std::uint64_t> rows;  ///< how many each card has had
    std::string message;  ///< the most relevant other line since the last row
    std::string problem;  ///< how the tool ended, with the message
    std::optional<int> exit_status;
    bool has_timed_out = false;
  };

  /// Returns whether the cards need a check.
  bool follow_loop();
  void check_all();
  void check(const Query& query);
  void check_without_rows(const Query& query, const Response& response);
  bool answers_plain_query();

  /// Runs the query, and again without each field that the driver does not know.
  Response execute(const Query& query);
  Response execute_once(const Query& query);
  std::vector<std::string> arguments_of(const Query& query) const;
  /// Returns whether the line is a row of one of the query's cards.
  bool handle_line(const std::string& line, const Query& query, Response& response);
  bool should_end_loop(const Response& response);

  void set_fault(const Accelerator& card, DeviceOutage outage, const std::string& reason = "");
  /// Makes all cards unavailable unless the thread makes progress within `time` and a grace period.
  void allow(Duration time);

  const std::vector<Accelerator> cards_;
  DeviceProbeOptions options_;
  SamplerTimes times_;
  ReadingStore& store_;
  SamplerStop& stop_;
  NvidiaSideQueries::Link& side_queries_;
  std::vector<std::string> fields_ = nvidia_sample_fields();
  std::map<const Accelerator*, DeviceOutage> outages_;
  bool has_seen_rows_ = false;
  /// The loop has fallen silent. The check that follows gets no additional time, and decides only
  /// about faults.
  bool is_silent_ = false;
  Instant next_loop_at_;
};

}  // namespace gpl::probe
