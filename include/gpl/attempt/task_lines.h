#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fcntl.h>
#include "gpl/core/grid.h"
#include "gpl/core/result.h"

/// The lines that `--each-line` gives the tasks of an array: task N gets line N, from 0 on. They
/// travel as a file of the job's tree, so that their number costs the log nothing:
///
///   offsets  8 bytes each, little endian: where each line begins, and where the last one ends
///   lines    without their ends
namespace gpl::attempt {

inline constexpr std::string_view lines_path = ".gpl/lines";  ///< in the tree
inline constexpr std::size_t line_offset_bytes = 8;
/// The kernel takes no longer variable.
inline constexpr std::size_t most_line_bytes = std::size_t{128} * 1024 - sizeof "GPL_TASK_LINE=";

std::string encode_lines(const std::vector<std::string_view>& lines);
/// Code::not_found when there is no such line, Code::io.
Result<std::string> read_line(const std::string& path, std::uint64_t number, int at = AT_FDCWD);

/// Returns nothing if the encoded lines have no such number.
std::optional<std::string_view> line_at(std::string_view encoded, std::uint64_t number);

/// The placeholders of --each-file or --chunk. `{}` has the empty name.
GridValues line_values(LineUse use, std::string_view line);
/// Fills in the placeholders. A command without any gets a file as its last argument.
Result<std::vector<std::string>> line_command(std::vector<std::string> command, LineUse use,
                                              std::string_view line);

}  // namespace gpl::attempt
