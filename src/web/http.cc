#include "web/http.h"

#include <http_parser.h>

#include "gpl/core/text.h"

namespace gpl::web {
namespace {

constexpr std::string_view common_headers =
    "Connection: close\r\n"
    "Cache-Control: no-store\r\n"
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self' blob:; connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'\r\n"
    "Cross-Origin-Opener-Policy: same-origin\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "Referrer-Policy: no-referrer\r\n"
    "X-Content-Type-Options: nosniff\r\n";

}  // namespace

std::string Request::parameter(const std::string& name) const {
  const auto found = query.find(name);
  return found != query.end() ? found->second : "";
}

Response error_response(HttpStatus status, std::string_view message) {
  std::string body = R"({"error":")";
  for (const char c : printable(message)) {
    if (c == '"' || c == '\\') body += '\\';
    body += is_whitespace(c) ? ' ' : c;
  }
  return {status, body + "\"}\n"};
}

std::string format_head(const Response& response) {
  std::string head = "HTTP/1.1 " + std::to_string(static_cast<int>(response.status)) + " " +
                     http_status_str(static_cast<http_status>(response.status)) +
                     "\r\nContent-Type: " + response.content_type +
                     "\r\nContent-Length: " + std::to_string(response.body.size()) + "\r\n";
  if (response.status == HttpStatus::unauthorized) head += "WWW-Authenticate: Bearer\r\n";
  if (response.status == HttpStatus::method_not_allowed) head += "Allow: GET, HEAD\r\n";
  return head.append(common_headers).append("\r\n");
}

}  // namespace gpl::web
