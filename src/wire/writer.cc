#include "wire/writer.h"

#include <cassert>
#include <limits>
#include <msgpack/pack.hpp>

namespace gpl::wire {
namespace {

std::uint32_t length(std::size_t count) {
  assert(count <= std::numeric_limits<std::uint32_t>::max());
  return static_cast<std::uint32_t>(count);
}

}  // namespace

// The library throws nothing of its own while it packs: only what appending to a string does.

void Writer::natural(std::uint64_t value) { msgpack::packer(*this).pack_uint64(value); }
void Writer::integer(std::int64_t value) { msgpack::packer(*this).pack_int64(value); }
void Writer::boolean(bool value) {
  value ? msgpack::packer(*this).pack_true() : msgpack::packer(*this).pack_false();
}
void Writer::nothing() { msgpack::packer(*this).pack_nil(); }
void Writer::bytes(std::string_view value) {
  msgpack::packer(*this).pack_bin(length(value.size()));
  // Leaves room for the fields after a large value, which would otherwise have to be copied again.
  constexpr std::size_t large_bytes = std::size_t{1} << 20U;
  constexpr std::size_t spare_bytes = 4096;
  if (value.size() >= large_bytes) bytes_.reserve(bytes_.size() + value.size() + spare_bytes);
  bytes_ += value;
}
void Writer::chain(const ByteChain& value) {
  if (value.size() < ByteChain::min_shared_bytes) return bytes(value.substr(0));
  msgpack::packer(*this).pack_bin(length(value.size()));
  front_.append_copy(bytes_);
  bytes_.clear();
  front_.append(value);
}
void Writer::array(std::size_t count) { msgpack::packer(*this).pack_array(length(count)); }
void Writer::map(std::size_t count) { msgpack::packer(*this).pack_map(length(count)); }

}  // namespace gpl::wire
