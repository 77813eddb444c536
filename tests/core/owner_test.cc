#include "gpl/core/owner.h"

#include <doctest/doctest.h>

namespace gpl {

TEST_CASE("a device joins its logins, but a shared login does not join two devices") {
  const auto through = [](std::uint64_t peer, std::string device) {
    return Submitter{.client = "", .peer = PeerId{peer}, .uid = 1000, .device = std::move(device)};
  };
  CHECK(is_same_owner(through(1, "ana"), through(2, "ana")));
  CHECK(is_same_owner(through(1, "ana"), Submitter{"ana", PeerId{2}, 0}));
  CHECK(is_same_owner(through(1, "ana"), through(1, "bob")));
  CHECK_FALSE(is_same_owner(through(2, "ana"), through(1, "bob")));
  CHECK_FALSE(is_same_owner(through(1, ""), through(2, "")));
}

TEST_CASE("the stored key of an owner ignores the device") {
  Submitter login{"", PeerId{1}, 1000};
  login.device = std::string("ana");
  CHECK(owner_of(login) == "user:0000000000000001:1000");
  login.account = std::string("ana");
  CHECK(owner_of(login) == "account:ana:1000");
  login.client = "key";
  CHECK(owner_of(login) == "client:key");
  login.person = std::string("ana");
  CHECK(owner_of(login) == "member:ana");
}

}  // namespace gpl
