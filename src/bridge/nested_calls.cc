#include "bridge/nested_calls.h"

#include <algorithm>
#include <csignal>
#include <set>

namespace gpl::bridge {

void ProgramWaits::add(std::uint64_t request, const std::string& key,
                       client::FunctionCalls& calls) {
  requests_[request] = {key, &calls};
  if (!waits_.empty()) schedule_update();
}

void ProgramWaits::remove(std::uint64_t request) {
  requests_.erase(request);
  if (std::erase(representatives_, request) > 0) schedule_update();
}

void ProgramWaits::set(std::uint64_t token, std::vector<std::uint64_t> requests) {
  if (requests.empty())
    waits_.erase(token);
  else
    waits_[token] = std::move(requests);
  schedule_update();
}

/// An update takes time in proportion to the awaited calls, of which thousands may end each second.
void ProgramWaits::schedule_update() {
  if (!std::exchange(is_update_due_, true))
    update_ = loop_.after(milliseconds(50), [this] { update(); });
}

std::vector<std::uint64_t> ProgramWaits::awaited() const {
  std::set<std::uint64_t> ids;
  for (const auto& [token, wanted] : waits_) ids.insert(wanted.begin(), wanted.end());
  if (ids.contains(0))
    for (const auto& [id, request] : requests_) ids.insert(id);
  std::erase_if(ids, [&](std::uint64_t id) { return !requests_.contains(id); });
  return {ids.begin(), ids.end()};
}

void ProgramWaits::update() {
  constexpr std::size_t max_representatives = 64;
  is_update_due_ = false;
  std::vector<std::uint64_t> chosen;
  std::set<std::string_view> keys;
  for (const std::uint64_t id : awaited())
    if (chosen.size() < max_representatives && keys.insert(requests_.at(id).key).second)
      chosen.push_back(id);
  for (const std::uint64_t id : representatives_)
    if (!std::ranges::binary_search(chosen, id)) requests_.at(id).calls->set_awaited(false);
  for (const std::uint64_t id : chosen) requests_.at(id).calls->set_awaited(true);
  representatives_ = std::move(chosen);
}

void ProgramWaits::fail_alike(std::uint64_t request, const std::string& reason) {
  for (const std::uint64_t id : awaited())
    if (id != request && requests_.at(id).key == requests_.at(request).key)
      requests_.at(id).calls->cancel_for_deadlock(reason);
}

void outlive_enclosing_job() {
  // Child processes would inherit SIG_IGN.
  if (client::enclosing_job() != JobId{}) ::signal(SIGTERM, [](int) {});
}

}  // namespace gpl::bridge
