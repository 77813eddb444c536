#include "peer/clients/read_budget.h"

#include <algorithm>
#include <variant>

#include "gpl/artifact/chunk.h"

namespace gpl::peer {

bool ReadBudget::applies_to(const wire::Question& body) {
  return std::holds_alternative<wire::FetchChunks>(body) ||
         std::holds_alternative<wire::FetchFile>(body);
}

std::optional<ReadBudget::Request> ReadBudget::take(std::size_t queued_bytes) {
  constexpr std::size_t max_bytes = std::size_t{40} << 20U;
  if (waiting_.empty() || queued_bytes + reading_bytes_ >= max_bytes) return std::nullopt;
  Request request = std::move(waiting_.front());
  waiting_.pop_front();
  const auto* file = std::get_if<wire::FetchFile>(&request.second);
  const std::size_t bytes = file != nullptr ? std::min(file->size_bytes, wire::piece_limit_bytes)
                                            : artifact::chunk_size_bytes;
  if (reading_.emplace(request.first, bytes).second) reading_bytes_ += bytes;
  return request;
}

void ReadBudget::finished(std::uint32_t number) {
  if (const auto read = reading_.extract(number)) reading_bytes_ -= read.mapped();
}

}  // namespace gpl::peer
