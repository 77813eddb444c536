#pragma once

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "gpl/posix/loop.h"
#include "gpl/posix/ticket.h"

namespace gpl::peer {

using posix::Ticket;

/// A few threads that do what would make the loop wait: read, write, hash, sync. Work must own what
/// it uses, or use what outlives the pool; it is dropped on the thread that did it.
///
/// The loop must outlive the pool. Its end waits for the work that runs; what has not begun is not
/// done, and what is not told yet is not told.
class Pool {
 public:
  using Task = std::function<void()>;
  /// Lengthy: may take many seconds (a whole tree). One thread is always left to what is brief.
  enum class Length { brief, lengthy };
  /// Of work on so many bytes. Bulk never takes the last thread, which the log needs.
  static Length length_of(std::uint64_t bytes) {
    return bytes < (1U << 18U) ? Length::brief : Length::lengthy;
  }

  /// Enough to hash on every CPU while two more threads wait for the disk.
  static unsigned threads_for_machine() {
    constexpr unsigned max_threads = 34;
    return std::clamp(std::thread::hardware_concurrency() + 2, 4U, max_threads);
  }

  /// Requires at least 2 threads.
  explicit Pool(posix::Loop& loop, unsigned threads = 4);
  ~Pool();
  Pool(const Pool&) = delete;
  Pool& operator=(const Pool&) = delete;

  // On the loop's thread. Work of a length begins in the order submitted.

  /// `done` is called on the loop after `work`, if the ticket is still held by then.
  void submit(const Ticket& ticket, Task work, Task done, Length length = Length::brief);
  /// Work whose end nobody waits for.
  void submit(Task work, Length length = Length::brief);
  /// `done` is given what the work returns.
  template <class Work, class Done>
  void ask(const Ticket& ticket, Work work, Done done, Length length = Length::brief) {
    auto [task, told] = with_answer(std::move(work), std::move(done));
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the functions own what they hold
    submit(ticket, std::move(task), std::move(told), length);
  }

  /// The number of tasks that are waiting or running.
  std::size_t pending() const { return pending_; }

  template <class Work, class Done>
  static std::pair<Task, Task> with_answer(Work work, Done done) {
    const auto answer = std::make_shared<std::optional<std::invoke_result_t<Work&>>>();
    return {[answer, work = std::move(work)]() mutable { answer->emplace(work()); },
            [answer, done = std::move(done)]() mutable { done(std::move(**answer)); }};
  }

 private:
  struct Work {
    std::weak_ptr<const void> asker;
    Task work;
    Task done;
  };
  struct Told {
    std::weak_ptr<const void> asker;
    Task done;
  };
  // Lives on while a task posted to the loop looks whether the pool is still there.
  struct Ends {
    std::mutex mutex;
    std::deque<Told> ends;
  };

  void add(Work work, Length length);
  void run();
  // Requires the lock. False when there is nothing that this thread may do.
  bool take(Work& work, Length& length);
  void finish(Work work);
  static void tell(const std::weak_ptr<Ends>& ends);

  posix::Loop& loop_;
  const unsigned most_lengthy_;  // at a time
  std::shared_ptr<Ends> ends_ = std::make_shared<Ends>();
  std::atomic<std::size_t> pending_ = 0;
  std::mutex mutex_;  // of all below but the threads
  std::condition_variable wake_;
  std::deque<Work> brief_;
  std::deque<Work> lengthy_;
  unsigned lengthy_running_ = 0;
  bool ending_ = false;
  std::vector<std::thread> threads_;
};

/// Work of a pool that is done one after the other, in order. Its end drops what has not begun and
/// tells nothing more; work that runs goes on. On the loop's thread alone; the pool must outlive
/// it.
class Strand {
 public:
  explicit Strand(Pool& pool) : pool_(pool) {}
  Strand(const Strand&) = delete;
  Strand& operator=(const Strand&) = delete;

  /// `done` is called on the loop, and may drop the strand.
  void submit(Pool::Task work, Pool::Task done, Pool::Length length = Pool::Length::brief);
  /// `done` is given what the work returns.
  template <class Work, class Done>
  void ask(Work work, Done done, Pool::Length length = Pool::Length::brief) {
    auto [task, told] = Pool::with_answer(std::move(work), std::move(done));
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the functions own what they hold
    submit(std::move(task), std::move(told), length);
  }

  /// How many have not been told yet.
  std::size_t pending() const { return waiting_.size() + (busy_ ? 1 : 0); }

 private:
  struct Work {
    Pool::Task work;
    Pool::Task done;
    Pool::Length length;
  };
  void start(Work work);

  Pool& pool_;
  std::deque<Work> waiting_;
  bool busy_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
