#include "peer/storage/staging.h"

#include <doctest/doctest.h>
#include <fcntl.h>

#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "marked_processes.h"
#include "peer/storage/tree_listings.h"
#include "scene_parts.h"

TEST_SUITE("staging") {

using namespace gpl;
using namespace gpl::peer;

namespace {

using Files = Result<std::vector<wire::ResultFile>>;

struct StagingParts : FileParts {
  const bool made = std::filesystem::create_directories(attempts);
  std::optional<peer::Staging> staging{std::in_place, *pool, store, unpacked, attempts};

  /// A peer that was killed and runs again.
  void restart() {
    staging.reset();
    pool.reset();
    run_ready(*loop);
    pool.emplace(*loop);
    staging.emplace(*pool, store, unpacked, attempts);
  }
  Status prepare(std::uint64_t number, const ContentId& tree) {
    std::optional<Status> told;
    staging->prepare(fence(number), tree, [&](const Result<peer::Staging::Files>& staged) {
      told = staged.ok() ? success() : Status(staged.error());
    });
    until([&] { return told.has_value(); });
    return *told;
  }
  /// Its keeper has taken it.
  void prepare_and_take(std::uint64_t number, const ContentId& tree) {
    REQUIRE(prepare(number, tree).ok());
    std::filesystem::rename(staged_path(number), folder / in_attempt(number, ""));
  }
  std::string staged_path(std::uint64_t number) const {
    return attempt::AttemptFolder::staged_path_of(attempts, fence(number));
  }
  std::string staged(std::uint64_t number, const std::string& name) const {
    const auto bytes = posix::read_file_at(AT_FDCWD, staged_path(number) + "/" + name, 1000);
    return bytes.ok() ? bytes.value() : "";
  }
  Files collect(std::uint64_t number, StagingMode mode = StagingMode::copy) {
    std::optional<Files> found;
    bool cleared = false;
    staging->collect(
        JobId{12}, TaskId{3}, fence(number), mode,
        [&](Files files, const ContentId& copy) {
          found = std::move(files);
          copy_of = copy;
          if (!copy.empty()) std::filesystem::remove_all(folder / in_attempt(number, "work"));
        },
        [&] {
          CHECK(found.has_value());
          cleared = true;
        });
    until([&] { return found.has_value() && (cleared || !found->ok()); });
    return std::move(*found);
  }
  std::string in_work(std::uint64_t number, const std::string& name) const {
    return in_attempt(number, "work/" + name);
  }
  ContentId copy_of;  ///< the tree whose copy the keeper was told to take, as of the last `collect`
  ContentId small_tree() const {
    return put_tree(
        store, {{tree_file("a.txt", "alpha"), tree_folder("sub"), tree_file("sub/b.txt", "beta")}},
        {"alpha", "beta"});
  }
};

std::vector<std::string> found_paths(const Files& files) {
  REQUIRE(files.ok());
  return paths_of(files.value());
}

}  // namespace

TEST_CASE("a tree that is requested repeatedly stays decoded until another one is requested") {
  StagingParts parts;
  TreeListings listings(parts.store);
  const auto first = *artifact::Digest::from_bytes(parts.small_tree());
  const auto second =
      *artifact::Digest::from_bytes(put_tree(parts.store, {{tree_file("c", "c")}}, {"c"}));
  CHECK(listings.load(first).use_count() == 1);
  const auto kept = listings.load(first);
  CHECK((listings.load(first) == kept));
  CHECK(kept->entries.size() == 3);
  CHECK(listings.load(second)->entries.size() == 1);
  CHECK(kept.use_count() == 1);
  CHECK((listings.load(artifact::digest_of("no tree")) == nullptr));
}

TEST_CASE("a prepared attempt has its tree in work") {
  StagingParts parts;
  CHECK(parts.prepare(1, parts.small_tree()).ok());
  CHECK(parts.staged(1, "work/a.txt") == "alpha");
  CHECK(parts.staged(1, "work/sub/b.txt") == "beta");
}

TEST_CASE("what was staged, and did not come to its keeper, is not staged again") {
  StagingParts parts;
  const ContentId tree = parts.small_tree();
  REQUIRE(parts.prepare(1, tree).ok());
  std::ofstream(parts.staged_path(1) + "/work/mark") << "here";
  REQUIRE(parts.prepare(1, tree).ok());
  CHECK(parts.staged(1, "work/mark") == "here");
  SUBCASE("but for another tree") {
    REQUIRE(parts.prepare(1, put_tree(parts.store, {{tree_file("c", "c")}}, {"c"})).ok());
    CHECK(parts.staged(1, "work/mark").empty());
    CHECK(parts.staged(1, "work/c") == "c");
  }
  SUBCASE("and for a new peer") {
    parts.restart();
    REQUIRE(parts.prepare(1, tree).ok());
    CHECK(parts.staged(1, "work/mark").empty());
    CHECK(eventually([&] {
      return std::distance(std::filesystem::directory_iterator(parts.attempts), {}) == 1;
    }));
  }
}

TEST_CASE("an attempt whose tree is not in the store is not prepared, and says why") {
  StagingParts parts;
  const ContentId tree =
      put_tree(parts.store, {{tree_file("here", "here"), tree_file("there", "there")}}, {"here"});
  const Status failed = parts.prepare(1, tree);
  REQUIRE_FALSE(failed.ok());
  CHECK(failed.error().message.find("there") != std::string::npos);
  CHECK_FALSE(std::filesystem::exists(parts.staged_path(1)));
  CHECK_FALSE(parts.prepare(1, "no id").ok());
}

TEST_CASE("an attempt that is cancelled while it is staged tells nothing, and leaves nothing") {
  StagingParts parts;
  const ContentId tree = parts.small_tree();
  parts.staging->prepare(parts.fence(1), tree,
                         [](const Result<peer::Staging::Files>&) { FAIL("told"); });
  parts.staging->cancel(parts.fence(1));
  SUBCASE("for good") {
    parts.until([&] { return !std::filesystem::exists(parts.staged_path(1)); });
  }
  SUBCASE("and can be prepared after all") {
    REQUIRE(parts.prepare(1, tree).ok());
    CHECK(parts.staged(1, "work/a.txt") == "alpha");
  }
}

TEST_CASE("what the command made or changed is moved to files, and work goes") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  parts.folder.write(parts.in_work(1, "sub/b.txt"), "BETA");  // of the same size
  parts.folder.write(parts.in_work(1, "out/model.bin"), "weights", 0640);
  std::filesystem::create_symlink("model.bin", parts.folder / parts.in_work(1, "out/latest"));
  const Files files = parts.collect(1);
  CHECK(found_paths(files) == std::vector<std::string>{"out/latest", "out/model.bin", "sub/b.txt"});
  const wire::ResultFile& model = files.value()[1];
  CHECK(model.task == TaskId{3});
  CHECK(model.size_bytes == 7);
  CHECK(model.mode == 0640);
  CHECK_FALSE(model.is_link);
  CHECK(files.value()[0].is_link);
  CHECK(parts.folder.read(parts.in_attempt(1, "files/sub/b.txt")) == "BETA");
  CHECK_FALSE(parts.exists(parts.in_attempt(1, "work")));
  CHECK(parts.exists(parts.in_attempt(1, "collected")));
}

