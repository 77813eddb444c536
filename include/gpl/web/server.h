#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "gpl/net/listener.h"
#include "gpl/posix/loop.h"
#include "web/http.h"

namespace gpl::web {

class HttpConnection;

struct ServerLimits {
  std::size_t max_connections = 128;
  Duration request_timeout = seconds(10);   ///< from the accept to the end of the headers
  Duration response_timeout = seconds(60);  ///< from then until the client has the response
};

/// An HTTP server on 127.0.0.1 with one request per connection. It serves the page's assets, and
/// passes other requests to the handler if they have the token. It runs on the loop's thread and
/// never blocks. The loop must outlive it.
class Server {
 public:
  /// The handler calls Respond once, immediately or later.
  using Handler = std::function<void(Request, Respond)>;

  Server(posix::Loop& loop, std::string token, Handler handler, ServerLimits limits = {});
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Returns the bound port; 0 selects a free one. Code::busy if the port is in use.
  Result<std::uint16_t> listen(std::uint16_t port);

 private:
  struct Client {
    std::shared_ptr<HttpConnection> connection;
    bool is_authorized = false;
  };

  void accept(posix::Fd socket);
  void evict_one();

  posix::Loop& loop_;
  std::string token_;
  Handler handler_;
  ServerLimits limits_;
  std::list<Client> clients_;  ///< oldest first
  std::optional<net::Listener> listener_;
};

}  // namespace gpl::web
