#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "../forked.h"
#include "gpl/artifact/materialise.h"
#include "gpl/artifact/unpacked_trees.h"
#include "stored.h"

TEST_SUITE("file object") {

using namespace gpl;
using namespace store_tests;

namespace {

constexpr StoreLimits keep_everything{~std::uint64_t{0}, seconds(1'000'000)};

struct stat status_at(const std::string& path) {
  struct stat status {};
  REQUIRE(::lstat(path.c_str(), &status) == 0);
  return status;
}

/// A store with file objects enabled, and a file of four full chunks and a short one.
struct LargeFile {
  LargeFile() {
    store.enable_file_objects();
    entry.path = "big";
    entry.mode = 0755;
    entry.mtime_ns = 1'234'567'890'000'000'000;
    for (const char fill : {'a', 'b', 'c', 'd'}) append(std::string(chunk_size_bytes, fill));
    append("end");
  }
  void append(std::string bytes) {
    entry.size_bytes += bytes.size();
    entry.chunks.push_back(chunks.emplace_back(Chunk::of(std::move(bytes))).id());
  }
  void replace(std::size_t index, Chunk chunk) {
    entry.chunks[index] = chunk.id();
    chunks[index] = std::move(chunk);
  }
  Status write(Intake& intake, std::uint32_t index) const {
    return intake.put_at(chunks[index], {file_id(entry), index});
  }
  void receive(const std::vector<std::uint32_t>& indices = {0, 1, 2, 3, 4}) const {
    Intake intake = must(store.intake());
    for (const std::uint32_t index : indices) must(write(intake, index));
    must(intake.commit());
  }
  Digest tree() const {
    Intake intake = must(store.intake());
    const Digest id = must(intake.put_tree({{entry}}));
    must(intake.commit());
    return id;
  }
  /// Returns the path of the file.
  std::string unpack(const std::string& form = "") {
    return must(unpacked.unpack(tree(), {form, {}, {}}, {})) + "/big";
  }
  bool has_content(const std::string& path) const {
    std::string expected;
    for (const Chunk& chunk : chunks) expected += chunk.bytes();
    return must(posix::read_file_at(AT_FDCWD, path, 1U << 30U)) == expected;
  }
  std::string object() const {
    return folder / "store/objects/" + file_object_name(file_id(entry));
  }
  std::int64_t chunks_on_disk() const {
    return status_at(object() + "/data").st_blocks * 512 / std::int64_t{chunk_size_bytes};
  }
  void overwrite(const std::string& name, off_t offset) const {
    const posix::Fd file(::open((object() + "/" + name).c_str(), O_WRONLY | O_CLOEXEC));
    REQUIRE(::pwrite(file.get(), "???", 3, offset) == 3);
  }
  /// One character for each chunk, as a restarted peer sees them.
  std::string present() const {
    const ChunkStore restarted = opened(folder / "store");
    std::string marks;
    for (const Digest& id : entry.chunks) marks += restarted.has(id) ? '+' : '-';
    return marks;
  }

  TemporaryFolder folder;
  ChunkStore store = opened(folder / "store");
  UnpackedTrees unpacked{store, folder / "unpacked", "boot"};
  std::vector<Chunk> chunks;
  TreeEntry entry;
};

}  // namespace

TEST_CASE_FIXTURE(LargeFile, "a file received in any order is unpacked as a link into the store") {
  receive({3, 0});
  CHECK(present() == "+--+-");
  receive({4, 2, 1});
  const std::string path = unpack();
  CHECK(has_content(path));
  CHECK(status_at(path).st_ino == status_at(object() + "/data").st_ino);
  CHECK(must(store.chunk(entry.chunks[4])).chunk.bytes() == "end");
  CHECK((status_at(path).st_mode & 0777U) == entry.mode);
  CHECK(posix::to_ns(status_at(path).st_mtim) == entry.mtime_ns);
}

TEST_CASE_FIXTURE(LargeFile, "a snapshot stores a large file in one piece") {
  std::string content;
  for (const Chunk& chunk : chunks) content += chunk.bytes();
  const TemporaryFolder source;
  source.write("big", content);
  Intake intake = must(store.intake());
  entry = taken(source.path(), intake).manifest.entries.front();
  must(intake.commit());
  CHECK(names(folder / "store/objects").size() == 1);
  CHECK(status_at(unpack()).st_nlink == 2);
}

TEST_CASE_FIXTURE(LargeFile, "a tree that jobs can write to never links into the store") {
  receive();
  CHECK(status_at(unpack("python")).st_nlink == 1);
  const TemporaryFolder copy;
  must(materialise_tree({{entry}}, store, copy.path(), {}));
  CHECK(status_at(copy / "big").st_nlink == 1);
  CHECK(has_content(copy / "big"));
}

TEST_CASE_FIXTURE(LargeFile, "a store writes no file objects until they are enabled") {
  const ChunkStore plain = opened(folder / "plain");
  Intake intake = must(plain.intake());
  must(write(intake, 0));
  must(intake.commit());
  CHECK(names(folder / "plain/objects") == std::vector{entry.chunks[0].hex()});
}

TEST_CASE_FIXTURE(LargeFile, "another version is copied and leaves the linked one unchanged") {
  receive();
  const std::string first = unpack();
  const struct stat before = status_at(first);
  SUBCASE("other mode and time") {
    entry.mode = 0600;
    entry.mtime_ns = 1;
  }
  SUBCASE("other content") {
    replace(1, Chunk::of(std::string(chunk_size_bytes, 'x')));
    receive({1});
    CHECK(chunks_on_disk() == 1);
  }
  const std::string second = unpack();
  CHECK(has_content(second));
  CHECK(status_at(second).st_nlink == 1);
  CHECK(status_at(first).st_mode == before.st_mode);
  CHECK(posix::to_ns(status_at(first).st_mtim) == posix::to_ns(before.st_mtim));
}

TEST_CASE_FIXTURE(LargeFile, "an idle file is converted in place, and both versions stay whole") {
  receive();
  const std::vector<Chunk> old_chunks = chunks;
  const Digest old_tree = tree();
  const auto inode = status_at(unpack()).st_ino;
  const ChunkStore stale = opened(folder / "store");
  REQUIRE(must(stale.is_whole(old_tree)));
  SUBCASE("a chunk changes") { replace(1, Chunk::of(std::string(chunk_size_bytes, 'x'))); }
  SUBCASE("a chunk becomes zeros") { replace(1, Chunk::zeros()); }
  SUBCASE("the end shrinks") {
    replace(4, Chunk::of("e"));
    entry.size_bytes -= 2;
  }
  receive({chunks[4].bytes() == "e" ? 4U : 1U});
  const UnpackedTrees::Usage idle{{}, posix::awake_clock() + seconds(1)};
  const auto manifest = std::make_shared<const Manifest>(Manifest{{entry}});
  const std::string path = must(unpacked.unpack(tree(), manifest, idle, {})) + "/big";
  CHECK(has_content(path));
  CHECK(status_at(path).st_ino == inode);
  CHECK(present() == "+++++");
  for (const Chunk& chunk : old_chunks) CHECK(has(stale, chunk.id()));
  CHECK(!stale.has_missed_content());
  CHECK(must(opened(folder / "store").is_whole(old_tree)));
}

TEST_CASE_FIXTURE(LargeFile, "a chunk is not overwritten while a reader may clone it") {
  receive();
  const StoredChunk held = must(store.chunk(entry.chunks[1]));
  replace(1, Chunk::of(std::string(chunk_size_bytes, 'x')));
  receive({1});
  CHECK(has_content(unpack()));
  char first = 0;
  REQUIRE(::pread(held.raw.get(), &first, 1, static_cast<off_t>(held.raw_offset)) == 1);
  CHECK(first == 'b');
}

TEST_CASE_FIXTURE(LargeFile, "a conversion that stops halfway loses no chunk") {
  receive();
  const Digest old_tree = tree();
  replace(1, Chunk::of(std::string(chunk_size_bytes, 'x')));  // which the store lacks
  const TemporaryFolder destination;
  CHECK(!store.link_file(entry, must(posix::open_folder(destination.path())).get(), {}));
  CHECK(must(opened(folder / "store").is_whole(old_tree)));
  must(materialise_tree(must(store.tree(old_tree)), store, destination.path(), {}));
}

TEST_CASE_FIXTURE(LargeFile, "a prefix of a stored file is unpacked without the rest") {
  receive();
  chunks.pop_back();
  entry.chunks.pop_back();
  entry.size_bytes -= 3;
  CHECK(has_content(unpack()));
}

TEST_CASE_FIXTURE(LargeFile, "zeros stay holes in a linked file, also at its end") {
  entry.size_bytes = 5 * chunk_size_bytes;
  for (const std::size_t index : {0U, 2U, 4U}) replace(index, Chunk::zeros());
  receive();
  const std::string path = unpack();
  CHECK(has_content(path));
  CHECK(status_at(path).st_nlink == 2);
  CHECK(chunks_on_disk() == 2);
}

TEST_CASE_FIXTURE(LargeFile, "a damaged chunk is never linked, and only it is fetched again") {
  receive();
  overwrite("data", chunk_size_bytes + 7);
  const Result<std::string> refused = unpacked.unpack(tree(), {}, {});
  REQUIRE(!refused.ok());
  CHECK(refused.error().code == Code::not_found);
  CHECK(store.has_missed_content());
  CHECK(present() == "+-+++");
  receive({1});
  CHECK(has_content(unpack()));
}

TEST_CASE_FIXTURE(LargeFile, "only the process that just received a file links it unread") {
  receive();
  const timespec times[] = {{0, UTIME_OMIT}, status_at(object() + "/data").st_mtim};
  overwrite("data", 7);
  REQUIRE(::utimensat(AT_FDCWD, (object() + "/data").c_str(), times, 0) == 0);
  const posix::Fd destination = must(posix::open_folder(folder.path()));
  CHECK(!opened(folder / "store").link_file(entry, destination.get(), {}));
  CHECK(store.link_file(entry, destination.get(), {}));
}

TEST_CASE_FIXTURE(LargeFile, "a tree that links to a damaged file is recognized") {
  receive();
  const Digest id = tree();
  CHECK(!unpacked.is_damaged(id, {{entry}}));
  unpack();
  overwrite("data", chunk_size_bytes + 7);
  const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(entry.mtime_ns)};
  REQUIRE(::utimensat(AT_FDCWD, (object() + "/data").c_str(), times, 0) == 0);
  CHECK(!unpacked.is_damaged(id, {{entry}}));
  CHECK(!store.chunk(entry.chunks[1]).ok());
  CHECK(store.has_missed_content());
  CHECK(unpacked.is_damaged(id, {{entry}}));
}

