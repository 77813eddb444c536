#include "gpl/artifact/upload_gate.h"

#include <doctest/doctest.h>
#include <rapidcheck.h>

#include <filesystem>
#include <string>
#include <vector>

#include "../temporary_folder.h"
#include "gpl/artifact/destination_links.h"
#include "gpl/artifact/git_listing.h"

TEST_SUITE("upload_gate") {

namespace upload_gate_tests {

using gpl::artifact::UploadGate;
using gpl::artifact::UploadOrigin;
using Path = std::filesystem::path;
using Trust = UploadOrigin::Trust;

/// A repository `p` and directories beside it, each with a file `f`.
struct Laptop {
  TemporaryFolder temp;
  Path base = std::filesystem::canonical(temp.path());
  Path project = base / "p";
  std::vector<std::string> directories = {"p", "p/a", "p/a/B c", "p2", "o", "o/p"};

  Laptop() {
    for (const std::string& directory : directories) temp.write(directory + "/f", "");
    git({"init", "-q", "--template="});
  }
  void git(const std::vector<std::string>& arguments) const {
    gpl::posix::ToolRun run(gpl::artifact::git_command(project, arguments));
    REQUIRE(run.failure() == 0);
    REQUIRE(run.wait_for_status() == 0);
  }
  bool is_in_project(const Path& real) const {
    return *real.lexically_relative(project).begin() != "..";
  }
  UploadGate::Exits refused(const UploadOrigin& origin, const Path& below,
                            const Path& source) const {
    gpl::artifact::Entry file;
    file.path = below.empty() ? Path("in") : "in" / below;
    file.source = source;
    UploadGate gate(project, {base / "scratch"});
    gate.check_tree({file}, {{"in", origin}, {"i", {"/", Trust::permitted}}});
    return gate.refused();
  }
};

inline int draw_below(int count) { return *rc::gen::resize(100, rc::gen::inRange(0, count)); }

/// Returns a relative path of up to `steps` names that exists in `start`. It prefers links.
inline Path draw_path(const Path& start, int steps) {
  Path path;
  for (; steps > 0 && is_directory(start / path); --steps) {
    std::vector<std::string> names;
    for (const auto& each : std::filesystem::directory_iterator(start / path))
      if (std::error_code loop; each.path().filename() != ".git" && exists(each.path(), loop))
        names.insert(names.end(), each.is_symlink() ? 3 : 1, each.path().filename());
    std::ranges::sort(names);
    path /= *rc::gen::elementOf(names);
  }
  return path;
}

struct ForeignLinks {
  std::vector<std::string> tracked;
  std::vector<std::string> returned;
};

inline ForeignLinks draw_links(const Laptop& laptop) {
  ForeignLinks links;
  for (int count = 4 + draw_below(8); count > 0; --count) {
    const Path directory = laptop.base / *rc::gen::elementOf(laptop.directories);
    const Path link = directory / ("l" + std::to_string(count));
    const Path start = draw_below(2) == 0 ? laptop.base : laptop.base.lexically_relative(directory);
    Path target = start / draw_path(laptop.base, 1 + draw_below(3));
    // After a link, .. is the parent of its target.
    if (draw_below(4) == 0 && is_directory(directory / target))
      target = target / ".." / canonical(directory / target).filename();
    create_symlink(draw_below(12) == 0 ? link : target, link);
    const int kind = laptop.is_in_project(link) ? draw_below(3) : 0;
    if (kind > 0) (kind == 1 ? links.tracked : links.returned).push_back(link);
    if (kind == 2) gpl::artifact::mark_downloaded_link(AT_FDCWD, link);
  }
  std::vector<std::string> add = {"add", "-f", "f"};
  add.insert(add.end(), links.tracked.begin(), links.tracked.end());
  laptop.git(add);
  return links;
}

// The oracle is the kernel: it deletes the links that the user did not choose, and tests whether
// the file can still be reached.
TEST_CASE("an outside file passes exactly if the user's own paths and links reach it") {
  CHECK(rc::check("generated trees", [] {
    const Laptop laptop;
    const ForeignLinks links = draw_links(laptop);
    const Path origin = laptop.project / draw_path(laptop.project, draw_below(3));
    Path below = draw_path(origin, 1 + draw_below(3));
    const auto file_in = [&](const Path& top) { return below.empty() ? top : top / below; };
    if (is_directory(file_in(origin))) below /= "f";
    std::error_code too_many_links;
    const Path real = canonical(file_in(origin), too_many_links);
    RC_PRE(!too_many_links);
    const bool is_inside = laptop.is_in_project(real);
    const Path source = draw_below(4) == 0 ? laptop.base / "scratch/rewritten" : real;
    const auto passes = [&](Trust trust) {
      return laptop.refused({origin, trust}, below, source).empty();
    };
    RC_ASSERT(passes(Trust::permitted));
    RC_ASSERT(passes(Trust::project) == is_inside);
    const bool passes_typed = passes(Trust::typed);
    const bool passes_found = passes(Trust::found);

    const Path typed = canonical(origin);
    for (const std::string& link : links.returned) std::filesystem::remove(link);
    RC_ASSERT(passes_typed == (is_inside || exists(file_in(typed))));
    for (const std::string& link : links.tracked) std::filesystem::remove(link);
    RC_ASSERT(passes_found == (is_inside || exists(file_in(origin))));
    RC_TAG(is_inside, passes_typed, passes_found);
  }));
}

TEST_CASE("a file that its origin does not lead to is refused") {
  const Laptop laptop;
  CHECK(laptop.refused({laptop.base / "o", Trust::permitted}, "f", laptop.base / "p2/f")
            .contains(laptop.base / "p2/f"));
}

TEST_CASE("a path is the project's once git tracks a file that declares it") {
  const Laptop laptop;
  const UploadOrigin origin{laptop.base / "o", Trust::found, {laptop.project / "a"}};
  CHECK(laptop.refused(origin, "f", laptop.base / "o/f").empty());
  laptop.git({"add", "a/B c"});
  CHECK(laptop.refused(origin, "f", laptop.base / "o/f").contains(origin.path));
}

TEST_CASE("any link may be tracked if git cannot read the index") {
  const Laptop laptop;
  create_symlink(Path("../o"), laptop.project / "link");
  laptop.temp.write("p/.git/index", "damaged");
  CHECK(laptop.refused({laptop.project, Trust::found}, "link/f", laptop.base / "o/f")
            .contains(laptop.base / "o"));
}

}  // namespace upload_gate_tests
}  // TEST_SUITE("upload_gate")
