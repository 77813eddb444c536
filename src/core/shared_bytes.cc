#include "gpl/core/shared_bytes.h"

#include <algorithm>
#include <cassert>

namespace gpl {

Buffer allocate_buffer(std::size_t size) { return std::make_unique_for_overwrite<char[]>(size); }

SharedBytes::SharedBytes(std::string bytes) : size_(bytes.size()) {
  const auto owner = std::make_shared<const std::string>(std::move(bytes));
  data_ = {owner, owner->data()};
}

SharedBytes SharedBytes::slice(std::string_view part) const {
  assert(part.data() >= data_.get() && part.data() + part.size() <= data_.get() + size());
  SharedBytes result;
  result.data_ = {data_, part.data()};
  result.size_ = part.size();
  return result;
}

void ByteChain::close_tail() {
  if (!tail_.empty()) parts_.emplace_back(std::exchange(tail_, {}));
}

void ByteChain::append_copy(std::string_view bytes) {
  tail_ += bytes;
  if (tail_.size() >= min_shared_bytes) close_tail();
}

void ByteChain::append(const SharedBytes& bytes) {
  if (bytes.size() < min_shared_bytes) return append_copy(bytes);
  close_tail();
  parts_.push_back(bytes);
}

void ByteChain::append(const ByteChain& other) {
  for (const SharedBytes& part : other.parts_) append(part);
  append_copy(other.tail_);
}

std::size_t ByteChain::size() const {
  std::size_t total = tail_.size();
  for (const SharedBytes& part : parts_) total += part.size();
  return total;
}

std::string ByteChain::substr(std::size_t offset, std::size_t count) const {
  std::string result;
  result.reserve(std::min(count, size()));
  const auto add = [&](std::string_view part) {
    const std::size_t skipped = std::min(offset, part.size());
    offset -= skipped;
    result += part.substr(skipped, count - result.size());
  };
  for (const SharedBytes& part : parts_) add(part);
  add(tail_);
  return result;
}

SharedBytes ByteChain::joined() const {
  return parts_.size() == 1 && tail_.empty() ? parts_.front() : SharedBytes(substr(0));
}

std::string ByteChain::take_string() && { return parts_.empty() ? std::move(tail_) : substr(0); }

std::vector<SharedBytes> ByteChain::take_parts() && {
  close_tail();
  return std::move(parts_);
}

}  // namespace gpl
