// Background copies of ended attempts, and copies after a power cut.
#include <doctest/doctest.h>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "mirrors_scene.h"

TEST_SUITE("mirrors background") {

using namespace gpl;
using gpl::peer::Mirrors;
using gpl::peer::test::MirrorsScene;

namespace {

Fence start_background_copy(MirrorsScene& scene, std::uint64_t task = 0) {
  const Fence fence{1, AttemptId{5}, TaskId{task}};
  scene.copies->fetch({CopyKind::output,
                       JobId{1},
                       fence.placing(),
                       {fence.task, fence.task},
                       MirrorsScene::worker,
                       {}},
                      fence.task, MirrorsScene::worker);
  return fence;
}

/// The worker has no records, so each attempt is requested by itself.
void decline_records(MirrorsScene& scene) {
  scene.peer.say(scene.followed(), wire::AttemptOver{});
  scene.peer.heard.clear();
}

void await_state(MirrorsScene& scene, const Fence& fence, Mirrors::CopyState state) {
  scene.until([&] { return scene.mirrors->state_of(fence) == state; });
}

}  // namespace

TEST_CASE("a background copy is readable only once it is complete") {
  MirrorsScene scene;
  std::string text = "small";
  SUBCASE("a small one") {}
  SUBCASE("a large one") { text.assign(100'000, 'x'); }
  const Fence fence = start_background_copy(scene);
  decline_records(scene);
  scene.say_output(scene.followed(), text);
  run_ready(*scene.loop);
  CHECK(scene.attempts->find(fence) == nullptr);
  scene.peer.say(scene.followed(), wire::AttemptOver{Exited{0}, {}});
  await_state(scene, fence, Mirrors::CopyState::whole);
  CHECK(scene.content(fence) == text);
  scene.begin_again();
  CHECK(scene.mirrors->state_of(fence) == Mirrors::CopyState::whole);
  CHECK(scene.attempt(fence).out_bytes == text.size());
}

TEST_CASE("a background copy that fails leaves nothing behind") {
  MirrorsScene scene;
  const Fence fence = start_background_copy(scene);
  decline_records(scene);
  scene.say_output(scene.followed(), std::string(100'000, 'x'));
  scene.until([&] { return scene.taken() > 0; });
  SUBCASE("the worker refuses") {
    scene.peer.say(scene.followed(), wire::Refused{125, "gone", {}});
  }
  SUBCASE("the connection breaks") { scene.peer.hang_up(); }
  SUBCASE("this peer restarts") { scene.begin_again(); }
  SUBCASE("the job is forgotten") { scene.copies->cancel(JobId{1}); }
  await_state(scene, fence, Mirrors::CopyState::absent);
  CHECK(scene.attempts->size() == 0);
  // The pool removes the files without waking the loop.
  const Moment deadline = scene.loop->now() + failure_stop;
  while (!std::filesystem::is_empty(scene.folder / "mirrors") && scene.loop->now() < deadline)
    scene.loop->run_one(milliseconds(1));
  CHECK(std::filesystem::is_empty(scene.folder / "mirrors"));
}

TEST_CASE("at most eight background copies are requested at a time") {
  MirrorsScene scene;
  for (std::uint64_t task = 0; task < 10; ++task) start_background_copy(scene, task);
  decline_records(scene);
  const std::uint32_t last = scene.followed(8);
  run_ready(*scene.loop);
  CHECK(scene.follows().size() == 8);
  scene.peer.say(last, wire::Refused{125, "gone", {}});
  scene.followed(9);
}

TEST_CASE("a copy that may be damaged is fetched again, and is otherwise only a truncated copy") {
  MirrorsScene scene;
  const Fence fence = scene.place();
  scene.say_output(scene.followed(), "hello");
  scene.until_bytes(fence, 5);
  bool was_complete = false;
  SUBCASE("incomplete after a reboot, with a worker") {}
  SUBCASE("incomplete after a reboot, without a worker") {
    scene.down.insert(MirrorsScene::worker);
  }
  SUBCASE("complete, but shorter than recorded") {
    scene.peer.say(scene.followed(), wire::AttemptOver{Exited{0}, {}});
    await_state(scene, fence, Mirrors::CopyState::whole);
    was_complete = true;
  }
  std::ofstream(scene.mirrors->folder_of(fence) + "/stdout") << (was_complete ? "he" : "he???");
  if (!was_complete) scene.boot_id = "second boot";
  scene.begin_again();
  CHECK(scene.attempt(fence).out_bytes == 0);

  if (!scene.down.empty()) {
    scene.peer_is_gone(MirrorsScene::worker);
    await_state(scene, fence, Mirrors::CopyState::truncated);
    CHECK(scene.attempt(fence).missing == peer::Missing::gone);
    return;
  }
  const std::uint32_t again = scene.followed(2);
  CHECK(scene.follows()[1].second.out_bytes == 0);
  scene.say_output(again, "hello");
  scene.peer.say(again, wire::AttemptOver{Exited{0}, {}});
  await_state(scene, fence, Mirrors::CopyState::whole);
  CHECK(scene.content(fence) == "hello");
}

}  // TEST_SUITE("mirrors background")
