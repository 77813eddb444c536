#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/result.h"
#include "gpl/core/shared_bytes.h"
#include "gpl/wire/client_message.h"
#include "gpl/wire/keeper_message.h"
#include "gpl/wire/link_message.h"

/// The model as bytes, in msgpack, after one byte that says which format this is. Values are what
/// the model's structs are: see writer.h and reader.h for the forms.
///
/// A value has one encoding, and `decode` accepts no other. It refuses unknown fields, alternatives
/// and enumerators, because state machines that skipped them would diverge. A stored type grows at
/// its end instead (core/added.h), so the bytes of earlier releases stay valid.
namespace gpl::wire {

/// The first byte of whatever `encode` makes.
inline constexpr char format = 1;

/// T is one of: Command; std::vector<Command>, the commands of one log entry; StatePart, a piece of
/// a snapshot; JobDescription; PeerToKeeper; KeeperToPeer; EndedAttempt and AttemptOrder, as a
/// keeper has them on disk; ClientMessage; PeerMessage; LinkMessage; GangPlan; GangMessage;
/// ResourceRecord; PythonEnvironment.
/// Requires what the types require (enumerators with a name, tasks in order, a description of every
/// job), and less than 4 GiB.
template <class T>
std::string encode(const T& value);

/// Like `encode`, but shares the message's bulk data. T is ClientMessage or PeerMessage.
template <class T>
ByteChain encode_chain(const T& value);

/// Safe with bytes from anyone: takes about linear time, at most 344 bytes of memory for each byte,
/// and recurses no deeper than T's types are nested. Code::invalid, or Code::unsupported for
/// another format, with what, where and why: "command: field 3 of submit: expected a string, found
/// a number at byte 17". If `owner` is not empty, it must contain `bytes`, and bulk data shares it.
template <class T>
Result<T> decode(std::string_view bytes, const SharedBytes& owner = {});

/// Decodes a RosterIs. Returns nothing unless it holds a valid roster.
std::optional<Roster> decode_roster(std::string_view bytes);

}  // namespace gpl::wire
