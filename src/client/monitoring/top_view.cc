#include "gpl/client/top_view.h"

#include <algorithm>
#include <utility>

#include "gpl/client/gpu_table.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Returns the position, from 0 to `last`, to which `key` leads.
std::size_t moved_by(Key key, std::size_t at, std::size_t page_up, std::size_t page_down,
                     std::size_t last) {
  if (key == Key::home) return 0;
  if (key == Key::end) return last;
  if (key == Key::up || key == Key::page_up) at -= std::min(at, key == Key::up ? 1 : page_up);
  if (key == Key::down || key == Key::page_down) at += key == Key::down ? 1 : page_down;
  return std::min(at, last);
}

std::size_t count_newlines(const std::string& text) {
  return static_cast<std::size_t>(std::ranges::count(text, '\n'));
}

/// The GPUs and the summary line, in about `max_lines`. The table of peers is added if it fits.
std::string format_top_head(const wire::ClusterStatus& status, const wire::ClusterLoad& load,
                            Screen screen, std::size_t max_lines) {
  constexpr std::size_t min_gpu_lines = 3;
  const std::string summary = format_cluster_summary(status, screen);
  const std::string peers = peers_text(status.peers, screen);
  screen.height = max_lines - std::min(max_lines, count_newlines(summary) + 1);
  std::string gpus =
      *screen.height < min_gpu_lines ? "" : format_gpu_table(list_gpus(status, load), screen);
  if (!gpus.empty()) gpus += "\n";
  const std::string all = gpus + summary + "\n" + peers + "\n";
  return count_newlines(all) <= max_lines ? all : gpus + summary;
}

}  // namespace

Key take_key(std::string_view& input) {
  static constexpr std::pair<std::string_view, Key> keys[] = {
      {"[A", Key::up},       {"OA", Key::up},          {"k", Key::up},
      {"[B", Key::down},     {"OB", Key::down},        {"j", Key::down},
      {"[5~", Key::page_up}, {"b", Key::page_up},      {"[6~", Key::page_down},
      {" ", Key::page_down}, {"[H", Key::home},        {"OH", Key::home},
      {"[1~", Key::home},    {"[7~", Key::home},       {"g", Key::home},
      {"[F", Key::end},      {"OF", Key::end},         {"[4~", Key::end},
      {"[8~", Key::end},     {"G", Key::end},          {"\r", Key::enter},
      {"\n", Key::enter},    {"\t", Key::tab},         {"\x1b", Key::back},
      {"q", Key::quit},      {"\x03", Key::interrupt}, {"\x04", Key::interrupt}};
  std::size_t size = 1;
  if (input.starts_with("\x1b[") || input.starts_with("\x1bO")) {
    input.remove_prefix(1);
    size = std::min(input.find_first_not_of("0123456789;", 1), input.size() - 1) + 1;
  }
  const std::string_view name = input.substr(0, size);
  input.remove_prefix(size);
  for (const auto& [known, key] : keys)
    if (known == name) return key;
  return Key::other;
}

