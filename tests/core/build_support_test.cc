#include "gpl/core/build_support.h"

#include <doctest/doctest.h>

#include "case_table.h"
#include "gpl/core/build_warning.h"
#include "gpl/core/fit.h"
#include "gpl/core/text.h"

TEST_SUITE("framework builds and cards") {

using namespace gpl;

namespace build_support_test {

/// `target` is a compute capability or a gfx name; "-" is unknown, as for `driver`.
Accelerator gpu(int index, const std::string& target, const std::string& driver = "580.65.06") {
  Accelerator card;
  card.kind = target.starts_with("gfx") ? AcceleratorKind::rocm : AcceleratorKind::cuda;
  card.index = index;
  card.id = device_id(card.kind, index);
  card.name = "GPU " + target;
  card.usable = true;
  card.memory_bytes = 1000;
  card.driver = driver == "-" ? "" : driver;
  if (card.kind == AcceleratorKind::rocm)
    card.architecture = target;
  else if (target != "-")
    card.compute_capability = parse_compute_capability(target).value();
  return card;
}

FrameworkBuild build_of(const std::string& version, const std::string& toolkit,
                        AcceleratorKind kind = AcceleratorKind::cuda) {
  FrameworkBuild build;
  build.version = version;
  build.backend_version = toolkit;
  if (!toolkit.empty()) build.backends = {kind};
  return build;
}

PythonEnvironment environment_with(const std::string& name,
                                   std::map<std::string, FrameworkBuild> frameworks) {
  return {name, "/" + name, "/" + name + "/bin/python3", "3.12.1", std::move(frameworks), {}};
}

PeerView peer_with(std::vector<Accelerator> cards) {
  PeerView peer;
  peer.name = "lab1";
  peer.id = "01";
  peer.host.arch = "x86_64";
  peer.host.kernel = "6.8.0-45-generic";
  peer.accelerators = std::move(cards);
  peer.reported_at = Instant{1};
  return peer;
}

struct Options {
  std::string gpus = "1";
  std::optional<std::string> gpu = {}, gpu_memory = {}, gpu_model = {};
  std::vector<std::string> frameworks = {};
  bool gpu_share = false, no_build_check = false;
};

Requirement requirement_of(const Options& options) {
  RequirementText text;
  text.gpus = options.gpus;
  text.gpu = options.gpu;
  text.gpu_memory = options.gpu_memory;
  text.gpu_model = options.gpu_model;
  text.frameworks = options.frameworks;
  text.gpu_share = options.gpu_share;
  text.no_build_check = options.no_build_check;
  return parse_requirement(text).value();
}

/// A job submitted on lab1 with these frameworks active.
Requirement job_with(std::map<std::string, FrameworkBuild> frameworks,
                     const Options& options = {}) {
  Requirement requirement = requirement_of(options);
  requirement.python.emplace().environment = environment_with("venv", std::move(frameworks));
  requirement.python->peer = "01";
  return requirement;
}

/// The chosen device, or the reasons.
std::string verdict(const Requirement& requirement, const PeerView& peer) {
  const Fit fit = judge(requirement, peer, Instant{1});
  if (fit.fits()) return shown_name(fit.placement->devices.at(0), peer.accelerators);
  std::vector<std::string> texts;
  for (const Reason& reason : fit.reasons) texts.push_back(reason.text);
  return joined(texts, "; ");
}

const FrameworkBuild cu130 = build_of("2.11.0+cu130", "13.0");
const FrameworkBuild cu126 = build_of("2.11.0+cu126", "12.6");

TEST_CASE("each build, driver and card matches as its source says") {
  const test::CaseTable table(GPL_TEST_CASES "/nvidia/builds.tsv");
  REQUIRE(table.size() > 20);
  for (std::size_t row = 0; row < table.size(); ++row) {
    const auto cell = [&](const char* column) { return table.at(row, column); };
    CAPTURE(row);
    CAPTURE(cell("source"));
    const PeerView peer = peer_with({gpu(0, cell("card"), cell("driver"))});
    const Accelerator& card = peer.accelerators[0];
    FrameworkBuild build = build_of(cell("version"), cell("toolkit"), card.kind);
    if (const std::string recorded = cell("recorded"); recorded != "-")
      for (const std::string_view name : split(recorded, ' '))
        build.architectures->emplace_back(name);
    const auto mismatch = find_mismatch(cell("framework"), build, peer.host, card);
    CHECK((mismatch ? mismatch->needs : "-") == cell("needs"));
    if (!mismatch) continue;
    const std::string variant = suggest_variant(cell("framework"), build, peer.host, card);
    CHECK((variant.empty() ? "-" : variant) == cell("suggested"));
  }
}

TEST_CASE("a job gets the weakest card that its build supports") {
  PeerView peer = peer_with({gpu(0, "6.1"), gpu(1, "8.9"), gpu(2, "7.5")});
  CHECK(verdict(job_with({{"torch", cu126}}), peer) == "cuda:0");
  CHECK(verdict(job_with({{"torch", cu130}}), peer) == "cuda:2");
  CHECK(verdict(job_with({{"torch", cu130}}, {.gpus = "3"}), peer) ==
        "cuda: 3 requested, 2 of 3 suitable; torch 2.11.0+cu130 needs compute capability 7.5 or "
        "newer, but cuda:0 has 6.1");
  for (const int index : {1, 2})
    peer.holds.push_back({AcceleratorKind::cuda, index, "", {}, "job 1", {}, {}});
  const Fit busy = judge(job_with({{"torch", cu130}}), peer, Instant{1});
  CHECK((!busy.fits() && busy.will_fit()));
}

TEST_CASE("an old driver is named once, and --no-build-check overrides it") {
  const PeerView peer = peer_with({gpu(0, "8.9", "550.54"), gpu(1, "8.9", "550.54")});
  CHECK(verdict(job_with({{"torch", cu130}}), peer) ==
        "torch 2.11.0+cu130 needs NVIDIA driver 580 or newer, but lab1 has 550.54");
  CHECK(verdict(job_with({{"torch", cu130}}, {.no_build_check = true}), peer) == "cuda:0");
}

TEST_CASE("the named framework is checked, and otherwise the likeliest one") {
  const PeerView peer = peer_with({gpu(0, "8.9", "550.54")});
  const std::map<std::string, FrameworkBuild> both = {{"torch", cu130},
                                                      {"cupy", build_of("13.6.0", "12")}};
  CHECK(verdict(job_with(both), peer).starts_with("torch 2.11.0+cu130 needs"));
  CHECK(verdict(job_with(both, {.frameworks = {"cupy"}}), peer) == "cuda:0");
}

TEST_CASE("among a worker's environments, one whose build supports the card is chosen") {
  PeerView peer = peer_with({gpu(0, "6.1")});
  peer.environments = {environment_with("new", {{"torch", cu130}}),
                       environment_with("old", {{"torch", cu126}})};
  const Requirement job = requirement_of({.frameworks = {"torch"}});
  CHECK(judge(job, peer, Instant{1}).placement.value().environment == 1);
}

TEST_CASE("a CPU-only build refuses a GPU only if the job names it") {
  const PeerView peer = peer_with({gpu(0, "8.9")});
  const std::map<std::string, FrameworkBuild> whisper = {{"onnxruntime", build_of("1.22.0", "")}};
  CHECK(verdict(job_with(whisper), peer) == "cuda:0");
  CHECK(verdict(job_with(whisper, {.frameworks = {"onnxruntime"}}), peer) ==
        "onnxruntime 1.22.0 in venv cannot use this machine's CUDA GPUs");
  CHECK(cpu_only_warning(environment_with("venv", whisper)) ==
        "warning: onnxruntime 1.22.0 in venv is a CPU-only build and will not use the job's GPU");
  CHECK(cpu_only_warning(environment_with(
            "venv", {{"onnxruntime", whisper.at("onnxruntime")}, {"torch", cu126}})) == "");
}

TEST_CASE("beside a discrete card, an integrated GPU is used only on request") {
  Accelerator integrated = gpu(0, "gfx1036");
  integrated.integrated = true;
  integrated.memory_bytes = 1;
  CHECK(verdict(job_with({}), peer_with({integrated})) == "rocm:0");
  const PeerView radeon = peer_with({integrated, gpu(1, "gfx1100")});
  CHECK(verdict(job_with({}), radeon) == "rocm:1");
  CHECK(verdict(job_with({}, {.gpu_model = "*gfx1036"}), radeon) == "rocm:0");
  CHECK(verdict(job_with({}, {.gpu_model = "GPU*"}), radeon) == "rocm:1");
  CHECK_FALSE(judge(job_with({}, {.gpus = "2"}), radeon, Instant{1}).will_fit());

  PeerView nvidia = peer_with({gpu(0, "8.9"), integrated});
  nvidia.holds.push_back({AcceleratorKind::cuda, 0, "", {}, "job 1", {}, {}});
  const Fit waits = judge(job_with({}), nvidia, Instant{1});
  CHECK((!waits.fits() && waits.will_fit()));
  CHECK(verdict(job_with({}, {.gpu = "rocm"}), nvidia) == "rocm:0");
}

TEST_CASE("jobs do not share a card in exclusive compute mode") {
  PeerView peer = peer_with({gpu(0, "8.9")});
  const Requirement job = job_with({}, {.gpu_memory = "100", .gpu_share = true});
  peer.holds.push_back({AcceleratorKind::cuda, 0, "", 100, "job 1", {}, {}});
  CHECK(verdict(job, peer) == "cuda:0");
  peer.accelerators[0].exclusive = true;
  const Fit waits = judge(job, peer, Instant{1});
  CHECK((!waits.fits() && waits.will_fit()));
  peer.holds.clear();
  CHECK(verdict(job, peer) == "cuda:0");
}

TEST_CASE("an interpreter with headers is preferred to the system's without") {
  std::vector<PythonEnvironment> all = {environment_with("pyenv", {}),
                                        environment_with("system", {})};
  const JobPython python = *job_with({}).python;
  CHECK(interpreter_for(python, all)->name == "system");
  all[1].lacks_headers = true;
  CHECK(interpreter_for(python, all)->name == "pyenv");
}

TEST_CASE("machine code for another GPU is doubtful only on a Jetson before CUDA 13.2") {
  const auto is_doubtful = [](const std::string& card, const std::string& cuda,
                              const std::vector<std::string>& architectures) {
    FrameworkBuild build = build_of("2.9.0", cuda);
    build.architectures = architectures;
    return may_lack_jetson_code("torch", build, {}, gpu(0, card));
  };
  CHECK(is_doubtful("8.7", "12.6", {"sm_80", "sm_90"}));
  CHECK(is_doubtful("8.7", "13.1", {"sm_80", "compute_90"}));
  CHECK_FALSE(is_doubtful("8.7", "13.2", {"sm_80"}));
  CHECK_FALSE(is_doubtful("8.7", "12.6", {"sm_80", "sm_87"}));
  CHECK_FALSE(is_doubtful("8.7", "12.6", {"sm_80", "compute_80"}));
  CHECK_FALSE(is_doubtful("8.7", "12.6", {}));
  CHECK_FALSE(is_doubtful("8.9", "12.6", {"sm_80"}));
}

}  // namespace build_support_test
}  // TEST_SUITE("framework builds and cards")
