#include "gpl/client/call_output.h"

#include <algorithm>
#include <limits>

#include "gpl/client/text_table.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Holds the answer of a spawned call, without reading a long log of standard error as well.
constexpr std::uint64_t answer_tail_bytes = std::uint64_t{2} << 20U;

std::string format_returned(const CallAnswer& answer) {
  if (!answer.summary.empty()) return "returned " + printable(answer.summary);
  const std::string_view data = answer.data;
  const bool is_pickle = data.starts_with('\x80') || data.starts_with('B');
  // gpl call and gpl map return a line of JSON.
  if (!is_pickle && data.ends_with('\n') && data.size() == answer.size_bytes)
    return "returned " + printable(data.substr(0, data.size() - 1));
  if (data.starts_with("F[") || data.starts_with('S') || data.starts_with('T'))
    return "returned a large value";
  return "returned a value of " + format_file_size(answer.size_bytes);
}

std::vector<std::string_view> traceback_lines(const CallAnswer& answer) {
  return split(trimmed(std::string_view(answer.data).substr(0, answer.data.find('\0'))), '\n');
}

/// The exception's type is on the first line without indentation after the last frame.
std::string format_raised(const CallAnswer& answer) {
  std::string_view found;
  for (const std::string_view line : traceback_lines(answer)) {
    if (line.starts_with("  File ")) found = {};
    if (found.empty() && !line.starts_with(' ')) found = line;
  }
  return "raised " + (found.empty() ? "an exception" : printable(found));
}

Result<StoredAnswer> follow_answers(Session& session, const wire::JobSummary& job,
                                    std::optional<std::uint64_t> last_bytes, bool is_for_display) {
  CallDecoder decoder(is_for_display ? CallDecoder::max_shown_bytes
                                     : std::numeric_limits<std::uint64_t>::max());
  StoredAnswer stored;
  AttemptId last_attempt = {};
  std::optional<Status> end;
  posix::Timer limit;
  if (is_for_display)
    limit = session.loop().after(seconds(1), [&] { end = Error{Code::busy, "timed out"}; });
  Asked asked;
  const auto on_response = [&](const wire::Answer& response) {
    if (const auto* output = std::get_if<wire::Output>(&response)) {
      session.say(asked.number(), wire::Taken{asked.number(), output->data.size()});
      last_attempt = std::max(last_attempt, output->at.attempt);
      for (CallAnswer& answer : decoder.take(*output)) {
        stored.has_several_calls = stored.has_several_calls || answer.call > 0;
        if (!stored.answer || answer.attempt >= stored.answer->attempt)
          stored.answer = std::move(answer);
      }
    } else if (const auto* task = std::get_if<wire::TaskEnded>(&response)) {
      last_attempt = std::max(last_attempt, task->attempt);
    } else if (const auto* refused = std::get_if<wire::Refused>(&response)) {
      end = Error{Code::busy, refused->message};
    } else {
      end = success();
    }
  };
  asked =
      session.ask(wire::Follow{job.id, std::nullopt, {}, false, false, last_bytes}, on_response);
  const Status waited = session.run_until([&] { return end.has_value(); });
  asked.give_up();
  if (!waited.ok()) return waited.error();
  stored.has_gap = decoder.has_gap();
  // A spawned call's value counts even if Python then crashed, or an earlier attempt's log is lost.
  if (stored.answer && !stored.answer->summary.empty()) return stored;
  if (!end->ok()) return end->error();
  // An answer that contradicts the outcome is that of an earlier attempt.
  if (stored.answer && (stored.answer->attempt < last_attempt ||
                        job.outcome != Outcome{Exited{stored.answer->has_raised ? 1 : 0}}))
    stored.answer.reset();
  return stored;
}

}  // namespace

void CallDecoder::read_line(Stream& stream, std::string_view& data) {
  constexpr std::size_t max_line_bytes = 256;
  const std::size_t end = data.find('\n');
  stream.bytes += data.substr(0, std::min(end, max_line_bytes - stream.bytes.size()));
  data.remove_prefix(end == std::string_view::npos ? data.size() : end + 1);
  if (end == std::string_view::npos) return;
  const std::string line = std::exchange(stream.bytes, {});
  const std::vector<std::string_view> fields = split(line, ' ');
  // Other lines were printed while Python started.
  if (fields.size() != 3) return;
  const auto call = number_in<std::uint64_t>(fields[0]);
  const auto size = number_in<std::uint64_t>(fields[2]);
  if (!call || !size) return;
  stream.kind = fields[1];
  stream.answer.call = *call;
  stream.answer.size_bytes = stream.remaining_bytes = *size;
}

std::vector<CallAnswer> CallDecoder::take(const wire::Output& output) {
  if (output.at.stream != wire::OutputStream::out) return {};
  Stream& stream = streams_[{output.at.task, output.at.attempt}];
  if (output.at.offset > stream.offset) {
    has_gap_ = true;
    return {};
  }
  std::string_view data = output.data;
  data.remove_prefix(std::min<std::uint64_t>(data.size(), stream.offset - output.at.offset));
  stream.offset += data.size();
  std::vector<CallAnswer> answers;
  while (!data.empty()) {
    if (stream.kind.empty()) read_line(stream, data);
    if (stream.kind.empty()) continue;
    const std::string_view part = data.substr(0, stream.remaining_bytes);
    stream.bytes += part.substr(0, max_bytes_ - stream.bytes.size());
    data.remove_prefix(part.size());
    stream.remaining_bytes -= part.size();
    if (stream.remaining_bytes > 0) break;
    const std::string kind = std::exchange(stream.kind, {});
    std::string record = std::exchange(stream.bytes, {});
    if (kind == "summary") {
      stream.answer.summary = std::move(record);
    } else if (kind == "definitions") {
      stream.answer.definitions = std::move(record);
    } else if (kind == "0" || kind == "1") {
      stream.answer.attempt = output.at.attempt;
      stream.answer.has_raised = kind == "1";
      stream.answer.data = std::move(record);
      answers.push_back(std::exchange(stream.answer, {}));
    }
  }
  return answers;
}

std::string format_answer(const CallAnswer& answer) {
  if (!answer.has_raised) return format_returned(answer) + "\n";
  std::string text;
  for (const std::string_view line : traceback_lines(answer)) text += printable(line) + "\n";
  return text;
}

Result<StoredAnswer> read_answer(Session& session, const wire::JobSummary& job) {
  Result<StoredAnswer> stored = follow_answers(session, job, answer_tail_bytes, false);
  if (!stored.ok() || stored.value().answer || !stored.value().has_gap) return stored;
  return follow_answers(session, job, std::nullopt, false);
}

std::string format_call_result(Session& session, const wire::JobSummary& job) {
  constexpr std::size_t max_width = 200;
  if (!job.description || !job.description->spec.calls || job.tasks != 1 || !job.outcome ||
      !std::holds_alternative<Exited>(*job.outcome))
    return "";
  const Result<StoredAnswer> stored = follow_answers(session, job, answer_tail_bytes, true);
  if (!stored.ok() || !stored.value().answer || stored.value().has_several_calls) return "";
  const CallAnswer& answer = *stored.value().answer;
  if (!answer.has_raised && is_actor(job.description->spec)) return "";
  return shortened(answer.has_raised ? format_raised(answer) : format_returned(answer), max_width);
}

}  // namespace gpl::client
