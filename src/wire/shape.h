#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/boxed.h"
#include "gpl/core/id.h"
#include "gpl/core/members.h"
#include "gpl/core/one_of.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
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

/// A struct that may grow at its end: T::may_grow_beyond members were in its first release, and are
/// always sent. Of those after them, the ones that are not known here are passed over, and the ones
/// that an older gpl does not send keep their defaults. Never what is in the log or in a snapshot,
/// where state machines would differ.
template <class T>
inline constexpr bool may_grow = requires {
  T::may_grow_beyond;
};
template <class T>
constexpr std::size_t fewest_members() {
  if constexpr (may_grow<T>) {
    static_assert(T::may_grow_beyond <= member_count<T>);
    return T::may_grow_beyond;
  } else {
    return member_count<T>;
  }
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
inline constexpr bool is_optional = false;
template <class T>
inline constexpr bool is_optional<std::optional<T>> = true;
template <class T>
inline constexpr bool is_optional<Boxed<T>> = true;

template <class T>
inline constexpr bool is_vector = false;
template <class T>
inline constexpr bool is_vector<std::vector<T>> = true;

template <class T>
inline constexpr bool is_map = false;
template <class K, class V>
inline constexpr bool is_map<std::map<K, V>> = true;

template <class T>
inline constexpr bool is_variant = false;
template <class... T>
inline constexpr bool is_variant<std::variant<T...>> = true;
template <class Named>
inline constexpr bool is_variant<OneOf<Named>> = true;

template <class T>
inline constexpr bool is_shared = false;
template <class T>
inline constexpr bool is_shared<std::shared_ptr<const T>> = true;

template <class T>
constexpr std::size_t smallest_encoding();

namespace detail {

template <class... T>
constexpr std::size_t least_of_smallest(const std::variant<T...>*) {
  return std::min({smallest_encoding<T>()...});
}
/// Of the first `count` members.
template <std::size_t count>
struct SumOfSmallest {
  template <class... Members>
  static constexpr std::size_t sum() {
    const std::array<std::size_t, sizeof...(Members)> each = {smallest_encoding<Members>()...};
    return std::accumulate(each.begin(), each.begin() + count, std::size_t{0});
  }
  template <class... Members>
  auto operator()(const Members&...) const
      -> std::integral_constant<std::size_t, sum<Members...>()>;
};

}  // namespace detail

/// The fewest bytes that a T takes: what a claimed number of them is checked against.
template <class T>
constexpr std::size_t smallest_encoding() {
  constexpr std::size_t head = 1;
  if constexpr (std::is_same_v<T, std::string> || is_text<T>) {
    return head + 1;
  } else if constexpr (is_variant<T>) {
    return head + 1 + detail::least_of_smallest(static_cast<const T*>(nullptr));
  } else if constexpr (is_shared<T>) {
    return smallest_encoding<std::remove_const_t<typename T::element_type>>();
  } else if constexpr (std::is_aggregate_v<T>) {
    using Sum = decltype(with_members(std::declval<const T&>(),
                                      detail::SumOfSmallest<fewest_members<T>()>()));
    return (is_bare<T> ? 0 : head) + Sum::value;
  }
  return head;
}

}  // namespace gpl::wire
