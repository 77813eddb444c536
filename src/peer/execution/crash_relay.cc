#include "peer/execution/crash_relay.h"

#include <optional>
#include <variant>

#include "gpl/posix/clock.h"
#include "gpl/probe/last_crash.h"

namespace gpl::peer {

CrashRelay::CrashRelay(const LocalPeer& local, Pool& pool)
    : local_(local), pool_(pool), started_at_(posix::wall_clock()) {}

void CrashRelay::check() {
  pool_.ask(
      ticket_, [directory = local_.state_folder] { return probe::read_last_crash(directory); },
      [this](const std::optional<probe::LastCrash>& crash) {
        if (!crash || crash->at < started_at_ || crash->report == logged_) return;
        logged_ = crash->report;
        local_.note("crash: " + logged_);
      });
}

void CrashRelay::observe(const wire::KeeperToPeer& message) {
  const auto* ended = std::get_if<wire::from_keeper::Ended>(&message);
  if (ended != nullptr && std::holds_alternative<Lost>(ended->attempt.outcome)) check();
}

}  // namespace gpl::peer
