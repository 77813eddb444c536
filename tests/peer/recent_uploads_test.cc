#include "peer/storage/recent_uploads.h"

#include <doctest/doctest.h>

#include <optional>

#include "scene_parts.h"
#include "session_scene.h"

TEST_SUITE("recent uploads") {

using namespace gpl;
using gpl::peer::test::SessionScene;

TEST_CASE("only the user who uploaded a tree can submit it on a new connection") {
  SessionScene scene;
  artifact::Manifest manifest;
  manifest.entries.push_back(tree_file("empty", ""));
  JobDescription job;
  job.spec.command = {"true"};
  {
    const auto client = scene.connect(SessionScene::key_holder("bob"));
    client->ask(wire::PutManifest{encoded(manifest)});
    job.tree = client->ask_for<wire::TreeKept>(wire::CommitTree{}).tree;
  }
  const wire::SubmitJob request{{1, 2}, job, {}};
  CHECK(scene.refusal_of(*scene.connect(SessionScene::key_holder("eve")), request)
            .message.starts_with("the job's input files are no longer stored"));

  peer::RecentUploads after_restart(scene.storage->pool(), scene.local.state_folder);
  std::optional<bool> is_known;
  after_restart.has_all(SessionScene::key_holder("bob").submitter, {job.tree},
                        [&](bool found) { is_known = found; });
  scene.until([&] { return is_known.has_value(); });
  CHECK(*is_known);
  CHECK(scene.connect(SessionScene::key_holder("bob"))->ask_for<wire::Submitted>(request).job ==
        JobId{1});
}

}  // TEST_SUITE("recent uploads")
