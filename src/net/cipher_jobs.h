#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "gpl/core/result.h"
#include "gpl/core/shared_bytes.h"

namespace gpl::net {

/// Encrypts or decrypts the parts of one stream on several threads, and returns them in order. All
/// methods are called on the loop's thread. The threads belong to the process, start at the first
/// use, and block all signals.
class CipherJobs {
 public:
  struct Output {
    SharedBytes bytes;
    Status status = success();
  };

  /// `wake` is called on any thread when a job has finished, but not after this object's end.
  explicit CipherJobs(std::function<void()> wake) : wake_(std::move(wake)) {}
  CipherJobs(const CipherJobs&) = delete;
  CipherJobs& operator=(const CipherJobs&) = delete;
  ~CipherJobs() { clear(); }

  /// The number of threads; 0 on a machine with one CPU.
  static std::size_t thread_count();

  /// `work` must own what it uses. It fills `output`, if there is one.
  void add(std::function<Status()> work, SharedBytes output = {});
  /// Adds a part that needs no more work.
  void add_finished(std::string bytes);
  /// The part at this position, or null if it is not finished.
  const Output* finished(std::size_t position) const;
  void pop_front() { jobs_.pop_front(); }
  std::size_t size() const { return jobs_.size(); }
  bool empty() const { return jobs_.empty(); }
  void clear();

 private:
  struct Job {
    Output output;
    std::atomic<bool> is_finished = false;
  };
  struct Waker {
    std::mutex mutex;
    std::function<void()> wake;
  };

  std::function<void()> wake_;
  std::shared_ptr<Waker> waker_;  ///< made for the first job, because most streams have none
  std::deque<std::shared_ptr<Job>> jobs_;
};

}  // namespace gpl::net
