#include "jobspec/batch_request.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "gpl/jobspec/env_file.h"
#include "gpl/jobspec/json_input.h"

TEST_SUITE("files that users write") {

using namespace gpl;
using namespace gpl::cli;
using namespace gpl::jobspec;
using Strings = std::vector<std::string>;

namespace {

Result<slurm::BatchOptions> translated(const std::string& directives, const Strings& flags = {}) {
  return slurm::translate_batch_script("#!/bin/bash\n#SBATCH " + directives + "\ntrue\n", "job.sh",
                                       parse_options(run_options, flags).value(), "/work/here");
}

}  // namespace

TEST_CASE("each #SBATCH option becomes its gpl option") {
  const char* rows[][3] = {
      {"-J 'my job' # comment", "name", "my job"},
      {"--job=short", "name", "short"},
      {"-a1-9:2%2", "array", "1-9:2%2"},
      {"-t 90", "time-limit", "90m"},
      {"--time 10:30", "time-limit", "11m"},
      {"--time=1-2", "time-limit", "1560m"},
      {"--time=1-0:30", "time-limit", "1470m"},
      {"--time=0", "time-limit", ""},
      {"-n 4 -c 2", "cpus", "8"},
      {"-N 2 -n 5", "cpus", "3"},
      {"-N 2-4 --ntasks-per-node=3", "ranks-per-node", "3"},
      {"--nodes=1", "nodes", ""},
      {"--mem=1000", "memory", "1024000Ki"},
      {"--mem=2gb", "memory", "2097152Ki"},
      {"--mem=0", "memory", ""},
      {"--mem-per-cpu=1G -c 3", "memory", "3145728Ki"},
      {"--gres=gpu", "gpus", "1"},
      {"--gres gpu:a100:2", "gpu-model", "*a100*"},
      {"--gpus=rtx3090:1", "gpu-model", "*rtx*3090*"},
      {"-N 2 -G 8", "gpus", "4"},
      {"-n 2 --gpus-per-task=1", "gpus", "2"},
      {"-G 2 --cpus-per-gpu=3", "cpus", "6"},
      {"-d afterok:1,aftercorr:2:3", "after", "3:each"},
      {"--dependency=afternotok:4", "after", "4:fail"},
      {"--export=NONE,A=b", "env", "A=b"},
  };
  for (const auto& row : rows) {
    const std::string directive = row[0];
    CAPTURE(directive);
    const Result<slurm::BatchOptions> read = translated(directive);
    REQUIRE(read.ok());
    CHECK(read.value().options.last(row[1]) == row[2]);
  }
}

TEST_CASE("flags override #SBATCH lines, and the counts that follow from them") {
  const slurm::BatchOptions read =
      translated("-n 2 -c 4 --mem-per-cpu=1M -d afterok:1", {"--cpus", "2", "--after", "5"})
          .value();
  CHECK(read.batch.cpus_per_task == 1);
  CHECK(read.options.last("memory") == "2048Ki");
  CHECK(read.options.all("after") == Strings{"5"});
}

TEST_CASE("paths inside the current directory refer to the job's copy") {
  const BatchScript batch =
      translated("-D /work/here/run -o /work/here/logs/%j -e ../../e").value().batch;
  CHECK(batch.directory == "run");
  CHECK(batch.output == "../logs/%j");
  CHECK(batch.error == "/work/e");
}

TEST_CASE("an option that would change the meaning is refused with its line") {
  for (const std::string directive :
       {"--exclusive=all", "--signal=USR3@60", "--begin=soon", "-d singleton:3", "-d after:3+5",
        "-d afterok:1?afterok:2", "--gres=mps:50", "--time=1h", "--mem=lots", "-n 0", "--nonsense",
        "--mem = 4G", "-J my job", "-J 'open", "\xe2\x80\x93mem=4G", "hetjob", "--time"}) {
    CAPTURE(directive);
    const Result<slurm::BatchOptions> read = translated(directive);
    REQUIRE(!read.ok());
    CHECK(read.error().message.starts_with("job.sh:2: #SBATCH: "));
  }
}

TEST_CASE("an environment file has comments, quotes and export") {
  CHECK(parse_env_file("# c\n\nA=1 # one\nexport B = two words\nC='$x # y'\nD=\"a\\n\\\"b\nc\"\n"
                       "E=\nF=a#b\nG\nH=\"C:\\data\"",
                       ".env")
            .value() ==
        Strings{"A=1", "B=two words", "C=$x # y", "D=a\n\"b\nc", "E=", "F=a#b", "G", "H=C:\\data"});
  CHECK(!parse_env_file("A=${HOME}/x\n", ".env").ok());
  CHECK(parse_env_file("A=\"1\n2\"\nB: 2\n", ".env").error().message ==
        ".env:3: expected NAME=VALUE");
}

TEST_CASE("JSON is broken exactly when Python would reject it") {
  for (const char* text : {"plain {", "NaN", "{\"a\": NaN, \"b\": [-Infinity, 1e999]}",
                           "[\"\\ud800\", \"caf\xe9\", \"NaN \\\" x\"]"})
    CHECK_MESSAGE(!is_broken_json(text), text);
  for (const char* text : {"{\"loss\": 0.", "{'a': 1}", "[1, 2],", "[007]", "[nan]", "\"open"})
    CHECK_MESSAGE(is_broken_json(text), text);
}

}  // TEST_SUITE("files that users write")
