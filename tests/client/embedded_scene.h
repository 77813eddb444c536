#pragma once

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/mman.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "../temporary_folder.h"
#include "client/local/embedded_attempt.h"
#include "fake_runner.h"

/// One embedded attempt over a runner that records, and all that it needs.
struct EmbeddedScene {
  /// `wake`: called when it wants a step.
  explicit EmbeddedScene(
      bool quiet, std::function<void()> wake = [] {})
      : voice(quiet, words.get()), site{options, *loop, std::move(wake), family, removal, {}, {}} {}
  ~EmbeddedScene() {
    run.reset();
    removal.step();
  }
  EmbeddedScene(const EmbeddedScene&) = delete;
  EmbeddedScene& operator=(const EmbeddedScene&) = delete;

  /// The command's stdout goes to `out`.
  void begin(const gpl::AttemptOrder& order, int out) {
    auto folder = gpl::attempt::AttemptFolder::make(state / "1");
    REQUIRE(folder.ok());
    const std::string temp = gpl::attempt::TempFolder::plan();
    REQUIRE(folder.value().write_order(order, {temp, std::nullopt}).ok());
    auto made = std::make_unique<FakeRunner>();
    runner = made.get();
    run = std::make_unique<gpl::client::EmbeddedAttempt>(
        site, order, std::move(folder).value(), temp,
        gpl::client::OutputTargets{out, null.get(), false}, voice, std::move(made));
    run->begin({});
  }

  const TemporaryFolder state;
  const gpl::posix::Fd null{::open("/dev/null", O_WRONLY | O_CLOEXEC)};
  const gpl::posix::Fd words{::memfd_create("words", MFD_CLOEXEC)};  ///< what it says to a person
  const gpl::client::Voice voice;
  gpl::attempt::KeeperOptions options;
  std::unique_ptr<gpl::posix::Loop> loop = std::move(gpl::posix::Loop::create()).value();
  gpl::attempt::GuardFamily family;
  gpl::attempt::BackgroundRemoval removal{family};
  gpl::attempt::AttemptSite site;
  FakeRunner* runner = nullptr;
  std::unique_ptr<gpl::client::EmbeddedAttempt> run;
};
