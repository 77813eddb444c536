#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "gpl/wire/client_message.h"
#include "peer/clients/answering.h"

namespace gpl::peer {

/// Holds back one connection's requests for file content while their responses could fill its send
/// queue. Another peer has one connection for all its downloads and clients.
class ReadBudget {
 public:
  using Request = std::pair<OpenQuestion, wire::Question>;
  static constexpr std::size_t max_waiting = 4096;

  static bool applies_to(const wire::Question& body);
  bool has_waiting() const { return !waiting_.empty(); }
  bool is_full() const { return waiting_.size() >= max_waiting; }
  void add(Request request) { waiting_.push_back(std::move(request)); }
  /// Returns the oldest request if there is room for its response. It counts until `finished`.
  std::optional<Request> take(std::size_t queued_bytes);
  void finished(std::uint32_t number);

 private:
  std::deque<Request> waiting_;
  std::map<std::uint32_t, std::size_t> reading_;  ///< the largest response of each, by number
  std::size_t reading_bytes_ = 0;
};

}  // namespace gpl::peer
