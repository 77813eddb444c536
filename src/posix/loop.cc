#include "gpl/posix/loop.h"

#include <algorithm>
#include <asio/basic_waitable_timer.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <chrono>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/loop_state.h"
#include "posix/readiness_proxy.h"

namespace gpl::posix {
namespace {

/// In whole microseconds, as Asio counts what is left.
struct BootClock {
  using duration = std::chrono::microseconds;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<BootClock>;
  [[maybe_unused]] static constexpr bool is_steady = true;

  static time_point now() { return time_point(duration(boot_clock_ns() / 1000)); }
};

/// Asio waits by a clock that stands still while the machine sleeps: so it has to look again.
struct CappedWait {
  static BootClock::duration to_wait_duration(const BootClock::duration& left) {
    return std::min<BootClock::duration>(left, std::chrono::seconds(1));
  }
};

using BootTimer = asio::basic_waitable_timer<BootClock, CappedWait>;

// About 290 years: what counts in microseconds.
constexpr std::int64_t latest_ms = 9'000'000'000'000;

void run_all(std::vector<std::function<void()>>& queue, const bool& is_over) {
  std::vector<std::function<void()>> tasks;
  tasks.swap(queue);
  for (const auto& task : tasks)
    if (!is_over) task();
}

}  // namespace

void LoopState::put_off(std::vector<Task>& queue, Task task) {
  if (over_) return;
  queue.push_back(std::move(task));
  ask_for_end();
}

/// Behind all that is ready now.
void LoopState::ask_for_end() {
  if (std::exchange(ending_turn_, true)) return;
  asio::post(context, [this] { end_turn(); });
}

void LoopState::end_turn() {
  // A test's failed requirement leaves a task by an exception.
  struct Leave {
    bool& flag;
    ~Leave() { flag = false; }
  } const leave{ending_turn_};
  while (!turn_end_.empty() || !writes_.empty())
    run_all(turn_end_.empty() ? writes_ : turn_end_, over_);
  if (stopping_.exchange(false)) context.stop();
}

void LoopState::stop() {
  stopping_ = true;
  asio::post(context, [this] { ask_for_end(); });
}

void LoopState::abandon() {
  over_ = true;
  context.stop();
}

/// What was to run goes, and whoever still refers to this finds nobody.
void LoopState::end() {
  over_ = true;
  std::vector<Task>().swap(turn_end_);
  std::vector<Task>().swap(writes_);
  context.shutdown();
}

Result<std::unique_ptr<Loop>> Loop::create() {
  try {
    auto state = std::make_shared<LoopState>();
    const BootTimer first(state->context);  // Asio takes its descriptors with the first of these
    return std::unique_ptr<Loop>(new Loop(std::move(state)));
  } catch (const std::system_error& error) {
    return io_error("cannot create the event loop", error.code().value());
  }
}

Loop::Loop(std::shared_ptr<LoopState> state) : state_(std::move(state)) {}
Loop::~Loop() { state_->end(); }

void Loop::run() {
  state_->context.restart();
  state_->context.run();
}

bool Loop::run_one(Duration at_most) {
  asio::io_context& context = state_->context;
  context.restart();
  const bool ran = at_most > Duration{}
                       ? context.run_one_for(std::chrono::milliseconds(at_most.count_ms)) > 0
                       : context.poll_one() > 0;
  while (ran && state_->ending_turn()) context.poll_one();
  return ran;
}

void Loop::stop() { state_->stop(); }
void Loop::post(Task task) { asio::post(state_->context, std::move(task)); }
void Loop::at_end_of_turn(Task task) { state_->at_end_of_turn(std::move(task)); }
Timer Loop::at(Moment when, Task task) { return state_->at(when, std::move(task)); }
Timer Loop::after(Duration delay, Task task) { return state_->after(delay, std::move(task)); }
Moment Loop::now() const { return Moment{boot_clock().since_epoch_ms}; }

struct Timer::State : std::enable_shared_from_this<Timer::State> {
  State(std::shared_ptr<LoopState> in, Loop::Task what)
      : loop(std::move(in)), timer(loop->context), task(std::move(what)) {}

  void start(BootClock::time_point when) {
    timer.expires_at(when);
    timer.async_wait([weak = weak_from_this()](const asio::error_code&) {
      if (const auto self = weak.lock()) std::exchange(self->task, nullptr)();
    });
  }

  std::shared_ptr<LoopState> loop;
  BootTimer timer;
  Loop::Task task;  ///< until it runs
};

Timer LoopState::at(Moment when, Task task) {
  auto timer = std::make_shared<Timer::State>(shared_from_this(), std::move(task));
  timer->start(
      BootClock::time_point(std::chrono::milliseconds(std::min(when.since_boot_ms, latest_ms))));
  return Timer(std::move(timer));
}

Timer LoopState::after(Duration delay, Task task) {
  auto timer = std::make_shared<Timer::State>(shared_from_this(), std::move(task));
  timer->start(BootClock::now() + std::chrono::milliseconds(std::min(delay.count_ms, latest_ms)));
  return Timer(std::move(timer));
}

bool Timer::pending() const { return state_ && state_->task != nullptr; }

struct Watch::State : std::enable_shared_from_this<Watch::State> {
  State(std::shared_ptr<LoopState> in, Ready ready, Loop::Task what)
      : loop(std::move(in)),
        descriptor(loop->context),
        kind(ready == Ready::read ? asio::posix::descriptor_base::wait_read
                                  : asio::posix::descriptor_base::wait_write),
        task(std::move(what)) {}

  void drop() {
    wanted = false;
    descriptor.release();
  }

  void wait() {
    if (!wanted || std::exchange(waiting, true)) return;
    if (proxy) proxy->arm();
    descriptor.async_wait(kind, [weak = weak_from_this()](const asio::error_code& error) {
      if (const auto self = weak.lock()) self->told(error);
    });
  }

  void told(const asio::error_code& error) {
    waiting = false;
    // What the system cannot wait for, a file, never blocks.
    if (!wanted || (error && error != asio::error::operation_not_supported)) return;
    if (!proxy || proxy->confirm()) task();
    wait();
  }

  std::shared_ptr<LoopState> loop;
  std::unique_ptr<ReadinessProxy> proxy;  ///< only for a shared descriptor
  asio::posix::stream_descriptor descriptor;
  asio::posix::descriptor_base::wait_type kind;
  Loop::Task task;
  bool wanted = true;
  bool waiting = false;
};

Result<Watch> Loop::watch(int descriptor, Ready ready, Task task) {
  auto state = std::make_shared<Watch::State>(state_, ready, std::move(task));
  asio::error_code error;
  state->descriptor.assign(descriptor, error);
  if (error) {
    return io_error("cannot wait for descriptor " + std::to_string(descriptor), error.value());
  }
  state->wait();
  return Watch(std::move(state));
}

Result<Watch> Loop::watch_shared(int descriptor, Ready ready, Task task) {
  std::unique_ptr<ReadinessProxy> proxy = ReadinessProxy::create(descriptor, ready);
  if (!proxy) return io_error("cannot wait for descriptor " + std::to_string(descriptor));
  proxy->arm();
  Result<Watch> made = watch(proxy->descriptor(), Ready::read, std::move(task));
  if (made.ok()) made.value().state_->proxy = std::move(proxy);
  return made;
}

void Watch::want(bool wanted) {
  if (!state_) return;
  state_->wanted = wanted;
  state_->wait();
}

}  // namespace gpl::posix
