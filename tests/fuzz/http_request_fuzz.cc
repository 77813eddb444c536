// A request is decided within the header limit, later bytes do not change an accepted request, and
// no request passes without the token. A log cursor survives a round trip.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "web/access.h"
#include "web/log_page.h"
#include "web/request_parser.h"

namespace {

using namespace gpl::web;

void require(bool holds) {
  if (!holds) std::abort();
}

void check_request(const std::string& bytes) {
  const ParsedRequest parsed = parse_request(bytes);
  if (std::holds_alternative<std::monostate>(parsed)) require(bytes.size() < max_head_bytes);
  const auto* request = std::get_if<Request>(&parsed);
  if (request == nullptr) return;
  require(request->path.starts_with('/'));
  require(parse_request(bytes + "more") == parsed);
  require(public_response(*request, "secret") || request->authorization.ends_with("secret"));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  check_request(bytes);
  // The corpus starts empty, and http-parser has no coverage instrumentation.
  check_request("GET /" + bytes + " HTTP/1.1\r\nHost: localhost\r\n\r\n");
  check_request("GET /a HTTP/1.1\r\nHost: " + bytes + "\r\n\r\n");
  check_request("GET /a HTTP/1.1\r\nHost: localhost\r\nAuthorization: " + bytes + "\r\n\r\n");
  if (const auto cursor = parse_cursor(bytes))
    require(parse_cursor(format_cursor(*cursor)) == cursor);
  return 0;
}
