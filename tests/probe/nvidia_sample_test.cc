#include "probe/devices/nvidia_sample.h"

#include <doctest/doctest.h>

#include "gpl/core/text.h"

TEST_SUITE("nvidia sample") {

using gpl::GpuReading;

namespace {

auto parse_row(const std::string& line) {
  return gpl::probe::parse_nvidia_sample(line, gpl::probe::nvidia_sample_fields());
}

}  // namespace

TEST_CASE("a row is converted to bytes and milliwatts") {
  CHECK(parse_row("3, GPU-a, 97, 2, 61, 106.56, P0, None, 0, 0\r").value().reading ==
        GpuReading{97, 2 << 20, 61, 106'560});
}

TEST_CASE("the busiest engine gives the utilization") {
  CHECK(parse_row("0, GPU-a, 1,,,,,, 100, 40").value().reading == GpuReading{100});
  CHECK(parse_row("0, GPU-a, 1,,,,,, [N/A], 40").value().reading == GpuReading{40});
  CHECK(parse_row("0, GPU-a, [N/A],,,,,, 0, 0").value().reading == GpuReading{});
}

TEST_CASE("zero is a value") {
  CHECK(parse_row("0, GPU-a, 0, 0, 0, 0.00, P8, None, 0, 0").value().reading ==
        GpuReading{0, 0, 0, 0});
}

TEST_CASE("unavailable and implausible cells are absent") {
  for (const char* cell :
       {"[N/A]", "[GPU is lost]", "", "nan", "inf", "-300", "4294967295", "1x"}) {
    const std::string row =
        gpl::joined({"0", "GPU-a", cell, cell, cell, cell, cell, cell, cell, cell}, ", ");
    CHECK_MESSAGE(parse_row(row).value().reading == GpuReading{}, row);
  }
}

TEST_CASE("other lines are not rows") {
  for (const char* line :
       {"", "0, GPU-a, 1, 2, 3", "0, GPU-a, 1, 2, 3, 4, 5", "a, b, c, d, e, f, g, h, i, j"})
    CHECK_FALSE(parse_row(line).has_value());
}

TEST_CASE("only the driver's verdict is a fault") {
  CHECK(parse_row("0, GPU-a, [GPU is lost], 0, 30, 1, P8, None, 0, 0").value().fault ==
        "GPU is lost");
  CHECK_FALSE(parse_row("0, GPU-a, 0, 0, 30, 1, P8, Reset, 0, 0").value().fault.empty());
  CHECK(parse_row("0, GPU-a, [N/A], [N/A], [N/A], [Unknown Error], P8, [N/A], 0, 0")
            .value()
            .fault.empty());
}

TEST_CASE("a process whose memory is unknown is listed, and other lines are not") {
  const auto processes = gpl::probe::parse_nvidia_processes(
      "GPU-a, 7, [N/A]\nGPU-a, -1, 5\nGPU-b, [N/A], 5\nno, 1, 2\n");
  REQUIRE(processes.size() == 1);
  REQUIRE(processes.at("GPU-a").size() == 1);
  CHECK(processes.at("GPU-a")[0].memory_bytes == 0);
}

}  // TEST_SUITE("nvidia sample")
