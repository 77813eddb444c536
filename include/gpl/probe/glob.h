#pragma once

#include <string_view>

namespace gpl::probe {

/// Whether a glob matches the whole name: `*` is any run of characters, `?` any one byte, all else
/// itself.
bool matches(std::string_view glob, std::string_view name);

}  // namespace gpl::probe
