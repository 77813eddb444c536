#include <doctest/doctest.h>

#include <filesystem>

#include "gpl/attempt/output_record.h"
#include "mirrors_scene.h"

TEST_SUITE("mirrors record") {

using namespace gpl;
using namespace gpl::peer;
using gpl::peer::test::MirrorsScene;

TEST_CASE("a valid record replaces a live copy at once, and survives a restart") {
  MirrorsScene scene;
  const Fence fence = scene.place();
  scene.say_output(scene.followed(), "hello");
  scene.until_bytes(fence, 5);
  attempt::OutputRecord record;
  record.append(wire::OutputStream::out, "hello world", Instant{1});
  const EndedAttempt ended{fence, Instant{1}, Exited{0}, Instant{2}};
  CHECK_FALSE(scene.mirrors->take_record(fence, ended, record.pack() + "x"));
  CHECK_FALSE(scene.mirrors->take_record(fence, ended, ""));
  REQUIRE(scene.mirrors->take_record(fence, ended, record.pack()));
  CHECK(scene.attempt(fence).out_bytes == 11);
  CHECK_FALSE(scene.mirrors->is_intact(fence));
  scene.until([&] { return scene.mirrors->is_intact(fence); });
  CHECK_FALSE(std::filesystem::exists(scene.mirrors->folder_of(fence)));

  scene.begin_again();
  REQUIRE(scene.mirrors->is_intact(fence));
  const StoredRecord stored = *scene.attempt(fence).record;
  CHECK(stored.read().value().pack() == record.pack());
  scene.mirrors->discard(fence);
  scene.mirrors->syncs().records().flush();
  scene.until([&] { return !std::filesystem::exists(stored.path); });
}

}  // TEST_SUITE("mirrors record")
