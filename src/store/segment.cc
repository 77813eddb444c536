#include "gpl/store/segment.h"

#include <algorithm>
#include <cassert>
#include <format>
#include <optional>
#include <variant>

#include "gpl/core/text.h"
#include "gpl/store/disk.h"
#include "store/record.h"

namespace gpl::store {
namespace {

constexpr std::size_t digits = 20;

constexpr std::size_t window_bytes = std::size_t{256} * 1024;

constexpr std::string_view segment_magic = "GPL-WAL\n";
constexpr FormatVersions segment_versions{.oldest = 3, .current = 3};
constexpr std::size_t checksum_at = segment_header_bytes - 8;
constexpr std::string_view segment_prefix = "wal-";
constexpr std::string_view spare_prefix = "spare-";

std::optional<std::uint64_t> number_after(std::string_view prefix, std::string_view name) {
  if (!name.starts_with(prefix)) return std::nullopt;
  name.remove_prefix(prefix.size());
  const std::optional<std::uint64_t> number = take_file_number(name);
  return name.empty() ? number : std::nullopt;
}

Result<SegmentHeader> read_header(Disk& disk, std::uint64_t number) {
  const std::string name = segment_name(number);
  Result<std::string> bytes = disk.read(name, 0, segment_header_bytes);
  if (!bytes) return std::move(bytes).error();
  Result<SegmentHeader> header = decode_segment_header(name, bytes.value());
  if (!header) return header;
  Result<std::uint64_t> size = disk.size(name);
  if (!size) return std::move(size).error();
  if (number == 0) return damage(name, 16, "segment number 0 is invalid");
  if (header.value().number != number) {
    return damage(
        name, 16,
        "this is segment " + std::to_string(header.value().number) + " under another name");
  }
  if (header.value().size_bytes != size.value()) {
    return damage(name, size.value(),
                  "the file ends here, but it was created with " +
                      std::to_string(header.value().size_bytes) + " bytes");
  }
  return header;
}

Status check_sequence(const SegmentHeader& before, const SegmentHeader& header) {
  const std::string name = segment_name(header.number);
  if (header.number != before.number + 1) {
    return damage(segment_name(before.number + 1) + " is missing from the sequence of segments");
  }
  if (header.generation != before.generation && header.generation != before.generation + 1) {
    return damage(name, 24,
                  "its generation " + std::to_string(header.generation) + " cannot follow " +
                      std::to_string(before.generation));
  }
  if (header.previous_end < segment_header_bytes || header.previous_end > before.size_bytes) {
    return damage(
        name, 56,
        "the previous segment cannot end at offset " + std::to_string(header.previous_end));
  }
  return success();
}

Error wrong_record(const std::string& name, std::uint64_t offset, const Error& error) {
  if (error.code == Code::unsupported) return too_new(name, offset, error.message);
  return damage(name, offset, "the record has valid checksums but contains " + error.message);
}

}  // namespace

std::string file_number(std::uint64_t number) { return std::format("{:0{}}", number, digits); }

std::optional<std::uint64_t> take_file_number(std::string_view& text) {
  if (text.size() < digits) return std::nullopt;
  const auto number = number_in<std::uint64_t>(text.substr(0, digits));
  if (number) text.remove_prefix(digits);
  return number;
}

Result<std::string_view> FileWindow::at(std::uint64_t offset, std::size_t length) {
  const bool inside = offset >= begin_ && offset - begin_ <= bytes_.size() &&
                      length <= bytes_.size() - (offset - begin_);
  if (!inside) {
    Result<std::string> read = disk_->read(name_, offset, std::max(length, window_bytes));
    if (!read) return std::move(read).error();
    begin_ = offset;
    bytes_ = std::move(read).value();
  }
  return std::string_view(bytes_).substr(offset - begin_, length);
}

std::string encode(const SegmentHeader& header) {
  std::string out(segment_magic);
  append_le(out, segment_versions.current, 4);
  append_le(out, 0, 4);
  for (const std::uint64_t field : {header.number, header.generation, header.size_bytes,
                                    header.first_batch, header.next_index, header.previous_end}) {
    append_le(out, field, 8);
  }
  out.resize(checksum_at, '\0');
  append_le(out, checksum(out, 0), 8);
  return out;
}

Result<SegmentHeader> decode_segment_header(std::string_view name, std::string_view bytes) {
  if (bytes.size() < segment_header_bytes) {
    return damage(name, bytes.size(), "the segment header is truncated");
  }
  bytes = bytes.substr(0, segment_header_bytes);
  if (!bytes.starts_with(segment_magic))
    return damage(name, 0, "not a log segment (wrong magic number)");
  if (read_u64(bytes, checksum_at) != checksum(bytes.substr(0, checksum_at), 0)) {
    return damage(name, 0, "checksum mismatch in the segment header");
  }
  if (!segment_versions.contains(read_u32(bytes, 8))) {
    return other_version(name, "segment", read_u32(bytes, 8), segment_versions);
  }
  SegmentHeader header{read_u64(bytes, 16), read_u64(bytes, 24), read_u64(bytes, 32),
                       read_u64(bytes, 40), read_u64(bytes, 48), read_u64(bytes, 56)};
  if (encode(header) != bytes)
    return damage(name, 12, "reserved bytes in the segment header are not zero");
  return header;
}

std::string segment_name(std::uint64_t number) {
  return std::string(segment_prefix) + file_number(number);
}
std::optional<std::uint64_t> parse_segment_name(std::string_view name) {
  return number_after(segment_prefix, name);
}
std::string spare_name(std::uint64_t number) {
  return std::string(spare_prefix) + file_number(number);
}
bool is_spare_name(std::string_view name) { return number_after(spare_prefix, name).has_value(); }

namespace {

/// Reads one segment's batches, from the opening one on.
class SegmentReader {
 public:
  /// `disk` must outlive the reader. `end`: where a later segment says that this one ends; nothing
  /// for the last, and for one whose successor cannot be read (`is_last` is false then).
  SegmentReader(Disk& disk, const SegmentHeader& header, std::optional<std::uint64_t> end,
                bool is_last);

