#include "gpl/client/gpu_table.h"

#include <algorithm>
#include <cmath>
#include <tuple>

#include "client/words/command_shortener.h"
#include "gpl/client/text_table.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// How much the table shows. Narrow screens use the later ones.
enum class GpuDetail { sensors, bars, models, least };

struct GpuLayout {
  Screen screen;
  GpuDetail detail = GpuDetail::sensors;
  std::size_t title_width = 40;
  CommandShortener titles = {};
};

std::string format_model(std::string_view name) {
  for (const std::string_view brand : {"NVIDIA ", "GeForce ", "Tesla ", "AMD ", "Instinct "})
    if (name.starts_with(brand)) name.remove_prefix(brand.size());
  return name.empty() ? "?" : shortened(printable(name), 20);
}

std::string format_utilization(std::optional<std::uint32_t> percent, bool with_bar,
                               bool has_colour) {
  if (!percent) return "?";
  const std::string number = std::to_string(*percent) + "%";
  const std::size_t filled = std::min<std::size_t>((*percent + 5) / 10, 10);
  const Style style = *percent >= 50 ? Style::good : *percent >= 5 ? Style::warning : Style::plain;
  const std::string bar = styled(std::string(filled, '#'), style, has_colour) +
                          styled(std::string(10 - filled, '.'), Style::dim, has_colour);
  return (with_bar ? bar + " " : "") + std::string(4 - number.size(), ' ') +
         styled(number, style, has_colour);
}

/// " 0.4/24 GiB".
std::string format_gpu_memory(const GpuStatus& gpu) {
  const auto tenths = [](std::uint64_t bytes) {
    return std::llround(static_cast<double>(bytes) * 10 / (1U << 30U));
  };
  const std::optional<std::uint64_t>& used = gpu.reading.memory_used_bytes;
  const std::optional<std::uint64_t>& total = gpu.device.memory_bytes;
  if (!used && !total) return "?";
  std::string text =
      used ? std::to_string(tenths(*used) / 10) + "." + std::to_string(tenths(*used) % 10) : "?";
  if (text.size() < 4) text.insert(0, 4 - text.size(), ' ');
  return text + "/" + (total ? std::to_string((tenths(*total) + 5) / 10) : "?") + " GiB";
}

/// "12 train (ana), idle 3m". Only the title is shortened.
std::string format_holder(const GpuHolder& holder, const GpuLayout& layout) {
  const std::string title = printable(holder.title);
  std::string text = layout.screen.width ? layout.titles.shorten(title, layout.title_width)
                                         : shortened(title, layout.title_width);
  if (holder.job != JobId{})
    text = std::to_string(holder.job.value) + " " + text + " (" +
           printable(holder.user.substr(0, holder.user.find('@'))) + ")";
  if (!holder.slice.empty()) text += ", " + printable(holder.slice);
  if (holder.shared_memory_bytes)
    text += ", " + format_memory_size(*holder.shared_memory_bytes) + " share";
  if (holder.idle_for)
    text += ", " + styled("idle " + format_short(*holder.idle_for), Style::warning,
                          layout.screen.has_colour);
  return text;
}

/// Why the card takes no new jobs, or is the last choice for them; "" if neither is the case.
std::string format_gpu_obstacle(const GpuStatus& gpu) {
  using State = GpuStatus::State;
  if (gpu.state == State::unreachable) return "unreachable";
  if (is_withdrawn(gpu.device)) return std::string(withdrawal_name(gpu.device));
  if (gpu.state == State::unusable) return "unusable";
  if (gpu.state == State::closed) return "not accepting jobs";
  if (!is_busy(gpu.device)) return "";
  return "busy, " + format_memory_size(gpu.device.outside_bytes->value_or(0)) + " outside gpl";
}

bool is_free_gpu(const GpuStatus& gpu) {
  return gpu.state == GpuStatus::State::free && gpu.reserved_for.empty() &&
         gpu.reading.utilization_percent.value_or(0) < 10;
}

std::vector<std::string> format_job_cells(const GpuStatus& gpu, const GpuLayout& layout) {
  std::vector<std::string> cells;
  const std::size_t slices = gpu.device.partitions.size();
  const std::string obstacle = format_gpu_obstacle(gpu);
  const bool is_available = obstacle.empty();
  const bool is_broken =
      gpu.state == GpuStatus::State::unreachable || gpu.state == GpuStatus::State::unusable;
  if (!is_available)
    cells.push_back(
        styled(obstacle, is_broken ? Style::bad : Style::warning, layout.screen.has_colour));
  for (const GpuHolder& holder : gpu.holders) cells.push_back(format_holder(holder, layout));
  if (is_available && slices > gpu.holders.size())
    cells.push_back(counted(slices - gpu.holders.size(), "slice") + " free");
  if (cells.empty() && !gpu.reserved_for.empty())
    cells.push_back("reserved for " + printable(short_list(gpu.reserved_for, "", 2)));
  if (cells.empty()) cells.emplace_back(is_free_gpu(gpu) ? "free" : "unreserved, but busy");
  return cells;
}

