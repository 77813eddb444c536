#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "gpl/core/result.h"
#include "peer/base/pool.h"
#include "peer/clients/members/permissions.h"

namespace gpl::peer {

/// Names the users who connect to the system worker's socket, and vouches for them if the machine
/// shares its accounts. It has threads of its own, because the user directory can hang.
class LocalUsers {
 public:
  explicit LocalUsers(posix::Loop& loop) : pool_(loop, 2) {}

  /// Completes a caller that has only a user ID. `done` is called later, on the loop.
  void identify(Caller caller, std::function<void(Caller)> done);

 private:
  struct Lookup {
    Result<std::string> name;
    Result<bool> shares_accounts;
    bool is_personal = false;
  };

  Caller completed(Caller caller, const Lookup& lookup);

  Pool pool_;
  /// The last results, which stand in while the directory or the account table cannot be read.
  std::map<std::uint32_t, std::string> names_;
  bool shares_accounts_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
