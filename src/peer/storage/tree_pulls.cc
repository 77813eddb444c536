#include "peer/storage/tree_pulls.h"

#include <algorithm>

namespace gpl::peer {
namespace {

constexpr Duration served_lately = seconds(3);

}  // namespace

void TreePulls::bring(const ContentId& tree, std::optional<PeerId> from, std::uint64_t pin,
                      Done done, bool only_here, const PullOrigin& origin) {
  const auto id = artifact::Digest::from_bytes(tree);
  if (!id)
    return site_.loop.post([done = std::move(done), bytes = tree.size()] {
      done(Error{Code::invalid,
                 "invalid tree ID: expected 32 bytes, found " + std::to_string(bytes)});
    });
  auto pinned = std::make_shared<Status>(success());
  site_.pins.pin(client_pin(pin, tree), [pinned](Status status) { *pinned = std::move(status); });
  pinned_[pin].insert(tree);
  Awaited& awaited = pulls_[tree];
  awaited.waiters.push_back({pin, std::move(done), std::move(pinned)});
  if (!awaited.pull)
    awaited.pull = std::make_unique<TreePull>(
        site_, limits_, *id, [this, tree](Status how) { ended(tree, std::move(how)); });
  if (jobs_.contains(pin)) awaited.pull->expect_unpacking();
  if (!only_here) awaited.pull->search(from, origin);
  set_priorities();
}

bool TreePulls::is_urgent(const Awaited& awaited) const {
  return std::ranges::any_of(awaited.waiters,
                             [&](const Waiter& each) { return !background_.contains(each.pin); });
}

bool TreePulls::is_receiving(JobId job) const {
  const auto is_for_job = [&](const Waiter& each) {
    return jobs_.contains(each.pin) && jobs_.at(each.pin) == job && !background_.contains(each.pin);
  };
  return std::ranges::any_of(pulls_, [&](const auto& each) {
    return each.second.pull->is_progressing() &&
           std::ranges::any_of(each.second.waiters, is_for_job);
  });
}

void TreePulls::set_priorities() {
  if (background_.empty()) return;
  using Priority = TreePull::Priority;
  const bool yields = std::ranges::any_of(pulls_, [&](const auto& each) {
    return each.second.pull->searches() && is_urgent(each.second);
  });
  const Priority low = yields ? Priority::paused : Priority::background;
  for (const auto& [tree, awaited] : pulls_)
    awaited.pull->set_priority(is_urgent(awaited) ? Priority::full : low);
}

void TreePulls::bring_all(std::vector<ContentId> trees, std::optional<PeerId> from,
                          std::uint64_t pin, Done done, bool only_here) {
  if (trees.empty()) return done(success());
  const ContentId first = trees.front();
  trees.erase(trees.begin());
  bring(
      first, from, pin,
      [=, this, rest = std::move(trees), done = std::move(done)](const Status& brought) {
        brought.ok() ? bring_all(rest, from, pin, done, only_here) : done(brought);
      },
      only_here);
}

/// Those who ask for the tree from now on ask anew.
void TreePulls::ended(const ContentId& tree, Status how) {
  std::vector<Waiter> waiters = std::move(pulls_.extract(tree).mapped().waiters);
  set_priorities();
  // The pins of all of them are set by then.
  site_.pins.then(ticket_.guard([this, waiters = std::move(waiters), tree, how = std::move(how)] {
    for (const Waiter& waiter : waiters) {
      const auto pins = pinned_.find(waiter.pin);
      if (pins == pinned_.end()) continue;
      const Status status = how.ok() ? *waiter.pinned : how;
      if (!status.ok() && pins->second.erase(tree) > 0)
        site_.pins.unpin(client_pin(waiter.pin, tree));
      waiter.done(status);
    }
  }));
}

void TreePulls::release(std::uint64_t pin) {
  background_.erase(pin);
  jobs_.erase(pin);
  const auto trees = pinned_.extract(pin);
  if (trees.empty()) return;
  for (const ContentId& tree : trees.mapped()) {
    if (const auto found = pulls_.find(tree); found != pulls_.end()) {
      std::erase_if(found->second.waiters, [&](const Waiter& waiter) { return waiter.pin == pin; });
      if (found->second.waiters.empty()) pulls_.erase(found);
    }
    site_.pins.unpin(client_pin(pin, tree));
  }
  set_priorities();
}

std::optional<std::string> TreePulls::marks_of(const ContentId& tree) const {
  const auto found = pulls_.find(tree);
  if (found == pulls_.end() || !found->second.pull->searches()) return std::nullopt;
  return found->second.pull->marks();
}

void TreePulls::add_forwarded(TreeIntake::TakeOver upload) {
  constexpr std::size_t max_uploads = 16;
  if (site_.forwarded.size() == max_uploads) site_.forwarded.pop_back();
  site_.forwarded.insert(site_.forwarded.begin(), std::move(upload));
}

void TreePulls::serves(const wire::Transfer& transfer) {
  const Moment now = site_.loop.now();
  std::erase_if(served_, [&](const auto& each) {
    return now - each.second > served_lately ||
           (each.first.tree == transfer.tree && each.first.peer == transfer.peer);
  });
  served_.emplace_back(transfer, now);
}

std::vector<wire::Transfer> TreePulls::served(const std::vector<ContentId>& trees) const {
  std::vector<wire::Transfer> found;
  for (const auto& [transfer, at] : served_)
    if (site_.loop.now() - at <= served_lately &&
        std::find(trees.begin(), trees.end(), transfer.tree) != trees.end())
      found.push_back(transfer);
  return found;
}

}  // namespace gpl::peer
