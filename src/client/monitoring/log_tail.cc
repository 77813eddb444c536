#include "gpl/client/log_tail.h"

#include <algorithm>
#include <utility>

#include "client/run/log_lines.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/text_table.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_tail_lines = 5000;
constexpr std::size_t max_tail_line_bytes = 2000;

}  // namespace

std::string plain_log_line(std::string_view line) {
  std::string text;
  for (TextCursor cursor(line.substr(0, max_tail_line_bytes)); !cursor.at_end();) {
    if (cursor.take("\x1b[")) {
      cursor.take_while([](char c) { return c >= ' ' && c < '@'; });
      cursor.take_while([](char c) { return c >= '@' && c <= '~'; }, 1);
    } else if (cursor.take('\t')) {
      text.append(8 - shown_width(text) % 8, ' ');
    } else if (cursor.take('\x1b')) {
      text += printable("\x1b");
    } else {
      text += printable(cursor.take_while([](char c) { return c != '\x1b' && c != '\t'; }));
    }
  }
  return line.size() > max_tail_line_bytes ? text + "…" : text;
}

LogTail::LogTail(Session& session, JobId job, std::function<void()> on_change)
    : session_(session), on_change_(std::move(on_change)) {
  lookup_ = session.ask(wire::ListJobs{ask_about(job).queries, true},
                        [this, job](wire::Answer&& response) {
                          const auto* list = std::get_if<wire::JobList>(&response);
                          if (list == nullptr) return receive(response);
                          if (reader_) return;
                          // The peer explains why a job is unknown when its output is requested.
                          wire::JobSummary unknown;
                          unknown.id = job;
                          follow(list->jobs.empty() ? unknown : list->jobs.front());
                        });
}

LogTail::~LogTail() { output_.give_up(); }

void LogTail::follow(const wire::JobSummary& job) {
  wish_ = default_log_wish(job, std::nullopt, false);
  reader_ =
      std::make_unique<LogLines>(wish_, [this](std::string_view line) { append(line); }, quiet_);
  // The limit applies to each stream of each task.
  const std::uint64_t bytes = std::max<std::uint64_t>(
      (std::uint64_t{256} << 10U) / std::max<std::uint64_t>(job.tasks, 1), 1024);
  const auto request = [this, bytes]() -> wire::Question {
    return wire::Follow{wish_.job, {}, reader_->positions(), true, false, bytes};
  };
  output_ =
      session_.ask(request(), [this](wire::Answer&& response) { receive(response); }, request);
}

void LogTail::receive(const wire::Answer& response) {
  if (std::holds_alternative<wire::TaskEnded>(response)) return;
  lines_.resize(lines_.size() - std::exchange(unfinished_, 0));
  if (const auto* output = std::get_if<wire::Output>(&response)) {
    if (output->skipped_bytes > 0) append("gpl: " + skipped_words(output->skipped_bytes));
    reader_->take(*output);
    for (const std::string& line : reader_->unfinished_lines(8)) {
      append(line);
      ++unfinished_;
    }
    session_.say(output_.number(), wire::Taken{output_.number(), output->data.size()});
  } else {
    has_ended_ = true;
    if (reader_) reader_->finish();
    if (const auto* refused = std::get_if<wire::Refused>(&response))
      append("gpl: " + refusal(*refused).message);
    output_.forget();
  }
  on_change_();
}

void LogTail::append(std::string_view line) {
  lines_.push_back(plain_log_line(line));
  if (lines_.size() <= max_tail_lines) return;
  lines_.pop_front();
  ++dropped_;
}

}  // namespace gpl::client