TEST_CASE_FIXTURE(LargeFile, "a compressed file has one link, as gunzip demands") {
  receive();
  entry.path = "big.gz";
  const std::string path = must(unpacked.unpack(tree(), {}, {})) + "/big.gz";
  CHECK(status_at(path).st_nlink == 1);
  CHECK(has_content(path));
}

TEST_CASE_FIXTURE(LargeFile, "a linked object is not written to") {
  receive();
  const std::string path = unpack();
  overwrite("list", 64);
  receive({1});
  CHECK(present() == "+++++");
  CHECK(posix::to_ns(status_at(path).st_mtim) == entry.mtime_ns);
}

TEST_CASE_FIXTURE(LargeFile, "chunks with a torn row or truncated data count as missing") {
  receive();
  overwrite("list", 40);
  std::filesystem::resize_file(object() + "/data", 3 * chunk_size_bytes + 1);
  CHECK(present() == "-++--");
  std::filesystem::remove(object() + "/data");
  CHECK(present() == "-----");
  must(store.collect(keep_everything, posix::wall_clock()));
  CHECK(names(folder / "store/objects").empty());
}

TEST_CASE_FIXTURE(LargeFile, "a killed writer's uncommitted chunks are absent and collected") {
  const auto write_and_die = [&](std::uint32_t index) {
    return forked([&] {
      Result<Intake> intake = store.intake();
      ::_exit(intake.ok() && write(intake.value(), index).ok() ? 0 : 1);
      return 1;
    });
  };
  REQUIRE(write_and_die(0) == 0);
  must(store.collect(keep_everything, posix::wall_clock()));
  CHECK(names(folder / "store/objects").empty());
  receive({1});
  REQUIRE(write_and_die(0) == 0);
  REQUIRE(write_and_die(2) == 0);
  CHECK(present() == "-+---");
  must(store.collect(keep_everything, posix::wall_clock()));
  CHECK(chunks_on_disk() == 1);
  CHECK(has(store, entry.chunks[1]));
  CHECK(names(folder / "store/intakes").empty());
}

