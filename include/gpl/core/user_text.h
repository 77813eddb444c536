#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

/// The one reader for text files that users supply, whichever editor or system saved them.
namespace gpl {

/// Converts a file's bytes to text with LF line ends and no byte-order marks. CRLF and CR end a
/// line too. UTF-16 with a byte-order mark becomes UTF-8, and all other bytes are kept. Returns
/// Code::invalid for UTF-32 and for damaged UTF-16, with a message that completes "FILE ...".
Result<std::string> decode_text(std::string bytes);

/// Whether the bytes start with a UTF-16 byte-order mark.
bool is_utf16(std::string_view bytes);

/// Splits decoded text into lines. The last line needs no line end.
std::vector<std::string_view> split_lines(std::string_view text);

/// Whether a line has only whitespace.
bool is_blank_line(std::string_view line);

/// Whether a shell accepts this as the name of a variable.
bool is_variable_name(std::string_view name);

}  // namespace gpl
