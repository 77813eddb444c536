#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/wire/client_message.h"

namespace gpl::peer {

/// Records how much of each attempt's output a client has been sent. Another peer can then continue
/// without repeating a byte, and the tasks whose output is incomplete can be named.
class OutputLedger {
 public:
  /// `from` are the positions that the client had before its request.
  explicit OutputLedger(const std::vector<wire::Position>& from);

  /// Removes the part of `output` that has been recorded before. Returns false if nothing is left.
  bool trim(wire::Output& output) const;
  /// `worker` ran the attempt. It is PeerId{} if unknown.
  void record(const wire::Output& output, PeerId worker);
  /// Returns the positions of the attempts that may have run on `worker`, or all for PeerId{}.
  std::vector<wire::Position> positions(PeerId worker) const;
  /// Returns the tasks of an assignment for which no Output::ends_attempt was recorded.
  std::vector<TaskRange> unconfirmed(AttemptId assignment, TaskRange tasks) const;
  bool empty() const { return attempts_.empty(); }

 private:
  struct Progress {
    std::array<std::uint64_t, 2> offsets{};  ///< by OutputStream
    PeerId worker;
    bool is_confirmed = false;
  };

  Progress& advance(const wire::Position& position);

  std::map<std::pair<AttemptId, TaskId>, Progress> attempts_;
};

}  // namespace gpl::peer
