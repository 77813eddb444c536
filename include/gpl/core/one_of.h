#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "gpl/core/members.h"
#include "gpl/core/text.h"

namespace gpl {

/// The overloads of one visit; a variant's new alternative does not compile until it has one.
template <class... Fs>
struct Overloaded : Fs... {
  using Fs::operator()...;
};

/// "place gang" of a variant that holds a command::PlaceGang.
template <class Variant>
std::string_view alternative_name(const Variant& value) {
  return std::visit(
      []<class Held>(const Held&) -> std::string_view {
        static const std::string words = words_of(type_name<Held>);
        return words;
      },
      value);
}

/// A std::variant of many types, `Named::Types`, whose copying, moving and end are compiled once:
/// where `template class OneOf<Named>;` stands. A std::variant's are compiled wherever it is used,
/// and with dozens of messages that is a third of a build.
template <class Named>
class OneOf : public Named::Types {
 public:
  using Types = typename Named::Types;

  OneOf();
  template <class Value>
  // NOLINTNEXTLINE(bugprone-forwarding-reference-overload): it takes no OneOf
  requires(Named::template holds<std::remove_cvref_t<Value>>) OneOf(Value&& value)
      : Types(std::in_place_type<std::remove_cvref_t<Value>>, std::forward<Value>(value)) {}
  OneOf(const OneOf& other);
  OneOf(OneOf&& other) noexcept;
  OneOf& operator=(const OneOf& other);
  OneOf& operator=(OneOf&& other) noexcept;
  ~OneOf();
};

/// What `Named` derives from.
template <class... All>
struct Alternatives {
  using Types = std::variant<All...>;
  template <class Value>
  static constexpr bool holds = (std::is_same_v<Value, All> || ...);
};

template <class Named>
OneOf<Named>::OneOf() = default;
template <class Named>
OneOf<Named>::OneOf(const OneOf& other) = default;
template <class Named>
OneOf<Named>::OneOf(OneOf&& other) noexcept = default;
// Assignment uses the constructors, so that no alternative's assignment operators are compiled.
template <class Named>
OneOf<Named>& OneOf<Named>::operator=(const OneOf& other) {
  if (this != &other) *this = OneOf(other);
  return *this;
}
template <class Named>
OneOf<Named>& OneOf<Named>::operator=(OneOf&& other) noexcept {
  if (this != &other) {
    std::destroy_at(this);
    std::construct_at(this, std::move(other));
  }
  return *this;
}
template <class Named>
OneOf<Named>::~OneOf() = default;

}  // namespace gpl

template <class Named>
struct std::variant_size<gpl::OneOf<Named>> : std::variant_size<typename Named::Types> {};
template <std::size_t index, class Named>
struct std::variant_alternative<index, gpl::OneOf<Named>>
    : std::variant_alternative<index, typename Named::Types> {};
