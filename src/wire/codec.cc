#include "gpl/wire/codec.h"

#include "gpl/core/levels.h"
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

namespace {

Error above_level(FeatureLevel needed, FeatureLevel reader) {
  if (needed > newest_feature_level)
    return {Code::unsupported, "no released version of gpl supports it"};
  return {Code::unsupported, "it needs feature level " + std::to_string(needed) +
                                 ", and the receiver supports level " + std::to_string(reader)};
}

}  // namespace

template <class Bytes, class T>
Result<Bytes> encode_reply(const T& value, FeatureLevel reader) {
  if (levels::of(value) <= reader) return encode_as<Bytes>(value);
  T reduced = value;
  levels::reduce(reduced, reader);
  if (const FeatureLevel left = levels::of(reduced); left > reader)
    return above_level(left, reader);
  return encode_as<Bytes>(reduced);
}

template <class Bytes, class T>
Result<Bytes> encode_request(const T& value, FeatureLevel reader) {
  if (const FeatureLevel needed = levels::required(value); needed > reader)
    return above_level(needed, reader);
  return encode_reply<Bytes>(value, reader);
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

template Result<std::string> encode_request(const ClientMessage&, FeatureLevel);
template Result<std::string> encode_request(const PeerToKeeper&, FeatureLevel);
template Result<std::string> encode_request(const LinkMessage&, FeatureLevel);
template Result<std::string> encode_request(const GangPlan&, FeatureLevel);
template Result<std::string> encode_reply(const PeerMessage&, FeatureLevel);
template Result<std::string> encode_reply(const KeeperToPeer&, FeatureLevel);
template Result<ByteChain> encode_request<ByteChain>(const ClientMessage&, FeatureLevel);
template Result<ByteChain> encode_reply<ByteChain>(const PeerMessage&, FeatureLevel);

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