TEST_CASE_FIXTURE(LargeFile, "an abandoned intake frees its space but spares another writer's") {
  Intake other = must(store.intake());
  for (const bool is_alone : {true, false}) {
    if (!is_alone) must(write(other, 1));
    {
      Intake abandoned = must(store.intake());
      must(write(abandoned, 0));
    }
    CHECK(std::filesystem::exists(object()) == !is_alone);
  }
  must(store.collect({}, later()));
  must(other.commit());
  CHECK(has(store, entry.chunks[1]));
}

TEST_CASE_FIXTURE(LargeFile, "a collection frees the unneeded chunks once the file is not linked") {
  receive();
  const std::string path = unpack();
  must(store.pin({entry.chunks[2], "test"}, posix::Durability::none));
  must(store.collect({}, later()));
  CHECK(has_content(path));
  std::filesystem::remove(path);
  must(store.collect({}, later()));
  CHECK(present() == "--+--");
  CHECK(chunks_on_disk() == 1);
  CHECK(has(store, entry.chunks[2]));
  must(store.unpin({entry.chunks[2], "test"}));
  must(store.collect({}, later()));
  CHECK(names(folder / "store/objects").empty());
}

TEST_CASE_FIXTURE(LargeFile,
                  "an unwanted tree without a manifest takes only unlisted chunks along") {
  receive();
  const auto forget_unknown_tree = [&] {
    must(store.collect({~std::uint64_t{0}, seconds(3600)}, posix::wall_clock(), {digest_of("?")}));
  };
  const Digest id = tree();
  forget_unknown_tree();
  CHECK(present() == "+++++");
  std::filesystem::remove(folder / "store/objects/" + tree_name(id));
  must(store.pin({entry.chunks[2], "test"}, posix::Durability::none));
  forget_unknown_tree();
  CHECK(present() == "--+--");
}

}  // TEST_SUITE("file object")
