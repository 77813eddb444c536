#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/client/session.h"
#include "gpl/views/json.h"
#include "web/http.h"

namespace gpl::web {

/// One authorized HTTP request and the peer requests made for it. The first response finishes it.
/// No callback runs after that, so callbacks may capture it by reference. The session outlives it.
class WebExchange {
 public:
  WebExchange(client::Session& session, Request request, Respond respond);
  WebExchange(const WebExchange&) = delete;
  WebExchange& operator=(const WebExchange&) = delete;
  ~WebExchange();

  client::Session& session() const { return session_; }
  const Request& request() const { return request_; }
  bool is_finished() const { return !respond_; }

  /// Returns a numeric parameter, or `fallback` if it is absent. Responds with 400 and returns
  /// nothing if it is invalid.
  std::optional<std::uint64_t> number(const std::string& name, std::uint64_t fallback,
                                      std::uint64_t min = 0, std::uint64_t max = UINT64_MAX);

  /// Passes each response to `callback`. One that is not a T finishes the exchange with 502.
  template <class T, class Callback>
  void query(const wire::Question& question, Callback callback) {
    send(question, [this, callback](wire::Answer&& answer) mutable {
      if (T* expected = std::get_if<T>(&answer)) return callback(*expected);
      fail(HttpStatus::bad_gateway, client::Session::unexpected(answer).message);
    });
  }
  /// Collects all pages of a job list, newest job first.
  void query_jobs(const wire::ListJobs& list,
                  const std::function<void(const std::vector<wire::JobSummary>&)>& callback);
  /// Keeps an operation alive until the exchange is destroyed.
  void hold(std::shared_ptr<void> operation) { operations_.push_back(std::move(operation)); }

  void respond(const Response& response);
  /// Adds "now_ms" to the object.
  void succeed(Json object);
  void fail(HttpStatus status, const std::string& message);

 private:
  void send(wire::Question question, client::Session::Told callback);

  client::Session& session_;
  Request request_;
  Respond respond_;
  std::vector<client::Asked> queries_;
  std::vector<std::shared_ptr<void>> operations_;
};

}  // namespace gpl::web
