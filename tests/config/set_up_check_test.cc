#include "gpl/config/set_up_check.h"

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <limits>
#include <string>
#include <vector>

#include "../capabilities.h"
#include "../temporary_folder.h"
#include "gpl/auth/key.h"

TEST_SUITE("set up check") {

using gpl::Finding;
using gpl::Instant;
using gpl::probe::User;
using Level = Finding::Level;

namespace {

constexpr std::uint64_t mib = std::uint64_t{1} << 20;
const User ana{1000, "ana", "/home/ana", "/bin/sh"};
const User root{0, "root", "/root", "/bin/sh"};

}  // namespace

TEST_CASE("a configuration is fine when it is missing or right, and tells what is wrong") {
  const TemporaryFolder folder;
  const std::string path = folder / "gpl.toml";
  CHECK(gpl::config::check_configuration(path) ==
        Finding{Level::ok, "configuration", path + " does not exist, so the defaults apply"});
  folder.write("gpl.toml", "cpus = 2\n");
  CHECK(gpl::config::check_configuration(path) == Finding{Level::ok, "configuration", path});
  folder.write("gpl.toml", "cpu = 2\n");
  CHECK(
      gpl::config::check_configuration(path) ==
      Finding{Level::fail, "configuration", path + ":1: unknown key 'cpu'; did you mean 'cpus'?"});
}

TEST_CASE("a key must be for its owner alone") {
  const TemporaryFolder folder;
  const std::string path = folder / "cluster.key";
  CHECK(gpl::config::check_key(folder.path()).level == Level::ok);
  const std::string key = gpl::auth::Key::draw().text() + "\n";
  folder.write("cluster.key", key, 0600);
  CHECK(gpl::config::check_key(folder.path()) == Finding{Level::ok, "key", path + ", mode 600"});
  folder.write("cluster.key", key, 0400);
  CHECK(gpl::config::check_key(folder.path()) == Finding{Level::ok, "key", path + ", mode 400"});
  folder.write("cluster.key", key, 0640);
  const Finding open = gpl::config::check_key(folder.path());
  CHECK(open.level == Level::fail);
  CHECK(open.text.starts_with("other users can read or write " + path));
}

TEST_CASE("a key that gpl worker refuses is a failure") {
  const TemporaryFolder folder;
  const std::string key = gpl::auth::Key::draw().text();
  folder.write("cluster.key", key.substr(0, key.size() - 1), 0600);
  CHECK(gpl::config::check_key(folder.path()).level == Level::fail);
  folder.write("cluster.key", key + "\n" + key, 0600);
  CHECK(gpl::config::check_key(folder.path()).level == Level::fail);
  folder.write("cluster.key", std::string(4097, 'x'), 0600);
  CHECK(gpl::config::check_key(folder.path()).level == Level::fail);
  std::filesystem::remove(folder / "cluster.key");
  std::filesystem::create_directory(folder / "cluster.key");
  CHECK(gpl::config::check_key(folder.path()).level == Level::fail);
}

TEST_CASE("a state folder is left as it was found") {
  const TemporaryFolder folder;
  CHECK(gpl::config::check_state_folder(folder.path()) ==
        Finding{Level::ok, "state", folder.path()});
  CHECK(folder.empty());
  CHECK(gpl::config::check_state_folder(folder / "a/b") ==
        Finding{Level::ok, "state", folder / "a/b does not exist yet"});
  CHECK(folder.empty());
}

TEST_CASE("a state folder that cannot be written in is a failure") {
  // Not even root writes there.
  CHECK(gpl::config::check_state_folder("/proc").level == Level::fail);
}

TEST_CASE("a state folder that cannot be made is a failure") {
  SKIP_UNLESS(can_be_ordinary_user(), "needs to run as an ordinary user");
  const TemporaryFolder folder;
  REQUIRE(::chmod(folder.path().c_str(), 0555) == 0);
  const std::string expected =
      "cannot create " + folder / "gpl: " + folder.path() + " is not writable by this user";
  CHECK(forked([&] {
          if (!become_ordinary_user()) return 1;
          const Finding finding = gpl::config::check_state_folder(folder / "gpl");
          if (finding.level != Level::fail) return 2;
          return finding.text == expected ? 0 : 3;
        }) == 0);
}

TEST_CASE("a disk is judged by a share, and at the end by bytes") {
  const auto level = [](std::uint64_t free_bytes, std::uint64_t total_bytes) {
    return gpl::config::judge_disk("/s", free_bytes, total_bytes).level;
  };
  CHECK(level(50 * mib * 20, 1000 * mib * 20) == Level::ok);
  CHECK(level(50 * mib * 20 - 1, 1000 * mib * 20) == Level::warn);
  CHECK(level(100 * mib, 200 * mib) == Level::ok);
  CHECK(level(100 * mib - 1, 200 * mib) == Level::fail);
  CHECK(level(0, 0) == Level::fail);
  CHECK(gpl::config::judge_disk("/s", 1024 * mib, 2048 * mib).text ==
        "1.0 GiB of 2.0 GiB free at /s");
}

TEST_CASE("the disk of a folder that is not there yet is that of the one above") {
  const TemporaryFolder folder;
  const Finding there = gpl::config::check_disk(folder.path());
  const Finding missing = gpl::config::check_disk(folder / "a/b/c");
  CHECK(there.subject == "disk");
  CHECK(there.text.find(folder.path()) != std::string::npos);
  CHECK(missing.text.find(folder.path()) != std::string::npos);
  CHECK(missing.text.find(folder / "a") == std::string::npos);
}

TEST_CASE("a clock that was never set is a failure") {
  CHECK(gpl::config::judge_clock(Instant{1'704'067'200'000}) ==
        Finding{Level::ok, "clock", "2024-01-01 00:00 UTC"});
  const Finding past = gpl::config::judge_clock(Instant{0});
  CHECK(past.level == Level::fail);
  CHECK(past.text.starts_with("the clock shows 1970-01-01 00:00 UTC"));
}

TEST_CASE("few open files are warned of") {
  CHECK(gpl::config::judge_open_files(1023).level == Level::warn);
  CHECK(gpl::config::judge_open_files(1024) == Finding{Level::ok, "open files", "at most 1024"});
  CHECK(gpl::config::judge_open_files(std::numeric_limits<std::uint64_t>::max()) ==
        Finding{Level::ok, "open files", "no limit"});
}

TEST_CASE("running as root is said") {
  CHECK(gpl::config::judge_user(root).level == Level::warn);
  CHECK(gpl::config::judge_user(ana) == Finding{Level::ok, "user", "ana"});
}

TEST_CASE("lingering is advised where systemd would end what a user started") {
  const TemporaryFolder folder;
  CHECK(gpl::config::check_lingering(ana, folder.path()).level == Level::ok);
  folder.write("run/systemd/system/x", "");
  const Finding off = gpl::config::check_lingering(ana, folder.path());
  CHECK(off.level == Level::warn);
  CHECK(off.text.ends_with("loginctl enable-linger ana"));
  CHECK(gpl::config::check_lingering(root, folder.path()).level == Level::ok);
  folder.write("var/lib/systemd/linger/bob", "");
  CHECK(gpl::config::check_lingering(ana, folder.path()).level == Level::warn);
  folder.write("var/lib/systemd/linger/ana", "");
  CHECK(gpl::config::check_lingering(ana, folder.path()) ==
        Finding{Level::ok, "lingering", "on, so jobs keep running after logout"});
}

TEST_CASE("a set-up without a peer is fine, and says so") {
  const TemporaryFolder folder;
  const auto findings =
      gpl::config::check_set_up({folder / "configuration", folder / "state"}, false);
  std::vector<std::string> subjects;
  for (const Finding& finding : findings) {
    CHECK_MESSAGE(finding.level == Level::ok, finding.text);
    subjects.push_back(finding.subject);
  }
  CHECK(subjects == std::vector<std::string>{"configuration", "key", "state", "peer"});
  CHECK(findings.back().text.starts_with("none responds on this machine"));
  CHECK(gpl::config::check_set_up({folder / "c", folder / "s"}, true).back().text ==
        "running on this machine");
}

TEST_CASE("the process is looked at with its machine") {
  const TemporaryFolder folder;
  const auto findings = gpl::config::check_process(ana, Instant{0}, folder.path());
  REQUIRE(findings.size() == 5);
  CHECK(findings[0].level == Level::fail);
  CHECK(findings[1].subject == "open files");
  CHECK(findings[2].subject == "locked memory");
  CHECK(findings[3].text == "ana");
  CHECK(findings[4].text == "not needed without systemd");
}

}  // TEST_SUITE("set up check")
