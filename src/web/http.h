#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace gpl::web {

enum class HttpStatus {
  ok = 200,
  bad_request = 400,
  unauthorized = 401,
  forbidden = 403,
  not_found = 404,
  method_not_allowed = 405,
  content_too_large = 413,
  headers_too_large = 431,
  bad_gateway = 502,
  unavailable = 503,
  gateway_timeout = 504,
};

/// A GET or HEAD request.
struct Request {
  std::string path;                          ///< not decoded
  std::map<std::string, std::string> query;  ///< decoded
  std::string host;
  std::string authorization;

  /// Returns "" for a parameter that is absent.
  std::string parameter(const std::string& name) const;
  friend bool operator==(const Request&, const Request&) = default;
};

struct Response {
  HttpStatus status = HttpStatus::ok;
  std::string body;
  std::string content_type = "application/json";
  friend bool operator==(const Response&, const Response&) = default;
};

/// Sends the response. It does nothing if the connection has been closed.
using Respond = std::function<void(const Response&)>;

/// The body is {"error": message}.
Response error_response(HttpStatus status, std::string_view message);

/// Returns the status line and the headers, including the empty line.
std::string format_head(const Response& response);

}  // namespace gpl::web
