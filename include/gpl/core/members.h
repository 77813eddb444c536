#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>
#include <utility>

/// What is declared, found by the compiler. The members of plain structs: what is encoded, decoded
/// and digested is what the struct declares, in that order. And the names of types and enumerators.
namespace gpl {

namespace detail {

/// Converts to a member of any type. Declared only.
struct AnyMember {
  template <class T>
  operator T() const;
};

template <class T, std::size_t... I>
consteval bool takes_members(std::index_sequence<I...>) {
  return requires { T{(static_cast<void>(I), AnyMember{})...}; };
}

template <class T, std::size_t count = 0>
consteval std::size_t count_members() {
  if constexpr (takes_members<T>(std::make_index_sequence<count + 1>()))
    return count_members<T, count + 1>();
  else
    return count;
}

}  // namespace detail

template <class T>
inline constexpr std::size_t member_count = detail::count_members<T>();

namespace detail {

/// One specialization for each number of members, so that a use instantiates only its own.
template <std::size_t count>
struct Binder {
  static_assert(count == 0, "with_members supports structs of up to 43 members");
  template <class T, class Visit>
  static constexpr decltype(auto) bind(T&, Visit& visit) {
    return visit();
  }
};
#define GPL_MEMBERS(count, ...)                                    \
  template <>                                                      \
  struct Binder<(count)> {                                         \
    template <class T, class Visit>                                \
    static constexpr decltype(auto) bind(T& value, Visit& visit) { \
      auto& [__VA_ARGS__] = value;                                 \
      return visit(__VA_ARGS__);                                   \
    }                                                              \
  };
GPL_MEMBERS(1, a)
GPL_MEMBERS(2, a, b)
GPL_MEMBERS(3, a, b, c)
GPL_MEMBERS(4, a, b, c, d)
GPL_MEMBERS(5, a, b, c, d, e)
GPL_MEMBERS(6, a, b, c, d, e, f)
GPL_MEMBERS(7, a, b, c, d, e, f, g)
GPL_MEMBERS(8, a, b, c, d, e, f, g, h)
GPL_MEMBERS(9, a, b, c, d, e, f, g, h, i)
GPL_MEMBERS(10, a, b, c, d, e, f, g, h, i, j)
GPL_MEMBERS(11, a, b, c, d, e, f, g, h, i, j, k)
GPL_MEMBERS(12, a, b, c, d, e, f, g, h, i, j, k, l)
GPL_MEMBERS(13, a, b, c, d, e, f, g, h, i, j, k, l, m)
GPL_MEMBERS(14, a, b, c, d, e, f, g, h, i, j, k, l, m, n)
GPL_MEMBERS(15, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o)
GPL_MEMBERS(16, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
GPL_MEMBERS(17, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)
GPL_MEMBERS(18, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r)
GPL_MEMBERS(19, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s)
GPL_MEMBERS(20, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t)
GPL_MEMBERS(21, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u)
GPL_MEMBERS(22, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v)
GPL_MEMBERS(23, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w)
GPL_MEMBERS(24, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x)
GPL_MEMBERS(25, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y)
GPL_MEMBERS(26, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z)
GPL_MEMBERS(27, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A)
GPL_MEMBERS(28, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B)
GPL_MEMBERS(29, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C)
GPL_MEMBERS(30, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D)
GPL_MEMBERS(31, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E)
GPL_MEMBERS(32, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F)
GPL_MEMBERS(33, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G)
GPL_MEMBERS(34, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H)
GPL_MEMBERS(35, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I)
GPL_MEMBERS(36, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J)
GPL_MEMBERS(37, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J, K)
GPL_MEMBERS(38, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J, K, L)
GPL_MEMBERS(39, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J, K, L, M)
GPL_MEMBERS(40, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J, K, L, M, N)
GPL_MEMBERS(41, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J, K, L, M, N, O)
GPL_MEMBERS(42, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J, K, L, M, N, O, P)
GPL_MEMBERS(43, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, A, B,
            C, D, E, F, G, H, I, J, K, L, M, N, O, P, Q)
#undef GPL_MEMBERS

}  // namespace detail

/// What `visit` returns for the members of `value`, all at once.
template <class T, class Visit>
constexpr decltype(auto) with_members(T& value, Visit&& visit) {
  return detail::Binder<member_count<std::remove_const_t<T>>>::bind(value, visit);
}

template <class... T>
struct TypeList {};

namespace detail {

struct ListTypes {
  template <class... Members>
  constexpr TypeList<Members...> operator()(const Members&...) const {
    return {};
  }
};

}  // namespace detail

/// The types of the members of T, as a TypeList.
template <class T>
using MemberTypes = decltype(with_members(std::declval<const T&>(), detail::ListTypes()));

namespace detail {

/// What the compiler calls a template's argument, behind its name and " = ".
constexpr std::string_view argument_in(std::string_view function, std::string_view name) {
  const std::size_t start = function.find(name) + name.size();
  return function.substr(start, function.find_first_of(";]", start) - start);
}
template <class T>
constexpr std::string_view spelling() {
  return argument_in(__PRETTY_FUNCTION__, "T = ");
}
/// A value without a name is spelt as a cast, "(E)3".
template <auto value>
constexpr std::string_view enumerator() {
  const std::string_view spelt = argument_in(__PRETTY_FUNCTION__, "value = ");
  return spelt.starts_with('(') ? std::string_view() : spelt.substr(spelt.rfind(':') + 1);
}
template <class E, std::uint64_t count = 0>
consteval std::uint64_t count_enumerators() {
  if constexpr (!enumerator<static_cast<E>(count)>().empty())
    return count_enumerators<E, count + 1>();
  else
    return count;
}
template <class E, std::size_t... number>
consteval auto enumerators(std::index_sequence<number...>) {
  return std::array<std::string_view, sizeof...(number)>{enumerator<static_cast<E>(number)>()...};
}

}  // namespace detail

/// The type as it is spelt in C++; `words_of` makes "job spec" of "gpl::JobSpec".
template <class T>
inline constexpr std::string_view type_name = detail::spelling<T>();

/// Of enums without gaps from 0.
template <class E>
inline constexpr std::uint64_t enumerator_count = detail::count_enumerators<E>();
/// "gpu_none" of ReasonCode::gpu_none: for enums whose names people and programs are told.
template <class E>
constexpr std::string_view enumerator_name(E value) {
  constexpr auto names = detail::enumerators<E>(std::make_index_sequence<enumerator_count<E>>());
  return names[static_cast<std::size_t>(value)];
}

}  // namespace gpl
