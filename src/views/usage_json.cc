#include "gpl/views/usage_json.h"

#include "gpl/views/quota_output.h"

namespace gpl::views {
namespace {

double in_hours(std::uint64_t ms) { return static_cast<double>(ms) / 3'600'000; }

}  // namespace

Json usage_report_json(const wire::UsageReport& report) {
  const auto recent = recent_fraction_among(report.people);
  const auto row = [&](const wire::PersonUsage& each) {
    return Json{{"name", each.person},
                {"gpu_hours", in_hours(each.gpu_ms)},
                {"gpu_measured_hours", in_hours(each.gpu_time->measured_ms)},
                {"gpu_busy_hours", in_hours(each.gpu_time->busy_ms)},
                {"cpu_hours", in_hours(each.cpu_ms)},
                {"recent_fraction", recent(each)},
                {"share", each.quota.share},
                {"caps", amounts_json(each.quota.caps)},
                {"in_use", amounts_json(each.use.regular)},
                {"preemptible", amounts_json(each.use.preemptible)},
                {"queued_jobs", each.queued_jobs}};
  };
  return {{"schema", 1}, {"people", list_of(report.people, row)}};
}

}  // namespace gpl::views
