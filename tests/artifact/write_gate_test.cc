#include "gpl/artifact/write_gate.h"

#include <rapidcheck.h>

#include <map>
#include <random>

#include "../temporary_folder.h"
#include "gpl/core/text.h"

namespace write_gate_test {
namespace {

namespace fs = std::filesystem;
using namespace gpl;

constexpr const char* program = "[core]\nfsmonitor = program\n";
constexpr const char* inert = "[core]\nbare = false\n";

/// Contents by path. "->TARGET" is a link.
using Tree = std::map<std::string, std::string>;

/// Skips the paths that conflict with others, and returns the rest.
std::vector<artifact::Entry> plant(const fs::path& root, const Tree& tree) {
  std::vector<artifact::Entry> entries;
  for (const auto& [path, content] : tree) {
    bool is_blocked = false;
    for (fs::path above = fs::path(path).parent_path(); !above.empty(); above = above.parent_path())
      is_blocked = is_blocked || tree.contains(above);
    if (is_blocked) continue;
    fs::create_directories((root / path).parent_path());
    entries.emplace_back().path = path;
    if (content.starts_with("->")) {
      fs::create_symlink(content.substr(2), root / path);
      entries.back().type = artifact::EntryType::symlink;
    } else {
      std::ofstream(root / path) << content;
    }
  }
  return entries;
}

artifact::Delivered download(const Tree& tree, const std::string& target,
                             const artifact::Sparing& sparing = {}) {
  const TemporaryFolder from;
  const auto write = [&](const std::vector<artifact::Entry>& admitted) {
    return artifact::deliver(from.path(), admitted, target, artifact::Handover::move, sparing,
                             posix::Durability::none);
  };
  return artifact::WriteGate(target, sparing.gate)
      .pass(from.path(), plant(from.path(), tree), write)
      .value();
}

void add_repository(Tree& tree, const std::string& path) {
  for (const char* name : {"/HEAD", "/objects/x", "/refs/x"}) tree[path + name] = "ref: refs/x\n";
  tree.emplace(path + "/config", inert);
}

class Generator {
 public:
  explicit Generator(std::uint64_t seed) : random_(seed) {}

  /// The target is `w`. `git` is where its repository really is.
  Tree local(const std::string& git) {
    Tree tree{{"w/file", ""}};
    add_repository(tree, git);
    if (git != "w/.git") {
      tree["w/hop"] = "->../" + git;
      tree["w/.git"] = pick({"->hop", "gitdir: hop\n", "->../" + git, "gitdir: ../" + git});
    }
    tree[git + pick({"/hooks", "/unused"})] = "->../../w/b/hooks";
    for (int i = 0; i < 3; ++i) tree["w/" + pick({"a", "c", "b/a"})] = "->" + directory(true);
    return tree;
  }

  Tree manifest() {
    Tree tree{{"result", std::to_string(random_())}};
    for (std::uint64_t left = random_() % 8; left > 0; --left) {
      const std::string top = directory(false);
      const std::uint64_t kind = random_() % 5;
      if (kind == 0) add_repository(tree, top);
      if (kind == 1) tree[top] = pick({"->", "->", "gitdir: "}) + directory(true);
      if (kind == 2) tree[top + pick({"/hooks", "/config"})] = "->" + directory(true);
      if (kind > 2)
        tree[top + pick({"/config", "/hooks/pre-commit", "/pre-commit", "/HEAD"})] = program;
    }
    return tree;
  }

  std::string pick(const std::vector<std::string>& choices) {
    return choices[random_() % choices.size()];
  }

 private:
  std::string directory(bool is_target) {
    const std::string start = is_target ? pick({"", "", "../w/", "../x/"}) : "";
    const std::string middle = pick({"", "", "", "a/", "b/", "c/"});
    return start + middle +
           pick({"a", "b", "c", ".git", ".git", ".GiT", "store", "hop", is_target ? "." : "hooks"});
  }

