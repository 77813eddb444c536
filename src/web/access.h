#pragma once

#include <optional>
#include <string_view>

#include "web/http.h"

namespace gpl::web {

/// Returns a refusal or a static asset. Returns nothing only if the request has a loopback Host
/// header and the token, and may therefore receive cluster data.
std::optional<Response> public_response(const Request& request, std::string_view token);

}  // namespace gpl::web
