#pragma once

#include <optional>
#include <string_view>

#include "gpl/core/feature_level.h"

namespace gpl {

/// The feature level of the last release. Its types, and those of lower levels, never change.
inline constexpr FeatureLevel last_released_level = 5;
static_assert(newest_feature_level <= last_released_level + 1,
              "a release adds one level: record the last release here before adding another");

/// The highest feature level that a recorded release supports, given a version such as "0.2.0".
/// Returns nothing for any other version.
constexpr std::optional<FeatureLevel> level_of_release(std::string_view version) {
  if (version.starts_with("0.1.")) return first_feature_level;
  if (version.starts_with("0.2.")) return FeatureLevel{3};
  if (version.starts_with("0.3.")) return FeatureLevel{4};
  if (version.starts_with("0.4.")) return FeatureLevel{5};
  return std::nullopt;
}

}  // namespace gpl
