#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "wire/shape.h"

namespace gpl::wire {

/// Reads msgpack values from bytes that anyone may have sent, one after the other, without building
/// a tree of them. A value in a longer form than the shortest is refused, as is a length that the
/// bytes left cannot hold.
///
/// The library's parser is not used: it pushes what it finds at a visitor, while a typed decoder
/// asks for what it expects; it keeps a stack on the heap for every parse; and it does not tell a
/// claimed length from one that the input can hold.
class Reader {
 public:
  /// Reads from byte `at` on. The bytes must remain live while the Reader and what it returned are.
  /// `owner` is as in `decode`.
  Reader(std::string_view bytes, std::size_t at, SharedBytes owner = {})
      : owner_(std::move(owner)), bytes_(bytes), at_(at) {}

  // Each reads one value; false when there is another or none, and then the fault is noted.
  [[nodiscard]] bool boolean(bool& value);
  [[nodiscard]] bool bytes(std::string_view& value);
  [[nodiscard]] bool chain(ByteChain& value);
  template <std::integral T>
  [[nodiscard]] bool number(T& value) {
    std::uint64_t bits = 0;
    if (!number(std::int64_t{std::numeric_limits<T>::min()},
                std::uint64_t{std::numeric_limits<T>::max()}, bits)) {
      return false;
    }
    value = static_cast<T>(bits);
    return true;
  }
  /// Passes over one value and what is in it, however deep.
  [[nodiscard]] bool skip();

  // Each reads how many values, or pairs of them, follow. `smallest` is the least number of bytes
  // that one (a pair) takes: a count for which too few bytes are left is refused.
  [[nodiscard]] bool array(std::size_t& count, std::size_t smallest);
  [[nodiscard]] bool map(std::size_t& count, std::size_t smallest);

  // For the templates below, which are many: what is alike for every type is compiled once.
  /// Reads how many fields follow, from `fewest` to `most`. `type`: as type_name.
  [[nodiscard]] bool fields(std::size_t& count, std::size_t fewest, std::size_t most,
                            std::string_view type);
  /// The first half of a pair of alternative and value: below `count`.
  [[nodiscard]] bool alternative(std::size_t& number, std::size_t count);
  [[nodiscard]] bool enumerator(std::uint64_t& number, std::uint64_t last);

  /// Whether the next value is nothing (nil); if so it is read.
  bool nothing();

  std::size_t position() const { return at_; }
  std::size_t left() const { return bytes_.size() - at_; }

  /// Notes a fault in what begins at byte `at`. Always false.
  bool fail(std::string_view what, std::size_t at);
  bool fail_rule(std::string_view words, std::size_t at);
  /// Says where the noted fault is: "field 3 of submit". From the inside out. Always false.
  bool fail_within_field(std::size_t number, std::string_view type);
  /// "field 3 of submit: expected a string at byte 17". Requires a fault.
  const std::string& fault() const { return fault_; }

 private:
  [[nodiscard]] bool number(std::int64_t low, std::uint64_t high, std::uint64_t& bits);
  bool ended(std::string_view expected);
  bool head(unsigned char& byte, std::string_view expected);
  bool tail(std::size_t size, std::uint64_t& value);
  bool length(std::size_t size, std::uint64_t smallest, std::size_t& value);
  bool count_fits(std::size_t count, std::size_t smallest, std::size_t start);
  bool unexpected(std::string_view expected, std::size_t at);

