#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

#include "gpl/core/text.h"

namespace gpl::engine {

using Json = nlohmann::json;

/// Follows a path such as "status.phase". Returns null, which iterates as an empty array, if any
/// part of it is missing.
inline const Json& field_at(const Json& object, std::string_view path) {
  static const Json missing;
  const Json* current = &object;
  for (const std::string_view key : split(path, '.')) {
    const auto found = current->find(std::string(key));
    if (found == current->end()) return missing;
    current = &*found;
  }
  return *current;
}

/// Returns a string or a number as text, and "" for anything else.
inline std::string as_text(const Json& value) {
  if (value.is_string()) return value.get<std::string>();
  return value.is_number() ? value.dump() : "";
}

inline std::string text_at(const Json& object, std::string_view path) {
  return as_text(field_at(object, path));
}

/// Returns the first element of `array` whose `key` has this value, or nullptr.
template <class Array>
Array* find_element(Array& array, std::string_view key, std::string_view value) {
  for (auto& element : array)
    if (text_at(element, key) == value) return &element;
  return nullptr;
}

}  // namespace gpl::engine
