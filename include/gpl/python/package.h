#pragma once

#include <string>
#include <string_view>

#include "gpl/core/result.h"

/// The Python package gpulayer (src/python/gpulayer), which this binary carries.
namespace gpl::python {

/// Writes it to `site`/gpulayer, with a link `gpl` to this binary. Code::io, denied.
Status install_package(const std::string& site);
/// A folder for sys.path that has this very version, below the state folder; made if need be.
Result<std::string> package_site(const std::string& state_folder);

/// The text of one of its files, or "".
std::string_view package_file(std::string_view name);

}  // namespace gpl::python
