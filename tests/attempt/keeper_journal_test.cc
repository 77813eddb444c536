#include "attempt/keeper/keeper_journal.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "attempt/journal_content.h"
#include "gpl/core/bytes.h"
#include "temporary_folder.h"

TEST_SUITE("keeper journal") {

using namespace gpl;
using attempt::KeeperJournal;
using Exit = KeeperJournal::Exit;

namespace {

Fence fence(std::uint64_t number) { return {1, AttemptId{number}}; }

Exit exit_of(std::uint64_t number, Outcome outcome = Exited{3}) {
  Exit exit;
  exit.job = JobId{number + 100};
  exit.task = TaskId{number + 200};
  exit.ended = {fence(number), Instant{5}, std::move(outcome), Instant{7}, false};
  return exit;
}

KeeperJournal open_in(const TemporaryFolder& folder) {
  Result<KeeperJournal> journal = KeeperJournal::open(folder.fd());
  REQUIRE(journal.ok());
  return std::move(journal).value();
}

std::vector<std::uint64_t> numbers_in(const TemporaryFolder& folder) {
  const auto content = journal_content(folder.fd());
  REQUIRE(content.ok());
  std::vector<std::uint64_t> numbers;
  for (const auto& [fence, exit] : content.value().exits) numbers.push_back(fence.attempt.value);
  return numbers;
}

ino_t inode_of(const std::string& path) {
  struct stat status;
  REQUIRE(::stat(path.c_str(), &status) == 0);
  return status.st_ino;
}

/// Ends after three exits, of which one is acknowledged and one discarded, and a fourth.
std::string some_bytes(const TemporaryFolder& folder) {
  KeeperJournal journal = open_in(folder);
  REQUIRE(journal.keep({exit_of(1)}).ok());
  REQUIRE(journal.keep({exit_of(2), exit_of(3, Lost{"why"})}).ok());
  journal.acknowledged(fence(2));
  journal.discarded(fence(1));
  REQUIRE(journal.keep({exit_of(4, Signalled{9, false})}).ok());
  return folder.read("exits");
}

}  // namespace

TEST_CASE("what was kept is there for the next keeper, with what was said of it since") {
  TemporaryFolder folder;
  const std::string bytes = some_bytes(folder);
  KeeperJournal journal = open_in(folder);
  const KeeperJournal::Content content = journal.take_content();
  REQUIRE(content.exits.size() == 3);
  Exit second = exit_of(2);
  second.acknowledged = true;
  CHECK(content.exits.at(fence(2)) == second);
  CHECK(content.exits.at(fence(3)) == exit_of(3, Lost{"why"}));
  CHECK(content.exits.at(fence(4)) == exit_of(4, Signalled{9, false}));
  CHECK(content.discarded == std::set<Fence>{fence(1)});
  REQUIRE(journal.keep({exit_of(5)}).ok());
  CHECK(numbers_in(folder) == std::vector<std::uint64_t>{2, 3, 4, 5});
}

TEST_CASE(
    "a journal that is cut at any byte has what came before the cut, and goes on from there") {
  TemporaryFolder whole;
  const std::string bytes = some_bytes(whole);
  const std::string used = bytes.substr(0, bytes.find_last_not_of('\0') + 1);
  REQUIRE(used.size() > 200);
  std::size_t most = 0;
  for (std::size_t length = 0; length <= used.size(); ++length) {
    TemporaryFolder folder;
    // As after a power failure: the rest of the file is as it was written ahead.
    std::string cut = used.substr(0, length);
    cut.resize(bytes.size());
    folder.write("exits", cut);
    const auto before = journal_content(folder.fd());
    REQUIRE(before.ok());
    // What is told is what was kept, or nothing: never another outcome.
    for (const auto& [attempt, exit] : before.value().exits) {
      if (attempt == fence(3)) CHECK(exit.ended == exit_of(3, Lost{"why"}).ended);
      if (attempt == fence(1)) CHECK(exit.ended == exit_of(1).ended);
    }
    most = std::max(most, before.value().exits.size());
    KeeperJournal journal = open_in(folder);
    CHECK(journal.take_content() == before.value());
    REQUIRE(journal.keep({exit_of(9)}).ok());
    auto expected = before.value();
    expected.exits[fence(9)] = exit_of(9);
    const auto after = journal_content(folder.fd());
    CHECK((after.ok() && after.value() == expected));
  }
  CHECK(most == 3);
}

TEST_CASE("a byte that changed ends the journal before its frame") {
  TemporaryFolder whole;
  const std::string bytes = some_bytes(whole);
  const std::size_t used = bytes.find_last_not_of('\0') + 1;
  for (std::size_t at = 16; at < used; ++at) {
    TemporaryFolder folder;
    std::string changed = bytes;
    changed[at] = static_cast<char>(changed[at] ^ 0x10);
    folder.write("exits", changed);
    const std::vector<std::uint64_t> numbers = numbers_in(folder);
    CHECK((numbers.empty() || numbers.back() < 4));
  }
}

TEST_CASE("a frame that was lost takes those after it along, also when another takes its place") {
  TemporaryFolder folder;
  {
    KeeperJournal journal = open_in(folder);
    REQUIRE(journal.keep({exit_of(1)}).ok());
  }
  const std::string synced = folder.read("exits");
  const std::size_t end = synced.find_last_not_of('\0') + 1;
  {
    KeeperJournal journal = open_in(folder);
    journal.acknowledged(fence(1));  // 29 bytes
    REQUIRE(journal.keep({exit_of(2)}).ok());
  }
  // Of what came after the sync only the later part has reached the disk.
  std::string lost = folder.read("exits");
  const std::size_t frame = 4 + 8 + 17;
  lost.replace(end, frame, frame, '\0');
  folder.write("exits", lost);
  CHECK(numbers_in(folder) == std::vector<std::uint64_t>{1});
  KeeperJournal journal = open_in(folder);
  journal.discarded(fence(1));  // as long
  CHECK(numbers_in(folder).empty());
  CHECK(folder.read("exits").substr(end + frame) == lost.substr(end + frame));
}

TEST_CASE("what is no journal is as none, and is replaced") {
  TemporaryFolder folder;
  for (const std::string& bytes :
       {std::string(), std::string("gplexit1"), std::string(4096, 'x')}) {
    folder.write("exits", bytes);
    KeeperJournal journal = open_in(folder);
    CHECK(journal.take_content().exits.empty());
    REQUIRE(journal.keep({exit_of(1)}).ok());
    CHECK(numbers_in(folder) == std::vector<std::uint64_t>{1});
  }
}

TEST_CASE("a journal that cannot be read now is not written over") {
  TemporaryFolder folder;
  REQUIRE(::symlinkat("exits", folder.fd(), "exits") == 0);  // ELOOP, for root too
  CHECK_FALSE(KeeperJournal::open(folder.fd()).ok());
  CHECK(std::filesystem::is_symlink(folder / "exits"));
}

TEST_CASE("a journal that is full is written anew, without what was discarded") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  REQUIRE(journal.keep({exit_of(1)}).ok());
  const ino_t first = inode_of(folder / "exits");
  const auto size = std::filesystem::file_size(folder / "exits");
  for (std::uint64_t i = 2; inode_of(folder / "exits") == first; ++i) {
    REQUIRE(i < 20'000);
    REQUIRE(journal.reserve(1).ok());
    REQUIRE(journal.keep({exit_of(i)}).ok());
    journal.acknowledged(fence(i));
    journal.discarded(fence(i));
  }
  CHECK(std::filesystem::file_size(folder / "exits") == size);
  CHECK(::access((folder / "exits.part").c_str(), F_OK) != 0);
  const auto numbers = numbers_in(folder);
  REQUIRE_FALSE(numbers.empty());
  CHECK(numbers.front() == 1);
  CHECK(numbers.size() <= 2);
}

TEST_CASE("output stays in the journal through rewrites, until it is dropped or discarded") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  std::vector<Exit> exits{exit_of(1), exit_of(2), exit_of(3)};
  for (Exit& exit : exits) {
    exit.output = "output " + std::to_string(exit.job.value);
    exit.recorded = attempt::StreamSizes{exit.output.size(), 0};
  }
  REQUIRE(journal.keep(exits).ok());
  CHECK(open_in(folder).outputs().size() == 3);
  journal.drop_output(fence(1));
  journal.discarded(fence(2));
  CHECK(journal.output_bytes() == exits[2].output.size());
  const ino_t first = inode_of(folder / "exits");
  REQUIRE(journal.make_room_for_output(std::size_t{1} << 20U));
  REQUIRE(journal.keep({exit_of(4)}).ok());
  REQUIRE(inode_of(folder / "exits") != first);
  const KeeperJournal::Content content = open_in(folder).take_content();
  CHECK(content.exits.at(fence(1)).output.empty());
  CHECK(content.exits.at(fence(3)) == exits[2]);
}

