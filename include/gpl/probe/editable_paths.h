#pragma once

#include <map>
#include <string>
#include <string_view>

/// Rewrites the files by which Python finds editable installs, so that their sources can move.
namespace gpl::probe {

/// For each directory, a Python expression for where it will be.
using MovedSources = std::map<std::string, std::string>;

bool may_locate_sources(std::string_view file_name);
std::string with_moved_sources(const std::string& text, const MovedSources& moved);

std::string python_literal(std::string text);
/// An expression for the job's directory, followed by `suffix`.
std::string in_job_directory(const std::string& suffix);

void replace_each(std::string& text, const std::string& old, const std::string& with);

}  // namespace gpl::probe
