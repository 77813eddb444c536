#pragma once

#include <cstddef>
#include <string_view>
#include <variant>

#include "web/http.h"

namespace gpl::web {

/// The limit for the request line and the headers together.
inline constexpr std::size_t max_head_bytes = 8192;

/// std::monostate if more bytes are needed, or the request, or the response that rejects it.
using ParsedRequest = std::variant<std::monostate, Request, Response>;

/// Parses the first request in all bytes received so far. Accepts only GET and HEAD without a body.
ParsedRequest parse_request(std::string_view bytes);

}  // namespace gpl::web
