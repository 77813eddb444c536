#include "peer/results/result_store.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/cluster_state.h"
#include "peer/results/result_eviction.h"
#include "scene_parts.h"

TEST_SUITE("result store") {

using namespace gpl;
using namespace gpl::peer;

namespace {

struct StoreScene : FileParts {
  static constexpr JobId job{1};
  static constexpr PeerId other_worker{9};
  std::optional<ResultStore> results{std::in_place, *pool, folder / "."};

  void collect(std::uint64_t number, JobId of, const std::vector<std::string>& paths) const {
    const Fence attempt = make_attempt(number);
    for (const std::string& path : paths)
      folder.write(in_attempt(number, "files/" + path), "of " + path);
    const auto opened =
        attempt::AttemptFolder::open(attempt::AttemptFolder::path_of(attempts, attempt));
    REQUIRE(opened.ok());
    REQUIRE(opened.value().write_collected({of, TaskId{}, Instant{1}}).ok());
  }
  void seal(std::uint64_t number, JobId of, const std::vector<std::string>& paths,
            const std::string& doubt = "") {
    collect(number, of, paths);
    std::optional<Status> sealed;
    results->seal({of, fence(number), {"*.pt"}, doubt},
                  [&](const Status& status) { sealed = status; });
    until([&] { return sealed.has_value(); });
    REQUIRE(sealed->ok());
  }
  /// Turns a sealed attempt into the second copy of another peer's.
  void make_copy(std::uint64_t number, JobId of) {
    const auto copies =
        std::make_shared<std::vector<AttemptResults>>(1, *results->find(of, fence(number)));
    copies->front().worker = other_worker;
    std::filesystem::create_directories(folder / "copies");
    std::filesystem::rename(attempt::AttemptFolder::path_of(attempts, fence(number)),
                            results->directory_of(copies->front()));
    results->seal_copies(copies, [](const Status& sealed) { CHECK(sealed.ok()); });
    restart();
  }
  void settle() {
    bool is_done = false;
    results->after_removals([&] { is_done = true; });
    until([&] { return is_done; });
  }
  void restart() {
    settle();
    results.emplace(*pool, folder / ".");
    REQUIRE(results->restore().ok());
  }
  std::uint64_t kept(JobId of = job) const {
    return results->usage(of, [](const auto&) { return false; }).files;
  }
  bool has_file(std::uint64_t number, const std::string& path) const {
    return exists(in_attempt(number, "files/" + path));
  }
};

}  // namespace

TEST_CASE("a manifest has each file's size and hash, and survives a restart") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {"log/a.txt", "model.pt"});
  scene.restart();
  const AttemptResults* results = scene.results->find(StoreScene::job, StoreScene::fence(1));
  REQUIRE(results != nullptr);
  REQUIRE(paths_of(results->files) == std::vector<std::string>{"log/a.txt", "model.pt"});
  CHECK(results->files[1].size_bytes == 11);
  CHECK(results->files[1].stored->value().content == id_of("of model.pt"));
  CHECK(results->files[1].stored->value().is_declared);
  CHECK_FALSE(results->files[0].stored->value().is_declared);
}

TEST_CASE("an attempt without files gets no manifest") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {});
  CHECK(scene.results->jobs().empty());
  CHECK_FALSE(scene.exists(StoreScene::in_attempt(1, "manifest")));
}

TEST_CASE("sealing again keeps the hashes of the first manifest") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {"model.pt"});
  scene.folder.write(StoreScene::in_attempt(1, "files/model.pt"), "");
  scene.seal(1, StoreScene::job, {}, "the machine restarted");
  const AttemptResults& results = *scene.results->find(StoreScene::job, StoreScene::fence(1));
  CHECK(results.files.at(0).stored->value().content == id_of("of model.pt"));
}

TEST_CASE("files that may have lost data before they were hashed are marked as unverified") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {"model.pt"}, "the machine restarted");
  scene.restart();
  const AttemptResults& results = *scene.results->find(StoreScene::job, StoreScene::fence(1));
  REQUIRE(results.problems.size() == 1);
  CHECK(results.problems[0].cause == wire::MissingFiles::Cause::unverified);
}

TEST_CASE("a manifest that is cut short anywhere is not believed") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {"a", "b"});
  const std::string directory = scene.folder / StoreScene::in_attempt(1, "");
  for (auto size = std::filesystem::file_size(directory + "manifest"); size-- > 0;) {
    std::filesystem::resize_file(directory + "manifest", size);
    const Result<AttemptResults> read = read_manifest(directory, StoreScene::fence(1));
    REQUIRE_FALSE(read.ok());
    CHECK(read.error().code == Code::invalid);
  }
}

TEST_CASE("a mark that a crash cut short applies to no file") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {"a", "b"});
  scene.folder.write(StoreScene::in_attempt(1, "marks"), "-\ne1");
  scene.results->record_use({StoreScene::job, TaskId{}, {"a"}, true});
  scene.restart();
  CHECK(scene.kept() == 2);
}

TEST_CASE("a delivered file stays on disk and no longer counts as kept") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {"a", "b"});
  scene.results->record_use({StoreScene::job, TaskId{}, {"a", "none"}});
  scene.results->record_use({StoreScene::job, TaskId{}, {"a", "b"}, true});
  scene.restart();
  CHECK(scene.kept() == 1);
  CHECK(scene.has_file(1, "a"));
  CHECK(scene.results->newest_with(StoreScene::job, TaskId{}, "a") != nullptr);
}

