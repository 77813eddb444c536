#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/client/status_table.h"

/// The screens of `gpl top`, without any I/O. Each `draw` requires a Screen with a width and a
/// height, and returns at most that many lines.
namespace gpl::client {

enum class Key {
  other,
  up,
  down,
  page_up,
  page_down,
  home,
  end,
  enter,
  tab,
  back,
  quit,
  interrupt
};

/// Removes the first key from a terminal's `input`, which must not be empty.
Key take_key(std::string_view& input);

/// GPUs and machines above a scrolling list of jobs, one of which is selected.
class JobsView {
 public:
  std::vector<std::string> draw(const wire::ClusterStatus& status, const wire::ClusterLoad& load,
                                const std::string& rates, const Screen& screen);
  /// Moves within the list that was drawn last. The selection then stays with its job.
  void press(Key key);
  std::optional<JobId> selected() const;
  /// "3/25", or "" without jobs.
  std::string position() const;

 private:
  std::vector<JobId> jobs_;
  std::size_t index_ = 0;
  std::size_t first_ = 0;  ///< the first visible job
  std::size_t page_ = 1;   ///< the number of visible jobs
};

/// Scrolls through lines of text, and folds long ones.
class Pager {
 public:
  /// With `follows`, it starts at the end, and shows new lines whenever it is there.
  explicit Pager(bool follows) : follows_(follows), is_at_end_(follows) {}

  /// `dropped` counts the lines that have been removed from the front of `lines`.
  std::vector<std::string> draw(const std::deque<std::string>& lines, std::size_t dropped,
                                const Screen& screen);
  /// Takes effect at the next `draw`.
  void press(Key key) { keys_.push_back(key); }
  bool is_at_end() const { return is_at_end_; }

 private:
  bool follows_;
  bool is_at_end_;
  std::size_t first_ = 0;  ///< the first visible line, counting the dropped ones
  std::vector<Key> keys_;
};

}  // namespace gpl::client
