#pragma once

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <atomic>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "gpl/posix/loop.h"

namespace gpl::posix {

/// What a Loop shares with the timers and sockets in it, which keep it alive: declare the reference
/// to it before Asio's object.
struct LoopState : std::enable_shared_from_this<LoopState> {
 public:
  using Task = std::function<void()>;

  /// Asio's, whose services can end before it does.
  struct Context : asio::io_context {
    Context() : asio::io_context(1) {}
    using asio::execution_context::shutdown;
  };

  void at_end_of_turn(Task task) { put_off(turn_end_, std::move(task)); }
  /// After all that was put off to the end of the turn, so that what it sends goes out with it.
  void write_at_end_of_turn(Task task) { put_off(writes_, std::move(task)); }

  Timer at(Moment when, Task task);
  Timer after(Duration delay, Task task);

  bool ending_turn() const { return ending_turn_; }
  void stop();
  /// Stops permanently and discards the tasks that were deferred to the end of this turn. Call it
  /// from such a task, after a failure that has destroyed something that the others may use.
  void abandon();
  void end();

  Context context;

 private:
  void put_off(std::vector<Task>& queue, Task task);
  void ask_for_end();
  void end_turn();

  asio::executor_work_guard<asio::io_context::executor_type> work_{context.get_executor()};
  std::vector<Task> turn_end_;
  std::vector<Task> writes_;
  bool ending_turn_ = false;  ///< asked of the context
  bool over_ = false;
  std::atomic<bool> stopping_ = false;
};

}  // namespace gpl::posix