TEST_CASE("files of gpl 0.1.0 are found without a manifest, and deleted once delivered") {
  StoreScene scene;
  scene.collect(1, StoreScene::job, {"out/a", "b"});
  scene.restart();
  REQUIRE(scene.kept() == 2);
  std::vector<Fence> emptied;
  const Ticket guard;
  scene.results->emptied.subscribe(guard, [&](const Fence& each) { emptied.push_back(each); });
  scene.results->record_use({StoreScene::job, TaskId{}, {"out/a"}});
  scene.settle();
  CHECK_FALSE(scene.has_file(1, "out"));
  CHECK(emptied.empty());
  scene.results->record_use({StoreScene::job, TaskId{}, {"b"}});
  scene.settle();
  CHECK(emptied == std::vector{StoreScene::fence(1)});
}

TEST_CASE("the newest attempt that has a file provides it") {
  StoreScene scene;
  scene.seal(2, StoreScene::job, {"both"});
  scene.seal(1, StoreScene::job, {"both", "early"});
  const auto attempt_with = [&](const char* path) {
    return scene.results->newest_with(StoreScene::job, TaskId{}, path)->attempt;
  };
  CHECK(attempt_with("both") == StoreScene::fence(2));
  CHECK(attempt_with("early") == StoreScene::fence(1));
}

TEST_CASE("the download of an earlier attempt's file does not mark that of a later one") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {"a"});
  scene.seal(2, StoreScene::job, {"a"});
  scene.results->record_use(
      {StoreScene::job, TaskId{}, {"a"}, false, std::optional(StoreScene::fence(1))});
  CHECK_FALSE(scene.results->has_kept(StoreScene::job, StoreScene::fence(1)));
  CHECK(scene.results->has_kept(StoreScene::job, StoreScene::fence(2)));
}

TEST_CASE("an attempt that may have lost all its files gets a manifest that says so") {
  StoreScene scene;
  scene.seal(1, StoreScene::job, {}, "the machine restarted");
  scene.restart();
  const AttemptResults* results = scene.results->find(StoreScene::job, StoreScene::fence(1));
  REQUIRE(results != nullptr);
  CHECK(results->problems.size() == 1);
}

TEST_CASE("an unfinished second copy is removed at the next start") {
  StoreScene scene;
  scene.folder.write("copies/1.7.0/files/model.pt", "half");
  scene.restart();
  scene.settle();
  CHECK_FALSE(scene.exists("copies/1.7.0"));
}

TEST_CASE("a copy with a damaged manifest is set aside, because it may be the last one") {
  StoreScene scene;
  scene.folder.write("copies/1.7.0/files/model.pt", "whole");
  scene.folder.write("copies/1.7.0/manifest", "damaged");
  CHECK_FALSE(scene.results->restore().ok());
  CHECK_FALSE(scene.exists("copies/1.7.0"));
  REQUIRE(scene.exists("damaged"));
  const std::filesystem::directory_iterator moved(scene.folder / "damaged");
  CHECK(std::filesystem::exists(moved->path() / "files/model.pt"));
}

TEST_CASE("a full disk takes fetched files and second copies first, and no only copy early") {
  StoreScene scene;
  scene.seal(1, JobId{1}, {"fetched", "only"});
  scene.seal(2, JobId{2}, {"copy.pt"});
  scene.seal(3, JobId{3}, {"expired"});
  scene.make_copy(2, JobId{2});
  scene.results->record_use({JobId{1}, TaskId{}, {"fetched"}, true});

  const ClusterState state;
  bool is_worker_linked = true;
  std::size_t files_that_fit = 0;
  const auto evict = [&] {
    const auto space = [&] {
      const std::size_t files = std::size_t{scene.has_file(1, "fetched")} +
                                scene.has_file(1, "only") + scene.exists("copies/1.2.0") +
                                scene.has_file(3, "expired");
      return DiskSpace{files > files_that_fit ? 1U : 500U, 1000};
    };
    ResultEviction eviction({*scene.loop, *scene.results, [&] { return &state; },
                             [&](PeerId) { return is_worker_linked; }, space});
    eviction.check([](JobId each) { return each == JobId{3} ? HistoryLimits().age : Duration(); });
    for (int round = 0; round < 8; ++round) scene.settle();
  };

  SUBCASE("with room, nothing goes") {
    files_that_fit = 4;
    evict();
    CHECK(scene.has_file(1, "fetched"));
    CHECK(scene.has_file(3, "expired"));
  }
  SUBCASE("an expired file stays if the others make enough room") {
    files_that_fit = 2;
    evict();
    CHECK_FALSE(scene.has_file(1, "fetched"));
    CHECK_FALSE(scene.exists("copies/1.2.0"));
    CHECK(scene.has_file(3, "expired"));
  }
  SUBCASE("a copy stays while its worker is out of reach") {
    is_worker_linked = false;
    evict();
    CHECK(scene.exists("copies/1.2.0"));
    CHECK_FALSE(scene.has_file(3, "expired"));
  }
  CHECK(scene.has_file(1, "only"));
}

TEST_CASE("a file system that runs out of inodes has no space for copies") {
  struct statvfs status = {};
  status.f_frsize = 4096;
  status.f_blocks = status.f_bavail = 1'000'000;
  CHECK(DiskSpace::of(status).has_room_for_copy(0));  // as on Btrfs, which counts no inodes
  status.f_files = 250'000;
  status.f_favail = 100'000;
  CHECK(DiskSpace::of(status).has_room_for_copy(0));
  status.f_favail = 10'000;
  CHECK_FALSE(DiskSpace::of(status).has_room_for_copy(0));
  CHECK(DiskSpace::of(status).is_under_pressure());
}

}  // TEST_SUITE("result store")
