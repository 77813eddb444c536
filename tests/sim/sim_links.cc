#include "sim/sim_links.h"

#include <utility>

#include "gpl/core/links.h"

namespace gpl::sim {
namespace {

// Both are scaled to the election timeout.
constexpr Micros redial_interval = millis(500);
constexpr Micros link_timeout = secs(9);

bool responds(const Machine& machine) {
  return machine.is_running() && !machine.process().is_paused();
}

}  // namespace

void SimLinks::start(const std::vector<std::unique_ptr<Machine>>& machines) {
  const std::size_t hubs = machines.size() > max_fully_linked_peers ? hub_count : machines.size();
  for (std::size_t hub = 0; hub < hubs; ++hub)
    for (std::size_t other = hub + 1; other < machines.size(); ++other)
      links_.push_back({{machines[hub].get()}, {machines[other].get()}});
  if (!links_.empty()) poll();
}

void SimLinks::poll() {
  for (Link& link : links_) update(link);
  world_.after(setup_.scaled(redial_interval), [this] { poll(); });
}

void SimLinks::dial_soon() {
  if (std::exchange(is_dialling_, true)) return;
  world_.after(0, [this] {
    is_dialling_ = false;
    for (Link& link : links_) update(link);
  });
}

void SimLinks::update(Link& link) {
  Machine& one = *link.one.machine;
  Machine& other = *link.other.machine;
  if (responds(one) && responds(other) && !network_.blocked(one.endpoint(), other.endpoint()) &&
      !network_.blocked(other.endpoint(), one.endpoint())) {
    link.worked_at = world_.now();
    if (link.is_up && link.one.process == one.process().id() &&
        link.other.process == other.process().id())
      return;
    one.link_closed(link.connection);
    other.link_closed(link.connection);
    link = {{&one, one.process().id()},
            {&other, other.process().id()},
            ++connections_,
            true,
            world_.now()};
    one.link_opened(link.connection, other.hello());
    other.link_opened(link.connection, one.hello());
  } else if (link.is_up && world_.now() - link.worked_at > setup_.scaled(link_timeout)) {
    link.is_up = false;
    one.link_closed(link.connection);
    other.link_closed(link.connection);
  }
}

void SimLinks::close(Machine& at, const Machine& other, Micros delay) {
  for (Link& link : links_) {
    if ((link.one.machine != &at || link.other.machine != &other) &&
        (link.one.machine != &other || link.other.machine != &at))
      continue;
    link.is_up = false;
    world_.after(delay, [&at, connection = link.connection] { at.link_closed(connection); });
  }
}

}  // namespace gpl::sim
