// Reads the scalars of TensorBoard's event files: TFRecords, each with an Event of event.proto.
#include <algorithm>
#include <array>
#include <bit>
#include <format>
#include <protozero/pbf_reader.hpp>
#include <utility>

#include "gpl/core/bytes.h"
#include "gpl/core/text.h"
#include "views/readers/metric_series.h"
#include "views/readers/metrics_formats.h"

namespace gpl::views {
namespace {

constexpr std::uint64_t event_block_bytes = 1U << 20U;
constexpr std::uint64_t event_checksum_bytes = 4;
constexpr std::uint64_t max_event_records = 20'000'000;
constexpr std::size_t max_event_tag_bytes = 1024;

/// Whether the bytes end with the masked CRC-32C of the others.
bool has_event_checksum(std::string_view bytes) {
  static constexpr std::array<std::uint32_t, 256> table = [] {
    std::array<std::uint32_t, 256> entries = {};
    for (std::uint32_t byte = 0; byte < entries.size(); ++byte) {
      entries[byte] = byte;
      for (int bit = 0; bit < 8; ++bit)
        entries[byte] = (entries[byte] >> 1U) ^ ((entries[byte] & 1U) * 0x82f63b78U);
    }
    return entries;
  }();
  const std::size_t size = bytes.size() - event_checksum_bytes;
  std::uint32_t crc = ~0U;
  for (const char c : bytes.substr(0, size))
    crc = table[(crc ^ static_cast<unsigned char>(c)) & 0xffU] ^ (crc >> 8U);
  return std::rotr(~crc, 15) + 0xa282ead8U == read_u32(bytes, size);
}

using protozero::pbf_wire_type;

/// Returns an empty message if the field is absent.
protozero::data_view proto_bytes(protozero::data_view message, std::uint32_t number) {
  protozero::pbf_reader fields(message);
  return fields.next(number, pbf_wire_type::length_delimited) ? fields.get_view()
                                                              : protozero::data_view();
}

std::int64_t proto_varint(protozero::data_view message, std::uint32_t number) {
  protozero::pbf_reader fields(message);
  return fields.next(number, pbf_wire_type::varint) ? fields.get_int64() : 0;
}

/// Returns the float or double of a Summary.Value, or nothing if it is not a scalar.
std::optional<std::string> format_scalar(protozero::data_view value) {
  constexpr std::uint32_t simple_value = 2, tensor_field = 8, metadata = 9;
  constexpr std::uint32_t dtype = 1, shape = 2, content = 4, float_val = 5, double_val = 6;
  if (protozero::pbf_reader fields(value); fields.next(simple_value, pbf_wire_type::fixed32))
    return std::format("{}", fields.get_float());
  const protozero::data_view plugin = proto_bytes(proto_bytes(proto_bytes(value, metadata), 1), 1);
  const protozero::data_view tensor = proto_bytes(value, tensor_field);
  const std::int64_t type = proto_varint(tensor, dtype);  // 1: float, 2: double
  if ((!plugin.empty() && plugin != "scalars") || !proto_bytes(tensor, shape).empty() ||
      (type != 1 && type != 2))
    return std::nullopt;
  protozero::data_view packed = proto_bytes(tensor, content);
  if (packed.empty()) packed = proto_bytes(tensor, type == 1 ? float_val : double_val);
  const std::string_view bytes(packed.data(), packed.size());
  if (bytes.size() == sizeof(float))
    return std::format("{}", std::bit_cast<float>(static_cast<std::uint32_t>(read_u32(bytes, 0))));
  if (bytes.size() != sizeof(double)) return std::nullopt;
  return std::format("{}", std::bit_cast<double>(read_u64(bytes, 0)));
}

/// Skips an event that is not a valid message.
void add_event(std::string_view bytes, MetricSeries& series) try {
  constexpr std::uint32_t step_field = 2, summary = 5, value_field = 1, tag_field = 1;
  const protozero::data_view event(bytes.data(), bytes.size());
  std::vector<TableField> fields;
  for (protozero::pbf_reader values(proto_bytes(event, summary));
       values.next(value_field, pbf_wire_type::length_delimited);) {
    const protozero::data_view value = values.get_view();
    const protozero::data_view tag = proto_bytes(value, tag_field);
    std::optional<std::string> text = format_scalar(value);
    if (!text || tag.empty() || tag.size() > max_event_tag_bytes) continue;
    if (fields.empty())
      fields.push_back({series.number_of("step", true).value_or(0),
                        std::to_string(proto_varint(event, step_field))});
    if (const auto number = series.number_of(std::string_view(tag.data(), tag.size()), true))
      fields.push_back({*number, *std::move(text)});
  }
  if (!fields.empty()) series.add_row(fields);
} catch (const protozero::exception&) {
  return;
}

}  // namespace

bool is_event_header(std::string_view bytes) {
  return bytes.size() == event_header_bytes && has_event_checksum(bytes);
}

Result<MetricsReading> read_event_metrics(const MetricsSource& source) {
  std::string block;
  std::uint64_t block_start = 0;
  const auto read = [&](std::uint64_t offset, std::uint64_t size) -> Result<std::string_view> {
    if (offset + size > block_start + block.size()) {
      Result<std::string> bytes =
          source.read(offset, std::min(event_block_bytes, source.size_bytes - offset));
      if (!bytes.ok()) return std::move(bytes).error();
      block = std::move(bytes).value();
      block_start = offset;
    }
    return std::string_view(block).substr(offset - block_start, size);
  };
  MetricSeries series;
  std::uint64_t offset = 0;
  const auto damaged = [&] {
    return Error{Code::invalid, "the event at byte " + std::to_string(offset) + " is damaged"};
  };
  constexpr std::uint64_t frame_bytes = event_header_bytes + event_checksum_bytes;
  for (std::uint64_t count = 0; source.size_bytes - offset >= frame_bytes; ++count) {
    if (count == max_event_records) return Error{Code::too_large, "it has over 20 million events"};
    const Result<std::string_view> header = read(offset, event_header_bytes);
    if (!header.ok()) return header.error();
    if (!is_event_header(header.value())) return damaged();
    const std::uint64_t size = read_u64(header.value(), 0);
    if (size > source.size_bytes - offset - frame_bytes) break;
    // Larger events hold images or graphs.
    if (size + event_checksum_bytes <= event_block_bytes) {
      const auto event = read(offset + event_header_bytes, size + event_checksum_bytes);
      if (!event.ok()) return event.error();
      if (!has_event_checksum(event.value())) return damaged();
      add_event(event.value().substr(0, size), series);
    }
    offset += frame_bytes + size;
  }
  std::vector<std::string> notes;
  if (offset < source.size_bytes)
    notes.emplace_back("the last event is incomplete, and was skipped");
  if (series.rows() == 0) notes.emplace_back("this TensorBoard event file has no scalars");
  Result<std::vector<wire::MetricValue>> values = series.finish(notes);
  if (!values.ok()) return std::move(values).error();
  // Some series count epochs, so the last event does not show how far the run has come.
  double step = 0;
  for (const wire::MetricValue& value : values.value())
    if (value.axis == "step") step = std::max(step, curve_of(value).back().x);
  for (wire::MetricValue& value : values.value())
    if (value.name == "step" && step > 0) value.text = std::format("{:.0f}", step);
  return MetricsReading{std::move(values).value(), std::move(notes)};
}

}  // namespace gpl::views
