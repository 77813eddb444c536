#include "gpl/probe/package_queries.h"

#include <doctest/doctest.h>

TEST_SUITE("package queries") {

namespace package_queries_test {

using namespace gpl;
using namespace gpl::probe;

TEST_CASE("a plan tells added, replaced and removed packages apart") {
  const Result<UvPlan> plan = parse_uv_plan(
      "Would use project environment at: /x\n - a==1\n + a==2+cu121\n + b==2 (from file:///b.whl)\n"
      " - k==2\n - p==1 (from file:///p)\n + p @ file:///p==\n");
  REQUIRE(plan.ok());
  CHECK(plan.value().additions ==
        std::map<std::string, std::string>{{"a", "2+cu121"}, {"b", "2"}, {"p", ""}});
  CHECK(plan.value().replaced == std::set<std::string>{"a", "p"});
  CHECK(plan.value().removals == std::set<std::string>{"k"});
  CHECK_FALSE(plan.value().replaces_python);
}

TEST_CASE("an objection of uv differs from a uv that cannot plan") {
  CHECK(parse_uv_plan("Would use /x\nerror: Extra `x` is not defined\n").error().code ==
        Code::invalid);
  for (const char* text : {"", " + ", "error: unexpected argument '--dry-run' found\n"})
    CHECK(parse_uv_plan(text).error().code == Code::unsupported);
}

}  // namespace package_queries_test
}  // TEST_SUITE("package queries")
