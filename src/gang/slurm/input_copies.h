#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::gang {

/// Returns `count` descriptors that each deliver all of standard input. Returns none if the input
/// is a device, such as /dev/null or a terminal. A pipe is copied by a thread that ends with the
/// process, and one reader can then be at most 256 MiB ahead of another.
Result<std::vector<posix::Fd>> copy_standard_input(std::size_t count);

/// Returns all of standard input, which stays readable. Returns nothing unless it is a text of at
/// most 16 KiB whose writer ends within a second. A device counts as empty.
std::optional<std::string> short_standard_input();

}  // namespace gpl::gang
