#include "net/cipher_jobs.h"

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <csignal>
#include <system_error>
#include <thread>

namespace gpl::net {
namespace {

struct CipherQueue {
  pid_t process = ::getpid();
  std::size_t threads = 0;
  std::mutex mutex;
  std::condition_variable has_work;
  std::deque<std::function<void()>> work;
};

[[noreturn]] void serve_cipher_queue(CipherQueue* queue) {
  while (true) {
    std::unique_lock lock(queue->mutex);
    queue->has_work.wait(lock, [queue] { return !queue->work.empty(); });
    const std::function<void()> work = std::move(queue->work.front());
    queue->work.pop_front();
    lock.unlock();
    work();
  }
}

/// It is never destroyed, because its threads may outlive `main`.
CipherQueue* start_cipher_queue() {
  auto* queue = std::make_unique<CipherQueue>().release();
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  for (const int fault : {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT}) sigdelset(&all, fault);
  ::pthread_sigmask(SIG_BLOCK, &all, &before);
  try {
    for (; queue->threads < CipherJobs::thread_count(); ++queue->threads)
      std::thread(serve_cipher_queue, queue).detach();
  } catch (const std::system_error&) {
    // At the limit on processes, fewer threads do the work.
  }
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return queue;
}

void run_cipher_work(std::function<void()> work) {
  static CipherQueue* const queue = start_cipher_queue();
  // A forked child does not have the threads.
  if (queue->threads == 0 || queue->process != ::getpid()) return work();
  {
    const std::lock_guard lock(queue->mutex);
    queue->work.push_back(std::move(work));
  }
  queue->has_work.notify_one();
}

}  // namespace

std::size_t CipherJobs::thread_count() {
  constexpr unsigned max_threads = 16;
  static const unsigned cpus = std::thread::hardware_concurrency();
  return cpus > 1 ? std::min(cpus, max_threads) : 0;
}

void CipherJobs::add(std::function<Status()> work, SharedBytes output) {
  if (!waker_) {
    waker_ = std::make_shared<Waker>();
    waker_->wake = wake_;
  }
  const std::weak_ptr<Job> wanted = jobs_.emplace_back(std::make_shared<Job>());
  jobs_.back()->output.bytes = std::move(output);
  run_cipher_work([wanted, waker = waker_, work = std::move(work)] {
    const std::shared_ptr<Job> job = wanted.lock();
    if (!job) return;
    job->output.status = work();
    job->is_finished = true;
    const std::lock_guard lock(waker->mutex);
    if (waker->wake) waker->wake();
  });
}

void CipherJobs::add_finished(std::string bytes) {
  Job& job = *jobs_.emplace_back(std::make_shared<Job>());
  job.output.bytes = std::move(bytes);
  job.is_finished = true;
}

const CipherJobs::Output* CipherJobs::finished(std::size_t position) const {
  return position < jobs_.size() && jobs_[position]->is_finished ? &jobs_[position]->output
                                                                 : nullptr;
}

void CipherJobs::clear() {
  jobs_.clear();
  if (const std::shared_ptr<Waker> waker = std::exchange(waker_, nullptr)) {
    const std::lock_guard lock(waker->mutex);
    waker->wake = nullptr;
  }
}

}  // namespace gpl::net
