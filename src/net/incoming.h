#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "gpl/auth/channel.h"
#include "gpl/core/shared_bytes.h"
#include "gpl/wire/frame.h"
#include "net/cipher_jobs.h"

namespace gpl::net {

/// Turns the bytes that a connection reads into frames. Small frames pass through buffers that all
/// connections of a thread share. A large frame gets its own buffer, and is read or decrypted
/// straight into that.
class Incoming {
 public:
  /// `wake` is as in CipherJobs: call `next` after it.
  Incoming(std::size_t limit_bytes, std::function<void()> wake)
      : frames_(limit_bytes), jobs_(std::move(wake)) {}

  void open_with(auth::Opener opener) { opener_.emplace(std::move(opener)); }
  void set_limit(std::size_t bytes) { frames_.set_limit(bytes); }

  /// False while `next` has to catch up.
  bool has_space() const;
  /// The memory for the next read, which `filled` then reports. Requires `has_space`.
  std::span<char> space();
  void filled(std::size_t count);
  /// As in wire::FrameReader. A forged record is reported after the frames before it. A large
  /// payload lives in `owner`.
  Result<std::optional<std::string_view>> next(SharedBytes& owner);
  /// Whether an end of the stream now would cut a frame or a record short.
  bool within_message() const;
  /// Abandons the stream. The last payload stays valid.
  void clear();

 private:
  struct LargeFrame {
    Buffer payload;
    std::size_t size = 0;
    std::size_t filled = 0;  ///< includes running jobs, and may reach into the next frames
    Buffer records = {};     ///< no job has taken the bytes from `begin` to `end` yet
    std::size_t begin = 0;
    std::size_t end = 0;

    std::string_view pending_records() const { return {records.get() + begin, end - begin}; }
    void renew_records(std::string_view start);
  };

  void feed(std::string_view bytes);
  void decrypt_large_frame();
  void start_large_frame();
  SharedBytes finish_large_frame();

  wire::FrameReader frames_;
  std::optional<auth::Opener> opener_;
  std::optional<LargeFrame> large_;
  CipherJobs jobs_;  ///< they all write into `large_`
  Status decryption_ = success();
};

}  // namespace gpl::net
