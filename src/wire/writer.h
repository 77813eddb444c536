#pragma once

#include <array>
#include <cassert>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "wire/shape.h"

namespace gpl::wire {

/// Appends values to bytes in msgpack, each in its shortest form.
class Writer {
 public:
  /// Begins with `start`, which is no msgpack value.
  explicit Writer(std::string start) : bytes_(std::move(start)) {}

  void natural(std::uint64_t value);
  void integer(std::int64_t value);
  void boolean(bool value);
  void nothing();
  /// These require fewer than 2^32 bytes, elements or pairs.
  void bytes(std::string_view value);
  void chain(const ByteChain& value);
  void array(std::size_t count);  ///< that many values follow
  void map(std::size_t count);    ///< that many pairs of values follow

  /// The output is `front()`, which ends with the last large chain, followed by `take()`.
  ByteChain& front() { return front_; }
  std::string take() && { return std::move(bytes_); }

  /// What the library packs its bytes by.
  void write(const char* data, std::size_t size) { bytes_.append(data, size); }

 private:
  ByteChain front_;
  std::string bytes_;
};

/// Writes any type that has a form (see reader.h for the inverse). A struct is an array of its
/// fields, a variant [alternative, value], an optional its value or nil, a string bin, an enum its
/// number.
template <class T>
void write(Writer& out, const T& value);

namespace detail {

template <class T>
void write_struct(Writer& out, const T& value) {
  if constexpr (original_members<T> == member_count<T>) {
    if constexpr (!is_bare<T>) out.array(member_count<T>);
    with_members(value, [&](const auto&... members) { (write(out, members), ...); });
  } else {
    std::size_t left = encoded_members(value);
    out.array(left);
    with_members(value, [&](const auto&... members) {
      static_cast<void>(((left-- > 0 && (write(out, members), true)) && ...));
    });
  }
}

template <class T, std::size_t index>
void write_alternative(Writer& out, const T& value) {
  write(out, *std::get_if<index>(&value));
}

template <class T, std::size_t... index>
void write_variant(Writer& out, const T& value, std::index_sequence<index...>) {
  // A table of its own: std::visit takes the compiler several times as long for some 50
  // alternatives.
  constexpr std::array<void (*)(Writer&, const T&), sizeof...(index)> alternatives = {
      &write_alternative<T, index>...};
  out.array(2);
  out.natural(value.index());
  alternatives[value.index()](out, value);
}

template <class T>
void write_map(Writer& out, const T& value) {
  out.map(value.size());
  for (const auto& [key, mapped] : value) {
    write(out, key);
    write(out, mapped);
  }
}

template <class T>
void write_enum(Writer& out, T value) {
  const auto number = static_cast<std::uint64_t>(value);
  assert(number < enumerator_count<T>);
  out.natural(number);
}

}  // namespace detail

template <class T>
void write(Writer& out, const T& value) {
  if constexpr (!rule<T>.words.empty()) assert(rule<T>.holds(value));
  if constexpr (std::same_as<T, bool>) {
    out.boolean(value);
  } else if constexpr (std::unsigned_integral<T>) {
    out.natural(value);
  } else if constexpr (std::signed_integral<T>) {
    out.integer(value);
  } else if constexpr (std::is_enum_v<T>) {
    detail::write_enum(out, value);
  } else if constexpr (std::same_as<T, std::string>) {
    out.bytes(value);
  } else if constexpr (std::same_as<T, ByteChain>) {
    out.chain(value);
  } else if constexpr (is_text<T>) {
    out.bytes(value.to_string());
  } else if constexpr (is_added_field<T>) {
    write(out, *value);
  } else if constexpr (is_optional<T>) {
    value ? write(out, *value) : out.nothing();
  } else if constexpr (is_vector<T>) {
    out.array(value.size());
    for (const auto& element : value) write(out, element);
  } else if constexpr (is_map<T>) {
    detail::write_map(out, value);
  } else if constexpr (is_variant<T>) {
    detail::write_variant(out, value, std::make_index_sequence<std::variant_size_v<T>>());
  } else if constexpr (is_shared<T>) {
    assert(value != nullptr);
    write(out, *value);
  } else {
    detail::write_struct(out, value);
  }
}

}  // namespace gpl::wire
