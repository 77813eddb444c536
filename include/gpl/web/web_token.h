#pragma once

#include <string>

#include "gpl/core/result.h"

namespace gpl::web {

/// Returns 192 random bits in hexadecimal.
Result<std::string> make_web_token();

/// Reads the token in `path`, after creating the file with mode 0600 if it is missing. Fails if the
/// file is accessible beyond its owner and a read-only group, or if the token is malformed.
Result<std::string> load_web_token(const std::string& path);

}  // namespace gpl::web
