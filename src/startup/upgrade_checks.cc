#include "startup/upgrade_checks.h"

#include <nlohmann/json.hpp>
#include <set>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "startup/service_manager.h"

namespace gpl::startup {

std::string list_reachable_peers(const std::string& program) {
  const auto report =
      nlohmann::json::parse(ask_manager({program, "peers", "--json"}).out, nullptr, false);
  if (!report.contains("peers")) return "";
  std::string lines;
  for (const nlohmann::json& peer : report["peers"]) {
    const auto text = [&](const char* key) {
      return peer.contains(key) && peer[key].is_string() ? peer[key].get<std::string>() : "";
    };
    if (text("state") == "unreachable" || text("state") == "given up") continue;
    lines += "peer " + text("id") + " " + printable(text("peer")) + "\n";
  }
  return lines;
}

bool needs_contact(const JobDescription& job) {
  return is_service(job) || job.on_loss == OnLoss::retry || job.on_loss == OnLoss::fail;
}

Result<std::vector<std::string>> list_running_jobs(const std::string& state_directory,
                                                   bool (*filter)(const JobDescription&)) {
  const std::string attempts = state_directory + "/attempts";
  const Result<posix::Fd> directory = posix::open_folder(attempts);
  if (!directory.ok() && directory.error().code == Code::not_found)
    return std::vector<std::string>();
  const auto names = directory.ok() ? posix::names_in(directory.value().get()) : directory.error();
  if (!names.ok()) return names.error();
  std::set<JobId> jobs;
  for (const std::string& name : names.value()) {
    const auto fence = attempt::AttemptFolder::fence_of(name);
    if (!fence) continue;
    const auto folder =
        attempt::AttemptFolder::open(attempt::AttemptFolder::path_of(attempts, *fence));
    if (!folder.ok()) continue;
    const Result<AttemptOrder> order = folder.value().read_order();
    if (!order.ok() || order.value().fence != *fence) continue;
    // The directory is locked while its attempt runs.
    if (filter(order.value().description) && !folder.value().try_lock())
      jobs.insert(order.value().job);
  }
  std::vector<std::string> numbers;
  numbers.reserve(jobs.size());
  for (const JobId job : jobs) numbers.push_back(std::to_string(job.value));
  return numbers;
}

}  // namespace gpl::startup
