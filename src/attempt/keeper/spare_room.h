#pragma once

#include <cstdint>

#include "gpl/core/time.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

/// Some MiB of the attempts' disk, held by a file without a name and given back when others have
/// filled the disk: what runs then can still write its last lines and small results. It is less
/// than a peer wants free before it takes anything on, so nothing new begins for it.
class SpareRoom {
 public:
  /// `folder` stays open.
  explicit SpareRoom(int folder) : folder_(folder) {}
  /// Takes it when there is plenty, and gives it back when there is nothing. Cheap.
  /// While no job runs, that includes the last room, which the peer needs to record results.
  void look(Moment now, bool is_idle);
  /// A little more, which no job that runs can use up: for the end of the output of one that is
  /// over.
  void give_last() { last_.reset(); }
  bool is_held() const { return file_.valid(); }

 private:
  void hold(posix::Fd& file, std::uint64_t bytes, Moment now);

  int folder_;
  posix::Fd file_;
  posix::Fd last_;
  Moment look_at_;
  bool was_idle_ = true;
};

}  // namespace gpl::attempt
