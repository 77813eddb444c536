#include "views/readers/metric_curve.h"

#include <bit>
#include <format>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::views {
namespace {

/// How a column moves along the points of a series.
struct AxisTrend {
  std::size_t count = 0;
  std::size_t rises = 0;
  std::size_t falls = 0;
  std::size_t restarts = 0;  ///< falls to its first value
  bool counts_within_epoch = false;

  AxisTrend(const std::vector<LoggedPoint>& points, AxisKind kind) {
    const auto epoch = [](const LoggedPoint* point) {
      return point->positions[static_cast<std::size_t>(AxisKind::epoch)];
    };
    const auto column = static_cast<std::size_t>(kind);
    const LoggedPoint* previous = nullptr;
    double first = 0;
    for (const LoggedPoint& point : points) {
      const double x = point.positions[column];
      if (std::isnan(x)) continue;
      if (count++ == 0) first = x;
      const LoggedPoint* before = std::exchange(previous, &point);
      if (before == nullptr) continue;
      if (x > before->positions[column]) ++rises;
      if (x >= before->positions[column]) continue;
      ++falls;
      if (x <= first) ++restarts;
      counts_within_epoch = counts_within_epoch || epoch(&point) > epoch(before);
    }
  }

  bool is_newest_first() const { return rises == 0 && falls > 1; }
  bool mostly_repeats() const { return 2 * (rises + falls) + 1 < count; }
};

/// A column that returns to its first value counts within something else, such as a fold or a
/// phase.
std::optional<AxisKind> choose_axis(const std::vector<LoggedPoint>& points) {
  for (const AxisKind kind :
       {AxisKind::global_step, AxisKind::step, AxisKind::epoch, AxisKind::batch}) {
    const AxisTrend trend(points, kind);
    if (2 * trend.count > points.size() && !trend.counts_within_epoch &&
        (trend.restarts == 0 || trend.is_newest_first()) &&
        (kind == AxisKind::epoch || !trend.mostly_repeats()))
      return kind;
  }
  return std::nullopt;
}

/// Distributes the points of each epoch over its length. `indices` has the index of each point.
void spread_epochs(std::vector<CurvePoint>& curve, std::vector<double> indices) {
  double length = 1;
  double longest = 1;
  double start = indices[0];
  for (std::size_t i = 0; i < curve.size(); ++i) {
    if (i > 0 && curve[i].x > curve[i - 1].x) {
      length = std::min(length, curve[i].x - curve[i - 1].x);
      start = indices[i];
    }
    indices[i] = std::abs(indices[i] - start);
    longest = std::max(longest, indices[i] + 1);
  }
  for (std::size_t i = 0; i < curve.size(); ++i) curve[i].x += length * indices[i] / longest;
}

}  // namespace

std::optional<AxisKind> axis_kind_of(std::string_view column) {
  std::string name = to_lower(column);
  std::ranges::replace(name, ' ', '_');
  if (has_word("global_step global_steps total_steps _step train/global_step trainer/global_step",
               name))
    return AxisKind::global_step;
  if (has_word("step steps iter iteration", name)) return AxisKind::step;
  if (has_word("epoch train/epoch", name)) return AxisKind::epoch;
  return has_word("batch batch_idx", name) ? std::optional(AxisKind::batch) : std::nullopt;
}

std::vector<CurvePoint> make_curve(const std::vector<LoggedPoint>& logged,
                                   std::optional<AxisKind>& kind) {
  kind = choose_axis(logged);
  if (!kind) return {logged.begin(), logged.end()};
  const AxisTrend trend(logged, *kind);
  std::vector<CurvePoint> curve;
  std::vector<double> indices;
  for (std::size_t i = 0; i < logged.size(); ++i) {
    const LoggedPoint& point = logged[trend.is_newest_first() ? logged.size() - 1 - i : i];
    double x = point.positions[static_cast<std::size_t>(*kind)];
    if (std::isnan(x)) x = curve.empty() ? 0 : curve.back().x;
    if (!curve.empty() && x < curve.back().x)
      curve.erase(std::ranges::lower_bound(curve, x, {}, &CurvePoint::x), curve.end());
    indices.resize(curve.size());
    indices.push_back(point.x);
    curve.push_back({x, point.y});
  }
  if (trend.mostly_repeats()) spread_epochs(curve, std::move(indices));
  return curve;
}

std::vector<CurvePoint> curve_of(const wire::MetricValue& metric) {
  std::vector<CurvePoint> curve(metric.points.size() / 2);
  for (std::size_t i = 0; i < curve.size(); ++i)
    curve[i] = {std::bit_cast<double>(metric.points[2 * i]),
                std::bit_cast<double>(metric.points[2 * i + 1])};
  return curve;
}

void set_curve(wire::MetricValue& metric, const std::vector<CurvePoint>& curve) {
  metric.points = std::vector<std::uint64_t>(2 * curve.size());
  for (std::size_t i = 0; i < curve.size(); ++i) {
    metric.points[2 * i] = std::bit_cast<std::uint64_t>(curve[i].x);
    metric.points[2 * i + 1] = std::bit_cast<std::uint64_t>(curve[i].y);
  }
}

void set_extremes(wire::MetricValue& metric) {
  std::vector<CurvePoint> curve = curve_of(metric);
  std::erase_if(curve, [](const CurvePoint& point) { return !std::isfinite(point.y); });
  metric.min = metric.max = "";
  if (curve.empty()) return;
  const auto [low, high] = std::ranges::minmax(curve, {}, &CurvePoint::y);
  metric.min = std::format("{}", low.y);
  metric.max = std::format("{}", high.y);
}

}  // namespace gpl::views
