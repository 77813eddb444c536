#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"

namespace gpl::client {

/// Remembers that a job has delivered these files, which are relative to `target`. The record has
/// room for the last two million, and is not synced: without it, files only count as the user's
/// own.
void record_delivered(const std::string& target, const std::vector<artifact::Entry>& files);

/// Returns a test for recorded files that have not changed since. Its first call reads the record.
std::function<bool(const artifact::Entry&)> delivered_test();

}  // namespace gpl::client
