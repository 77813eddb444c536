#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// A job's terminal is a process of the attempt, between its pipes and its command: so it is
/// resumed and kept as any input and output. Sizes travel among the keys, behind a byte that no
/// UTF-8 has:
///
///   ff ff                   that byte itself
///   ff 00 ROWS COLUMNS      two bytes each, the higher one first
namespace gpl::attempt {

std::string encode_keys(std::string_view keys);
std::string encode_size(TerminalSize size);

/// Puts in front of a command the words that call `be_terminal` for it.
void give_terminal(TerminalSize size, std::vector<std::string>& words);

/// Runs the command on a new pseudo-terminal, which is this process's standard input and output.
/// Returns its status, as of wait(2).
Result<int> be_terminal(TerminalSize size, std::vector<std::string> words);

}  // namespace gpl::attempt
