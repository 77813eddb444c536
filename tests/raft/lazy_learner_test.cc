#include "network.h"

namespace gpl::raft::test {

TEST_SUITE("lazy learner") {
namespace {

/// Node 1 is the only voter.
Network voter_and_lazy_learner() {
  Network net(1);
  net.add(node(2), Configuration{});
  REQUIRE(net.at(node(1)).add_learner(net.now(), node(2)).ok());
  net.run(milliseconds(500));
  net.at(node(1)).make_lazy(node(2));
  return net;
}

}  // namespace

TEST_CASE("a lone voter neither awaits it nor counts it as a copy") {
  Network net = voter_and_lazy_learner();
  net.run(seconds(3));
  CHECK_FALSE(net.at(node(1)).is_kept_twice());
  net.crash(node(2));
  const Index index = net.propose(node(1), "a");
  net.settle();
  CHECK(net.at(node(1)).commit_index() == index);
}

TEST_CASE("a flush delivers the entries so far and no later ones") {
  Network net = voter_and_lazy_learner();
  const Index index = net.propose(node(1), "a");
  net.run(milliseconds(300));
  CHECK(net.at(node(2)).last_index() < index);
  net.at(node(1)).flush_to(node(2));
  net.run(milliseconds(200));
  CHECK(net.at(node(2)).commit_index() == index);
  net.propose(node(1), "b");
  net.run(milliseconds(300));
  CHECK(net.at(node(2)).last_index() == index);
}

TEST_CASE("heartbeats make up for a lost flush") {
  Network net = voter_and_lazy_learner();
  net.crash(node(2));
  const Index index = net.propose(node(1), "a");
  net.at(node(1)).flush_to(node(2));
  net.run(milliseconds(300));
  net.restart(node(2));
  net.run(seconds(3));
  CHECK(net.at(node(2)).commit_index() == index);
}

TEST_CASE("an eager learner receives what was withheld") {
  Network net = voter_and_lazy_learner();
  const Index index = net.propose(node(1), "a");
  net.run(milliseconds(300));
  net.at(node(1)).make_eager(node(2));
  net.run(milliseconds(200));
  CHECK(net.at(node(2)).commit_index() == index);
}

TEST_CASE("a voter is never lazy") {
  Network net = voter_and_lazy_learner();
  REQUIRE(net.at(node(1)).promote(net.now(), node(2)).ok());
  net.at(node(1)).make_lazy(node(2));
  const Index index = net.propose(node(1), "a");
  net.settle();
  CHECK(net.at(node(1)).commit_index() == index);
}
}  // TEST_SUITE("lazy learner")

}  // namespace gpl::raft::test
