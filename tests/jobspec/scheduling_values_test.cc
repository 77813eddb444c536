#include <doctest/doctest.h>

#include "gpl/core/text.h"
#include "gpl/slurm/syntax/begin_time.h"
#include "gpl/slurm/syntax/host_list.h"

namespace gpl::slurm {

TEST_SUITE("scheduling values") {
TEST_CASE("host lists expand and compress within bounds") {
  CHECK(joined(expand_host_list("r[1-2]n[09-10] x").value(), ",") == "r1n09,r1n10,r2n09,r2n10,x");
  for (const std::string list : {"n[01-03,7],login", "n[9-11]", "b1,a1", ""})
    CHECK(compress_host_list(expand_host_list(list).value()) == list);
  for (const char* list : {"n[", "n]", "n[]", "n[2-1]", "n[0-4294967295]", "[0-999][0-999]"})
    CHECK(!expand_host_list(list).ok());
}

TEST_CASE("begin times have Slurm's formats") {
  const Instant now = parse_slurm_time("2030-01-20T13:00", Instant{}).value();
  const std::pair<const char*, std::int64_t> hours_later[] = {
      {"now+3600", 1}, {"now+2hours", 2}, {"16:00", 3},      {"4:00 PM", 3},
      {"teatime", 3},  {"noon", 23},      {"tomorrow", 11},  {"01/21/30-01:00", 12},
      {"012130", 11},  {"01.21", 11},     {"2030-01-21", 11}};
  for (const auto& each : hours_later)
    CHECK(parse_slurm_time(each.first, now).value() == now + seconds(each.second * 3600));
  for (const char* text : {"", "soon", "25:00", "2030-02-30", "now+", "now+4000000000weeks"})
    CHECK(!parse_slurm_time(text, now).ok());
}
}  // TEST_SUITE("scheduling values")

}  // namespace gpl::slurm