std::vector<std::string> JobsView::draw(const wire::ClusterStatus& status,
                                        const wire::ClusterLoad& load, const std::string& rates,
                                        const Screen& screen) {
  constexpr std::size_t margin = 2;  // for the mark of the selection
  const std::size_t height = *screen.height;
  const std::size_t width = std::max(*screen.width, margin + 1) - margin;
  std::vector<wire::JobSummary> jobs = status.active;
  jobs.insert(jobs.end(), status.ended.begin(), status.ended.end());

  // The first row stays selected while jobs come and go, so that the list does not scroll away.
  const std::optional<JobId> previous = index_ > 0 ? selected() : std::nullopt;
  jobs_.clear();
  for (const wire::JobSummary& job : jobs) {
    if (job.id == previous) index_ = jobs_.size();
    jobs_.push_back(job.id);
  }
  index_ = std::min(index_, std::max<std::size_t>(jobs_.size(), 1) - 1);

  std::vector<std::string> rows =
      format_rows(make_jobs_table(jobs, {screen.now, width, {}, true, screen.has_colour}), width,
                  screen.has_colour);
  const std::string header = jobs.empty()
                                 ? *status.is_incomplete ? "The jobs are unknown.\n" : "No jobs.\n"
                                 : "  " + rows.front() + "\n";
  rows.erase(rows.begin());
  if (const std::uint64_t more = status.more_active + status.more_ended; more > 0 && !rows.empty())
    rows.back() += "\n" + format_more_jobs(more);
  std::vector<std::size_t> starts = {0};  // of each row, in lines
  for (const std::string& row : rows) starts.push_back(starts.back() + count_newlines(row) + 1);

  const std::string title = wrapped(rates, 0, *screen.width) + "\n" + header;
  const std::size_t job_lines = std::min(count_newlines(title) + starts.back(), (height + 1) / 2);
  std::string head = format_top_head(status, load, screen, height - job_lines) + title;
  if (count_newlines(head) >= height) head = count_newlines(header) < height ? header : "";
  const std::size_t room = height - count_newlines(head);

  first_ = std::min(first_, index_);
  while (first_ > 0 && starts.back() - starts[first_ - 1] <= room) --first_;
  while (first_ < index_ && starts[index_ + 1] - starts[first_] > room) ++first_;
  std::vector<std::string> lines;
  for (const std::string_view line : split(head, '\n')) lines.emplace_back(line);
  lines.pop_back();
  page_ = 0;
  for (std::size_t i = first_; i < rows.size() && lines.size() < height; ++i, ++page_) {
    const std::size_t top = lines.size();
    for (const std::string_view line : split(rows[i], '\n'))
      lines.push_back("  " + std::string(line));
    if (i != index_) continue;
    std::string& line = lines[top];
    line[0] = '>';
    if (screen.has_colour)
      line.append(*screen.width - std::min(*screen.width, shown_width(line)), ' ');
    line = styled(line, Style::selected, screen.has_colour);
  }
  lines.resize(std::min(lines.size(), height));
  return lines;
}

void JobsView::press(Key key) {
  if (!jobs_.empty()) index_ = moved_by(key, index_, page_, page_, jobs_.size() - 1);
}

std::optional<JobId> JobsView::selected() const {
  return jobs_.empty() ? std::nullopt : std::optional(jobs_[index_]);
}

std::string JobsView::position() const {
  return jobs_.empty() ? "" : std::to_string(index_ + 1) + "/" + std::to_string(jobs_.size());
}

std::vector<std::string> Pager::draw(const std::deque<std::string>& lines, std::size_t dropped,
                                     const Screen& screen) {
  const std::size_t height = *screen.height;
  const auto rows_of = [&](std::size_t line) { return folded(lines[line], *screen.width); };
  // Both count the lines that fit on a screen, but at least one if there is any.
  const auto count_before = [&](std::size_t end) {
    std::size_t count = 0;
    for (std::size_t rows = 0; count < end; ++count)
      if (rows += rows_of(end - count - 1).size(); rows > height && count > 0) break;
    return count;
  };
  const auto count_from = [&](std::size_t start) {
    std::size_t count = 0;
    for (std::size_t rows = 0; start + count < lines.size(); ++count)
      if (rows += rows_of(start + count).size(); rows > height && count > 0) break;
    return count;
  };
  const std::size_t last = lines.size() - count_before(lines.size());
  std::size_t at =
      follows_ && is_at_end_ ? last : std::min(first_ - std::min(first_, dropped), last);
  for (const Key key : std::exchange(keys_, {}))
    at = moved_by(key, at, count_before(at), count_from(at), last);
  is_at_end_ = at == last;
  first_ = at + dropped;
  std::vector<std::string> rows;
  for (; at < lines.size() && rows.size() < height; ++at)
    for (std::string& row : rows_of(at)) rows.push_back(std::move(row));
  rows.resize(std::min(rows.size(), height));
  return rows;
}

}  // namespace gpl::client
