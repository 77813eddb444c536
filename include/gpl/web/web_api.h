#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>

#include "web/api/web_exchange.h"

namespace gpl::web {

/// Routes and schedules the requests of docs/internals/web.md. It runs on the session's loop, and
/// the session outlives it.
class WebApi {
 public:
  /// `peers` is the value of --peers that the page's commands need, or "".
  WebApi(client::Session& session, std::string peers);
  WebApi(const WebApi&) = delete;
  WebApi& operator=(const WebApi&) = delete;

  void handle(Request request, Respond respond);

 private:
  struct Entry {
    std::unique_ptr<WebExchange> exchange;
    Moment received_at;
    std::uint32_t connection = 0;  ///< Session::connection() at that time
    bool has_started = false;
  };

  void advance_after(Duration delay);
  void advance();
  void route(WebExchange& exchange) const;

  client::Session& session_;
  std::string peers_;
  std::list<Entry> entries_;  ///< oldest first
  posix::Timer timer_;
  bool is_advance_due_ = false;
};

}  // namespace gpl::web
