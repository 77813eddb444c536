#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "gpl/client/function_calls.h"

/// Support for a Python program that is itself a job.
namespace gpl::bridge {

/// Tracks the requests for which the program's threads wait without a timeout. Calls with the same
/// options need the same resources, so the oldest represents them all to the cluster.
class ProgramWaits {
 public:
  explicit ProgramWaits(posix::Loop& loop) : loop_(loop) {}

  /// `calls` must stay valid until `remove`. `key` is equal for requests with the same options.
  void add(std::uint64_t request, const std::string& key, client::FunctionCalls& calls);
  void remove(std::uint64_t request);
  /// Starts a wait, or ends it if `requests` is empty. Request 0 stands for all.
  void set(std::uint64_t token, std::vector<std::uint64_t> requests);
  /// Fails the awaited calls that this request represents.
  void fail_alike(std::uint64_t request, const std::string& reason);

 private:
  struct Request {
    std::string key;
    client::FunctionCalls* calls = nullptr;
  };
  std::vector<std::uint64_t> awaited() const;
  void schedule_update();
  void update();

  posix::Loop& loop_;
  posix::Timer update_;
  bool is_update_due_ = false;
  std::map<std::uint64_t, Request> requests_;
  std::map<std::uint64_t, std::vector<std::uint64_t>> waits_;  ///< by token
  std::vector<std::uint64_t> representatives_;
};

/// A stopped job gets SIGTERM in every process. This one must outlive the program, to serve its
/// clean-up and then cancel its calls.
void outlive_enclosing_job();

}  // namespace gpl::bridge