TEST_CASE("a journal takes over the exits, output and highest marks of another generation") {
  TemporaryFolder folder;
  KeeperJournal earlier = open_in(folder);
  std::vector<Exit> exits{exit_of(1), exit_of(2)};
  exits[0].output = "output";
  exits[0].recorded = attempt::StreamSizes{6, 0};
  const Fence higher{1, AttemptId{7}, TaskId{9}};
  REQUIRE(earlier.keep(exits, {higher}).ok());
  const posix::Fd attempts = posix::open_folder(folder.path()).value();
  KeeperJournal own = KeeperJournal::open(attempts.get(), 1).value();
  REQUIRE(own.keep({exit_of(3)}, {{1, AttemptId{7}, TaskId{4}}}).ok());

  CHECK(own.adopt(0, [](const Fence& each) { return each == fence(2); }).value().exits.size() == 1);
  REQUIRE(own.remove_adopted({0}).ok());
  CHECK(::access((folder / "exits").c_str(), F_OK) != 0);
  KeeperJournal next = KeeperJournal::open(attempts.get(), 1).value();
  CHECK(next.marks().at(higher.placing()) == higher.task);
  CHECK(next.take_content().exits ==
        std::map<Fence, Exit>{{fence(1), exits[0]}, {fence(3), exit_of(3)}});
}

