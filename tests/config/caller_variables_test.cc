#include "gpl/config/caller_variables.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "gpl/core/packed_environment.h"

TEST_SUITE("what jobs get of their caller's variables") {
using gpl::config::is_credential;

TEST_CASE("a credential is recognized by its name or its value") {
  CHECK(is_credential("HF_TOKEN", "x"));
  CHECK(is_credential("PGPASSWORD", "x"));
  CHECK(is_credential("DB", "postgres://ann:a/b@host/db"));
  CHECK(is_credential("INDEX", "https://token@host/simple"));
  CHECK(is_credential("MINE", "hf_abcdefghijklmnopqrstuvwxyz"));
}

TEST_CASE("numbers, booleans and URLs without a password are no credentials") {
  CHECK_FALSE(is_credential("PAD_TOKEN", "-1"));
  CHECK_FALSE(is_credential("USE_AUTH", "False"));
  CHECK_FALSE(is_credential("TOKENIZERS_PARALLELISM", "auto"));
  CHECK_FALSE(is_credential("REPO", "ssh://git@host/repo"));
  CHECK_FALSE(is_credential("PACKAGE", "git+https://host:8443/repo@main"));
}

TEST_CASE("a cluster's job gets neither the machine's variables nor credentials") {
  gpl::CallerState caller{gpl::pack_environment(
      {"HF_HOME=/hf", "HF_TOKEN=x", "LD_LIBRARY_PATH=/lib:./lib", "PATH=.", "RANK=1", "SEED=3"})};
  gpl::config::restrict_variables(caller, {});
  CHECK(caller.variables == gpl::pack_environment({"LD_LIBRARY_PATH=./lib", "SEED=3"}));
  CHECK(caller.withheld == std::vector<std::string>{"HF_TOKEN"});
}
}  // TEST_SUITE("what jobs get of their caller's variables")