TextTable make_gpu_table(const std::vector<GpuStatus>& gpus, const GpuLayout& layout) {
  const GpuDetail detail = layout.detail;
  const auto select = [&](std::vector<std::string> cells) {
    if (detail > GpuDetail::sensors) cells.erase(cells.begin() + 4, cells.begin() + 6);
    if (detail > GpuDetail::models) cells.erase(cells.begin() + 1);
    return cells;
  };
  TextTable table{select({"GPU", "MODEL", "UTIL", "MEMORY", "TEMP", "POWER", "JOB"}),
                  {},
                  true,
                  {"MEMORY", "TEMP", "POWER"}};
  for (const GpuStatus& gpu : gpus) {
    const auto& celsius = gpu.reading.temperature_celsius;
    const auto& milliwatts = gpu.reading.power_milliwatts;
    std::vector<std::string> cells =
        select({printable(gpu.peer + " " + gpu.device.id), format_model(gpu.device.name),
                format_utilization(gpu.reading.utilization_percent, detail <= GpuDetail::bars,
                                   layout.screen.has_colour),
                format_gpu_memory(gpu), celsius ? std::to_string(*celsius) + " C" : "?",
                milliwatts ? std::to_string((*milliwatts + 500) / 1000) + " W" : "?", ""});
    for (std::string& job : format_job_cells(gpu, layout)) {
      cells.back() = std::move(job);
      table.rows.push_back({cells});
      cells.assign(cells.size(), "");
    }
  }
  return table;
}

/// Drops details until the titles have a useful width, and then gives them all that is left.
TextTable fit_gpu_table(const std::vector<GpuStatus>& gpus, const Screen& screen) {
  constexpr std::size_t min_title_width = 8;
  GpuLayout layout{screen};
  if (!screen.width) return make_gpu_table(gpus, layout);
  for (const GpuStatus& gpu : gpus)
    for (const GpuHolder& holder : gpu.holders) layout.titles.add(printable(holder.title));
  const auto fits = [&](GpuDetail detail, std::size_t title_width) {
    layout.detail = detail;
    layout.title_width = title_width;
    return table_width(make_gpu_table(gpus, layout)) <= *screen.width;
  };
  const GpuDetail detail = fits(GpuDetail::sensors, 3 * min_title_width) ? GpuDetail::sensors
                           : fits(GpuDetail::bars, min_title_width)      ? GpuDetail::bars
                           : fits(GpuDetail::models, min_title_width)    ? GpuDetail::models
                                                                         : GpuDetail::least;
  std::size_t title_width = std::min<std::size_t>(*screen.width, 100) / 2 * 2;
  while (!fits(detail, title_width) && title_width > min_title_width) title_width -= 2;
  return make_gpu_table(gpus, layout);
}

std::string format_gpu_problems(const std::vector<GpuStatus>& gpus, const Screen& screen) {
  constexpr std::size_t max_lines_on_screen = 2;
  std::vector<SameWords> problems;
  std::vector<SameWords> outages;
  const GpuStatus* last = nullptr;
  for (const GpuStatus& gpu : gpus) {
    if (*gpu.device.outage != DeviceOutage::none && !gpu.device.problems.empty() &&
        gpu.state != GpuStatus::State::unreachable) {
      add_same(outages, gpu.peer + " " + gpu.device.id, gpu.device.problems.front());
    } else if (!gpu.problem.empty() && (last == nullptr || last->peer != gpu.peer)) {
      add_same(problems, gpu.peer, gpu.problem);
      last = &gpu;
    }
  }
  std::vector<std::string> lines;
  lines.reserve(outages.size() + problems.size());
  for (const SameWords& outage : outages) {
    const std::size_t others = outage.subjects.size() - 1;
    lines.push_back(outage.subjects.front() +
                    (others > 0 ? " and " + std::to_string(others) + " more: " : ": ") +
                    outage.words);
  }
  for (const SameWords& problem : problems)
    lines.push_back("No readings from " + subjects_of(problem) + ": " + problem.words);
  if (screen.height && lines.size() > max_lines_on_screen) lines.resize(max_lines_on_screen);
  std::string text;
  for (const std::string& line : lines)
    text += (!screen.width   ? printable(line)
             : screen.height ? shortened(printable(line), *screen.width)
                             : wrapped(printable(line), 0, *screen.width)) +
            "\n";
  return text;
}

/// Keeps the GPUs that fit in `max_rows`, preferring those with an outage, then idle and then held
/// ones. Returns a line about the others.
std::string drop_excess_gpus(std::vector<GpuStatus>& gpus, std::size_t max_rows) {
  const auto rows_of = [](const GpuStatus& gpu) { return format_job_cells(gpu, {}).size(); };
  std::size_t rows = 0;
  for (const GpuStatus& gpu : gpus) rows += rows_of(gpu);
  if (rows <= max_rows || gpus.size() == 1) return "";
  std::ranges::stable_sort(gpus, {}, [](const GpuStatus& gpu) {
    const auto is_idle = [](const GpuHolder& holder) { return holder.idle_for.has_value(); };
    return std::tuple(*gpu.device.outage == DeviceOutage::none,
                      std::ranges::none_of(gpu.holders, is_idle), gpu.holders.empty());
  });
  std::size_t dropped = 0;
  std::size_t free = 0;
  for (; rows >= max_rows && gpus.size() > 1; gpus.pop_back(), ++dropped) {
    rows -= rows_of(gpus.back());
    if (is_free_gpu(gpus.back())) ++free;
  }
  return "... and " + std::to_string(dropped) + " more, " + std::to_string(free) +
         " of them free (press Tab)\n";
}

}  // namespace

std::string format_gpu_table(std::vector<GpuStatus> gpus, const Screen& screen) {
  if (gpus.empty()) return "";
  const std::string problems = format_gpu_problems(gpus, screen);
  const auto other_lines = static_cast<std::size_t>(std::ranges::count(problems, '\n')) + 1;
  const std::string more =
      screen.height
          ? drop_excess_gpus(gpus, std::max(*screen.height, other_lines + 2) - other_lines)
          : "";
  return to_text(fit_gpu_table(gpus, screen), screen.width, screen.has_colour) + more + problems;
}

}  // namespace gpl::client
