#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "gpl/artifact/delivery.h"

namespace gpl::artifact {

/// The files of a download whose paths have the same number of leading `..`.
struct DeliveryLevel {
  std::size_t level = 0;
  std::string target;
  Sparing sparing;                  ///< its paths and patterns are relative to `target`
  std::vector<Entry> entries = {};  ///< relative to `target`
};

/// Applies `sparing.parents`, and calls `write` for each level, lowest first. `write` must use a
/// WriteGate. Paths may be in the relative or the stored form. Those of the result are relative to
/// `target`. Fails only if level 0 does.
Result<Delivered> deliver_by_level(
    const std::vector<Entry>& entries, const std::string& target, const Sparing& sparing,
    const std::function<Result<Delivered>(const DeliveryLevel&)>& write);

}  // namespace gpl::artifact
