#include "gpl/artifact/unpacked_trees.h"

#include <fcntl.h>

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "stored.h"

TEST_SUITE("unpacked trees") {

using namespace gpl;
using namespace store_tests;
namespace fs = std::filesystem;

namespace {

/// A source directory of 60 files whose first version is unpacked.
struct UnpackedVersion {
  UnpackedVersion() {
    for (int i = 0; i < 60; ++i) source.write("same/" + std::to_string(i), std::to_string(i));
    for (const char* path : {"closed/edited", "gone/file", "becomes directory", "becomes file/x"})
      source.write(path, "old");
    fs::permissions(source / "closed", fs::perms(0555));
    first_path = unpack(std::nullopt);
    first = latest;
  }
  ~UnpackedVersion() { (void)posix::remove_tree_at(AT_FDCWD, source / "closed"); }

  std::string unpack(const std::optional<UnpackedTrees::Usage>& usage) {
    Intake intake = must(store.intake());
    const auto manifest = std::make_shared<const Manifest>(taken(source.path(), intake).manifest);
    latest = must(intake.put_tree(*manifest));
    must(intake.commit());
    std::string path = must(unpacked.unpack(latest, manifest, usage, {}));
    MemorySink sink;
    CHECK(taken(path, sink).manifest == *manifest);
    return path;
  }
  static UnpackedTrees::Usage idle() { return {{}, posix::awake_clock() + seconds(1)}; }

  TemporaryFolder source;
  TemporaryFolder state;
  ChunkStore store = opened(state / "store");
  UnpackedTrees unpacked{store, state / "unpacked", "boot"};
  Digest latest;
  Digest first;
  std::string first_path;
};

}  // namespace

TEST_CASE_FIXTURE(UnpackedVersion, "an idle tree is updated to a similar one") {
  fs::create_hard_link(first_path + "/closed/edited", state / "other link");
  source.write("closed/edited", "new");
  for (const char* path : {"gone", "becomes directory", "becomes file"})
    fs::remove_all(source / path);
  source.write("becomes directory/x", "new");
  source.write("becomes file", "new");
  fs::create_symlink("same", source / "link");
  fs::permissions(source / "same", fs::perms(0750));
  unpack(idle());
  CHECK(!unpacked.find(first));
  CHECK(must(posix::read_file_at(AT_FDCWD, state / "other link", 10)) == "old");
}

TEST_CASE_FIXTURE(UnpackedVersion, "a tree that may be in use is left as it is") {
  source.write("gone/file", "new");
  std::optional<UnpackedTrees::Usage> usage = idle();
  SUBCASE("a job uses it") { usage->trees.insert(first); }
  SUBCASE("it was handed out meanwhile") {
    usage->since = posix::awake_clock();
    REQUIRE(unpacked.find(first));
  }
  SUBCASE("the usage is unknown") { usage.reset(); }
  unpack(usage);
  CHECK(must(posix::read_file_at(AT_FDCWD, first_path + "/gone/file", 10)) == "old");
}

TEST_CASE_FIXTURE(UnpackedVersion, "a very different tree is not updated") {
  fs::rename(source / "same", source / "moved");
  unpack(idle());
  CHECK(unpacked.find(first));
}

TEST_CASE_FIXTURE(UnpackedVersion, "a tree is built from the store if the update fails") {
  fs::remove(first_path + "/gone/file");
  fs::remove_all(source / "gone");
  const fs::path path = unpack(idle());
  CHECK(names(path.parent_path()) == std::vector{latest.hex()});
}

TEST_CASE_FIXTURE(UnpackedVersion, "a sweep learns how long a tree has been idle") {
  fs::last_write_time(first_path, fs::file_time_type::clock::now() - std::chrono::hours(2));
  for (const int hours : {3, 1}) {
    unpacked.sweep(idle().since, [&](const Digest&, std::size_t, Duration unused) {
      return unused > seconds(std::int64_t{hours} * 3600);
    });
    CHECK(fs::exists(first_path) == (hours == 3));
  }
}

}  // TEST_SUITE("unpacked trees")
