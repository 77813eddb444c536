#include "attempt/keeper/hiding_check.h"

#include <doctest/doctest.h>

#include <string>

TEST_SUITE("hiding check") {

namespace hiding_check_test {

using gpl::probe::ProbeAnswer;
using Kind = gpl::attempt::HidingVerdict::Kind;

constexpr const char* both = "GPU 0: A100 (UUID: GPU-a)\nGPU 1: A100 (UUID: GPU-b)\n";
constexpr const char* own = "GPU 0: A100 (UUID: GPU-b)\n";

ProbeAnswer printed(const std::string& out, int status = 0, const std::string& err = "") {
  return {ProbeAnswer::Ending::exited, status, out, err};
}

Kind verdict_of(const ProbeAnswer& inside, const ProbeAnswer& outside = printed(both)) {
  return gpl::attempt::judge_hiding(outside, inside, "GPU-b").kind;
}

TEST_CASE("hiding works if the driver lists the remaining card without a new error") {
  CHECK(verdict_of(printed(own)) == Kind::works);
  CHECK(verdict_of(printed(both)) == Kind::still_lists_others);
  CHECK(verdict_of(printed(own, 0, "an old error\n"), printed(both, 0, "an old error\n")) ==
        Kind::works);
}

TEST_CASE("a failure that occurs only in the view counts against hiding") {
  CHECK(verdict_of(printed(own, 0, "Unable to determine the device handle for gpu 0\n")) ==
        Kind::breaks_driver);
  CHECK(verdict_of(printed(own, 4)) == Kind::breaks_driver);
  CHECK(verdict_of(printed("No devices found.\n")) == Kind::breaks_driver);
}

TEST_CASE("a driver that fails anyway or is slow gives no verdict") {
  CHECK(verdict_of(printed("", 9), printed("", 9)) == Kind::unknown);
  CHECK(verdict_of({ProbeAnswer::Ending::timed_out, 0, "", ""}) == Kind::unknown);
}

}  // namespace hiding_check_test

}  // TEST_SUITE("hiding check")
