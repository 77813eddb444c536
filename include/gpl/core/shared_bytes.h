#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Bulk data that passes between layers and threads without being copied.
namespace gpl {

using Buffer = std::shared_ptr<char[]>;
/// The memory is not zeroed. See posix::retain_freed_buffers for its reuse.
Buffer allocate_buffer(std::size_t size);

/// Immutable bytes that keep their memory alive. Copies and slices share that memory.
class SharedBytes {
 public:
  SharedBytes() = default;
  SharedBytes(std::string bytes);
  SharedBytes(const char* text) : SharedBytes(std::string(text)) {}
  SharedBytes(const Buffer& buffer, std::size_t size) : data_(buffer, buffer.get()), size_(size) {}

  std::size_t size() const { return data_ ? size_ : 0; }
  bool empty() const { return size() == 0; }
  std::string_view view() const { return {data_.get(), size()}; }
  operator std::string_view() const { return view(); }
  /// `part` must lie within `view()`.
  SharedBytes slice(std::string_view part) const;

 private:
  std::shared_ptr<const char> data_;
  std::size_t size_ = 0;
};

/// A byte string in several parts. It shares large parts and copies small ones. In a message it is
/// encoded like a std::string.
class ByteChain {
 public:
  ByteChain() = default;
  ByteChain(std::string bytes) : tail_(std::move(bytes)) {}
  ByteChain(const char* text) : tail_(text) {}
  explicit ByteChain(SharedBytes bytes) { parts_.push_back(std::move(bytes)); }

  void append_copy(std::string_view bytes);
  void append(const SharedBytes& bytes);
  void append(const ByteChain& other);

  std::size_t size() const;
  bool empty() const { return size() == 0; }
  std::string substr(std::size_t offset, std::size_t count = std::string::npos) const;
  /// These return all bytes, and copy them unless they already have that form.
  SharedBytes joined() const;
  std::string take_string() &&;
  std::vector<SharedBytes> take_parts() &&;

  friend bool operator==(const ByteChain& one, const ByteChain& other) {
    return one.substr(0) == other.substr(0);
  }

  static constexpr std::size_t min_shared_bytes = std::size_t{128} << 10U;

 private:
  void close_tail();

  std::vector<SharedBytes> parts_;
  std::string tail_;  ///< follows `parts_`
};

}  // namespace gpl
