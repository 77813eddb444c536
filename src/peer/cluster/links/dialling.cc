#include "peer/cluster/links/dialling.h"

#include <cassert>
#include <cstdint>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "gpl/net/ssh_link.h"
#include "peer/cluster/links/address_book.h"

namespace gpl::peer {
namespace {

constexpr Duration next_after = milliseconds(250);

}  // namespace

struct NameLookup::Answer {
  std::mutex mutex;
  Result<std::vector<std::string>> addresses =
      Error{Code::not_found, "the name lookup did not run"};
};

NameLookup::NameLookup(posix::Loop& loop, std::string host, Done done)
    : answer_(std::make_shared<Answer>()), done_(std::move(done)) {
  Status begun = begin(loop, std::move(host));
  if (begun.ok()) return;
  watch_.cancel();
  answer_->addresses = std::move(begun).error();
  failed_ = loop.after(Duration{}, [this] { take(); });
}

Status NameLookup::begin(posix::Loop& loop, std::string host) {
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return pipe.error();
  ended_ = std::move(pipe.value().read);
  auto watch = loop.watch(ended_.get(), posix::Ready::read, [this] { take(); });
  if (!watch.ok()) return watch.error();
  watch_ = std::move(watch).value();
  try {
    std::thread([answer = answer_, host = std::move(host),
                 ending = std::move(pipe.value().write)]() mutable {
      auto found = net::resolve(host);
      {
        const std::lock_guard lock(answer->mutex);
        answer->addresses = std::move(found);
      }
      ending.reset();
    }).detach();
  } catch (const std::system_error& error) {
    return Error{Code::io, std::string("cannot start a thread: ") + error.what()};
  }
  return success();
}

void NameLookup::take() {
  watch_.cancel();
  const std::shared_ptr<Answer> answer = answer_;
  const Done done = std::move(done_);
  std::unique_lock lock(answer->mutex);
  auto addresses = std::move(answer->addresses);
  lock.unlock();
  done(std::move(addresses));
}

FirstDialer::FirstDialer(posix::Loop& loop, std::vector<net::PeerAddress> addresses,
                         auth::Call call, Done done, Duration timeout)
    : loop_(loop),
      addresses_(std::move(addresses)),
      call_(std::move(call)),
      done_(std::move(done)),
      timeout_(timeout) {
  assert(!addresses_.empty());
  const std::string& host = addresses_.front().host;
  if (reach_of(host) != AddressReach::nowhere || net::is_ssh_link(addresses_.front())) {
    dial_next();
  } else {
    lookup_ = std::make_unique<NameLookup>(loop_, host, [this](auto hosts) {
      hosts.ok() ? found(hosts.value()) : give_up(std::move(hosts).error());
    });
  }
}

void FirstDialer::found(const std::vector<std::string>& hosts) {
  const std::uint16_t port = addresses_.front().port;
  addresses_.clear();
  for (const std::string& host : hosts) addresses_.push_back({host, port});
  addresses_.empty() ? give_up(Error{Code::not_found, "the host name has no addresses"})
                     : dial_next();
}

void FirstDialer::dial_next() {
  const std::size_t which = dialers_.size();
  if (which == addresses_.size()) return;
  dialers_.emplace_back(
      loop_, addresses_[which], call_, timeout_,
      [this, which](Result<net::SecureSocket> result) { ended(which, std::move(result)); });
  next_ = loop_.after(next_after, [this] { dial_next(); });
}

void FirstDialer::ended(std::size_t which, Result<net::SecureSocket> result) {
  if (result.ok()) {
    next_.cancel();
    const Done done = std::move(done_);
    return done(Reached{std::move(result).value(), addresses_[which]});
  }
  ++failures_;
  // Who answers, and how, says more than that nobody does.
  if (!error_ || (error_->code == Code::not_found && result.error().code != Code::not_found))
    error_ = std::move(result).error();
  if (failures_ < addresses_.size()) {
    if (failures_ == dialers_.size()) dial_next();
    return;
  }
  next_.cancel();
  give_up(*std::move(error_));
}

void FirstDialer::give_up(Error error) {
  const Done done = std::move(done_);
  done(std::move(error));
}

}  // namespace gpl::peer
