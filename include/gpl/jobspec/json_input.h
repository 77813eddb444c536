#pragma once

#include <string_view>

namespace gpl::jobspec {

/// Whether the text starts like a JSON object, array or string, but Python's json module would
/// reject it.
bool is_broken_json(std::string_view text);

}  // namespace gpl::jobspec