TEST_CASE("a journal is tidied while nobody waits, before it is full") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  const ino_t first = inode_of(folder / "exits");
  journal.tidy();
  CHECK_FALSE(journal.pending_sync());
  const std::string words(1000, 'w');
  for (std::uint64_t i = 1; inode_of(folder / "exits") == first; ++i) {
    REQUIRE(i < 230);
    REQUIRE(journal.keep({exit_of(i, Lost{words})}).ok());
    journal.discarded(fence(i));
    journal.tidy();
    while (journal.pending_sync()) REQUIRE(journal.synced(success()).ok());
  }
  CHECK(numbers_in(folder).empty());
}

TEST_CASE("what is reserved stays free for exits, whatever else is noted") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  std::vector<Exit> many;
  for (std::uint64_t i = 1; i <= 3000; ++i) many.push_back(exit_of(i));
  REQUIRE(journal.keep(many).ok());
  REQUIRE(journal.reserve(8).ok());
  const ino_t inode = inode_of(folder / "exits");
  for (std::uint64_t i = 1; i <= 3000; ++i) journal.acknowledged(fence(i));
  std::vector<Exit> last;
  for (std::uint64_t i = 1; i <= 8; ++i)
    last.push_back(exit_of(5000 + i, Lost{std::string(4000, 'w')}));
  REQUIRE(journal.keep(last).ok());
  CHECK(inode_of(folder / "exits") == inode);
  CHECK(numbers_in(folder).size() == 3008);
}

