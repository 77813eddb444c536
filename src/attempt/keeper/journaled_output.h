#pragma once

#include <string_view>

#include "gpl/attempt/output_record.h"

namespace gpl::attempt {

/// gpl 0.3.0 kept small output in files that it did not sync, with a copy in the journal: `stdout`,
/// `stderr` and `times`, each after its length (4 bytes, little endian). This rewrites the files in
/// the attempt's open directory if they differ from that copy. `directory` may be -1.
StreamSizes restore_journaled_files(int directory, std::string_view packed);

}  // namespace gpl::attempt
