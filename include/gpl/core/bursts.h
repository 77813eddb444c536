#pragma once

#include <vector>

#include "gpl/core/command.h"

/// A burst is a log entry with many function calls. It stores their description and function once.
namespace gpl {

/// Returns `next` as a RepeatSubmit of `previous`, or unchanged if they differ in more than that
/// command can express.
Command abbreviate(const command::Submit& previous, const command::Submit& next);

/// Abbreviates each command after the first. Requires that all are Submit. Removing a command from
/// `submits` never makes the encoded result longer.
std::vector<Command> pack_burst(const std::vector<Command>& submits);

/// Replaces each RepeatSubmit of a log entry with its Submit. Call this before applying the entry.
/// One that follows no function call stays, and the state refuses it.
void expand_burst(std::vector<Command>& commands);

}  // namespace gpl
