#include "gpl/core/job.h"

#include <doctest/doctest.h>

#include <string>

TEST_SUITE("job") {

using gpl::JobSpec;
using gpl::validate;

namespace {

JobSpec runnable() {
  JobSpec spec;
  spec.command = {"python", "train.py"};
  return spec;
}

std::string refusal_of(const JobSpec& spec) {
  const auto status = validate(spec);
  if (status.ok()) return "accepted";
  CHECK(status.error().code == gpl::Code::invalid);
  return status.error().message;
}

const std::string with_nul("ab\0c", 4);

}  // namespace

TEST_CASE("a command alone is a valid job") { CHECK(refusal_of(runnable()) == "accepted"); }

TEST_CASE("a job with all that can be asked is valid") {
  JobSpec spec = runnable();
  spec.command.push_back("");  // an empty argument is a good one
  spec.name = "tr\xc3\xa4in";
  spec.env = {{"A", ""}, {"A", "b=c\n"}, {"not an identifier", "x"}};
  spec.stage = {"/data", "../up"};
  spec.outputs = {"*.pt", "./a/..b/c..", "dir/"};
  spec.pass_stdin = true;
  spec.time_limit = gpl::seconds(1);
  CHECK(refusal_of(spec) == "accepted");
}

TEST_CASE("a job without a command is refused") {
  JobSpec spec;
  CHECK(refusal_of(spec) == "no command to run");
  spec.command = {"", "x"};
  CHECK(refusal_of(spec) == "the command name is empty");
}

TEST_CASE("a NUL byte is refused in every string, by field") {
  JobSpec spec = runnable();
  spec.command.push_back(with_nul);
  CHECK(refusal_of(spec) == "command: a NUL byte follows 'ab'");
  spec = runnable();
  spec.name = with_nul;
  CHECK(refusal_of(spec) == "name: a job name cannot contain control characters");
  spec = runnable();
  spec.env = {{with_nul, "v"}};
  CHECK(refusal_of(spec) == "env: a variable name contains a NUL byte after 'ab'");
  spec.env = {{"K", with_nul}};
  CHECK(refusal_of(spec) == "env: the value of 'K' contains a NUL byte");
  spec = runnable();
  spec.stage = {with_nul};
  CHECK(refusal_of(spec) == "stage: a NUL byte follows 'ab'");
  spec = runnable();
  spec.outputs = {with_nul};
  CHECK(refusal_of(spec) == "out: a NUL byte follows 'ab'");
}

TEST_CASE("a control character in a name is refused, since it would break a listing") {
  JobSpec spec = runnable();
  spec.name = "a\nb";
  CHECK(refusal_of(spec) == "name: a job name cannot contain control characters");
}

TEST_CASE("a variable whose name no environment can hold is refused") {
  JobSpec spec = runnable();
  spec.env = {{"GOOD", "v"}, {"", "v"}};
  CHECK(refusal_of(spec) == "env: a variable has no name (its value is 'v')");
  spec.env = {{"A=B", "v"}};
  CHECK(refusal_of(spec) == "env: 'A=B' is not a valid variable name because it contains '='");
}

TEST_CASE("an empty path to stage is refused") {
  JobSpec spec = runnable();
  spec.stage = {"a", ""};
  CHECK(refusal_of(spec) == "stage: the path is empty");
}

TEST_CASE("a pattern of results that is empty, absolute or climbs is refused") {
  JobSpec spec = runnable();
  spec.outputs = {"a", ""};
  CHECK(refusal_of(spec) == "out: the pattern is empty");
  spec.outputs = {"/etc/*"};
  CHECK(refusal_of(spec) ==
        "out: '/etc/*' is an absolute path. Use a path relative to the job's directory");
  for (const char* pattern : {"..", "../x", "a/../b", "a/.."}) {
    CAPTURE(pattern);
    spec.outputs = {pattern};
    CHECK(refusal_of(spec) ==
          "out: '" + std::string(pattern) + "' is outside the job's directory. Remove the '..'");
  }
}

TEST_CASE("a time limit of nothing is refused") {
  JobSpec spec = runnable();
  spec.time_limit = gpl::Duration{};
  CHECK(refusal_of(spec) == "time limit: must be greater than zero");
}

}  // TEST_SUITE("job")