  /// The next whole batch; nothing at the end of the segment. Damage, Code::io.
  Result<std::optional<Batch>> next();

  std::uint64_t end() const { return end_; }                ///< of the last whole batch
  std::uint64_t next_batch() const { return next_batch_; }  ///< the number of the one to come
  /// Once `next` has given nothing: whether there is more than zeros behind `end`.
  bool torn() const { return torn_; }

 private:
  /// The record at `offset` when it is intact and next in sequence.
  Result<std::optional<LocatedRecord>> record_at(std::uint64_t offset);
  /// The same, from the disk: what the window holds may have been written since.
  Result<std::optional<LocatedRecord>> record_now_at(std::uint64_t offset);
  Error judge_onward(std::uint64_t offset, const Onward& onward);
  /// What ended the reading at `offset`: a clean end, a tear, or damage.
  Result<std::optional<Batch>> judge_end(std::uint64_t offset);
  Status search_later_batch(std::uint64_t offset);
  Result<bool> search_non_zero();

  Disk& disk_;
  FileWindow window_;
  std::string name_;
  SegmentHeader header_;
  std::optional<std::uint64_t> known_end_;
  bool is_last_;
  std::uint64_t end_ = segment_header_bytes;
  std::uint64_t next_batch_;
  bool torn_ = false;
  bool batch_ended_ = false;        // by the record that was read last
  std::uint64_t record_bytes_ = 0;  // of the record that was read last
};

SegmentReader::SegmentReader(Disk& disk, const SegmentHeader& header,
                             std::optional<std::uint64_t> end, bool is_last)
    : disk_(disk),
      window_(disk, segment_name(header.number)),
      name_(segment_name(header.number)),
      header_(header),
      known_end_(end),
      is_last_(is_last),
      next_batch_(header.first_batch) {}

Result<std::optional<Batch>> SegmentReader::next() {
  if (known_end_ && end_ == *known_end_) return std::optional<Batch>();
  Batch batch{header_.number, header_.generation, next_batch_, end_, end_, {}};
  do {
    Result<std::optional<LocatedRecord>> record = record_at(batch.end);
    if (!record || !record.value()) record = record_now_at(batch.end);
    if (!record) return std::move(record).error();
    if (!record.value()) {
      Result<std::optional<Batch>> end = judge_end(batch.end);
      if (end) return end;
      // A running peer may have written it, and the later batch, since the look at this place.
      record = record_now_at(batch.end);
      if (!record || !record.value()) return end;
    }
    if (const auto* onward = std::get_if<Onward>(&record.value()->body)) {
      if (!known_end_ && !is_last_) return std::optional<Batch>();
      return judge_onward(batch.end, *onward);
    }
    batch.records.push_back(*std::move(record).value());
    batch.end += record_bytes_;
  } while (!batch_ended_);
  if (known_end_ && batch.end > *known_end_) {
    return damage(name_, *known_end_,
                  "the next segment records that this one ends here, in the middle of a batch");
  }
  end_ = batch.end;
  ++next_batch_;
  return std::optional<Batch>(std::move(batch));
}

Error SegmentReader::judge_onward(std::uint64_t offset, const Onward& onward) {
  const std::string next = segment_name(onward.segment);
  if (!known_end_ && onward.segment == header_.number + 1 && disk_.size(next)) {
    return Error{Code::busy,
                 "the log continued in " + next +
                     " while it was being read, because its peer is running. Try again"};
  }
  return damage(name_, offset,
                "a record says that the log continues in " + next +
                    (known_end_ ? ", but this segment has not ended" : ", which is missing"));
}

Result<std::optional<LocatedRecord>> SegmentReader::record_now_at(std::uint64_t offset) {
  window_.forget();
  return record_at(offset);
}

Result<std::optional<LocatedRecord>> SegmentReader::record_at(std::uint64_t offset) {
  Result<std::string_view> head = window_.at(offset, record_header_bytes);
  if (!head) return std::move(head).error();
  const std::optional<RecordHeader> header = decode_header(head.value(), offset);
  if (!header || header->generation != header_.generation || header->batch != next_batch_) {
    return std::optional<LocatedRecord>();
  }
  if (Status known = check(*header); !known) return wrong_record(name_, offset, known.error());
  record_bytes_ = record_bytes(*header);
  batch_ended_ = header->ends_batch();
  if (record_bytes_ > header_.size_bytes - offset) {
    return damage(name_, offset, "a record extends past the end of the file");
  }
  Result<std::string_view> whole = window_.at(offset, record_bytes_);
  if (!whole) return std::move(whole).error();
  if (whole.value().size() < record_bytes_ || !is_intact(whole.value(), offset)) {
    return std::optional<LocatedRecord>();
  }
  Result<RecordBody> body = decode_body(*header, whole.value());
  if (body) return std::optional<LocatedRecord>({offset, std::move(body).value()});
  return wrong_record(name_, offset, body.error());
}

Result<std::optional<Batch>> SegmentReader::judge_end(std::uint64_t offset) {
  const std::string batch = "batch " + std::to_string(next_batch_);
  if (known_end_) {
    return damage(name_, offset,
                  "no valid record of " + batch +
                      ", although the next segment records that this one ends at offset " +
                      std::to_string(*known_end_));
  }
  if (next_batch_ == header_.first_batch) {
    return damage(name_, offset,
                  "the opening batch is incomplete, although it was synced before the file was "
                  "renamed into place");
  }
  Result<bool> has_data = search_non_zero();
  if (!has_data) return std::move(has_data).error();
  if (!has_data.value()) return std::optional<Batch>();  // The slow search cannot find a header.
  if (Status later = search_later_batch(offset); !later) return std::move(later).error();
  torn_ = true;
  return std::optional<Batch>();
}

// The header of a record is enough: a batch is begun only when the one before it is on disk.
Status SegmentReader::search_later_batch(std::uint64_t offset) {
  for (std::uint64_t at = offset; at + record_header_bytes <= header_.size_bytes; at += 8) {
    Result<std::string_view> bytes = window_.at(at, record_header_bytes);
    if (!bytes) return std::move(bytes).error();
    const std::optional<RecordHeader> header = decode_header(bytes.value(), at);
    if (!header || header->generation != header_.generation || header->batch <= next_batch_)
      continue;
    return damage(name_, offset,
                  "no valid record of batch " + std::to_string(next_batch_) +
                      ", although the later batch " + std::to_string(header->batch) +
                      " at offset " + std::to_string(at) + " shows that it was synced");
  }
  return success();
}

Result<bool> SegmentReader::search_non_zero() {
  const std::string zeros(std::min<std::uint64_t>(std::uint64_t{64} * 1024, header_.size_bytes),
                          '\0');
  for (std::uint64_t at = end_; at < header_.size_bytes; at += zeros.size()) {
    Result<std::string_view> bytes = window_.at(at, zeros.size());
    if (!bytes) return std::move(bytes).error();
    if (!zeros.starts_with(bytes.value())) return true;
  }
  return false;
}

}  // namespace

SegmentHeaders read_segment_headers(Disk& disk, const std::vector<std::string>& names) {
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : names) {
    if (const auto number = parse_segment_name(name)) numbers.push_back(*number);
  }
  std::sort(numbers.begin(), numbers.end());
  SegmentHeaders headers;
  for (const std::uint64_t number : numbers) {
    Result<SegmentHeader> header = read_header(disk, number);
    Status fits = success();
    if (header && !headers.usable.empty()) {
      fits = check_sequence(headers.usable.back(), header.value());
    }
    if (!header || !fits) {
      headers.error = header ? fits.error() : header.error();
      break;
    }
    headers.usable.push_back(header.value());
  }
  return headers;
}