TEST_CASE("a command that made nothing leaves nothing") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  CHECK(found_paths(parts.collect(1)).empty());
  CHECK_FALSE(parts.exists(parts.in_attempt(1, "files")));
  CHECK_FALSE(parts.exists(parts.in_attempt(1, "work")));
}

TEST_CASE("a copy is another attempt's when nothing of it was changed and what was made is taken") {
  StagingParts parts;
  const ContentId tree = parts.small_tree();
  parts.prepare_and_take(1, tree);
  SUBCASE("as it was") {
    CHECK(found_paths(parts.collect(1)).empty());
    CHECK(parts.copy_of == tree);
  }
  SUBCASE("with new files and folders") {
    parts.folder.write(parts.in_work(1, "sub/new"), "1");
    parts.folder.write(parts.in_work(1, "out/deep/new"), "2");
    CHECK(found_paths(parts.collect(1)).size() == 2);
    CHECK(parts.copy_of == tree);
  }
  SUBCASE("but not with a changed file") {
    parts.folder.write(parts.in_work(1, "a.txt"), "ALPHA");
    CHECK(found_paths(parts.collect(1)) == std::vector<std::string>{"a.txt"});
    CHECK(parts.copy_of.empty());
  }
  SUBCASE("nor without one that was there") {
    std::filesystem::remove(parts.folder / parts.in_work(1, "a.txt"));
    CHECK(found_paths(parts.collect(1)).empty());
    CHECK(parts.copy_of.empty());
  }
}

