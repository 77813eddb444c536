#include <format>
#include <fstream>

#include "../capabilities.h"
#include "../forked.h"
#include "gpl/artifact/chunk_store.h"
#include "stored.h"

TEST_SUITE("tree pages") {

using namespace gpl;
using namespace store_tests;

namespace {

/// The content of each file is its path, except that `code` has the given one.
Manifest large_tree(const std::string& code) {
  Manifest tree;
  const auto add = [&](const std::string& path, const std::string& content) {
    tree.entries.push_back(
        {path, EntryType::file, 0644, 1, content.size(), {digest_of(content)}, {}});
  };
  add("code", code);
  tree.entries.push_back({"set", EntryType::directory, 0755, 0, 0, {}, {}});
  for (int i = 0; i < 5000; ++i) add(std::format("set/{:04}", i), std::format("set/{:04}", i));
  return tree;
}

std::ptrdiff_t new_pages(const Manifest& before, const Manifest& after) {
  const EncodedTree known = must(encode_tree(before));
  return std::ranges::count_if(must(encode_tree(after)).pages, [&](const Chunk& page) {
    return !std::ranges::contains(known.pages, page.id(), &Chunk::id);
  });
}

struct PagedStore {
  PagedStore() {
    std::vector<std::string> contents;
    for (const TreeEntry& entry : large_tree("").entries) contents.push_back(entry.path);
    put_all(store, contents);
  }
  Digest add(const std::string& code) const {
    Intake intake = must(store.intake());
    must(intake.put(Chunk::of(code)));
    const Digest id = must(intake.put_tree(large_tree(code)));
    must(intake.commit());
    return id;
  }
  void pin(const Digest& id) const { must(store.pin({id, "job"}, posix::Durability::none)); }
  void free(const Digest& id) const {
    must(store.unpin({id, "job"}));
    must(store.free({id}));
  }
  std::string path_of(const std::string& name) const { return folder / ("store/objects/" + name); }

  TemporaryFolder folder;
  ChunkStore store = opened(folder / "store");
};

}  // namespace

TEST_CASE("a changed, added or removed file changes one page") {
  const Manifest tree = large_tree("1");
  REQUIRE(must(encode_tree(tree)).pages.size() > 10);
  CHECK(new_pages(tree, large_tree("2")) == 1);
  Manifest fewer = tree;
  fewer.entries.erase(fewer.entries.begin() + 2000);
  CHECK(new_pages(tree, fewer) == 1);
  CHECK(new_pages(fewer, tree) <= 2);
}

TEST_CASE_FIXTURE(PagedStore, "a large tree opens whole, also in the flat form of 0.4.0") {
  CHECK(must(store.tree(add("1"))) == large_tree("1"));
  Intake intake = must(store.intake());
  const std::string flat = must(encode_manifest(large_tree("1")));
  CHECK(must(intake.missing_of(flat)).empty());
  CHECK(must(intake.put_encoded_tree(flat)) == digest_of(flat));
  must(intake.commit());
  pin(digest_of(flat));
  CHECK(must(store.tree(digest_of(flat))) == large_tree("1"));
}

TEST_CASE_FIXTURE(PagedStore, "an intake asks for the new pages, and then for the new content") {
  add("1");
  const EncodedTree tree = must(encode_tree(large_tree("2")));
  Intake intake = must(store.intake());
  CHECK(must(intake.missing_of(tree.root)) == std::vector{tree.pages.front().id()});
  CHECK(intake.put_encoded_tree(tree.root).error().code == Code::not_found);
  must(intake.put(tree.pages.front()));
  CHECK(must(intake.missing_of(tree.root)) == std::vector{digest_of("2")});
}

TEST_CASE_FIXTURE(PagedStore, "a root whose pages are not one tree is refused") {
  add("1");
  const std::string root = must(encode_tree(large_tree("1"))).root;
  const std::string header = root.substr(0, 8);
  const std::string first = root.substr(8, 36);
  std::string resized = root;
  resized.back() ^= 1;
  for (const std::string& wrong :
       {header, root + "x", root + first, header + root.substr(8 + 36), resized}) {
    Intake intake = must(store.intake());
    CHECK(intake.missing_of(wrong).error().code == Code::invalid);
  }
}

TEST_CASE_FIXTURE(PagedStore, "freeing a tree removes only what no pin needs") {
  const Digest one = add("1");
  const Digest two = add("2");
  const Digest cached = put(store, "unrelated");
  pin(one);
  pin(two);
  free(two);
  CHECK_FALSE(store.has(digest_of("2")));
  CHECK_FALSE(store.encoded_tree(two).ok());
  CHECK(must(store.is_whole(one)));
  CHECK(store.has(cached));
  free(one);
  CHECK_FALSE(store.has(digest_of("set/4000")));
}

TEST_CASE_FIXTURE(PagedStore, "freeing does not read the listings of other pins again") {
  const Digest kept = add("1");
  pin(kept);
  must(store.free({}));
  // A read would find the damage and move the file aside.
  std::ofstream(path_of(tree_name(kept))) << "damage";
  free(add("2"));
  CHECK(names(folder / "store/damaged").empty());
  CHECK(store.has(digest_of("set/4000")));
}

TEST_CASE_FIXTURE(PagedStore, "a tree that arrives after its pin is kept") {
  const Digest id = must(encode_tree(large_tree("1"))).id();
  pin(id);
  must(store.free({}));
  add("1");
  must(store.collect({}, later()));
  CHECK(must(store.is_whole(id)));
}

TEST_CASE_FIXTURE(PagedStore, "the counts recover from the loss of a counted listing") {
  const Digest lost = add("1");
  const Digest kept = add("2");
  pin(lost);
  pin(kept);
  must(store.free({}));
  std::filesystem::remove(path_of(tree_name(lost)));
  free(lost);
  must(store.collect({}, later()));
  CHECK(must(store.is_whole(kept)));
  CHECK_FALSE(store.has(digest_of("1")));
}

TEST_CASE("a pack of pages that cannot be opened stops the collection") {
  SKIP_UNLESS(can_be_ordinary_user(), "needs to run as an ordinary user");
  const TemporaryFolder folder;
  REQUIRE(::chmod(folder.path().c_str(), 0777) == 0);
  const int result = forked([&] {
    if (!become_ordinary_user()) return 1;
    const ChunkStore writer = opened(folder / "store");
    Intake intake = must(writer.intake());
    must(writer.pin({must(intake.put_tree(large_tree("1"))), "job"}, posix::Durability::none));
    must(intake.commit());
    for (const std::string& name : names(folder / "store/objects"))
      if (is_pack_name(name)) ::chmod((folder / ("store/objects/" + name)).c_str(), 0);
    return opened(folder / "store").collect({}, later()).ok() ? 2 : 0;
  });
  CHECK(result == 0);
}

}  // TEST_SUITE("tree pages")
