#include "gpl/wire/codec.h"

#include "gpl/wire/gang_message.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace gpl::wire {

/// What errors call a T.
template <class T>
inline constexpr std::string_view title = {};

/// Grown in a buffer that stays, so that a string of the right length is made once.
template <class Bytes, class T>
Bytes encode_as(const T& value) {
  constexpr std::size_t most_kept_bytes = std::size_t{64} * 1024;
  thread_local std::string buffer;
  buffer.assign(1, format);
  Writer out(std::move(buffer));
  write(out, value);
  ByteChain all = std::move(out.front());
  buffer = std::move(out).take();
  std::string rest = buffer.size() > most_kept_bytes ? std::exchange(buffer, {}) : buffer;
  if (all.empty()) return rest;
  all.append_copy(rest);
  if constexpr (std::same_as<Bytes, ByteChain>)
    return all;
  else
    return all.substr(0);
}

template <class T>
std::string encode(const T& value) {
  return encode_as<std::string>(value);
}

template <class T>
ByteChain encode_chain(const T& value) {
  return encode_as<ByteChain>(value);
}

template <class T>
Result<T> decode(std::string_view bytes, const SharedBytes& owner) {
  const auto error = [](Code code, const std::string& why) {
    return Error{code, std::string(title<T>) + ": " + why};
  };
  if (bytes.empty()) return error(Code::invalid, "empty input");
  if (bytes[0] != format)
    return error(Code::unsupported, "format " +
                                        std::to_string(static_cast<unsigned char>(bytes[0])) +
                                        " at byte 0 is unknown. This version of gpl reads format " +
                                        std::to_string(format));
  Reader in(bytes, 1, owner);
  T value{};
  if (!read(in, value)) return error(Code::invalid, in.fault());
  if (in.left() != 0) {
    in.fail("unexpected trailing data of length " + std::to_string(in.left()), in.position());
    return error(Code::invalid, in.fault());
  }
  return value;
}

#define GPL_TRAVELS(type, name)                         \
  template <>                                           \
  inline constexpr std::string_view title<type> = name; \
  template std::string encode(const type&);             \
  template Result<type> decode(std::string_view, const SharedBytes&)

GPL_TRAVELS(ClientMessage, "message from a client");
GPL_TRAVELS(PeerMessage, "message to a client");
GPL_TRAVELS(LinkMessage, "message from a peer");
GPL_TRAVELS(PeerToKeeper, "message to the keeper");
GPL_TRAVELS(KeeperToPeer, "message from the keeper");
GPL_TRAVELS(EndedAttempt, "attempt outcome");
GPL_TRAVELS(AttemptOrder, "launch specification");
GPL_TRAVELS(GangPlan, "gang plan");
GPL_TRAVELS(GangMessage, "gang message");
GPL_TRAVELS(JobDescription, "job description");
GPL_TRAVELS(PythonEnvironment, "Python environment");
GPL_TRAVELS(Command, "command");
GPL_TRAVELS(std::vector<Command>, "commands");
GPL_TRAVELS(StatePart, "state part");
GPL_TRAVELS(ResourceRecord, "resource record");
#undef GPL_TRAVELS

template ByteChain encode_chain(const ClientMessage&);
template ByteChain encode_chain(const PeerMessage&);

std::optional<Roster> decode_roster(std::string_view bytes) {
  Result<LinkMessage> message = decode<LinkMessage>(bytes);
  auto* stored = message.ok() ? std::get_if<RosterIs>(&message.value()) : nullptr;
  if (stored == nullptr || !validate(stored->roster).ok()) return std::nullopt;
  return std::move(stored->roster);
}

}  // namespace gpl::wire

template class gpl::OneOf<gpl::wire::Questions>;
template class gpl::OneOf<gpl::wire::Answers>;
template class gpl::OneOf<gpl::wire::PeerToKeeperMessages>;
template class gpl::OneOf<gpl::wire::KeeperToPeerMessages>;
template class gpl::OneOf<gpl::wire::LinkMessages>;
