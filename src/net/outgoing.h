#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "gpl/auth/channel.h"
#include "gpl/wire/frame.h"
#include "net/cipher_jobs.h"

namespace gpl::net {

/// What a connection has yet to write: frames, and on an encrypted one the records that hold them.
/// Small frames are encrypted just before they are written, and large ones on other threads.
class Outgoing {
 public:
  /// `wake` is as in CipherJobs: `gather` may return more after it.
  explicit Outgoing(std::function<void()> wake) : records_(std::move(wake)) {}

  void seal_with(auth::Sealer sealer) { sealer_.emplace(std::move(sealer)); }
  bool is_encrypted() const { return sealer_.has_value(); }

  /// These work as in wire::FrameWriter, but `gather` returns 0 while the next part is being
  /// encrypted.
  void add(ByteChain payload);
  std::size_t gather(std::span<std::string_view> pieces);
  void wrote(std::size_t bytes);
  void clear();
  std::size_t queued_bytes() const { return frames_.queued_bytes() + record_bytes_; }

 private:
  void seal_on_threads(const SharedBytes& plain);
  void seal_frames(std::size_t max_bytes, std::string_view suffix = {});

  wire::FrameWriter frames_;  ///< they come after `records_`
  std::optional<auth::Sealer> sealer_;
  CipherJobs records_;
  std::size_t record_bytes_ = 0;  ///< not yet written
  std::size_t written_ = 0;       ///< of the first of `records_`
};

}  // namespace gpl::net
