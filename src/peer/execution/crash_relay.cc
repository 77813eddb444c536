#include "peer/execution/crash_relay.h"

#include <optional>

#include "gpl/posix/clock.h"
#include "gpl/probe/last_crash.h"

namespace gpl::peer {

CrashRelay::CrashRelay(const LocalPeer& local, Pool& pool, ClusterEvents& events)
    : local_(local), pool_(pool), started_at_(posix::wall_clock()) {
  events.tick.subscribe(ticket_, [this] { check(); });
}

void CrashRelay::check() {
  pool_.ask(
      ticket_, [directory = local_.state_folder] { return probe::read_last_crash(directory); },
      [this](const std::optional<probe::LastCrash>& crash) {
        if (!crash || crash->at < started_at_ || crash->report == logged_) return;
        logged_ = crash->report;
        local_.note("crash: " + logged_);
      });
}

}  // namespace gpl::peer