TEST_CASE("what a peer killed while it moved files has left is found again") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  parts.folder.write(parts.in_attempt(1, "files/one"), "1");  // moved already
  parts.folder.write(parts.in_work(1, "two"), "2");
  parts.restart();
  CHECK(found_paths(parts.collect(1)) == std::vector<std::string>{"one", "two"});
}

TEST_CASE("a peer killed after all files were moved does not take the rest of work for results") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  parts.folder.write(parts.in_work(1, "one"), "1");
  REQUIRE(found_paths(parts.collect(1)).size() == 1);
  parts.folder.write(parts.in_work(1, "half/removed"), "x");
  parts.restart();
  CHECK(found_paths(parts.collect(1)) == std::vector<std::string>{"one"});
  CHECK_FALSE(parts.exists(parts.in_attempt(1, "work")));
}

TEST_CASE("results are found when the mark's content, or the tree, is lost") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  SUBCASE("the mark's content") {
    std::filesystem::resize_file(parts.folder / parts.in_attempt(1, "staged"), 0);
  }
  SUBCASE("the tree") {
    REQUIRE(parts.store.collect({}, Instant{std::int64_t{4'000'000'000'000}}).ok());
  }
  parts.folder.write(parts.in_work(1, "one"), "1");
  parts.restart();
  CHECK(found_paths(parts.collect(1)) == std::vector<std::string>{"one"});
}

TEST_CASE("results that were collected before the power went are found without their mark") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  parts.folder.write(parts.in_work(1, "one"), "1");
  REQUIRE(found_paths(parts.collect(1)).size() == 1);
  std::filesystem::resize_file(parts.folder / parts.in_attempt(1, "collected"), 0);
  CHECK(found_paths(parts.collect(1)) == std::vector<std::string>{"one"});
}

TEST_CASE("an attempt that was not staged has made nothing") {
  StagingParts parts;
  parts.make_attempt(1);
  parts.folder.write(parts.in_work(1, "half"), "staged");
  CHECK(found_paths(parts.collect(1)).empty());
  CHECK_FALSE(parts.exists(parts.in_attempt(1, "work")));
}

TEST_CASE("nothing is collected where the command ran in the submitter's folder") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  CHECK(found_paths(parts.collect(1, StagingMode::none)).empty());
  CHECK_FALSE(parts.exists(parts.in_attempt(1, "collected")));
}

TEST_CASE("files that cannot be moved stay where they are, and are found the next time") {
  StagingParts parts;
  parts.prepare_and_take(1, parts.small_tree());
  parts.folder.write(parts.in_work(1, "one"), "1");
  parts.folder.write(parts.in_attempt(1, "files"), "in the way");
  const Files failed = parts.collect(1);
  REQUIRE_FALSE(failed.ok());
  CHECK(parts.exists(parts.in_work(1, "one")));
  CHECK_FALSE(parts.exists(parts.in_attempt(1, "collected")));
  std::filesystem::remove(parts.folder / parts.in_attempt(1, "files"));
  CHECK(found_paths(parts.collect(1)) == std::vector<std::string>{"one"});
}

TEST_CASE("an attempt that was discarded cannot be collected") {
  StagingParts parts;
  const Files files = parts.collect(9);
  REQUIRE_FALSE(files.ok());
  CHECK(files.error().code == Code::not_found);
}

TEST_CASE("staging that ends while it stages a tree ends soon, and tells nothing") {
  StagingParts parts;
  const ContentId tree = parts.small_tree();
  parts.staging->prepare(parts.fence(1), tree,
                         [](const Result<peer::Staging::Files>&) { FAIL("told"); });
  parts.restart();
  CHECK(parts.prepare(1, tree).ok());
  CHECK(parts.staged(1, "work/a.txt") == "alpha");
}

TEST_CASE("an attempt's folder has its fence for a name") {
  CHECK(attempt::AttemptFolder::name_of({3, AttemptId{14}, TaskId{15}}) == "3.14.15");
  CHECK(attempt::AttemptFolder::fence_of("3.14.15") == Fence{3, AttemptId{14}, TaskId{15}});
  for (const char* name : {"", ".", "3", "3.14", "3.14.", ".14.1", "3.14.1.5", "03.14.1", "-3.1.1",
                           ".gone-3.14.1-0"}) {
    CHECK_FALSE(attempt::AttemptFolder::fence_of(name));
  }
}

}  // TEST_SUITE("staging")
