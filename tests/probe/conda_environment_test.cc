#include "gpl/probe/conda_environment.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <map>

#include "../temporary_folder.h"
#include "gpl/probe/pixi_project.h"
#include "probe/devices/system_root.h"

TEST_SUITE("conda environments") {

namespace conda_environment_test {

using namespace gpl;
using namespace gpl::probe;
using namespace std::string_literals;

std::map<std::string, std::string> variables_of(const Activation& activation) {
  std::map<std::string, std::string> variables;
  for (const auto& [name, value] : activation.variables) variables[name] = value;
  return variables;
}

TEST_CASE("stored variables come first, and then the scripts in the order of their names") {
  const TemporaryFolder root;
  root.write("etc/conda/env_vars.d/package.json", R"({"A": "package", "GONE": "x", "N": 1})");
  root.write("conda-meta/state", R"({"env_vars": {"A": "user", "GONE": "***unset***"}})");
  root.write("etc/conda/activate.d/2.sh", "echo noise; export B=\"$B two\nlines\"\n");
  root.write("etc/conda/activate.d/1.sh", "export B=$A$#; not_exported=1; false\n");
  root.write("etc/conda/activate.d/3.csh", "setenv B csh\n");
  const Activation activation = activate_conda(root.path(), "export C=$CONDA_PREFIX/c");
  CHECK(activation.warning == "");
  CHECK(variables_of(activation) ==
        std::map<std::string, std::string>{{"A", "user"},
                                           {"B", "user0 two\nlines"},
                                           {"C", root / "c"},
                                           {"CONDA_PREFIX", root.path()}});
}

TEST_CASE("a script that exits gives a warning, and the stored variables still apply") {
  const TemporaryFolder root;
  root.write("conda-meta/state", R"({"env_vars": {"A": "1"}})");
  root.write("etc/conda/activate.d/a.sh", "echo no compiler; exit 1\n");
  const Activation activation = activate_conda(root.path(), "");
  CHECK(activation.warning.ends_with("an activation script exited after printing 'no compiler'"));
  CHECK(variables_of(activation).at("A") == "1");
}

TEST_CASE("activation overrides neither the job's variables nor its GPUs") {
  JobSpec spec;
  spec.env = {{"A", "job"}};
  add_activation({{{"A", "conda"}, {"CUDA_VISIBLE_DEVICES", "3"}}, ""}, spec);
  CHECK(spec.env == std::vector<EnvironmentVariable>{{"A", "conda"}, {"A", "job"}});
}

TEST_CASE("relocation rewrites the recorded files, within the padding of binary ones") {
  const TemporaryFolder top;
  const auto read = [&](const std::string& name) { return *SystemRoot().read(top / name, 1000); };
  top.write("env/conda-meta/a-1-0.json", R"({"paths_data": {"paths": [
      {"_path": "bin/config", "prefix_placeholder": "/opt/placeholder", "file_mode": "text"},
      {"_path": "lib/a.so", "sha256": "1", "sha256_in_prefix": "2"},
      {"_path": "share/plain", "sha256": "1", "sha256_in_prefix": "1"},
      {"_path": "../outside", "prefix_placeholder": "x"},
      {"_path": "link/outside", "prefix_placeholder": "x"}, {"_path": 7, "prefix_placeholder": "x"}, 3]}})");
  top.write("env/conda-meta/broken-1-0.json", "[");
  top.write("env/bin/config", "/envs/a/lib:/envs/ab:/envs/a", 0555);
  top.write("env/lib/a.so", "\0/envs/a/x:/envs/a/y\0\0\0\0\0\0\0next\0/envs/a/z\0full"s);
  top.write("env/share/plain", "/envs/a");
  top.write("env/bin/entry", "#!/envs/a/bin/python\n", 0555);
  top.write("outside", "/envs/a");
  std::filesystem::create_directory_symlink("..", top / "env/link");
  std::filesystem::create_hard_link(top / "env/bin/config", top / "twin");
  REQUIRE(relocate_conda(top / "env", "/envs/a", "/cache/one").ok());
  CHECK(read("env/bin/config") == "/cache/one/lib:/envs/ab:/cache/one");
  CHECK(SystemRoot().is_executable(top / "env/bin/config"));
  CHECK(read("env/lib/a.so") == "\0/cache/one/x:/cache/one/y\0next\0/envs/a/z\0full"s);
  CHECK(read("env/share/plain") == "/envs/a");
  CHECK(read("env/bin/entry") == "#!/cache/one/bin/python\n");
  CHECK(read("outside") == "/envs/a");
  CHECK(read("twin") == "/envs/a/lib:/envs/ab:/envs/a");
}

TEST_CASE("a pixi manifest gives the tasks and the activation of an environment's features") {
  const TemporaryFolder top;
  top.write(".pixi/envs/gpu/conda-meta/pixi", "");
  top.write("sub/file", "");
  top.write("setup.sh", "export FROM_SCRIPT=1");
  top.write("pyproject.toml", R"(
[tool.pixi.environments]
gpu = { features = ["cuda"] }
[tool.pixi.tasks]
train = "python train.py"
[tool.pixi.activation]
scripts = ["setup.sh"]
env = { MODE = "base", DATA = "$PIXI_PROJECT_ROOT/\"data\"" }
[tool.pixi.feature.cuda.target.unix.activation.env]
MODE = "cuda"
[tool.pixi.feature.other.activation.env]
MODE = "other"
)");
  const PixiEnvironment gpu = read_pixi_environment(top / "sub", "gpu").value();
  CHECK(gpu.tasks == std::vector<std::string>{"train"});
  const auto variables = variables_of(activate_conda(gpu.root, gpu.activation));
  CHECK(variables.at("FROM_SCRIPT") == "1");
  CHECK(variables.at("MODE") == "cuda");
  CHECK(variables.at("DATA") == "./../\"data\"");
  CHECK_FALSE(read_pixi_environment(TemporaryFolder().path(), "default").has_value());
}

}  // namespace conda_environment_test
}  // TEST_SUITE("conda environments")
