#include "gpl/core/bursts.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <variant>

#include "core/state/state_change.h"

namespace gpl {
namespace {

/// The offset table of a single call, which depends on the size of its arguments.
constexpr std::size_t call_table_bytes = 32;

/// Requires a function call.
template <class Submit>
auto& call_payload(Submit& submit) {
  auto& spec = submit.job.spec;
  return spec.sealed->empty() ? *spec.calls : *spec.sealed;
}

std::string_view payload_after(const command::Submit& submit, std::size_t offset) {
  const std::string_view payload = call_payload(submit);
  return payload.substr(std::min(offset, payload.size()));
}

command::Submit repeated_submit(const command::Submit& previous,
                                const command::RepeatSubmit& repeat) {
  command::Submit next = previous;
  next.request = repeat.request;
  next.at = repeat.at;
  call_payload(next)
      .assign(repeat.head)
      .append(payload_after(previous, repeat.head.size()).substr(0, repeat.shared_bytes))
      .append(repeat.tail);
  return next;
}

}  // namespace

Command abbreviate(const command::Submit& previous, const command::Submit& next) {
  if (!previous.job.spec.calls || !next.job.spec.calls) return next;
  const std::string_view known = payload_after(previous, call_table_bytes);
  const std::string_view rest = payload_after(next, call_table_bytes);
  const auto shared = static_cast<std::uint32_t>(
      std::mismatch(rest.begin(), rest.end(), known.begin(), known.end()).first - rest.begin());
  command::RepeatSubmit repeat{next.request, call_payload(next).substr(0, call_table_bytes), shared,
                               std::string(rest.substr(shared)), next.at};
  if (repeated_submit(previous, repeat) != next) return next;
  return repeat;
}

std::vector<Command> pack_burst(const std::vector<Command>& submits) {
  std::vector<Command> packed;
  packed.reserve(submits.size());
  for (std::size_t i = 0; i < submits.size(); ++i)
    packed.push_back(i == 0 ? submits[i]
                            : abbreviate(std::get<command::Submit>(submits[i - 1]),
                                         std::get<command::Submit>(submits[i])));
  return packed;
}

void expand_burst(std::vector<Command>& commands) {
  for (std::size_t i = 1; i < commands.size(); ++i) {
    const auto* previous = std::get_if<command::Submit>(&commands[i - 1]);
    const auto* repeat = std::get_if<command::RepeatSubmit>(&commands[i]);
    if (repeat != nullptr && previous != nullptr && previous->job.spec.calls)
      commands[i] = repeated_submit(*previous, *repeat);
  }
}

Status apply(State&, const command::RepeatSubmit&, Effect&) {
  return Error{Code::invalid, "a repeated submission must follow that of a function call"};
}

}  // namespace gpl
