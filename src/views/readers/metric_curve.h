#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/wire/task_message.h"

/// Chooses the x axis of a series, and samples its points.
namespace gpl::views {

/// The columns that can be an axis, best first.
enum class AxisKind { global_step, step, epoch, batch };
inline constexpr std::size_t axis_kind_count = 4;
/// The axis of a series that has no such column.
inline constexpr std::string_view index_axis = "index";

std::optional<AxisKind> axis_kind_of(std::string_view column);

struct CurvePoint {
  double x = 0;
  double y = 0;
};

/// A value as it was logged. Its `x` counts the values of its series.
struct LoggedPoint : CurvePoint {
  std::array<double, axis_kind_count> positions = {};  ///< by AxisKind; NaN: its row has none
};

/// Returns the points with x ascending, without those that a resumed run has repeated. `kind` gets
/// the axis, or nothing for the index. Requires a point.
std::vector<CurvePoint> make_curve(const std::vector<LoggedPoint>& logged,
                                   std::optional<AxisKind>& kind);

std::vector<CurvePoint> curve_of(const wire::MetricValue& metric);
void set_curve(wire::MetricValue& metric, const std::vector<CurvePoint>& curve);
/// Sets `min` and `max` from the metric's points.
void set_extremes(wire::MetricValue& metric);

/// Keeps at most `count` points: the first, the last, and from each interval of x the lowest, the
/// highest and one that is not finite. Requires ascending x.
template <class Point>
void sample_points(std::vector<Point>& points, std::size_t count) {
  if (points.size() <= count) return;
  const auto is_finite = [](const Point& point) { return std::isfinite(point.y); };
  const std::size_t intervals =
      (std::max<std::size_t>(count, 2) - 2) / (std::ranges::all_of(points, is_finite) ? 2 : 3);
  const double width = (points.back().x - points.front().x) / static_cast<double>(intervals);
  std::vector<Point> kept{points.front()};
  auto start = points.begin() + 1;
  for (std::size_t i = 1; i <= intervals; ++i) {
    const double limit = points.front().x + width * static_cast<double>(i);
    const auto end = std::find_if(start, points.end() - 1, [&](const Point& each) {
      return i < intervals && each.x > limit;
    });
    const auto invalid = std::find_if_not(start, end, is_finite);
    auto low = std::find_if(start, end, is_finite);
    auto high = low;
    for (auto at = low; at != end; ++at) {
      if (is_finite(*at) && at->y < low->y) low = at;
      if (is_finite(*at) && at->y > high->y) high = at;
    }
    for (; start != end; ++start)
      if (start == low || start == high || start == invalid) kept.push_back(*start);
  }
  kept.push_back(points.back());
  kept.resize(std::min(kept.size(), count));
  points = std::move(kept);
}

}  // namespace gpl::views
