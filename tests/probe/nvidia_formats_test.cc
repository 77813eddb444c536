// The parsers against the formats of several driver generations. See tests/cases/nvidia/formats.
#include <doctest/doctest.h>

#include <fstream>
#include <sstream>

#include "gpl/core/text.h"
#include "probe/devices/nvidia_query.h"
#include "probe/devices/nvidia_sample.h"
#include "probe/devices/nvidia_topology.h"

TEST_SUITE("nvidia formats") {

namespace {

std::string nvidia_format(const std::string& name) {
  const std::ifstream file(GPL_TEST_CASES "/nvidia/formats/" + name);
  REQUIRE(file.good());
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

struct DriverGeneration {
  std::string branch;
  std::uint64_t total_mib;
  gpl::GpuReading reading;
  std::uint64_t process_mib;
};

std::vector<DriverGeneration> driver_generations() {
  return {{"470", 7982, {8, 586U << 20U, 39, 96'390}, 582},
          {"535", 8192, {7, 597U << 20U, 38, 97'940}, 592},
          {"570", 8192, {8, 602U << 20U, 40, 98'430}, 596},
          {"610", 143'771, {0, 0, 38, 83'380}, 0}};
}

}  // namespace

TEST_CASE("the probe and the sampler read each generation's query") {
  for (const DriverGeneration& driver : driver_generations()) {
    CAPTURE(driver.branch);
    const std::string text = nvidia_format("query-" + driver.branch + ".csv");
    const std::vector<std::string_view> lines = gpl::split(text, '\n');
    std::vector<std::string> fields;
    for (const std::string_view field : gpl::split(lines.at(0), ','))
      fields.emplace_back(gpl::trimmed(field));
    const gpl::Accelerator card = gpl::probe::parse_nvidia_query(text, fields).cards.at(0);
    CHECK(card.usable);
    CHECK(card.driver.starts_with(driver.branch));
    CHECK(card.memory_bytes == driver.total_mib << 20U);
    const gpl::probe::NvidiaSample sample =
        gpl::probe::parse_nvidia_sample(lines.at(1), {fields.begin() + 2, fields.end()})
            .value_or(gpl::probe::NvidiaSample{});
    CHECK(sample.reading == driver.reading);
    CHECK(sample.fault.empty());
  }
}

TEST_CASE("each generation's list of processes is read") {
  for (const DriverGeneration& driver : driver_generations()) {
    std::uint64_t bytes = 0;
    for (const auto& [uuid, processes] :
         gpl::probe::parse_nvidia_processes(nvidia_format("apps-" + driver.branch + ".csv")))
      for (const gpl::probe::GpuProcess& process : processes) bytes += process.memory_bytes;
    CHECK_MESSAGE(bytes == driver.process_mib << 20U, driver.branch);
  }
}

TEST_CASE("each layout of the topology is read") {
  using Links = std::vector<std::uint32_t>;
  const auto all_linked = [](std::size_t cards, std::uint32_t quality) {
    Links links(cards, quality);
    links[1] = 0;
    return links;
  };
  for (const auto& [name, second_card] :
       std::vector<std::pair<std::string, Links>>{{"soc", {3, 0, 1, 1}},
                                                  {"nv6", all_linked(16, 11)},
                                                  {"nv8", all_linked(8, 13)},
                                                  {"nv18", all_linked(8, 23)},
                                                  {"phb", {3, 0}}}) {
    CAPTURE(name);
    const auto links = gpl::probe::parse_nvidia_topology(nvidia_format("topo-" + name + ".txt"));
    CHECK(links.size() == second_card.size());
    CHECK(links.at(1) == second_card);
  }
}

TEST_CASE("connections are ranked, and a row that does not match the header is left out") {
  const auto links = gpl::probe::parse_nvidia_topology(
      "GPU0 GPU1 GPU2 GPU3 GPU4 GPU5 GPU6 GPU7\nGPU0 X SYS NODE PHB PXB PIX NV1 N/A\n"
      "GPU1 SYS X\nGPU2 X SYS SYS SYS SYS SYS SYS SYS\n");
  CHECK(links == gpl::probe::NvidiaLinks{{0, {0, 1, 2, 3, 4, 5, 6, 0}}});
}

}  // TEST_SUITE("nvidia formats")
