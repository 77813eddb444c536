#include "gpl/jobspec/job_request.h"

#include <doctest/doctest.h>

#include <cstdlib>
#include <string>
#include <vector>

TEST_SUITE("job file") {

using gpl::Code;
using gpl::JobSpec;
using gpl::jobspec::JobRequest;
using gpl::jobspec::parse_job_file;

namespace {

JobRequest job_of(const std::string& text) {
  const auto parsed = parse_job_file(text, "job.toml");
  REQUIRE_MESSAGE(parsed.ok(), (parsed.ok() ? "" : parsed.error().message));
  return gpl::jobspec::read_job(parsed.value()).value();
}

gpl::Error refusal_of(const std::string& text) {
  const auto parsed = parse_job_file(text, "job.toml");
  REQUIRE_MESSAGE(!parsed.ok(), text);
  return parsed.error();
}

const std::string command = "command = ['true']\n";

}  // namespace

TEST_CASE("a job file with every key is read") {
  const JobRequest asked = job_of(R"(
command = ["python", "train.py", "--lr", "0.1"]
name = "train"
env = { LR = "0.1", "odd.name" = "x" }
stage = ["data/big.bin"]
out = ["*.pt", "log.csv"]
stdin = true
time_limit = "1h30m"
)");
  JobSpec spec;
  spec.command = {"python", "train.py", "--lr", "0.1"};
  spec.name = "train";
  spec.env = {{"LR", "0.1"}, {"odd.name", "x"}};
  spec.stage = {"data/big.bin"};
  spec.outputs = {"*.pt", "log.csv"};
  spec.pass_stdin = true;
  spec.time_limit = gpl::seconds(5400);
  CHECK(asked.job.spec == spec);
}

TEST_CASE("a job file with a command alone is read") {
  JobSpec spec;
  spec.command = {"true"};
  CHECK(job_of(command).job.spec == spec);
}

TEST_CASE("no_stage asks for the same path on the worker") {
  CHECK(job_of(command + "no_stage = true\n").job.spec.staging == gpl::StagingMode::none);
  CHECK(job_of(command + "no_stage = false\n").job.spec.staging == gpl::StagingMode::copy);
}

TEST_CASE("env keeps the order of the file") {
  const JobRequest asked = job_of(command + "[env]\nZ = '1'\nA = '2'\n");
  CHECK(asked.job.spec.env == std::vector<gpl::EnvironmentVariable>{{"Z", "1"}, {"A", "2"}});
}

TEST_CASE("env as a list has values and names to take from the caller") {
  ::setenv("GPL_TEST_TOKEN", "here", 1);
  ::unsetenv("GPL_TEST_ABSENT");
  const JobRequest asked =
      job_of(command + "env = ['GPL_TEST_TOKEN', 'GPL_TEST_ABSENT', 'A=b=c', 'E=']\n");
  ::unsetenv("GPL_TEST_TOKEN");
  CHECK(asked.job.spec.env ==
        std::vector<gpl::EnvironmentVariable>{{"GPL_TEST_TOKEN", "here"}, {"A", "b=c"}, {"E", ""}});
}

TEST_CASE("a command in one string is refused with two ways to write it") {
  CHECK(refusal_of("command = 'python train.py'\n") ==
        gpl::Error{Code::invalid,
                   "job.toml:1: 'command' must be a list of strings, but is a string; write a list "
                   "of arguments, [\"python\", \"train.py\"], or for a shell [\"sh\", \"-c\", "
                   "\"...\"]"});
}

TEST_CASE("an env that is no table or list of strings is refused with how to write it") {
  CHECK(refusal_of(command + "env = { A = 1 }\n").message ==
        "job.toml:2: 'env.A' must be a string, but is an integer; put the value in quotes");
  CHECK(refusal_of(command + "[env]\nA = true\n").message ==
        "job.toml:3: 'env.A' must be a string, but is a boolean; put the value in quotes");
  CHECK(refusal_of(command + "env = 'A=b'\n").message ==
        "job.toml:2: 'env' must be a list of strings, but is a string; write a table, { K = \"V\" "
        "}, or a list, [\"K=V\", \"K\"]");
  CHECK(refusal_of(command + "env = ['']\n").message ==
        "job.toml:2: env: an element is neither NAME nor NAME=VALUE");
  CHECK(refusal_of(command + "env = { 'A=B' = 'c' }\n").message ==
        "job.toml:2: env: 'A=B' is not a valid variable name because it contains '='");
}

TEST_CASE("a time limit without a unit is refused with its line") {
  CHECK(refusal_of(command + "time_limit = 90\n").message ==
        "job.toml:2: 'time_limit' must be a string, but is an integer; write \"90s\", \"10m\" or "
        "\"1h30m\"");
  CHECK(refusal_of(command + "time_limit = '90'\n").message ==
        "job.toml:2: time_limit: '90' is not a duration: a unit is missing (90s or 90m?), at "
        "column 3. "
        "Use a form such as 90s, 10m, 1h30m or HH:MM:SS");
}

TEST_CASE("an out that is one string is refused with how to write it") {
  CHECK(refusal_of(command + "out = '*.pt'\n").message ==
        "job.toml:2: 'out' must be a list of strings, but is a string; write [\"...\"] with "
        "quotes, even for a "
        "single value");
}

TEST_CASE("a key with a dash finds its spelling") {
  CHECK(refusal_of(command + "time-limit = '90s'\n").message ==
        "job.toml:2: unknown key 'time-limit'; did you mean 'time_limit'?");
}

TEST_CASE("an unknown key names its line and the nearest known one") {
  CHECK(refusal_of(command + "\nnmae = 'x'\n").message ==
        "job.toml:3: unknown key 'nmae'; did you mean 'name'?");
}

TEST_CASE("what a cluster is to do with a job is read") {
  const JobRequest asked = job_of(command + R"(retries = 2
on_loss = "retry"
priority = -3
after = ["12", "13:any"]
secret = ["TOKEN"]
data = ["12:model.pt=m"]
allow_pending = true
)");
  CHECK(asked.job.retries == 2);
  CHECK(asked.job.on_loss == gpl::OnLoss::retry);
  CHECK(asked.job.priority == -3);
  CHECK(asked.job.after == std::vector<gpl::Dependency>{{gpl::JobId{12}, gpl::After::ok},
                                                        {gpl::JobId{13}, gpl::After::any}});
  CHECK(asked.job.spec.secrets == std::vector<std::string>{"TOKEN"});
  CHECK(asked.data == std::vector<gpl::client::DataWish>{{"12", "model.pt", "m"}});
  CHECK(asked.job.allow_pending);
}

TEST_CASE("a wrong term names its line and what it may be") {
  CHECK(
      refusal_of(command + "on_loss = 'again'\n").message ==
      "job.toml:2: on_loss: 'again' is not a valid policy: expected wait, restart, retry or fail");
  CHECK(refusal_of(command + "\nretries = -1\n").message.starts_with("job.toml:3: retries: '-1'"));
}

TEST_CASE("what a job needs is read as the options of these names") {
  const JobRequest asked = job_of(command + R"(gpus = 2
gpu = "cuda"
gpu_memory = "16G"
gpu_share = true
gpu_model = "*A100*"
compute_capability = "8.0"
cpus = 4
memory = "1Gi"
framework = ["torch>=2", "numpy"]
environment = "system"
on = "lab2"
label = ["rack=a"]
)");
  const gpl::Requirement& needs = asked.job.requirement;
  CHECK(needs.gpus == 2);
  CHECK(needs.kind == gpl::AcceleratorKind::cuda);
  CHECK(needs.gpu_memory_bytes.has_value());
  CHECK(needs.gpu_share);
  CHECK(needs.gpu_model == "*A100*");
  CHECK(needs.compute_capability.has_value());
  CHECK(needs.cpus == 4);
  CHECK(needs.memory_bytes == std::uint64_t{1} << 30);
  CHECK(needs.frameworks.size() == 2);
  CHECK(needs.environment == "system");
  CHECK(needs.on == "lab2");
  CHECK(needs.labels == std::vector<gpl::Label>{{"rack", "a"}});
}

TEST_CASE("what a job needs is judged with the file's name") {
  CHECK(refusal_of(command + "gpus = '2'\n").message.starts_with("job.toml:2: "));
  CHECK(refusal_of(command + "framework = ['torch>=2.x']\n").message ==
        "job.toml: --framework 'torch>=2.x': '2.x' is not a version (PEP 440), at column 8");
}

TEST_CASE("a job that validation refuses is told with the file") {
  CHECK(refusal_of("name = 'x'\n").message == "job.toml: no command to run");
  CHECK(refusal_of(command + "out = ['/etc/passwd']\n").message ==
        "job.toml: out: '/etc/passwd' is an absolute path. Use a path relative to the job's "
        "directory");
  CHECK(refusal_of(command + "env = ['=x']\n").message ==
        "job.toml: env: a variable has no name (its value is 'x')");
}

TEST_CASE("what is not TOML is told with line and column") {
  CHECK(refusal_of("command = [\n").message.rfind("job.toml:", 0) == 0);
  CHECK(refusal_of("command = [\n").code == Code::invalid);
}

}  // TEST_SUITE("job file")
