// Metrics files: any bytes give a problem, or series within the limits.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include "gpl/views/metrics_file.h"

namespace {

void check_metrics(const std::string& bytes, std::uint32_t points, bool is_log) {
  const gpl::views::MetricsSource source{
      .path = "m",
      .size_bytes = bytes.size(),
      .read = [&](std::uint64_t offset, std::uint64_t size) -> gpl::Result<std::string> {
        if (offset + size > bytes.size()) std::abort();
        return bytes.substr(offset, size);
      },
      .max_parsed_bytes = 4096,
      .needs_curves = points > 0,
      .is_log = is_log};
  // The second reading stands for a resumed run.
  std::vector<gpl::wire::TaskMetrics> files(2, gpl::views::read_metrics(source));
  gpl::views::trim_metrics(files, points);
  std::set<std::string> names;
  for (const gpl::wire::MetricValue& value : gpl::views::join_metrics(files, points).values)
    if (!names.insert(value.name).second || value.points.size() > std::size_t{2} * points)
      std::abort();
  (void)gpl::views::series_path(bytes.substr(0, 100));
}

/// The masked CRC-32C, without which the reader would not look into an event.
std::string with_checksum(std::string bytes) {
  std::uint32_t crc = ~0U;
  for (const char c : bytes) {
    crc ^= static_cast<unsigned char>(c);
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1U) ^ ((crc & 1U) * 0x82f63b78U);
  }
  crc = ((~crc >> 15U) | (~crc << 17U)) + 0xa282ead8U;
  for (unsigned shift = 0; shift < 32; shift += 8) bytes += static_cast<char>(crc >> shift);
  return bytes;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  // Only a file over 8 KiB is read in blocks.
  std::string repeated = text;
  while (size > 32 && repeated.size() < 9000) repeated += text.substr(size / 2);
  std::string length;
  for (unsigned shift = 0; shift < 64; shift += 8) length += static_cast<char>(size >> shift);
  for (const std::string& bytes : {text, repeated, with_checksum(length) + with_checksum(text)})
    for (const std::uint32_t points : {0U, 8U}) check_metrics(bytes, points, false);
  check_metrics(repeated, 8, true);
  return 0;
}
