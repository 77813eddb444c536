#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "gpl/wire/keeper_message.h"
#include "gpl/wire/link_message.h"

/// The model as bytes, in msgpack, after one byte that says which format this is. Values are what
/// the model's structs are: see writer.h and reader.h for the forms.
///
/// Of a value there is one encoding, and `decode` takes no other: what it takes is encoded again as
/// it was. It refuses unknown fields, alternatives and enumerators, since state machines that
/// differ in what they understand would differ in their state. So the log's structs never change:
/// something new is a new alternative at the end of its variant, admitted by the cluster's feature
/// level once every peer understands it (command.h), and old logs are read as ever. Only some of
/// what clients, peers and keepers tell each other is extensible (may_grow in shape.h): there a
/// newer gpl may send more, which is passed over, and an older one less.
namespace gpl::wire {

/// The first byte of whatever `encode` makes.
inline constexpr char format = 1;

/// T is one of: Command; std::vector<Command>, the commands of one log entry; StatePart, a piece of
/// a snapshot; JobDescription; PeerToKeeper; KeeperToPeer; EndedAttempt and AttemptOrder, as a
/// keeper has them on disk; ClientMessage; PeerMessage; LinkMessage; GangPlan; GangMessage.
/// Requires what the types require (enumerators with a name, tasks in order, a description of every
/// job), and less than 4 GiB.
template <class T>
std::string encode(const T& value);

/// Safe with bytes from anyone: takes about linear time, at most 256 bytes of memory for each byte,
/// and recurses no deeper than T's types are nested. Code::invalid, or Code::unsupported for
/// another format, with what, where and why: "command: field 3 of submit: expected a string, found
/// a number at byte 17".
template <class T>
Result<T> decode(std::string_view bytes);

}  // namespace gpl::wire
