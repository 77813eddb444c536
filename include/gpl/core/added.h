#pragma once

#include <compare>
#include <utility>

namespace gpl {

/// A member at the end of an encoded struct that stored values may lack. At its default value,
/// `T{}`, it is not encoded and does not change the state's digest, so earlier bytes stay valid.
template <class T>
class Added {
 public:
  using value_type = T;

  Added() = default;
  Added(T value) : value_(std::move(value)) {}
  Added& operator=(T value) {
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
  friend bool operator==(const Added& a, const Added& b) { return *a == *b; }
  friend auto operator<=>(const Added& a, const Added& b) { return *a <=> *b; }

 private:
  T value_{};
};

template <class T>
inline constexpr bool is_added_field = false;
template <class T>
inline constexpr bool is_added_field<Added<T>> = true;

}  // namespace gpl
