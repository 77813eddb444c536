// How types grow between releases, and how two releases agree on a protocol.
#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <utility>

#include "gpl/wire/codec.h"
#include "gpl/wire/hello.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace gpl::wire::growth {

struct Extended {
  int first = 0;
  Since<3, int> second = {};
  Hint<3, std::string> third = {};
  friend bool operator==(const Extended&, const Extended&) = default;
};

TEST_SUITE("growth") {
namespace {

std::string bytes_of(const Extended& value) {
  Writer out("");
  write(out, value);
  return std::move(out).take();
}

std::optional<Extended> value_of(std::string_view bytes) {
  Reader in(bytes, 0);
  Extended value;
  if (!read(in, value) || in.left() != 0) return std::nullopt;
  return value;
}

}  // namespace

TEST_CASE("added fields are encoded up to the last one that is set") {
  const std::pair<Extended, std::string> cases[] = {
      {{5}, "\x91\x05"},
      {{5, 6}, "\x92\x05\x06"},
      {{5, {}, std::string("x")}, std::string("\x93\x05\x00\xc4\x01x", 6)}};
  for (const auto& each : cases) {
    CHECK(bytes_of(each.first) == each.second);
    CHECK(value_of(each.second) == each.first);
  }
}

TEST_CASE("a trailing default and an unknown field are refused") {
  CHECK_FALSE(value_of(std::string("\x92\x05\x00", 3)));
  CHECK_FALSE(value_of("\x94\x05\x06\xc4\x01x\x01"));
  CHECK_FALSE(value_of("\x90"));
}

TEST_CASE("a reply is reduced to the reader's level") {
  ClusterStatus status;
  status.peers.emplace_back();
  const std::string first_release = encode(PeerMessage{1, status});
  status.feature_level = 3;
  status.peers.back().version = "0.2.0";
  const PeerMessage reply{1, status};
  CHECK(encode_reply(reply, 1).value() == first_release);
  CHECK(encode_reply(reply, 3).value() == encode(reply));
  CHECK(encode(reply) != first_release);
}

TEST_CASE("a request loses its hints, but is refused rather than lose an option") {
  const std::string first_release = encode(LinkMessage(Renew{7, {}}));
  CHECK(encode_request(LinkMessage(Renew{7, {}, 3}), 1).value() == first_release);
  SubmitJob submit;
  submit.job.shape = Service{};
  CHECK(encode_request(ClientMessage{1, submit}, 1).error().code == Code::unsupported);
  CHECK(encode_request(ClientMessage{1, submit}, 3).ok());
}

TEST_CASE("two releases agree on the highest level that both support") {
  CHECK(common_level(own_hello()) == newest_feature_level);
  CHECK(common_level(Hello{1, 1, "0.1.0"}) == 1);
  CHECK(common_level(Hello{1, 3, "0.2.0"}) == 3);
  CHECK(common_level(Hello{1, 99, "later"}) == newest_feature_level);
  CHECK_FALSE(common_level(Hello{98, 99, "much later"}));
  CHECK_FALSE(common_level(Hello{0, 0, "none"}));
  CHECK(common_level(own_keeper_hello("", "")) == newest_feature_level);
  CHECK(common_level(KeeperHello{8, 8, "0.1.0", ""}) == 1);
  CHECK(common_level(KeeperHello{8, 10, "0.2.0", ""}) == 3);
  CHECK_FALSE(common_level(KeeperHello{7, 7, "unreleased", ""}));
}

}  // TEST_SUITE("growth")

}  // namespace gpl::wire::growth
