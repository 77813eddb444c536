#pragma once

#include <atomic>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl::engine {

struct ToolResult {
  enum class Ending { succeeded, failed, interrupted, not_started };
  Ending ending = Ending::not_started;
  std::string out;
  std::string message;  ///< its stderr, or what else went wrong

  bool ok() const { return ending == Ending::succeeded; }
  Error error() const { return {Code::io, message}; }
};

/// Runs one of an engine's programs, with `tool_environment`. It is killed after `timeout`, or once
/// `is_stopping`, which may be null, is set.
ToolResult run_engine_tool(std::vector<std::string> argv, const std::atomic<bool>* is_stopping,
                           std::string_view input = {}, Duration timeout = seconds(60));

/// Ignores case. The phrases must be in lower case.
bool mentions_any(std::string_view text, std::initializer_list<std::string_view> phrases);

}  // namespace gpl::engine
