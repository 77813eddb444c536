// Reads the scalars of TensorBoard's event files: TFRecords, each with an Event of event.proto.
#include <algorithm>
#include <array>
#include <bit>
#include <cstdio>
#include <map>
#include <utility>

#include "gpl/core/text.h"
#include "views/readers/metric_series.h"
#include "views/readers/metrics_formats.h"

namespace gpl::views {
namespace {

constexpr std::uint64_t event_block_bytes = 1U << 20U;
constexpr std::uint64_t event_checksum_bytes = 4;
constexpr std::uint64_t max_event_records = 20'000'000;
constexpr std::size_t max_event_tag_bytes = 1024;

std::uint64_t little_endian_number(std::string_view bytes) {
  std::uint64_t number = 0;
  for (std::size_t i = bytes.size(); i-- > 0;)
    number = number << 8U | static_cast<unsigned char>(bytes[i]);
  return number;
}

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
  return std::rotr(~crc, 15) + 0xa282ead8U == little_endian_number(bytes.substr(size));
}

/// Iterates over the fields of a Protocol Buffers message. It stops at the first invalid one.
class ProtoFields {
 public:
  explicit ProtoFields(std::string_view message) : rest_(message) {}

  /// Moves to the next field with this number.
  bool find(std::uint64_t number) {
    while (const std::optional<std::uint64_t> key = take_varint()) {
      const std::uint64_t type = *key & 7U;
      const std::optional<std::uint64_t> value = type == 0 || type == 2 ? take_varint()
                                                 : type == 1            ? 8
                                                 : type == 5 ? std::optional<std::uint64_t>(4)
                                                             : std::nullopt;
      if (!value || (type != 0 && *value > rest_.size())) return false;
      varint = type == 0 ? *value : 0;
      bytes = rest_.substr(0, type == 0 ? 0 : *value);
      rest_.remove_prefix(bytes.size());
      if (*key >> 3U == number) return true;
    }
    return false;
  }

  std::uint64_t varint = 0;
  std::string_view bytes;  ///< of a field of any other type

 private:
  std::optional<std::uint64_t> take_varint() {
    std::uint64_t number = 0;
    for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(rest_.front());
      rest_.remove_prefix(1);
      number |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80U) return number;
    }
    return std::nullopt;
  }

  std::string_view rest_;
};

std::string_view proto_bytes(std::string_view message, std::uint64_t number) {
  ProtoFields fields(message);
  return fields.find(number) ? fields.bytes : "";
}

std::uint64_t proto_varint(std::string_view message, std::uint64_t number) {
  ProtoFields fields(message);
  return fields.find(number) ? fields.varint : 0;
}

/// Returns the float or double of a Summary.Value, or nothing if it is not a scalar.
std::optional<std::string> format_scalar(std::string_view value) {
  constexpr std::uint64_t simple_value = 2, tensor_field = 8, metadata = 9;
  constexpr std::uint64_t dtype = 1, shape = 2, content = 4, float_val = 5, double_val = 6;
  std::string_view bytes = proto_bytes(value, simple_value);
  if (bytes.empty()) {
    const std::string_view plugin = proto_bytes(proto_bytes(proto_bytes(value, metadata), 1), 1);
    const std::string_view tensor = proto_bytes(value, tensor_field);
    const std::uint64_t type = proto_varint(tensor, dtype);  // 1: float, 2: double
    if ((!plugin.empty() && plugin != "scalars") || !proto_bytes(tensor, shape).empty() ||
        (type != 1 && type != 2))
      return std::nullopt;
    bytes = proto_bytes(tensor, content);
    if (bytes.empty()) bytes = proto_bytes(tensor, type == 1 ? float_val : double_val);
  }
  if (bytes.size() != sizeof(float) && bytes.size() != sizeof(double)) return std::nullopt;
  const std::uint64_t bits = little_endian_number(bytes);
  const bool is_float = bytes.size() == sizeof(float);
  const double number = is_float ? std::bit_cast<float>(static_cast<std::uint32_t>(bits))
                                 : std::bit_cast<double>(bits);
  std::array<char, 32> text = {};
  if (std::snprintf(text.data(), text.size(), "%.*g", is_float ? 7 : 15, number) <= 0)
    return std::nullopt;
  return text.data();
}

