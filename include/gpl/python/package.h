#pragma once

#include <string>

#include "gpl/core/result.h"

/// The Python package gpulayer (src/python/gpulayer), which this binary carries.
namespace gpl::python {

/// Writes it to `site`/gpulayer, with a link `gpl` to this binary. Code::io, denied.
Status install_package(const std::string& site);
/// A folder for sys.path that has this very version, below the state folder; made if need be.
Result<std::string> package_site(const std::string& state_folder);

}  // namespace gpl::python
