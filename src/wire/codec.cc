#include "gpl/wire/codec.h"

#include "gpl/wire/gang_message.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace gpl::wire {

/// What errors call a T.
template <class T>
inline constexpr std::string_view title = {};

/// Grown in a buffer that stays, so that a string of the right length is made once.
template <class T>
std::string encode(const T& value) {
  constexpr std::size_t most_kept_bytes = std::size_t{64} * 1024;
  thread_local std::string buffer;
  buffer.assign(1, format);
  Writer out(std::move(buffer));
  write(out, value);
  buffer = std::move(out).take();
  return buffer.size() > most_kept_bytes ? std::exchange(buffer, {}) : buffer;
}

template <class T>
Result<T> decode(std::string_view bytes) {
  const auto error = [](Code code, const std::string& why) {
    return Error{code, std::string(title<T>) + ": " + why};
  };
  if (bytes.empty()) return error(Code::invalid, "no bytes");
  if (bytes[0] != format)
    return error(Code::unsupported,
                 "format " + std::to_string(static_cast<unsigned char>(bytes[0])) +
                     " at byte 0 is not known: this version of gpl reads format " +
                     std::to_string(format));
  Reader in(bytes, 1);
  T value{};
  if (!read(in, value)) return error(Code::invalid, in.fault());
  if (in.left() != 0) {
    in.fail("nothing may follow the value, found " + std::to_string(in.left()) + " bytes",
            in.position());
    return error(Code::invalid, in.fault());
  }
  return value;
}

#define GPL_TRAVELS(type, name)                         \
  template <>                                           \
  inline constexpr std::string_view title<type> = name; \
  template std::string encode(const type&);             \
  template Result<type> decode(std::string_view)

GPL_TRAVELS(ClientMessage, "message of a client");
GPL_TRAVELS(PeerMessage, "message to a client");
GPL_TRAVELS(LinkMessage, "message of a peer");
GPL_TRAVELS(PeerToKeeper, "message to the keeper");
GPL_TRAVELS(KeeperToPeer, "message of the keeper");
GPL_TRAVELS(EndedAttempt, "end of an attempt");
GPL_TRAVELS(AttemptOrder, "order to start");
GPL_TRAVELS(GangPlan, "plan of a gang");
GPL_TRAVELS(GangMessage, "message of a gang");
GPL_TRAVELS(JobDescription, "description of a job");
GPL_TRAVELS(Command, "command");
GPL_TRAVELS(std::vector<Command>, "commands");
GPL_TRAVELS(StatePart, "state part");
#undef GPL_TRAVELS

}  // namespace gpl::wire

template class gpl::OneOf<gpl::wire::Questions>;
template class gpl::OneOf<gpl::wire::Answers>;
template class gpl::OneOf<gpl::wire::PeerToKeeperMessages>;
template class gpl::OneOf<gpl::wire::KeeperToPeerMessages>;
template class gpl::OneOf<gpl::wire::LinkMessages>;
