// Joins the metrics files of one run.
#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/views/metrics_file.h"
#include "gpl/views/table_reader.h"
#include "views/readers/metric_curve.h"

namespace gpl::views {
namespace {

constexpr std::size_t max_sampled_series = 256;

/// Whether the text starts with a date such as 20260301, or with recent seconds since 1970.
bool starts_with_compact_time(std::string_view text) {
  const std::string_view digits = TextCursor(text).take_while(is_digit);
  const auto pair_at = [&](std::size_t at) {
    return number_in<int>(digits.substr(at, 2)).value_or(0);
  };
  if (pair_at(0) != 20)
    return digits.size() >= 10 && pair_at(0) >= 15 && !digits.ends_with("00000");
  return pair_at(4) >= 1 && pair_at(4) <= 12 && pair_at(6) >= 1 && pair_at(6) <= 31;
}

/// Removes a time such as 2026-03-01_12-00-00 or 1772366400.25 from a name. A directory of
/// SummaryWriter, Mar01_12-00-00_HOST, also loses the host that `file` names.
std::string without_time(std::string_view name, std::string_view file) {
  std::string shape(name);
  std::ranges::replace_if(shape, is_digit, '9');
  if (shape.find("99_99-99-99_") == 3) {
    name.remove_prefix(std::string_view("Mar01_12-00-00_").size());
    TextCursor host(file);
    if (host.take("events.out.tfevents.") && !host.take_while(is_digit).empty() && host.take('.'))
      return {std::ranges::mismatch(name, host.rest()).in1, name.end()};
    return std::string(name);
  }
  std::size_t start = shape.npos;
  if (const std::size_t at = shape.find("99999999");
      at != shape.npos && starts_with_compact_time(name.substr(at)))
    start = at;
  for (const char* form : {"9999-99-99", "9999_99_99", "99-99-99", "99:99:99"})
    start = std::min(start, shape.find(form));
  if (start == shape.npos || name[start] > '2' || (start > 0 && name[start - 1] == '.'))
    return std::string(name);
  std::size_t end = start;
  do {
    end = std::min(shape.find_first_not_of('9', end + 1), shape.size());
  } while (end < shape.size() && std::string_view("-_:.T ").contains(shape[end]) &&
           shape.compare(end + 1, 2, "99") == 0);
  if (start > 0 && !is_alphanumeric(name[start - 1]))
    --start;
  else if (end < name.size() && name[end] != '.')
    ++end;
  return std::string(name.substr(0, start)).append(name.substr(end));
}

std::string_view file_name_in(std::string_view path) { return path.substr(path.rfind('/') + 1); }

/// Continues `series` with the values of a later file.
void append_series(wire::MetricValue& series, wire::MetricValue later) {
  // An extreme that is not a number stays, so that sorting reports it.
  const auto is_beyond = [](const std::string& one, const std::string& other, double sign) {
    return other.empty() || sign * table_number(one).value_or(sign * HUGE_VAL) >
                                sign * table_number(other).value_or(sign * HUGE_VAL);
  };
  if (!series.min.empty() && !later.axis.empty()) {
    if (is_beyond(series.min, later.min, -1)) later.min = series.min;
    if (is_beyond(series.max, later.max, 1)) later.max = series.max;
  }
  if (series.axis.empty()) later.min = later.max = later.axis = "";
  if (series.axis == later.axis) {
    std::vector<CurvePoint> curve = curve_of(series);
    const double offset = later.axis == index_axis && !curve.empty() ? curve.back().x + 1 : 0;
    for (const CurvePoint& point : curve_of(later)) curve.push_back({point.x + offset, point.y});
    set_curve(later, curve);
  }
  series = std::move(later);
}

/// Losses come first, and only the first series keep their points.
void sample_series(std::vector<wire::MetricValue>& values, std::uint32_t points) {
  if (points > 1)
    std::ranges::stable_partition(values, [](const auto& each) { return is_loss(each.name); });
  std::size_t sampled = 0;
  for (wire::MetricValue& value : values) {
    std::vector<CurvePoint> curve = curve_of(value);
    if (!curve.empty() && ++sampled > max_sampled_series && points > 1) curve.clear();
    sample_points(curve, points);
    set_curve(value, curve);
  }
}

}  // namespace

bool is_event_file(std::string_view path) { return file_name_in(path).contains("tfevents"); }

bool is_loss(std::string_view name) {
  const std::string lower = to_lower(name);
  const auto has = [&](std::string_view word) { return lower.contains(word); };
  return std::ranges::any_of(split("loss mse nll perplexity", ' '), has) &&
         std::ranges::none_of(split("best scale msec", ' '), has);
}

std::string series_path(std::string_view path) {
  const std::string_view file = file_name_in(path);
  std::string result;
  for (const std::string_view name : split(path.substr(0, path.size() - file.size()), '/')) {
    const std::string_view stem = name.substr(0, name.find_last_not_of("0123456789") + 1);
    if (!stem.empty() && has_word("version_ checkpoint- checkpoint_", stem)) continue;
    if (const std::string rest = without_time(name, file); !rest.empty()) result += rest + "/";
  }
  return result + (is_event_file(file) ? "tfevents" : without_time(file, ""));
}

std::string find_metrics_ambiguity(const std::vector<std::string>& paths) {
  if (paths.size() > max_metrics_files)
    return "more than " + counted(max_metrics_files, "file") + " match. Name fewer";
  for (std::size_t i = 1; i < paths.size(); ++i)
    if (series_path(file_name_in(paths[i])) != series_path(file_name_in(paths[0])))
      return "several files match, such as " + paths[0] + " and " + paths[i] + ". Name only one";
  return "";
}

void trim_metrics(std::vector<wire::TaskMetrics>& files, std::uint32_t points) {
  std::map<std::array<std::string, 3>, double> starts;  // by series path, name and axis
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    const std::string path = series_path(file->path);
    for (wire::MetricValue& value : file->values) {
      if (files.size() == 1 || value.points.empty() || value.axis == index_axis) continue;
      std::vector<CurvePoint> curve = curve_of(value);
      const auto [at, is_new] = starts.try_emplace({path, value.name, value.axis}, curve[0].x);
      const double start = std::exchange(at->second, std::min(at->second, curve[0].x));
      if (is_new || curve.back().x < start) continue;
      std::erase_if(curve, [&](const CurvePoint& point) { return point.x >= start; });
      set_curve(value, curve);
      if (table_number(value.min)) set_extremes(value);
    }
    sample_series(file->values, std::max(points, 1U));
  }
}