  SharedBytes owner_;
  std::string_view bytes_;
  std::size_t at_;
  std::string fault_;
  bool has_place_ = false;
};

/// Reads into `value`, which must be as its default constructor made it, what `write` writes; false
/// with the fault noted in `in` for anything else: lists and structs of another length, numbers
/// that the type cannot hold, unknown enumerators and alternatives, maps whose keys do not ascend
/// (equal ones included), texts not in their normal form. So what is read is written again as it
/// was.
template <class T>
[[nodiscard]] bool read(Reader& in, T& value);

namespace detail {

template <class T>
bool read_struct(Reader& in, T& value) {
  std::size_t count = member_count<T>;
  if constexpr (!is_bare<T>) {
    constexpr std::size_t most =
        may_grow<T> ? std::numeric_limits<std::size_t>::max() : member_count<T>;
    if (!in.fields(count, fewest_members<T>(), most, type_name<T>)) return false;
  }
  std::size_t number = 0;
  const bool all = with_members(value, [&](auto&... members) {
    return ((number == count || (++number, read(in, members))) && ...);
  });
  if constexpr (!is_bare<T>) {
    if (!all) return in.fail_within_field(number, type_name<T>);
    if constexpr (may_grow<T>) {
      for (; number < count; ++number)
        if (!in.skip()) return false;
    } else if constexpr (original_members<T> < member_count<T>) {
      if (count != encoded_members(value))
        return in.fail("non-minimal encoding: the last field has its default value", in.position());
    }
  }
  return all;
}

template <class T, std::size_t index>
bool read_alternative(Reader& in, T& value) {
  return read(in, value.template emplace<index>());
}

template <class T, std::size_t... index>
bool read_variant(Reader& in, T& value, std::index_sequence<index...>) {
  constexpr std::array<bool (*)(Reader&, T&), sizeof...(index)> alternatives = {
      &read_alternative<T, index>...};
  std::size_t number = 0;
  return in.alternative(number, alternatives.size()) && alternatives[number](in, value);
}

template <class T>
bool read_vector(Reader& in, T& value) {
  constexpr std::size_t smallest = smallest_encoding<typename T::value_type>();
  static_assert(sizeof(typename T::value_type) <= 336 * smallest,
                "a few bytes would take too much memory: see decode in codec.h");
  std::size_t count = 0;
  if (!in.array(count, smallest)) return false;
  // emplace_back would instantiate the code that grows a vector, for every element type.
  T(count).swap(value);
  for (auto& element : value) {
    if (!read(in, element)) return false;
  }
  return true;
}

template <class T>
bool read_map(Reader& in, T& value) {
  using Key = typename T::key_type;
  using Mapped = typename T::mapped_type;
  std::size_t count = 0;
  if (!in.map(count, smallest_encoding<Key>() + smallest_encoding<Mapped>())) return false;
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t start = in.position();
    Key key{};
    if (!read(in, key)) return false;
    if (!value.empty() && !(value.rbegin()->first < key)) {
      return in.fail("unsorted or duplicate map key", start);
    }
    if (!read(in, value.emplace_hint(value.end(), std::move(key), Mapped{})->second)) return false;
  }
  return true;
}

template <class T>
bool read_enum(Reader& in, T& value) {
  std::uint64_t number = 0;
  if (!in.enumerator(number, enumerator_count<T> - 1)) return false;
  value = static_cast<T>(number);
  return true;
}

inline bool read_string(Reader& in, std::string& value) {
  std::string_view bytes;
  if (!in.bytes(bytes)) return false;
  value = bytes;
  return true;
}

template <class T>
bool read_text(Reader& in, T& value) {
  const std::size_t start = in.position();
  std::string_view text;
  if (!in.bytes(text)) return false;
  auto parsed = T::parse(text);
  if (!parsed.ok()) return in.fail(std::move(parsed).error().message, start);
  value = std::move(parsed).value();
  if (value.to_string() != text) return in.fail("text not in canonical form", start);
  return true;
}

template <class T>
bool read_shared(Reader& in, T& value) {
  auto made = std::make_shared<std::remove_const_t<typename T::element_type>>();
  if (!read(in, *made)) return false;
  value = std::move(made);
  return true;
}

template <class T>
bool read_form(Reader& in, T& value) {
  if constexpr (std::same_as<T, bool>) {
    return in.boolean(value);
  } else if constexpr (std::integral<T>) {
    return in.number(value);
  } else if constexpr (std::is_enum_v<T>) {
    return read_enum(in, value);
  } else if constexpr (std::same_as<T, std::string>) {
    return read_string(in, value);
  } else if constexpr (std::same_as<T, ByteChain>) {
    return in.chain(value);
  } else if constexpr (is_text<T>) {
    return read_text(in, value);
  } else if constexpr (is_added_field<T>) {
    return read(in, *value);
  } else if constexpr (is_optional<T>) {
    return in.nothing() || read(in, value.emplace());
  } else if constexpr (is_vector<T>) {
    return read_vector(in, value);
  } else if constexpr (is_map<T>) {
    return read_map(in, value);
  } else if constexpr (is_variant<T>) {
    return read_variant(in, value, std::make_index_sequence<std::variant_size_v<T>>());
  } else if constexpr (is_shared<T>) {
    return read_shared(in, value);
  } else {
    return read_struct(in, value);
  }
}

}  // namespace detail

template <class T>
bool read(Reader& in, T& value) {
  const std::size_t start = in.position();
  if (!detail::read_form(in, value)) return false;
  if constexpr (!rule<T>.words.empty()) {
    if (!rule<T>.holds(value)) {
      return in.fail_rule(rule<T>.words, start);
    }
  }
  return true;
}

}  // namespace gpl::wire
