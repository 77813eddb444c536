#include "gpl/cli/option_table.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

TEST_SUITE("option table") {

using namespace gpl;
using namespace gpl::cli;

namespace {

using Kind = OptionRow::Kind;

constexpr OptionRow table[] = {
    {"join", Kind::optional_value, "HOST:PORT,...", "Cluster", "join a cluster"},
    {"detach", Kind::flag, "", "Cluster", "go on in the background"},
    {"seed", Kind::list, "HOST", "Cluster", "a peer"},
    {"name", Kind::value, "NAME", "Other", "of it"},
    {"follow", Kind::flag, "", "Other", "go on", 'f'},
};

using Words = std::vector<std::string>;

ParsedOptions parsed(const Words& words, OptionPlace place = OptionPlace::anywhere) {
  const Result<ParsedOptions> options = parse_options(table, words, place);
  REQUIRE_MESSAGE(options.ok(), (options.ok() ? "" : options.error().message));
  return options.value();
}

}  // namespace

TEST_CASE("an option may be given with a value, without one, and not at all") {
  CHECK(parsed({"--join=lab2:7457"}).last("join") == "lab2:7457");
  const ParsedOptions bare = parsed({"--join"});
  CHECK(bare.has("join"));
  CHECK(bare.last("join").empty());
  CHECK_FALSE(parsed({"--detach"}).has("join"));
}

TEST_CASE("an option without its value takes no other option for one") {
  const ParsedOptions options = parsed({"--join", "--detach", "--name", "lab"});
  CHECK(options.has("join"));
  CHECK(options.last("join").empty());
  CHECK(options.has("detach"));
  CHECK(options.last("name") == "lab");
}

TEST_CASE("an option's value may also follow it as a word") {
  CHECK(parsed({"--join", "lab2"}).last("join") == "lab2");
}

TEST_CASE("options stand before, between and behind other words, until a --") {
  const ParsedOptions options =
      parsed({"--seed", "a", "12", "--name", "lab", "-", "--seed=b", "--", "--detach", "--"});
  CHECK(options.all("seed") == Words{"a", "b"});
  CHECK(options.last("name") == "lab");
  CHECK_FALSE(options.has("detach"));
  CHECK(options.rest == Words{"12", "-", "--detach", "--"});
}

TEST_CASE("a command's words are nobody's to take apart") {
  const ParsedOptions options =
      parsed({"--name", "lab", "12", "--", "ls", "--name"}, OptionPlace::before_words);
  CHECK(options.all("name") == Words{"lab"});
  CHECK(options.rest == Words{"12", "--", "ls", "--name"});
  CHECK(parsed({"--", "--detach"}, OptionPlace::before_words).rest == Words{"--", "--detach"});
  CHECK_FALSE(parse_options(table, {"--nmae", "x"}, OptionPlace::before_words).ok());
}

TEST_CASE("some options have a short form, and --help has -h") {
  CHECK(parsed({"-f", "12"}).has("follow"));
  CHECK(parsed({"12", "-h"}).has("help"));
  CHECK(parse_options(table, {"-x"}).error().message.starts_with("unknown option -x"));
}

TEST_CASE("options that need a value say so, and one that may go without does not") {
  const Result<ParsedOptions> missing = parse_options(table, {"--name"});
  REQUIRE_FALSE(missing.ok());
  CHECK(missing.error().message == "--name needs a value");
  CHECK(parse_options(table, {"--join"}).ok());
  CHECK(parse_options(table, {"--name", "--", "ls"}).error().message == "--name needs a value");
}

TEST_CASE("the help shows that a value may be left out") {
  const std::string text = describe_options(table);
  CHECK(text.find("--join[=HOST:PORT,...]  join a cluster\n") != std::string::npos);
  CHECK(text.find("--name NAME ") != std::string::npos);
}

TEST_CASE("an unknown option is refused with the nearest known one") {
  const Result<ParsedOptions> options = parse_options(table, {"--jion"});
  REQUIRE_FALSE(options.ok());
  CHECK(options.error().message == "unknown option --jion; did you mean --join?");
}

}  // TEST_SUITE("option table")