void add_event(std::string_view event, MetricSeries& series) {
  constexpr std::uint64_t step_field = 2, summary = 5, value = 1, tag_field = 1;
  std::vector<TableField> fields;
  for (ProtoFields values(proto_bytes(event, summary)); values.find(value);) {
    const std::string_view tag = proto_bytes(values.bytes, tag_field);
    std::optional<std::string> text = format_scalar(values.bytes);
    if (!text || tag.empty() || tag.size() > max_event_tag_bytes) continue;
    if (fields.empty())
      fields.push_back(
          {series.number_of("step", true).value_or(0),
           std::to_string(static_cast<std::int64_t>(proto_varint(event, step_field)))});
    if (const auto number = series.number_of(tag, true))
      fields.push_back({*number, *std::move(text)});
  }
  if (!fields.empty()) series.add_row(fields);
}

}  // namespace

bool is_event_header(std::string_view bytes) {
  return bytes.size() == event_header_bytes && has_event_checksum(bytes);
}

Result<MetricsReading> read_event_metrics(const MetricsSource& source, std::uint32_t points) {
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
  MetricSeries series(points);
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
    const std::uint64_t size = little_endian_number(header.value().substr(0, 8));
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
  Result<std::vector<wire::MetricRecord>> records = series.finish(notes);
  if (!records.ok()) return std::move(records).error();
  return MetricsReading{std::move(records).value(), std::move(notes)};
}

bool is_event_file(std::string_view path) {
  return path.substr(path.rfind('/') + 1).find("tfevents") != std::string_view::npos;
}

wire::TaskMetrics merge_event_files(std::vector<wire::TaskMetrics> files, bool has_points) {
  std::ranges::stable_sort(files, {}, &wire::TaskMetrics::mtime_ns);
  for (wire::TaskMetrics& file : files)
    if (!file.problem.empty()) return std::move(file);
  wire::TaskMetrics newest = files.back();
  std::erase_if(files, [](const wire::TaskMetrics& file) { return file.records.empty(); });
  if (files.empty()) return newest;
  std::string_view common = files.front().path;
  for (const wire::TaskMetrics& file : files)
    while (!common.empty() && !(common.ends_with('/') && file.path.starts_with(common)))
      common.remove_suffix(1);
  wire::TaskMetrics merged{.path = files.back().path, .note = files.back().note};
  std::map<std::string, std::pair<std::size_t, std::string>> positions;  // with their directories
  for (wire::TaskMetrics& file : files) {
    const std::string directory =
        file.path.substr(0, file.path.rfind('/') + 1).substr(common.size());
    // Names such as version_1 and dates differ between runs, and between a run's attempts.
    std::string prefix;
    for (const std::string_view name : split(directory, '/'))
      if (!name.empty() && std::ranges::none_of(name, is_digit)) prefix.append(name).append("/");
    for (wire::MetricRecord& record : file.records) {
      if (has_points || merged.records.empty()) {
        merged.records.emplace_back();
        positions.clear();
      }
      wire::MetricRecord& values = merged.records.back();
      for (wire::MetricValue& value : record) {
        const bool is_step = value.name == "step";
        if (!is_step) value.name.insert(0, prefix);
        const auto [at, is_new] = positions.try_emplace(value.name, values.size(), directory);
        if (!is_step && at->second.second != directory)
          merged.note = in_quotes(value.name) + " is in several directories. The newest counts";
        if (is_new) values.emplace_back();
        // Hyperparameters are written last, at step 0.
        if (is_new || !is_step || value.text != "0") values[at->second.first] = std::move(value);
      }
    }
  }
  return merged;
}

}  // namespace gpl::views
