#include "probe/devices/nvidia_monitor.h"

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "probe/devices/nvidia_query.h"
#include "probe/devices/nvidia_run.h"

namespace gpl::probe {
namespace {

/// How long single queries replace a loop that has failed without a row, in sample intervals.
constexpr int intervals_without_loop = 15;

bool reports_no_devices(std::string_view line) { return line.starts_with("No devices"); }

bool reports_driver_failure(std::string_view line) {
  return line.starts_with("Failed to initialize") || line.starts_with("NVIDIA-SMI ");
}

bool reports_failure(std::string_view line) {
  return is_card_verdict(line) || reports_no_devices(line) || reports_driver_failure(line) ||
         unknown_nvidia_field(line).has_value();
}

}  // namespace

NvidiaMonitor::NvidiaMonitor(std::vector<Accelerator> cards, DeviceProbeOptions options,
                             SamplerTimes times, ReadingStore& store, SamplerStop& stop,
                             NvidiaSideQueries::Link& side_queries)
    : cards_(std::move(cards)),
      options_(std::move(options)),
      times_(times),
      store_(store),
      stop_(stop),
      side_queries_(side_queries) {
  for (const Accelerator& card : cards_)
    if (*card.outage != DeviceOutage::none) outages_[&card] = *card.outage;
}

void NvidiaMonitor::run() {
  Duration pause;
  do {
    const bool loops = outages_.empty() && posix::awake_clock() >= next_loop_at_;
    const bool needs_check = !loops || follow_loop();
    const Instant checked_at = posix::awake_clock();
    if (needs_check) check_all();
    is_silent_ = false;
    // A slow driver is left closed for as long as it was open.
    pause = std::clamp(posix::awake_clock() - checked_at, times_.interval, times_.silence);
    allow(pause);
  } while (stop_.sleep(pause));
}

bool NvidiaMonitor::follow_loop() {
  Query query{{}, times_.start, true};
  for (const Accelerator& card : cards_) query.cards.push_back(&card);
  side_queries_.suspects_driver = false;
  const Response response = execute(query);
  is_silent_ = response.has_timed_out;
  if (response.rows.empty() && !is_silent_)
    next_loop_at_ = posix::awake_clock() + times_.intervals(intervals_without_loop);
  // A tool that ignores the loop option has answered like a single query.
  return response.exit_status != 0 || response.rows.size() < cards_.size();
}

void NvidiaMonitor::check_all() {
  Cards working;
  Cards faulty;
  for (const Accelerator& card : cards_) {
    const auto outage = outages_.find(&card);
    (outage != outages_.end() && outage->second == DeviceOutage::faulty ? faulty : working)
        .push_back(&card);
  }
  Duration timeout = times_.start;
  if (!working.empty()) {
    const Instant started_at = posix::awake_clock();
    check({working, timeout});
    // A faulty card that hangs the tool must not hold up the readings of the others.
    const Duration taken = posix::awake_clock() - started_at;
    timeout = std::min(timeout, milliseconds(2 * taken.count_ms + times_.interval.count_ms));
  }
  for (const Accelerator* card : faulty) check({{card}, timeout});
}

void NvidiaMonitor::check(const Query& query) {
  const Response response = execute(query);
  Query rest = query;
  std::erase_if(rest.cards, [&](const Accelerator* card) { return response.rows.contains(card); });
  if (rest.cards.empty() || stop_.requested()) return;
  const bool blames_card = is_card_verdict(response.message) ||
                           reports_no_devices(response.message) || !response.rows.empty() ||
                           (has_seen_rows_ && response.exit_status == 0);
  if (!blames_card || (response.has_timed_out && response.rows.empty()))
    return check_without_rows(rest, response);
  // One bad card can fail the whole query, and the message does not always identify it.
  if (query.cards.size() > 1) {
    for (const Accelerator* card : rest.cards) check({{card}, query.timeout});
    return;
  }
  const Accelerator& card = *rest.cards.front();
  const std::string blamed = pci_address_in(response.message);
  if (!is_card_verdict(response.message)) {
    set_fault(card, DeviceOutage::faulty, "the driver no longer lists the GPU");
  } else if (!blamed.empty() && !card.pci.empty() && blamed != card.pci &&
             !query.selects_by_index) {
    // The search for a UUID visits other cards, and can stop at a lost one.
    rest.selects_by_index = true;
    check(rest);
  } else {
    set_fault(card, DeviceOutage::faulty, printable(response.message));
  }
}

void NvidiaMonitor::check_without_rows(const Query& query, const Response& response) {
  const bool has_failed = !response.exit_status || is_driver_wide_status(*response.exit_status) ||
                          reports_driver_failure(response.message) || !answers_plain_query();
  for (const Accelerator* card : query.cards) {
    const auto outage = outages_.find(card);
    // A card stays faulty until it is seen to work.
    if (outage != outages_.end() && outage->second == DeviceOutage::faulty && has_seen_rows_)
      continue;
    set_fault(*card, has_failed ? DeviceOutage::unknown : DeviceOutage::none, response.problem);
  }
}

// Distinguishes a failing driver from a tool that only lacks an option or a field.
bool NvidiaMonitor::answers_plain_query() {
  allow(times_.start);
  NvidiaRun tool(options_, plain_nvidia_query(), times_.interval, stop_);
  const std::string text = tool.read_all(posix::awake_clock() + times_.start);
  constexpr int invalid_argument = 2;
  return tool.exit_status() == 0 || tool.exit_status() == invalid_argument ||
         text.starts_with("GPU-");
}

NvidiaMonitor::Response NvidiaMonitor::execute(const Query& query) {
  for (;;) {
    Response response = execute_once(query);
    if (!drop_unknown_nvidia_field(response.message, fields_)) return response;
  }
}

NvidiaMonitor::Response NvidiaMonitor::execute_once(const Query& query) {
  if (!is_silent_) allow(query.timeout);
  Response response;
  NvidiaRun tool(options_, arguments_of(query), times_.interval, stop_);
  Instant deadline = posix::awake_clock() + query.timeout;
  while (const std::optional<std::string> line = tool.next_line(deadline)) {
    const bool is_row = handle_line(*line, query, response);
    if (!query.loops) continue;
    if (is_row) {
      deadline = posix::awake_clock() + times_.silence;
      allow(times_.silence);
    }
    if (should_end_loop(response)) break;
  }
  response.exit_status = tool.exit_status();
  response.has_timed_out = tool.has_timed_out();
  response.problem = tool.ending().empty() ? "nvidia-smi failed" : tool.ending();
  if (!response.message.empty()) response.problem += ": " + printable(response.message);
  // The problem is recorded before the tool is reaped, which can block indefinitely.
  for (const Accelerator* card : query.cards)
    if (response.has_timed_out || !response.rows.contains(card))
      store_.set_problem(card->id, response.problem);
  return response;
}

std::vector<std::string> NvidiaMonitor::arguments_of(const Query& query) const {
  std::vector<std::string> ids;
  ids.reserve(query.cards.size());
  for (const Accelerator* card : query.cards)
    ids.push_back(card->uuid.starts_with("GPU-") && !query.selects_by_index
                      ? card->uuid
                      : std::to_string(card->index));
  std::vector<std::string> arguments = {"--query-gpu=index,uuid," + joined(fields_, ","),
                                        "--format=csv,noheader,nounits", "-i", joined(ids, ",")};
  const std::int64_t interval_ms = times_.interval.count_ms;
  if (query.loops)
    arguments.push_back(interval_ms % 1000 == 0 ? "--loop=" + std::to_string(interval_ms / 1000)
                                                : "--loop-ms=" + std::to_string(interval_ms));
  return arguments;
}

bool NvidiaMonitor::handle_line(const std::string& line, const Query& query, Response& response) {
  const std::optional<NvidiaSample> sample = parse_nvidia_sample(line, fields_);
  if (!sample || line.size() >= NvidiaRun::max_line_bytes) {
    if (response.message.empty() || reports_failure(line)) response.message = trimmed(line);
    if (query.loops && !response.rows.empty() && !trimmed(line).empty() && !reports_failure(line))
      store_.record_event(printable(trimmed(line)));
    return false;
  }
  has_seen_rows_ = true;
  const auto card = std::ranges::find_if(query.cards, [&](const Accelerator* each) {
    // Indexes shift when a card disappears.
    const bool by_uuid = !each->uuid.empty() && !sample->uuid.empty();
    return by_uuid ? each->uuid == sample->uuid : each->index == sample->index;
  });
  if (card == query.cards.end()) return false;
  ++response.rows[*card];
  response.message.clear();
  set_fault(**card, sample->fault.empty() ? DeviceOutage::none : DeviceOutage::faulty,
            printable(sample->fault));
  if (!is_silent_) {
    store_.record((*card)->id, sample->reading, posix::boot_clock());
    side_queries_.stop.wake();
  }
  return true;
}

bool NvidiaMonitor::should_end_loop(const Response& response) {
  if (!outages_.empty() || reports_failure(response.message) || side_queries_.suspects_driver)
    return true;
  // A card that is two rounds behind another has vanished from the output.
  std::uint64_t fewest = response.rows.size() < cards_.size() ? 0 : UINT64_MAX;
  std::uint64_t most = 0;
  for (const auto& [card, rows] : response.rows) {
    fewest = std::min(fewest, rows);
    most = std::max(most, rows);
  }
  return most > fewest + 1;
}

void NvidiaMonitor::set_fault(const Accelerator& card, DeviceOutage outage,
                              const std::string& reason) {
  if (outage == DeviceOutage::none) {
    outages_.erase(&card);
    store_.set_fault(card.id, std::nullopt);
  } else {
    outages_[&card] = outage;
    store_.set_fault(card.id, GpuFault{outage, reason});
  }
}

void NvidiaMonitor::allow(Duration time) {
  const Instant deadline = posix::boot_clock() + time + times_.grace;
  for (const Accelerator& card : cards_) store_.set_deadline(card.id, deadline);
}

}  // namespace gpl::probe
