#include "gpl/config/folders.h"

#include <doctest/doctest.h>

#include "temporary_folder.h"

using namespace gpl;
using config::find_state_folder;
using probe::Machine;

namespace {

const std::string id_of_one(32, '1');
const std::string id_of_other(32, '2');

struct StateRoot {
  TemporaryFolder folder;

  void used(const std::string& name, const Machine& by) const {
    REQUIRE(config::use_state_folder(folder / name, by).ok());
  }
  /// The name of the machine's folder in there, with a '!' when it was renamed.
  std::string of(const Machine& machine, bool is_shared = true) const {
    const config::StateFolder found = find_state_folder(folder.path(), machine, is_shared);
    CHECK(found.path.starts_with(folder.path() + "/"));
    return found.path.substr(folder.path().size() + 1) + (found.was_renamed ? "!" : "");
  }
};

}  // namespace

TEST_CASE("machines that share a home have a state folder each") {
  const StateRoot root;
  CHECK(root.of({id_of_one, "lab1", "boot1", "1:2"}) == id_of_one);
  root.used(id_of_one, {id_of_one, "lab1", "boot1", "1:2"});
  CHECK(root.of({id_of_one, "lab1", "boot1", "1:2"}) == id_of_one);
  CHECK(root.of({id_of_other, "lab2", "boot2", "1:2"}) == id_of_other);
  CHECK(root.of({id_of_other, "lab1", "boot2", "1:2"}) ==
        id_of_other);  // both are called localhost
}

TEST_CASE("a machine that gets another name or id while it is up keeps its folder for good") {
  const StateRoot root;
  root.used("host-a", {"host-a", "a", "boot1", "1:2"});
  const Machine renamed{"host-b", "b", "boot1", "1:2"};
  CHECK(root.of(renamed) == "host-a!");
  root.used("host-a", renamed);
  CHECK(root.of(renamed) == "host-a");
  CHECK(root.of({"host-b", "b", "boot2", "7:7"}) == "host-a");
  CHECK(root.of({"host-a", "a", "boot2", "7:7"}) == "host-a");
}

TEST_CASE(
    "a state folder that was renamed is away, and one that is given a machine's id is its own") {
  const StateRoot root;
  const Machine machine{id_of_one, "lab1", "boot1", "1:2"};
  root.used(id_of_one, machine);
  std::filesystem::rename(root.folder / id_of_one, root.folder / "away");
  CHECK(root.of(machine, false) == id_of_one);
  std::filesystem::rename(root.folder / "away", root.folder / id_of_other);
  CHECK(root.of({id_of_other, "lab1", "boot1", "1:2"}) == id_of_other);
}

TEST_CASE("a container is another machine than the one that it runs on") {
  const StateRoot root;
  root.used(id_of_one, {id_of_one, "lab1", "boot1", "1:2"});
  CHECK(root.of({"host-lab1", "lab1", "boot1", "9:2"}, false) == "host-lab1");
  CHECK(root.of({"host-c", "c", "boot1", "9:2"}, false) == "host-c");
}

TEST_CASE("on a disk of its own a machine is known by its name when a restart changed its id") {
  const StateRoot root;
  root.used(id_of_one, {id_of_one, "lab1", "boot1", "1:2"});
  CHECK(root.of({id_of_other, "lab1", "boot2", "1:2"}, false) == id_of_one + "!");
  CHECK(root.of({id_of_other, "lab2", "boot2", "1:2"}, false) == id_of_other);
}

TEST_CASE("who begins anew beside other peers is told of them") {
  const StateRoot root;
  CHECK(config::words_on_other_peers(root.folder / id_of_other).empty());
  root.used("with-jobs-alone", {"x", "x", "boot", "1:2"});
  CHECK(config::words_on_other_peers(root.folder / id_of_other).empty());
  root.used(id_of_one, {id_of_one, "lab1", "boot1", "1:2"});
  root.folder.write(id_of_one + "/peer/identity", "");
  const std::string words = config::words_on_other_peers(root.folder / id_of_other);
  CHECK(words.find(id_of_one + " (lab1)") != std::string::npos);
  CHECK(words.ends_with("rename that directory to " + id_of_other));
}
