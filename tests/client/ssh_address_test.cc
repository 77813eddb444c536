#include "gpl/client/ssh_address.h"

#include <doctest/doctest.h>

#include <string>

TEST_SUITE("ssh_address") {

using gpl::client::SshAddress;

TEST_CASE("an address is split into user, host and port") {
  CHECK(SshAddress::parse("ssh://login/").value() == SshAddress{"", "login", 0});
  CHECK(SshAddress::parse("ssh://ana@uni@a.b:22").value() == SshAddress{"ana@uni", "a.b", 22});
  CHECK(SshAddress::parse("ssh://[fe80::1%eth0]:1").value() == SshAddress{"", "fe80::1%eth0", 1});
}

TEST_CASE("an address is printed as it was written") {
  for (const std::string url : {"ssh://login", "ssh://ana@[::1]:65535"})
    CHECK(SshAddress::parse(url).value().url() == url);
}

TEST_CASE("an address has at most 512 bytes") {
  CHECK(SshAddress::parse("ssh://" + std::string(506, 'a')).ok());
  CHECK_FALSE(SshAddress::parse("ssh://" + std::string(507, 'a')).ok());
}

}  // TEST_SUITE("ssh_address")