Result<LogShape> read_log(Disk& disk, const SegmentHeaders& headers, const BatchSink& sink) {
  const std::vector<SegmentHeader>& usable = headers.usable;
  assert(!usable.empty());
  LogShape shape;
  for (std::size_t i = 0; i < usable.size(); ++i) {
    if (i > 0 && usable[i].first_batch != shape.next_batch) {
      return damage(segment_name(usable[i].number), 40,
                    "the segment starts with batch " + std::to_string(usable[i].first_batch) +
                        ", but the previous segment requires batch " +
                        std::to_string(shape.next_batch));
    }
    std::optional<std::uint64_t> end;
    if (i + 1 < usable.size()) end = usable[i + 1].previous_end;
    SegmentReader reader(disk, usable[i], end, !end && !headers.error);
    for (;;) {
      Result<std::optional<Batch>> batch = reader.next();
      if (!batch) return std::move(batch).error();
      if (!batch.value()) break;
      shape.last_batch_offset = batch.value()->offset;
      Status taken = sink(*std::move(batch).value());
      if (!taken) return std::move(taken).error();
    }
    shape.segments.push_back({usable[i], reader.end()});
    shape.next_batch = reader.next_batch();
    shape.torn = reader.torn();
  }
  if (headers.error) return *headers.error;
  return shape;
}

}  // namespace gpl::store
