#include "gpl/config/job_accounts.h"

#include <doctest/doctest.h>

#include "gpl/config/configuration.h"
#include "gpl/config/user_accounts.h"
#include "gpl/probe/user_directory.h"
#include "temporary_folder.h"

TEST_SUITE("job_accounts") {

TEST_CASE("an account table has short rows, long rows and comments") {
  const auto table = gpl::config::parse_account_table(
      "# lab\n\nlocal:ana\tana # local\r\nmember:Bob.B bob 5001 50,60 /home/bob");
  REQUIRE(table.ok());
  CHECK(!table.value().is_shared);
  CHECK(table.value().rows == std::map<std::string, gpl::JobAccount>{
                                  {"local:ana", {.name = "ana"}},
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

TEST_CASE("only the exact line shares the accounts") {
  CHECK(gpl::config::parse_account_table("local:a a\n shared-accounts # lab\n").value().is_shared);
  CHECK(!gpl::config::parse_account_table("# shared-accounts\n").value().is_shared);
  CHECK(!gpl::config::parse_account_table("shared-accounts no").ok());
  CHECK(!gpl::config::parse_account_table("shared:a:1000 a").ok());
  CHECK(gpl::config::has_shared_accounts_line("a typo\nshared-accounts"));
  CHECK(!gpl::config::has_shared_accounts_line("shared-accounts no"));
}

TEST_CASE("system accounts, nobody and job accounts are not people") {
  for (const std::uint32_t uid : {0U, 999U, 61'184U, 65'534U, 2'100'000'001U, 4'294'967'294U})
    CHECK(!gpl::config::is_personal_id(uid, ""));
  for (const std::uint32_t uid : {1000U, 60'001U, 65'536U, 1'500'000'000U})
    CHECK(gpl::config::is_personal_id(uid, ""));
  CHECK(gpl::config::is_personal_id(500, "#UID_MIN 9000\nUID_MIN\t 500\nSYS_UID_MIN 600\n"));
  CHECK(!gpl::config::is_personal_id(1000, "UID_MIN 2000"));
  CHECK(!gpl::config::is_personal_id(0, "UID_MIN 0"));
}

TEST_CASE("getent gets no name that it could take for an option or a user ID") {
  for (const char* name : {"ana", "Ana.B-c_1@lab.example", "7up"})
    CHECK(gpl::probe::is_valid_user_name(name));
  for (const char* name : {"", "0", "+0", "-s", "a b", "a:b", "a\n", "../a"})
    CHECK(!gpl::probe::is_valid_user_name(name));
  CHECK(!gpl::probe::is_valid_user_name(std::string(65, 'a')));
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