TEST_CASE("after an error the journal is written anew by the next") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  REQUIRE(journal.keep({exit_of(1)}).ok());
  const std::string limit_path = folder / "exits.part";
  REQUIRE(::mkdir(limit_path.c_str(), 0700) == 0);  // where it would be written anew
  const Exit huge = exit_of(2, Lost{std::string(300'000, 'w')});
  CHECK_FALSE(journal.keep({huge}).ok());
  CHECK(numbers_in(folder) == std::vector<std::uint64_t>{1});
  REQUIRE(journal.keep({exit_of(3)}).ok());
  REQUIRE(::rmdir(limit_path.c_str()) == 0);
  REQUIRE(journal.keep({huge}).ok());
  CHECK(numbers_in(folder) == std::vector<std::uint64_t>{1, 2, 3});
}

TEST_CASE("what is noted while a rewrite is being synced is in both files") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  const ino_t first = inode_of(folder / "exits");
  REQUIRE(journal.commit({exit_of(1, Lost{std::string(300'000, 'w')})}, {}).ok());
  REQUIRE(journal.foresee(exit_of(2)));
  CHECK(numbers_in(folder) == std::vector<std::uint64_t>{2});
  while (journal.pending_sync()) REQUIRE(journal.synced(success()).ok());
  CHECK(inode_of(folder / "exits") != first);
  CHECK(numbers_in(folder) == std::vector<std::uint64_t>{1, 2});
}

TEST_CASE("an exit that was written ahead of its output does not count after a reboot") {
  TemporaryFolder folder;
  REQUIRE(open_in(folder).foresee(exit_of(1)));
  REQUIRE(numbers_in(folder) == std::vector<std::uint64_t>{1});
  constexpr std::size_t header_bytes = 16;
  const std::string bytes = folder.read("exits");
  const std::uint64_t seed = read_u64(bytes, 8);
  std::string payload(
      attempt::read_frame(std::string_view(bytes).substr(header_bytes), seed)->payload);
  payload[1] ^= 1;  // in the boot ID
  std::string rebooted = bytes.substr(0, header_bytes);
  attempt::append_frame(rebooted, payload, seed);
  rebooted.resize(bytes.size());
  folder.write("exits", rebooted);
  CHECK(numbers_in(folder).empty());
}

TEST_CASE("a mark is there for the next keeper, and never goes down") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  for (const std::uint64_t task : {4U, 9U, 6U})
    REQUIRE(journal.keep({}, {{1, AttemptId{7}, TaskId{task}}}).ok());
  CHECK(open_in(folder).marks() == std::map<PlacingName, TaskId>{{{1, AttemptId{7}}, TaskId{9}}});
}

TEST_CASE("a journal that is written anew keeps the marks of the latest placings") {
  TemporaryFolder folder;
  KeeperJournal journal = open_in(folder);
  std::vector<Fence> marks;
  for (std::uint64_t i = 1; i <= 10'000; ++i) marks.push_back({1, AttemptId{i}, TaskId{i}});
  REQUIRE(journal.keep({}, marks).ok());  // more than there is room for
  const KeeperJournal next = open_in(folder);
  CHECK(next.marks() == journal.marks());
  REQUIRE(next.marks().size() == 1024);
  CHECK(next.marks().rbegin()->second == TaskId{10'000});
}

TEST_CASE("no mark counts in a journal that is damaged, also once that cannot be seen any more") {
  TemporaryFolder folder;
  const PlacingName placing{1, AttemptId{7}};
  {
    KeeperJournal journal = open_in(folder);
    for (const std::uint64_t task : {2U, 400U})
      REQUIRE(journal.keep({}, {{1, AttemptId{7}, TaskId{task}}}).ok());
  }
  std::string bytes = folder.read("exits");
  constexpr std::size_t second_frame = 16 + 12 + 25;
  SUBCASE("a byte has changed") { bytes[second_frame + 20] ^= 1; }
  SUBCASE("it is cut short") { bytes.resize(second_frame); }
  folder.write("exits", bytes);
  REQUIRE(open_in(folder).keep({exit_of(1)}).ok());  // over what was damaged
  for (int keeper = 0; keeper < 2; ++keeper) CHECK_FALSE(open_in(folder).marks().contains(placing));
}

TEST_CASE(
    "no mark counts once a damaged journal is adopted, because it may have had a higher one") {
  TemporaryFolder folder;
  REQUIRE(open_in(folder).keep({}, {{1, AttemptId{7}, TaskId{2}}}).ok());
  REQUIRE(
      KeeperJournal::open(folder.fd(), 1).value().keep({}, {{1, AttemptId{7}, TaskId{400}}}).ok());
  folder.write("exits.1", folder.read("exits.1").substr(0, 20));
  KeeperJournal journal = open_in(folder);
  REQUIRE(journal.adopt(1, [](const Fence&) { return false; }).ok());
  CHECK(journal.marks().empty());
}

}  // TEST_SUITE("keeper journal")