wire::TaskMetrics join_metrics(std::vector<wire::TaskMetrics> files, std::uint32_t points) {
  for (wire::TaskMetrics& file : files)
    if (!file.problem.empty()) return std::move(file);
  wire::TaskMetrics run{.path = files.back().path, .note = files.back().note};
  std::erase_if(files, [](const wire::TaskMetrics& file) { return file.values.empty(); });
  if (files.empty()) return run;
  if (files.size() > 1) trim_metrics(files, points);
  std::vector<std::string> directories;
  for (const wire::TaskMetrics& file : files) {
    const std::string path = files.size() > 1 ? series_path(file.path) : "";
    directories.push_back(path.substr(0, path.rfind('/') + 1));
  }
  std::string_view common = directories[0];
  for (const std::string& directory : directories)
    while (!common.empty() && !(common.ends_with('/') && directory.starts_with(common)))
      common.remove_suffix(1);
  run.note.clear();
  std::map<std::string, std::size_t> positions;
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (!files[i].note.empty() &&
        !std::ranges::contains(directories | std::views::drop(i + 1), directories[i]))
      run.note = files[i].note;
    for (wire::MetricValue& value : files[i].values) {
      const bool is_step = value.name == "step";
      if (!is_step) value.name.insert(0, directories[i].substr(common.size()));
      const auto [at, is_new] = positions.try_emplace(value.name, run.values.size());
      if (is_new)
        run.values.push_back(std::move(value));
      else if (!is_step || value.text != "0")  // Hyperparameters are written last, at step 0.
        append_series(run.values[at->second], std::move(value));
    }
  }
  sample_series(run.values, points);
  return run;
}

}  // namespace gpl::views
