#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/net/connection.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::attempt {

/// The keeper's end of a connection with its peer, or with who says that it is.
class KeeperLink {
 public:
  /// `stir` is called when messages came, or the other end is gone. Code::io as of Connection.
  static Result<std::unique_ptr<KeeperLink>> open(posix::Loop& loop, posix::Fd socket,
                                                  std::function<void()> stir);
  KeeperLink(const KeeperLink&) = delete;

  void send(const wire::KeeperToPeer& message);
  /// What has come since, in order: a hello first, and once.
  std::vector<wire::PeerToKeeper> take_messages();
  /// Once it has been sent what is on its way.
  void drop() { connection_->close_after_writing(); }
  /// Nothing can be sent or will come any more.
  bool broken() const { return broken_; }

 private:
  explicit KeeperLink(std::function<void()> stir) : stir_(std::move(stir)) {}
  void take(std::string_view payload);

  std::function<void()> stir_;
  std::vector<wire::PeerToKeeper> messages_;
  bool hello_came_ = false;
  bool broken_ = false;
  std::optional<net::Connection> connection_;
};

}  // namespace gpl::attempt
