#include "net/outgoing.h"

#include <array>
#include <memory>

#include "gpl/core/bytes.h"

namespace gpl::net {
namespace {

/// More than a socket usually takes, so that one call writes a whole turn's frames.
constexpr std::size_t sealed_at_once_bytes = std::size_t{256} << 10U;
constexpr std::size_t min_offloaded_frame_bytes = std::size_t{512} << 10U;
constexpr std::size_t sealing_job_bytes = 8 * (auth::record_limit_bytes - auth::record_tag_bytes);

}  // namespace

void Outgoing::add(ByteChain payload) {
  if (!sealer_ || payload.size() < min_offloaded_frame_bytes)
    return frames_.add(std::move(payload));
  std::string header;
  append_le(header, payload.size(), wire::frame_header_bytes);
  seal_frames(frames_.queued_bytes(), header);
  for (const SharedBytes& part : std::move(payload).take_parts())
    part.size() < ByteChain::min_shared_bytes ? seal_frames(0, part) : seal_on_threads(part);
}

void Outgoing::seal_on_threads(const SharedBytes& plain) {
  for (std::size_t at = 0; at < plain.size(); at += sealing_job_bytes) {
    const SharedBytes part = plain.slice(plain.view().substr(at, sealing_job_bytes));
    const std::size_t size = auth::Sealer::sealed_size(part.size());
    const Buffer sealed = allocate_buffer(size);
    record_bytes_ += size;
    records_.add(
        [part, sealed, sealer = std::make_shared<auth::Sealer>(sealer_->split_off(part.size()))] {
          sealer->seal(part, sealed.get());
          return success();
        },
        {sealed, size});
  }
}

void Outgoing::seal_frames(std::size_t max_bytes, std::string_view suffix) {
  std::string sealed;
  std::array<std::string_view, 1> piece;
  while (max_bytes > 0 && frames_.gather(piece) > 0) {
    const std::string_view part = piece[0].substr(0, max_bytes);
    sealer_->seal(part, sealed);
    max_bytes -= part.size();
    frames_.wrote(part.size());
  }
  sealer_->seal(suffix, sealed);
  record_bytes_ += sealed.size();
  if (!sealed.empty()) records_.add_finished(std::move(sealed));
}

std::size_t Outgoing::gather(std::span<std::string_view> pieces) {
  if (!sealer_) return frames_.gather(pieces);
  if (records_.empty()) seal_frames(sealed_at_once_bytes);
  std::size_t count = 0;
  for (; count < pieces.size() && records_.finished(count) != nullptr; ++count)
    pieces[count] = records_.finished(count)->bytes.view().substr(count == 0 ? written_ : 0);
  return count;
}

void Outgoing::wrote(std::size_t bytes) {
  if (!sealer_) return frames_.wrote(bytes);
  record_bytes_ -= bytes;
  written_ += bytes;
  while (written_ > 0 && written_ >= records_.finished(0)->bytes.size()) {
    written_ -= records_.finished(0)->bytes.size();
    records_.pop_front();
  }
}

void Outgoing::clear() {
  frames_.clear();
  records_.clear();
  record_bytes_ = written_ = 0;
}

}  // namespace gpl::net
