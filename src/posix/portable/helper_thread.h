#pragma once

#include <csignal>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "gpl/posix/crash_report.h"

namespace gpl::posix {

/// Starts a thread that receives no signals. Returns nothing at the system's limit.
template <class Work>
std::optional<std::thread> start_helper_thread(Work work) {
  const sigset_t all = blockable_signals();
  sigset_t before;
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  std::optional<std::thread> thread;
  try {
    thread.emplace(std::move(work));
  } catch (const std::system_error&) {
    thread.reset();
  }
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

}  // namespace gpl::posix
