#include "core/place/fragmentation.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "scheduler_scene.h"

TEST_SUITE("fragmentation") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

JobId place(Scene& scene, int gpus, int cpus, const std::string& on = "") {
  JobDescription job = for_cpus(cpus);
  job.requirement.gpus = gpus;
  job.requirement.on = on;
  const JobId id = scene.submit(job);
  scene.pass();
  return id;
}

}  // namespace

TEST_CASE("a small job leaves the large machine whole") {
  Scene scene({machine(8, {24, 24, 24, 24}), machine(64, {24, 24})});
  CHECK(scene.where(place(scene, 1, 1)) == Names{"lab2"});
}

TEST_CASE("a machine stays whole although its CPUs are scarce for now") {
  Scene scene({machine(16, {24, 24, 24, 24}), machine(16, {24, 24, 24, 24})});
  place(scene, 1, 4, "lab1");
  place(scene, 0, 14, "lab2");
  CHECK(scene.where(place(scene, 1, 1)) == Names{"lab1"});
}

TEST_CASE("jobs without GPUs leave CPUs beside every free GPU") {
  Scene scene({machine(16, {24, 24}), machine(16, {24, 24})});
  scene.submit(array_of(8, for_cpus(2)));
  for (int job = 0; job < 4; ++job) CHECK(!scene.waits(place(scene, 1, 4)));
}

TEST_CASE("the sizes of ended jobs decide which cards stay together") {
  for (const int usual : {2, 3}) {
    Scene scene({machine(8, {24, 24}), machine(8, {24, 24, 24})});
    scene.end(place(scene, usual, 1));
    CHECK(scene.where(place(scene, 1, 1)) == Names{usual == 2 ? "lab2" : "lab1"});
  }
}

TEST_CASE("only large data outweighs packing") {
  for (const std::uint64_t bytes : {gib / 1024, gib}) {
    PeerOffer holder = machine(8, {24, 24});
    holder.data = {ContentId(32, 'd')};
    Scene scene({machine(8, {24, 24}), holder});
    place(scene, 1, 1, "lab1");
    JobDescription job = for_cards(1);
    job.requirement.data = {{DataSet::Kind::data, "set", holder.data[0], bytes}};
    CHECK(place_at_submit(scene.state, job, scene.now()).at(0).peer ==
          PeerId{bytes == gib ? 2U : 1U});
  }
}

TEST_CASE("a share goes to the fullest card") {
  Scene scene({machine(8, {24, 24})});
  for (const std::uint64_t size : {10U, 20U, 4U, 14U}) {
    JobDescription job = for_cards(1);
    job.requirement.gpu_share = true;
    job.requirement.gpu_memory_bytes = size * gib;
    const JobId id = scene.submit(job);
    scene.pass();
    CHECK(!scene.waits(id));
  }
}

TEST_CASE("only later GPU jobs displace a request") {
  RecentRequests recent;
  recent.add(for_cards(8).requirement);
  for (const int gpus : {0, 1}) {
    for (std::size_t job = 0; job < RecentRequests::max_jobs; ++job)
      recent.add(for_cards(gpus).requirement);
    CHECK(recent.counts().contains({.gpus = 8}) == (gpus == 0));
  }
}

}  // TEST_SUITE("fragmentation")
