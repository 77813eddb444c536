// Every stored or transmitted type, as a reader at a released feature level sees it, is recorded in
// tests/cases/wire/level-N.txt. An addition that lacks a level changes that view and fails here.
#include <doctest/doctest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <type_traits>
#include <variant>

#include "all_messages.h"
#include "gpl/core/levels.h"
#include "gpl/core/releases.h"
#include "gpl/wire/gang_message.h"

namespace gpl::wire::released {

/// Describes types by their position below a root, so that renaming one changes nothing.
class Schema {
 public:
  explicit Schema(FeatureLevel level) : level_(level) {}

  template <class T>
  std::string describe() {
    if constexpr (std::is_same_v<T, bool>) {
      return "bool";
    } else if constexpr (std::is_integral_v<T>) {
      return (std::is_signed_v<T> ? "i" : "u") + std::to_string(8 * sizeof(T));
    } else if constexpr (std::is_enum_v<T>) {
      std::size_t count = 0;
      for (std::uint64_t number = 0; number < enumerator_count<T>; ++number)
        if (levels::of(static_cast<T>(number)) <= level_) ++count;
      return "enum" + std::to_string(count);
    } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, ByteChain> ||
                         is_text<T>) {
      return "bytes";
    } else if constexpr (is_added_field<T>) {
      return T::added_in <= level_ ? "+" + describe<typename T::value_type>() : "";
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

  /// One line for each alternative of a message type.
  template <class... T>
  std::string lines(const std::string& root, const std::variant<T...>*) {
    std::string text;
    std::size_t number = 0;
    const auto add = [&](const std::string& form) {
      if (!form.empty()) text += root + " " + std::to_string(number) + " " + form + "\n";
      ++number;
    };
    (add(alternative<T>()), ...);
    return text;
  }

 private:
  template <class T>
  std::string alternative() {
    return levels::of(T{}) <= level_ ? describe<T>() : "";
  }
  template <class... T>
  std::string alternatives(const std::variant<T...>*) {
    return "<" + join({alternative<T>()...}) + ">";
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

  FeatureLevel level_;
};

namespace {

std::string schema_at(FeatureLevel level) {
  Schema schema(level);
  const auto variant = [&]<class T>(const char* root, const T*) {
    return schema.lines(root, static_cast<const T*>(nullptr));
  };
  std::string text = variant("command", static_cast<const Command*>(nullptr));
  text += variant("snapshot", static_cast<const StatePart*>(nullptr));
  text += variant("request", static_cast<const Question*>(nullptr));
  text += variant("response", static_cast<const Answer*>(nullptr));
  text += variant("to-keeper", static_cast<const PeerToKeeper*>(nullptr));
  text += variant("from-keeper", static_cast<const KeeperToPeer*>(nullptr));
  text += variant("link", static_cast<const LinkMessage*>(nullptr));
  text += "gang-plan " + schema.describe<GangPlan>() + "\n";
  text += "gang-message " + schema.describe<GangMessage>() + "\n";
  if (level >= AskResources::added_in)
    text += "resource-record " + schema.describe<ResourceRecord>() + "\n";
  return text;
}

}  // namespace

TEST_SUITE("released types") {

TEST_CASE("a reader at a released level sees the types that were recorded for it") {
  for (FeatureLevel level = first_feature_level; level <= newest_feature_level; ++level) {
    if (level == 2) continue;
    const std::string path = GPL_TEST_CASES "/wire/level-" + std::to_string(level) + ".txt";
    const std::string schema = schema_at(level);
    if (level > last_released_level && std::getenv("GPL_RECORD_LEVEL") != nullptr)
      std::ofstream(path) << schema;
    INFO(path << ": a released level must not change. Give the addition an unreleased level "
                 "(core/feature_level.h), and record that level by running this test with "
                 "GPL_RECORD_LEVEL=1.");
    std::ifstream recorded(path);
    REQUIRE(recorded.is_open());
    std::istringstream current(schema);
    std::string expected;
    for (std::string line; std::getline(current, line);) {
      std::getline(recorded, expected);
      REQUIRE(line == expected);
    }
    CHECK_FALSE(std::getline(recorded, expected));
  }
}

}  // TEST_SUITE("released types")

}  // namespace gpl::wire::released