  std::mt19937_64 random_;
};

// The oracle leaves the resolution of paths to the kernel.

std::string content_of(const fs::path& path) {
  std::error_code ignored;
  if (!fs::is_regular_file(path, ignored)) return "";
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

fs::path follow_gitfile(const fs::path& path) {
  const std::string text = content_of(path);
  return text.starts_with("gitdir: ") ? path.parent_path() / trimmed(text.substr(8)) : path;
}

Tree snapshot(const fs::path& dot_git) {
  Tree tree{{"", content_of(dot_git)}};
  for (const auto& entry : fs::recursive_directory_iterator(fs::canonical(follow_gitfile(dot_git))))
    tree[entry.path()] = entry.is_symlink() ? fs::read_symlink(entry).string() : content_of(entry);
  return tree;
}

std::string find_program(const fs::path& root) {
  std::error_code ignored;
  for (const auto& entry : fs::recursive_directory_iterator(root)) {
    const fs::path& git = entry.path();
    const bool is_repository =
        to_lower(git.filename().string()) == ".git" ||
        (fs::exists(git / "HEAD", ignored) && fs::exists(git / "objects", ignored) &&
         fs::exists(git / "refs", ignored));
    for (const char* name : {"config", "hooks/pre-commit"})
      if (is_repository && content_of(git / name) == program) return git / name;
  }
  return "";
}

void check_downloads(std::uint64_t seed, bool has_gate = true) {
  Generator generate(seed);
  const TemporaryFolder base;
  plant(base.path(), generate.local(generate.pick({"w/.git", "w/store", "x/store"})));
  const Tree before = snapshot(base / "w/.git");
  artifact::Sparing sparing;
  sparing.links.follows_all = seed % 2 == 0;
  sparing.gate.is_private_target = !has_gate;
  sparing.extends = seed % 3 == 0;
  sparing.gate.typed_patterns = {generate.pick({".", "**", ".*", "a", "store"})};
  for (int round = 0; round < 6; ++round) {
    const Tree manifest = generate.manifest();
    RC_LOG() << rc::toString(manifest) << "\n";
    download(manifest, base / "w", sparing);
    RC_ASSERT(snapshot(base / "w/.git") == before);
    RC_ASSERT(find_program(base.path()) == std::string());
    RC_ASSERT(base.read("w/result") == manifest.at("result"));
  }
}

}  // namespace

TEST_SUITE("write gate") {

TEST_CASE("no series of downloads changes a repository or gives git a program") {
  CHECK(rc::check([] {
    check_downloads(
        *rc::gen::resize(rc::kNominalSize, rc::gen::noShrink(rc::gen::arbitrary<std::uint64_t>())));
  }));
}

TEST_CASE("the oracle notices the damage without the gate") {
  CHECK_THROWS(check_downloads(0, false));
}

TEST_CASE("a link cannot redirect a later file of the same download") {
  const TemporaryFolder target;
  plant(target.path(), {{".git/HEAD", "own"}, {"b", "->a"}});
  CHECK(download({{"a", "->.git"}, {"b/HEAD", "other"}}, target.path()).failed.size() == 1);
  CHECK(target.read(".git/HEAD") == "own");
}

TEST_CASE("the target itself does not become a bare repository") {
  const TemporaryFolder target;
  download({{"HEAD", ""}, {"objects/x", ""}, {"refs/x", ""}}, target.path());
  CHECK(download({{"result", ""}}, target.path()).withheld.empty());
}

TEST_CASE("the names that other file systems take for .git count as it") {
  for (const char* name : {".GIT", ".git. ", "GIT~1", ".git::$INDEX_ALLOCATION", ".g\u200cit"})
    CHECK(artifact::names_git(name));
  for (const char* name : {".gitignore", ".github/x", "a.git", ".g*"})
    CHECK_FALSE(artifact::names_git(name));
}

}  // TEST_SUITE("write gate")
}  // namespace write_gate_test
