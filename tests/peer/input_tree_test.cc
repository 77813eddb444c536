#include "peer/execution/input_tree.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/chunk.h"

namespace gpl::peer::input_tree_test {

TEST_SUITE("input tree") {
namespace {

using Cause = wire::MissingFiles::Cause;
using Paths = std::vector<std::string>;

/// The output files of job 7.
struct Producer {
  Producer() { job.description = std::make_shared<const JobDescription>(); }

  wire::StoredFile& file(std::uint64_t task, std::string path, const std::string& content = "x") {
    wire::ResultFile& added = results.files.emplace_back(
        wire::ResultFile{TaskId{task}, std::move(path), content.size(), 0644});
    added.stored->emplace().content = artifact::digest_of(content).bytes();
    return **added.stored;
  }
  void link(std::string path, const std::string& target) {
    file(0, std::move(path)).content = target;
    results.files.back().is_link = true;
  }
  void lacks(std::uint64_t task, Cause cause) {
    results.missing->push_back({{{TaskId{task}, TaskId{task}}}, cause, "lab2 is gone"});
  }
  Result<SelectedInput> select(const std::string& path, const std::string& name = "in") const {
    return select_input({JobId{7}, path, name}, job, results);
  }

  JobRecord job;
  wire::Results results;
};

Paths paths_of(const artifact::Manifest& tree) {
  REQUIRE(artifact::check_manifest(tree).ok());
  Paths paths;
  for (const artifact::TreeEntry& entry : tree.entries) paths.push_back(entry.path);
  return paths;
}

}  // namespace

TEST_CASE("a directory is the union over all tasks, and is placed at its name") {
  Producer producer;
  producer.file(0, "out/a");
  producer.file(0, "out/same");
  producer.file(0, "out.txt");
  producer.file(1, "out/deep/b");
  producer.file(1, "out/same");
  const SelectedInput input = producer.select("out", "data/in").value();
  CHECK(input.files.size() == 3);
  CHECK(paths_of(compose_tree({}, {input}, nullptr)) ==
        Paths{"data", "data/in", "data/in/a", "data/in/deep", "data/in/deep/b", "data/in/same"});
}

TEST_CASE("tasks that disagree about a path are named") {
  Producer producer;
  producer.file(3, "out/a");
  SUBCASE("in content") { producer.file(5, "out/a", "y"); }
  SUBCASE("in type") { producer.file(5, "out/a/b"); }
  const Error error = producer.select("out").error();
  CHECK(error.code == Code::invalid);
  CHECK(error.message.starts_with("cannot use 'out' from job 7: tasks 3 and 5 both wrote 'out/a'"));
}

TEST_CASE("nodes of one task that disagree about a path are named") {
  Producer producer;
  producer.file(3, "out/a");
  producer.file(id_of_node({3}, 1).value, "out/a", "y");
  const Error error = producer.select("out").error();
  CHECK(error.message.starts_with("cannot use 'out' from job 7: nodes 0 and 1 of task 3 both"));
}

TEST_CASE("a link to an output file is followed, and any other link is staged as it is") {
  Producer producer;
  producer.file(0, "runs/3.pt");
  producer.link("runs/latest", "./3.pt");
  producer.link("outside", "../x");
  producer.link("loop", "loop");
  CHECK(producer.select("runs/latest").value().files.at(0).path == "runs/3.pt");
  CHECK(producer.select("outside").value().entries.at(0).link_target == "../x");
  CHECK(producer.select("loop").value().entries.at(0).link_target == "loop");
}

TEST_CASE("missing files fail an input or delay it, unless they cannot belong to it") {
  Producer producer;
  producer.file(0, "out/a");
  CHECK(producer.select("other").error().code == Code::invalid);
  producer.lacks(1, Cause::unreachable);
  CHECK(producer.select("out").error().code == Code::busy);
  CHECK(producer.select("other").error().code == Code::busy);
  producer.lacks(2, Cause::lost);
  CHECK(producer.select("out").error().code == Code::invalid);
  CHECK(producer.select("out/a").ok());
  producer.lacks(0, Cause::unverified);
  CHECK(producer.select("out/a").error().code == Code::invalid);
}

TEST_CASE("a listed file that is unavailable fails the input with its reason") {
  Producer producer;
  producer.file(0, "out/a").unavailable = "is damaged";
  CHECK(producer.select("out").error().message == "cannot use 'out' from job 7: out/a is damaged");
}

TEST_CASE("a checkpoint stands in for its own directory when the worker is lost") {
  Producer producer;
  JobDescription description;
  description.checkpoint.emplace().folder = "run/ckpt";
  producer.job.description = std::make_shared<const JobDescription>(description);
  producer.job.checkpoints.emplace_back();
  producer.file(0, "run/ckpt/w").is_from_checkpoint = true;
  producer.lacks(0, Cause::lost);
  CHECK(producer.select("run/ckpt").ok());
  CHECK_FALSE(producer.select("run").ok());
}

TEST_CASE("the job's own checkpoint replaces the part of an input that it covers") {
  Producer producer;
  producer.file(0, "run/ckpt/old");
  producer.file(0, "run/config");
  Producer own;
  own.file(0, "new");
  const artifact::Manifest base =
      compose_tree({}, {own.select("new", "run/ckpt/new").value()}, nullptr);
  const CheckpointWish checkpoint{"run/ckpt"};
  CHECK(paths_of(compose_tree(base, {producer.select("run", "run").value()}, &checkpoint)) ==
        Paths{"run", "run/ckpt", "run/ckpt/new", "run/config"});
}

TEST_CASE("the files of a lost worker are awaited while the holder of their copy may return") {
  Producer producer;
  producer.lacks(3, Cause::lost);
  await_copies(producer.results, {{TaskId{0}, TaskId{2}}});
  CHECK(producer.select("out").error().code == Code::invalid);
  await_copies(producer.results, {{TaskId{2}, TaskId{5}}});
  CHECK(producer.select("out").error().code == Code::busy);
}

}  // TEST_SUITE("input tree")

}  // namespace gpl::peer::input_tree_test
