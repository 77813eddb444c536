// Commands as they are called, in this process: what does not need a job to run.
#include "commands.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>

#include "../temporary_folder.h"
#include "gpl/cli/session.h"

// The table is main.cc's, which is not linked here.
std::span<const gpl::cmd::Command* const> gpl::cmd::commands() { return {}; }

TEST_SUITE("commands") {

using namespace gpl;

namespace {

/// A user's folders, the current one, and nothing on standard error, for as long as it lives.
class User {
 public:
  User() {
    ::setenv("XDG_STATE_HOME", (home_ / "state").c_str(), 1);
    ::setenv("XDG_CONFIG_HOME", (home_ / "config").c_str(), 1);
    std::filesystem::create_directory(home_ / "here");
    std::filesystem::current_path(home_ / "here");
    const posix::Fd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
    ::dup2(null.get(), STDERR_FILENO);
  }
  User(const User&) = delete;
  User& operator=(const User&) = delete;
  ~User() {
    ::dup2(stderr_.get(), STDERR_FILENO);
    std::filesystem::current_path(before_);
    ::unsetenv("XDG_STATE_HOME");
    ::unsetenv("XDG_CONFIG_HOME");
  }

  int call(const cmd::Command& command, const std::vector<std::string>& words) const {
    Result<cli::ParsedOptions> options = parse_options(command.options, words, command.place);
    REQUIRE(options.ok());
    cmd::Call call{std::move(options).value(), 0, client::Voice(true), nullptr, {}};
    return command.run(call);
  }

 private:
  TemporaryFolder home_;
  std::filesystem::path before_ = std::filesystem::current_path();
  posix::Fd stderr_{::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3)};
};

}  // namespace

TEST_CASE("a wrong path of --stage is an error of usage without a cluster too") {
  const User user;
  CHECK(user.call(cmd::run_command, {"--local", "--stage", "..", "--", "true"}) == 2);
}

}  // TEST_SUITE("commands")
