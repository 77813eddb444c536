#include "gpl/cli/json_output.h"

#include <unistd.h>

#include <optional>
#include <string>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/views/json.h"

namespace gpl::cli {
namespace {

struct JsonOutput {
  pid_t owner = 0;
  std::string unwritten;
  std::string_view closing;  ///< the brackets that end the open object; empty if none is open
  bool has_items = false;    ///< in the open array
  bool has_result = false;   ///< the command has printed or flushed an object of its own
  int failed = 1;            ///< the exit code after a write error
  int write_code = 0;
  std::optional<Error> failure;
};

JsonOutput json_output;

int write_unwritten() {
  const std::string text = std::exchange(json_output.unwritten, {});
  if (json_output.write_code == 0) json_output.write_code = write_output(text, json_output.failed);
  return json_output.write_code;
}

/// Opens an object, or closes its array, so that a member can follow.
void open_object() {
  if (json_output.closing.empty()) json_output.unwritten += R"({"schema":1)";
  if (json_output.closing.starts_with(']')) json_output.unwritten += ']';
  json_output.closing = "}\n";
}

/// These names are public, and must not change.
std::string_view public_code(Code code) {
  switch (code) {
    case Code::invalid:
      return "invalid";
    case Code::unsupported:
      return "refused";
    case Code::not_found:
      return "not_found";
    case Code::denied:
      return "denied";
    case Code::too_large:
      return "too_large";
    case Code::busy:
      return "busy";
    case Code::unreachable:
      return "unreachable";
    case Code::timeout:
      return "timeout";
    case Code::io:
      break;
  }
  return "failed";
}

}  // namespace

void begin_json() { json_output.owner = ::getpid(); }

bool wants_json() { return json_output.owner != 0 && json_output.owner == ::getpid(); }

int hold_json(std::string_view text, int failed) {
  if (!text.starts_with("{\"") || !text.ends_with("}\n")) {
    (void)posix::write_all(STDERR_FILENO, text);
    return 0;
  }
  json_output.failed = failed;
  const int code = flush_json();
  json_output.closing = "}\n";
  json_output.unwritten = text.substr(0, text.size() - json_output.closing.size());
  return code;
}

void report(std::string_view key, std::string_view json) {
  if (!wants_json()) return;
  open_object();
  json_output.unwritten.append(",\"").append(key).append("\":").append(trimmed(json));
}

void report_list(std::string_view key) {
  if (!wants_json()) return;
  report(key, "[");
  json_output.closing = "]}\n";
  json_output.has_items = json_output.has_result = false;
}

int report_item(std::string_view json) {
  constexpr std::size_t max_unwritten_bytes = 65536;
  if (!wants_json() || json.empty()) return 0;
  if (std::exchange(json_output.has_items, true)) json_output.unwritten += ',';
  json_output.unwritten += trimmed(json);
  return json_output.unwritten.size() > max_unwritten_bytes ? write_unwritten() : 0;
}

int print_result(std::string_view key, std::string_view text) {
  if (!wants_json()) return print(text);
  report(key, to_text(Json(text.substr(0, text.size() - (text.ends_with('\n') ? 1 : 0)))));
  return 0;
}

void report_failure(const Error& error) {
  if (wants_json() && !json_output.failure) json_output.failure = error;
}

int flush_json() {
  if (!wants_json()) return 0;
  json_output.unwritten += std::exchange(json_output.closing, {});
  json_output.has_result = true;
  return write_unwritten();
}

int end_json(int code) {
  if (!wants_json() || (json_output.has_result && json_output.closing.empty())) return code;
  // With a result, the exit code may be a job's own, or a negative answer.
  if (code != 0 && !json_output.has_result)
    report_failure({code == exit_usage ? Code::invalid : Code::io,
                    code > 128 || client::last_complaint().empty()
                        ? "gpl exited with code " + std::to_string(code)
                        : client::last_complaint()});
  open_object();
  if (const std::optional<Error>& failure = json_output.failure; code != 0 && failure)
    report("error", to_text({{"code", public_code(failure->code)}, {"message", failure->message}}));
  const int written = flush_json();
  return written != 0 && (code == 0 || !json_output.failure) ? written : code;
}

}  // namespace gpl::cli
