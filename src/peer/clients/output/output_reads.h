#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/clients/output/output_ledger.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/execution/output/follower.h"
#include "peer/execution/output/output_sources.h"

namespace gpl::peer {

/// The Follow requests, to this peer and to others, that serve one client. It merges their output,
/// and passes the client's acknowledgements back. At most one read of a worker's attempts is open
/// at a time, and each starts where the previous one stopped. An ephemeral worker and its holder
/// both send an attempt, and the repeated bytes are dropped. Used on the loop's thread.
class OutputReads {
 public:
  struct Key {
    PeerId worker;  ///< whose attempts are read; PeerId{}: all attempts of a job with one task
    PeerId holder;  ///< the peer that is asked
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Read {
    enum class Status : std::uint8_t {
      open,
      failed,   ///< the holder was unreachable or busy
      drained,  ///< a live read that the holder ended before the job ended
      done,
    };
    Status status = Status::open;
    Moment closed_at;
    std::optional<wire::TaskEnded> task_end;
    std::optional<wire::JobEnded> job_end;
    std::optional<wire::Refused> refusal;
  };
  /// Both may be called from within `open` and `taken`, and must not call this object.
  struct Callbacks {
    std::function<void(wire::Output)> output;
    std::function<void()> closed;
  };

  /// `from` are the positions that the client already has.
  OutputReads(const OutputSources& sources, FarSessions& far,
              const std::vector<wire::Position>& from, Callbacks callbacks);
  ~OutputReads() { clear(); }
  OutputReads(const OutputReads&) = delete;
  OutputReads& operator=(const OutputReads&) = delete;

  /// Starts a read, or repeats a closed one. Replaces `request.from`. Requires that no read of
  /// `key.worker` is open.
  void open(const Key& key, wire::Follow request);
  /// Cancels and forgets a read, if it is open.
  void cancel(const Key& key);
  /// Cancels and forgets all reads. The ledger stays.
  void clear();
  /// The client has acknowledged this many more bytes.
  void taken(std::uint64_t bytes);

  const Read* find(const Key& key) const;
  std::vector<Key> keys() const;
  bool is_reading(PeerId worker) const;
  bool is_reading() const;
  const OutputLedger& ledger() const { return ledger_; }

 private:
  struct Entry {
    Read read;
    bool is_live = false;
    std::uint64_t serial = 0;
    FarSessions::Number request = 0;
    std::unique_ptr<Follower> follower;  ///< if this peer is the holder
  };
  struct Unacknowledged {
    Key key;
    std::uint64_t serial = 0;
    std::uint64_t bytes = 0;
    bool is_dropped = false;  ///< it counts as acknowledged once all earlier pieces are
  };

  void receive(const Key& key, Result<wire::Answer> response);

  const OutputSources& sources_;
  FarSessions& far_;
  Callbacks callbacks_;
  OutputLedger ledger_;
  std::map<Key, Entry> entries_;
  std::deque<Unacknowledged> unacknowledged_;  ///< in the order sent
  std::uint64_t last_serial_ = 0;
  posix::Timer acknowledge_dropped_;
};

}  // namespace gpl::peer
