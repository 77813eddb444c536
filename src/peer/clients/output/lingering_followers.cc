#include "peer/clients/output/lingering_followers.h"

#include <utility>

namespace gpl::peer {

void LingeringFollowers::add(std::unique_ptr<Follower> follower) {
  follower->mute();
  const std::uint64_t number = ++last_number_;
  entries_[number] = {std::move(follower),
                      loop_.after(clients_come_back, [this, number] { entries_.erase(number); })};
}

}  // namespace gpl::peer
