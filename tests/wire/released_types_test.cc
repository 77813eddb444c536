// The stored types of the last release are recorded in tests/cases/wire/stored-0.4.0.txt. They
// include those of all earlier releases, and may only grow.
#include <doctest/doctest.h>

#include <fstream>
#include <map>
#include <string>
#include <type_traits>
#include <variant>

#include "all_messages.h"

namespace gpl::wire::released {

/// Describes types by their position below a root, so that renaming one changes nothing.
class Schema {
 public:
  template <class T>
  std::string describe() {
    if constexpr (std::is_same_v<T, bool>) {
      return "bool";
    } else if constexpr (std::is_integral_v<T>) {
      return (std::is_signed_v<T> ? "i" : "u") + std::to_string(8 * sizeof(T));
    } else if constexpr (std::is_enum_v<T>) {
      return "enum" + std::to_string(enumerator_count<T>);
    } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, ByteChain> ||
                         is_text<T>) {
      return "bytes";
    } else if constexpr (is_added_field<T>) {
      return "+" + describe<typename T::value_type>();
    } else if constexpr (is_optional<T>) {
      return describe<typename T::value_type>() + "?";
    } else if constexpr (is_vector<T>) {
      return describe<typename T::value_type>() + "*";
    } else if constexpr (is_map<T>) {
      const std::string key = describe<typename T::key_type>();
      return key + "=" + describe<typename T::mapped_type>();
    } else if constexpr (is_shared<T>) {
      return describe<std::remove_const_t<typename T::element_type>>();
    } else if constexpr (is_variant<T>) {
      return alternatives(static_cast<const T*>(nullptr));
    } else if constexpr (is_bare<T>) {
      return members(MemberTypes<T>());
    } else {
      return "(" + members(MemberTypes<T>()) + ")";
    }
  }

  /// Adds the form of each alternative, under the name "ROOT NUMBER".
  template <class... T>
  void add_each(const std::string& root, const std::variant<T...>*,
                std::map<std::string, std::string>& forms) {
    std::size_t number = 0;
    (forms.emplace(root + " " + std::to_string(number++), describe<T>()), ...);
  }

 private:
  template <class... T>
  std::string alternatives(const std::variant<T...>*) {
    return "<" + join({describe<T>()...}) + ">";
  }
  template <class... T>
  std::string members(TypeList<T...>) {
    return join({describe<T>()...});
  }
  static std::string join(std::initializer_list<std::string> forms) {
    std::string text;
    for (const std::string& form : forms)
      if (!form.empty()) text += (text.empty() ? "" : " ") + form;
    return text;
  }
};

namespace {

/// Returns the position of the bracket that closes the list in which `at` lies.
std::size_t end_of_list(std::string_view form, std::size_t at) {
  for (int depth = 0; at < form.size(); ++at) {
    if (form[at] == '(' || form[at] == '<') ++depth;
    if ((form[at] == ')' || form[at] == '>') && depth-- == 0) break;
  }
  return at;
}

/// Whether `now` differs only by Added members, alternatives and enumerators at the ends of lists.
bool extends(const std::string& recorded, const std::string& now) {
  std::size_t at = 0;
  for (std::size_t old = 0; old < recorded.size(); ++old, ++at) {
    const std::string_view rest = std::string_view(now).substr(std::min(at, now.size()));
    if (recorded[old] == '>'
            ? rest.starts_with(' ')
            : recorded[old] == ')' && (rest.starts_with(" +") || rest.starts_with('+')))
      at = end_of_list(now, at);
    if (at >= now.size() || recorded[old] != now[at]) return false;
    if (recorded[old] != 'm') continue;  // of "enum"
    std::size_t old_digits = 0;
    std::size_t digits = 0;
    if (std::stoul(now.substr(at + 1, 4), &digits) <
        std::stoul(recorded.substr(old + 1, 4), &old_digits))
      return false;
    old += old_digits;
    at += digits;
  }
  return at == now.size();
}

}  // namespace

TEST_SUITE("released types") {

TEST_CASE("only additions at the end count as an extension") {
  CHECK(extends("(u64 <(bool) ()> enum9)", "(u64 <(bool +i32) (+u8) (i64)> enum10 +(bytes))"));
  for (const char* changed :
       {"(u64 enum2 bool)", "(u32 enum2)", "(u64 enum1)", "(u64)", "(+i8 u64 enum2)"})
    CHECK_FALSE(extends("(u64 enum2)", changed));
}

TEST_CASE("every stored type extends its form in the last release") {
  Schema schema;
  std::map<std::string, std::string> forms = {
      {"resource-record", schema.describe<ResourceRecord>()},
      {"results", schema.describe<Results>()},
      {"roster", schema.describe<RosterIs>()},
      {"order", schema.describe<AttemptOrder>()},
      {"outcome", schema.describe<EndedAttempt>()}};
  schema.add_each("command", static_cast<const Command*>(nullptr), forms);
  schema.add_each("snapshot", static_cast<const StatePart*>(nullptr), forms);
  std::ifstream recorded(GPL_TEST_CASES "/wire/stored-0.4.0.txt");
  REQUIRE(recorded.is_open());
  for (std::string line; std::getline(recorded, line);) {
    const std::size_t form = line.find('(');
    const std::string name = line.substr(0, form - 1);
    INFO(name << " is now " << forms[name]);
    CHECK(extends(line.substr(form), forms[name]));
  }
}

TEST_CASE("the messages that contain stored values keep their numbers") {
  CHECK(Answer(Results{}).index() == 14);
  CHECK(LinkMessage(RosterIs{}).index() == 15);
}

}  // TEST_SUITE("released types")

}  // namespace gpl::wire::released
