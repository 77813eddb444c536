#pragma once

#include <compare>
#include <cstdint>
#include <utility>

/// Feature levels: how stored and transmitted types grow from one release to the next.
///
/// Each addition declares the level that introduced it, in one place:
///
///     Since<4, std::string> image = {};                // a field, at the end of its struct
///     struct Evict { static constexpr FeatureLevel added_in = 4; };  // an alternative
///     template <> inline constexpr AddedEnumerator<OnLoss> added<OnLoss::ask> = {4, OnLoss::wait};
///
/// The codec, the check before a proposal, the protocol negotiation and the scheduler all derive
/// their behaviour from these declarations (levels.h).
namespace gpl {

using FeatureLevel = std::uint32_t;

/// gpl 0.1.0.
inline constexpr FeatureLevel first_feature_level = 1;
/// The highest level that this release supports. No cluster runs at level 2, which gpl 0.1.0
/// assigns to its placeholder for services. Levels 3, 4 and 5 are gpl 0.2.0, 0.3.0 and 0.4.0.
inline constexpr FeatureLevel newest_feature_level = 5;

/// A struct member that was added at `level`. Use it through `Since` or `Hint`. At its default
/// value, `T{}`, it is not encoded and does not change the state's digest.
template <FeatureLevel level, class T, bool hint>
class AddedField {
  static_assert(level > first_feature_level && level <= newest_feature_level,
                "a new field needs the level of its release: raise newest_feature_level");

 public:
  using value_type = T;
  static constexpr FeatureLevel added_in = level;
  static constexpr bool is_hint = hint;

  AddedField() = default;
  AddedField(T value) : value_(std::move(value)) {}
  AddedField& operator=(T value) {
    value_ = std::move(value);
    return *this;
  }

  T& operator*() { return value_; }
  const T& operator*() const { return value_; }
  T* operator->() { return &value_; }
  const T* operator->() const { return &value_; }

  bool is_default() const {
    if constexpr (requires { value_.has_value(); })
      return !value_.has_value();
    else if constexpr (requires { value_.empty(); })
      return value_.empty();
    else
      return value_ == T{};
  }
  friend bool operator==(const AddedField& a, const AddedField& b) { return *a == *b; }
  friend auto operator<=>(const AddedField& a, const AddedField& b) { return *a <=> *b; }

 private:
  T value_{};
};

/// An option that the user asks for. A request that sets it is refused if the cluster or the
/// receiver is below `level`.
template <FeatureLevel level, class T>
using Since = AddedField<level, T, false>;

/// A value that gpl fills in itself. It is left out if the cluster or the receiver is below
/// `level`.
template <FeatureLevel level, class T>
using Hint = AddedField<level, T, true>;

template <class T>
inline constexpr bool is_added_field = false;
template <FeatureLevel level, class T, bool hint>
inline constexpr bool is_added_field<AddedField<level, T, hint>> = true;

/// The level of an enumerator, and the enumerator that replaces it in replies to older readers.
template <class E>
struct AddedEnumerator {
  FeatureLevel added_in;
  E older;
  bool is_hint = false;  ///< gpl chooses it itself, so `older` also replaces it in requests
};
/// Specialize this for each enumerator that is added after the first level.
template <auto enumerator>
inline constexpr AddedEnumerator<decltype(enumerator)> added = {first_feature_level, enumerator};

}  // namespace gpl
