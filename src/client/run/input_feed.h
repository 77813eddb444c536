#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "gpl/client/session.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// Forwards input to a job, and keeps what is unconfirmed for a new connection. The session must
/// outlive it.
class InputFeed {
 public:
  /// `on_loss`, if given, gets the reason if the job cannot have its whole input.
  /// `reads`, if given, makes it a terminal's: it goes on wherever the job is, after whomever typed
  /// before, and is told whenever the job has taken some.
  /// With `peeks`, a file, pipe or socket is consumed only as far as the job has read.
  InputFeed(Session& session, int source, JobId job,
            std::function<void(const std::string&)> on_loss = {}, std::function<void()> reads = {},
            bool peeks = false);
  /// To the command of an open ExecInTask that has begun to read; its asker calls `told`.
  InputFeed(Session& session, int source, const Asked& exec);
  InputFeed(const InputFeed&) = delete;
  InputFeed& operator=(const InputFeed&) = delete;

  void told(const wire::Answer& answer);

 private:
  /// How the source is read. Only `stream` consumes the bytes at once.
  enum class Source : std::uint8_t { stream, file, pipe, socket };

  void begin();
  std::size_t window() const;
  std::uint64_t sendable_end() const;
  wire::SendInput take_unsent();
  void pump();
  void read_some();
  void peek();
  void consume();
  void take_end(ssize_t result);
  void send_rest();
  wire::SendInput all_unconfirmed();
  std::string_view unconfirmed() const;
  std::uint64_t end() const { return kept_at_ + kept_.size(); }

  Session& session_;
  int source_;
  Source kind_ = Source::stream;
  off_t file_start_ = 0;
  std::uint64_t consumed_ = 0;  // of the source
  JobId job_;
  Asked question_;
  std::uint32_t exec_ = 0;  // the question of another that takes its place
  bool accepted_ = false;   // the job takes input: more may be sent before it has this
  std::function<void(const std::string&)> on_loss_;
  std::function<void()> reads_;
  bool seeks_ = false;  // where the job is
  std::string kept_;  // from kept_at_ on: from the beginning, for another attempt, if not too much
  std::uint64_t kept_at_ = 0;
  std::uint64_t confirmed_ = 0;  // the job has all before it
  std::uint64_t sent_ = 0;       // all before it is on its way
  bool end_sent_ = false;
  bool ended_ = false;  // there is no more to read
  bool readable_ = false;
  posix::Watch watch_;
  bool watched_ = false;
  Duration pause_;  // before the job is offered it again
  posix::Timer retry_;
};

}  // namespace gpl::client
