#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "gpl/core/added.h"
#include "gpl/core/boxed.h"
#include "gpl/core/id.h"
#include "gpl/core/members.h"
#include "gpl/core/result.h"
#include "gpl/core/shared_bytes.h"
#include "gpl/core/time.h"
#include "gpl/core/type_kinds.h"
#include "gpl/raft/configuration.h"

/// How a type of C++ travels: which of the forms that writer.h and reader.h know it has. Structs
/// are their members (members.h).
namespace gpl::wire {

/// A struct of one member that travels as that member, without an array around it.
template <class T>
inline constexpr bool is_bare = false;
template <class Tag>
inline constexpr bool is_bare<Id<Tag>> = true;
template <>
inline constexpr bool is_bare<Duration> = true;
template <>
inline constexpr bool is_bare<Instant> = true;
template <>
inline constexpr bool is_bare<Moment> = true;

/// A struct whose reader skips unknown fields at its end. Hellos need this, because they are sent
/// before the protocol is agreed. T::may_grow_beyond members are always present. Never use it in
/// the log or in a snapshot, where a skipped field would make the state machines differ.
template <class T>
inline constexpr bool may_grow = requires {
  T::may_grow_beyond;
};

namespace detail {

template <class... Members>
consteval std::size_t count_original(TypeList<Members...>) {
  constexpr std::size_t added_count = (std::size_t{0} + ... + std::size_t{is_added_field<Members>});
  constexpr std::array<bool, sizeof...(Members)> is_added = {is_added_field<Members>...};
  static_assert(std::is_sorted(is_added.begin(), is_added.end()),
                "a member that follows an Added must be one too");
  return sizeof...(Members) - added_count;
}

}  // namespace detail

/// The number of members that are always encoded. Those after them are Added.
template <class T>
inline constexpr std::size_t original_members = detail::count_original(MemberTypes<T>());

template <class T>
constexpr std::size_t fewest_members() {
  if constexpr (may_grow<T>) {
    static_assert(T::may_grow_beyond <= original_members<T>);
    return T::may_grow_beyond;
  } else {
    return original_members<T>;
  }
}

/// The number of members that the encoding of `value` has: it ends with the last added field that
/// differs from its default.
template <class T>
std::size_t encoded_members(const T& value) {
  std::size_t count = original_members<T>;
  if constexpr (original_members<T> < member_count<T>) {
    std::size_t number = 0;
    const auto note = [&]<class Member>(const Member& member) {
      ++number;
      if constexpr (is_added_field<Member>)
        if (!member.is_default()) count = number;
    };
    with_members(value, [&](const auto&... members) { (note(members), ...); });
  }
  return count;
}

/// A class that travels as its text.
template <class T>
inline constexpr bool is_text = !std::is_aggregate_v<T> && requires(const T& value) {
  { T::parse(std::string_view()) } -> std::same_as<Result<T>>;
  { value.to_string() } -> std::same_as<std::string>;
};

/// What values of T have to fulfil beyond the types of their members. Required of what is encoded;
/// what does not is refused when decoded.
template <class T>
struct Rule {
  bool (*holds)(const T&) = nullptr;
  std::string_view words;  ///< "the first task is not after the last"; empty: nothing is asked
};
template <class T>
inline constexpr Rule<T> rule = {};
template <>
inline constexpr Rule<TaskRange> rule<TaskRange> = {
    [](const TaskRange& range) { return range.first <= range.last; },
    "the first task is not after the last"};
template <>
inline constexpr Rule<raft::Configuration> rule<raft::Configuration> = {
    [](const raft::Configuration& nodes) { return raft::is_valid(nodes); },
    "its nodes are sorted, and none is both voter and learner"};

template <class T>
constexpr std::size_t smallest_encoding();

namespace detail {

template <class... T>
constexpr std::size_t least_of_smallest(const std::variant<T...>*) {
  return std::min({smallest_encoding<T>()...});
}
/// Of the first `count` members.
template <class... Members>
constexpr std::size_t sum_of_smallest(TypeList<Members...>, std::size_t count) {
  const std::array<std::size_t, sizeof...(Members)> each = {smallest_encoding<Members>()...};
  std::size_t sum = 0;
  for (std::size_t i = 0; i < count; ++i) sum += each[i];
  return sum;
}

}  // namespace detail

/// The fewest bytes that a T takes: what a claimed number of them is checked against.
template <class T>
constexpr std::size_t smallest_encoding() {
  constexpr std::size_t head = 1;
  if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, ByteChain> || is_text<T>) {
    return head + 1;
  } else if constexpr (is_variant<T>) {
    return head + 1 + detail::least_of_smallest(static_cast<const T*>(nullptr));
  } else if constexpr (is_shared<T>) {
    return smallest_encoding<std::remove_const_t<typename T::element_type>>();
  } else if constexpr (std::is_aggregate_v<T>) {
    return (is_bare<T> ? 0 : head) + detail::sum_of_smallest(MemberTypes<T>(), fewest_members<T>());
  }
  return head;
}

}  // namespace gpl::wire
