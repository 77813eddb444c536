#pragma once

#include <cassert>
#include <expected>
#include <optional>
#include <string>
#include <utility>
#include <variant>

namespace gpl {

/// What kind of failure an Error is: callers choose an exit code or a way on by it.
enum class Code {
  invalid,      ///< the caller's words or data are wrong
  unsupported,  ///< understood, but not offered
  not_found,
  denied,
  too_large,
  busy,
  io,           ///< the operating system said no
  unreachable,  ///< a client has found no peer, or has lost it
  timeout,
};

/// A failure, with a message for a person: what failed, on what, why, and what to do.
struct Error {
  Code code = Code::invalid;
  std::string message;
  friend bool operator==(const Error&, const Error&) = default;
};

/// A std::expected that converts from an Error, and that callers must not ignore.
template <class T>
class [[nodiscard]] Result : public std::expected<T, Error> {
 public:
  Result(T value) : std::expected<T, Error>(std::in_place, std::move(value)) {}
  Result(Error error) : std::expected<T, Error>(std::unexpect, std::move(error)) {}

  bool ok() const { return this->has_value(); }

  /// These require `ok()` and `!ok()`. A caller's mistake ends the process in every build.
  template <class Self>
  decltype(auto) value(this Self&& self) {
    assert(self.ok());
    return *std::forward<Self>(self);
  }
  template <class Self>
  decltype(auto) error(this Self&& self) {
    assert(!self.ok());
    return std::forward<Self>(self).std::template expected<T, Error>::error();
  }
  /// With Apple's libc++, the inherited function does not accept `{}`.
  T value_or(T fallback) && { return ok() ? std::move(**this) : std::move(fallback); }
};

/// Success without a value.
using Status = Result<std::monostate>;
inline Status success() { return std::monostate{}; }

}  // namespace gpl
