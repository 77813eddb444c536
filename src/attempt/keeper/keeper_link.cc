#include "attempt/keeper/keeper_link.h"

#include <utility>

#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"

namespace gpl::attempt {

Result<std::unique_ptr<KeeperLink>> KeeperLink::open(posix::Loop& loop, posix::Fd socket,
                                                     std::function<void()> stir) {
  std::unique_ptr<KeeperLink> link(new KeeperLink(std::move(stir)));
  net::Connection::Told told;
  told.frame = [raw = link.get()](std::string_view payload) { raw->take(payload); };
  told.closed = [raw = link.get()](const net::Closing&) {
    raw->broken_ = true;
    raw->stir_();
  };
  Result<net::Connection> made =
      net::Connection::adopt(loop, std::move(socket), {}, std::move(told));
  if (!made.ok()) return std::move(made).error();
  link->connection_.emplace(std::move(made).value());
  return link;
}

void KeeperLink::send(const wire::KeeperToPeer& message) {
  std::string payload = wire::encode(message);
  // A peer that is told less than there is has to connect anew.
  if (payload.size() > wire::frame_limit_bytes) return connection_->close();
  connection_->send(std::move(payload));
}

std::vector<wire::PeerToKeeper> KeeperLink::take_messages() { return std::exchange(messages_, {}); }

void KeeperLink::take(std::string_view payload) {
  Result<wire::PeerToKeeper> message = wire::decode<wire::PeerToKeeper>(payload);
  if (!message.ok()) return connection_->close();
  const bool is_hello = std::holds_alternative<wire::KeeperHello>(message.value());
  if (is_hello == hello_came_) return connection_->close();
  if (is_hello) connection_->set_frame_limit(wire::frame_limit_bytes);
  hello_came_ = true;
  messages_.push_back(std::move(message).value());
  stir_();
}

}  // namespace gpl::attempt
