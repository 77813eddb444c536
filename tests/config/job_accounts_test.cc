#include "gpl/config/job_accounts.h"

#include <doctest/doctest.h>

#include "gpl/config/configuration.h"
#include "temporary_folder.h"

TEST_SUITE("job_accounts") {

TEST_CASE("an account table has short rows, long rows and comments") {
  const auto table = gpl::config::parse_account_table(
      "# lab\n\nlocal:ana\tana # local\r\nmember:Bob.B bob 5001 50,60 /home/bob");
  REQUIRE(table.ok());
  CHECK(table.value() ==
        gpl::config::AccountTable{{"local:ana", {.name = "ana"}},
                                  {"member:Bob.B", {5001, 50, {50, 60}, "bob", "/home/bob"}}});
}

TEST_CASE("an invalid row of the account table is refused with its line number") {
  for (const std::string& row : std::vector<std::string>{
           "ana ana", "member: a", "member:a", "local:first b", "member:a a 0 5 /h",
           "member:a a 5 5,0 /h", "member:a a 5 , /h", "member:a a 4294967295 5 /h",
           "member:a a 4294967296 5 /h", "member:a a 2100000001 5 /h", "member:a a 5 5 h",
           std::string("member:a a\0", 11), "member:a " + std::string(4096, 'a')}) {
    CAPTURE(row);
    const auto table = gpl::config::parse_account_table("local:first a\n" + row);
    REQUIRE(!table.ok());
    CHECK(table.error().message.starts_with("/etc/gpl-accounts:2: "));
  }
}

TEST_CASE("a listed account has its groups, but never an ID of root") {
  const auto find = [](const char* name) {
    return gpl::config::find_listed_account(name, "toor:x:0:5::/:\nana:x:7:8::/home/ana:/bin/sh\n",
                                            "root:x:0:ana\nlab:x:9:bob,ana\nother:x:10:anabel\n");
  };
  CHECK(find("ana").value() == gpl::JobAccount{7, 8, {8, 9}, "ana", "/home/ana"});
  CHECK(find("toor").error().code == gpl::Code::denied);
  CHECK(find("bob").error().code == gpl::Code::not_found);
}

TEST_CASE("the configuration sets the isolation and the limits of jobs") {
  const TemporaryFolder directory;
  const auto read = [&](const char* text) {
    directory.write("gpl.toml", text);
    return gpl::config::read_configuration(directory / "gpl.toml");
  };
  const auto set = read("limits = 'enforce'\nmax_processes = 0\nisolate_jobs = false").value();
  CHECK(set.enforce_limits == true);
  CHECK(set.max_processes == 0);
  CHECK(set.isolate_jobs == false);
  for (const char* text : {"limits = 'kill'", "max_processes = -1", "max_processes = 4194305"})
    CHECK(!read(text).ok());
}
}  // TEST_SUITE("job_accounts")
