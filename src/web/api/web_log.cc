// The log endpoint of `gpl web`.
#include <utility>

#include "web/api/web_endpoints.h"
#include "web/log_page.h"

namespace gpl::web {
namespace {

/// After this time, a poll responds with the output that it has.
constexpr Duration log_poll_timeout = seconds(10);

Json log_chunk_json(const LogChunk& chunk) {
  return {{"attempt", chunk.stream.attempt},
          {"stream", chunk.stream.is_error ? "err" : "out"},
          {"skipped_bytes", chunk.skipped_bytes},
          {"text", chunk.text}};
}

/// Reads a task's output from the cursor on. If that exceeds one page, it reads the end instead.
/// This takes a second request, because a peer ignores `last_bytes` for a stream with a position.
class LogPoll {
 public:
  LogPoll(WebExchange& exchange, const wire::JobSummary& job, TaskId task, LogCursor cursor)
      : exchange_(exchange),
        job_(job.id),
        task_(task),
        nodes_(job.description && is_gang_array(*job.description)
                   ? count_tasks(*gang_of(job.description->shape))
                   : 1),
        is_spread_(job.description ? is_spread(*job.description) : job.tasks > 1),
        is_function_(job.description && job.description->spec.calls),
        has_job_ended_(job.outcome.has_value()),
        cursor_(std::move(cursor)),
        page_(cursor_) {
    deadline_ = exchange.session().loop().after(log_poll_timeout, [this] {
      finish(false, "the machine that has the output is slow or unreachable");
    });
    read();
  }
  LogPoll(const LogPoll&) = delete;
  LogPoll& operator=(const LogPoll&) = delete;
  ~LogPoll() { request_.give_up(); }

 private:
  void read() {
    wire::Follow follow;
    follow.job = job_;
    if (is_spread_) follow.tasks = TaskRange{task_, task_};
    follow.live = false;
    follow.last_bytes = LogPageBuilder::max_bytes / 2;
    if (!cursor_.wants_tail)
      for (const auto& [stream, offset] : cursor_.offsets)
        for (std::uint64_t node = 0; node < nodes_; ++node)
          follow.from.push_back(
              {id_of_node(task_, node), AttemptId{stream.attempt},
               stream.is_error ? wire::OutputStream::err : wire::OutputStream::out, offset});
    request_ = exchange_.session().ask(std::move(follow),
                                       [this](wire::Answer&& answer) { receive(answer); });
  }

  void receive(const wire::Answer& answer) {
    if (const auto* output = std::get_if<wire::Output>(&answer)) return add(*output);
    if (const auto* refused = std::get_if<wire::Refused>(&answer))
      return finish(false, refused->message);
    if (std::holds_alternative<wire::Done>(answer)) finish(has_job_ended_, "");
  }

  void add(const wire::Output& output) {
    const bool is_error = output.at.stream == wire::OutputStream::err;
    // The standard output of a function call carries its encoded results.
    if (is_error || !is_function_)
      page_.add({output.at.attempt.value, is_error}, output.at.offset, output.data);
    if (page_.has_overflowed() && !std::exchange(cursor_.wants_tail, true)) {
      request_.give_up();
      page_ = LogPageBuilder(cursor_);
      return read();
    }
    exchange_.session().say(request_.number(), wire::Taken{request_.number(), output.data.size()});
  }

  void finish(bool is_final, const std::string& problem) {
    const LogPage page = page_.finish(is_final);
    exchange_.succeed({{"task", task_},
                       {"chunks", list_of(page.chunks, log_chunk_json)},
                       {"cursor", format_cursor(page.cursor)},
                       {"ended", is_final},
                       {"problem", or_null(problem)}});
  }

  WebExchange& exchange_;
  JobId job_;
  TaskId task_;
  std::uint64_t nodes_;  ///< the cursor does not record to which of them an attempt belongs
  bool is_spread_;
  bool is_function_;
  bool has_job_ended_;  ///< before the read started
  LogCursor cursor_;
  LogPageBuilder page_;
  client::Asked request_;
  posix::Timer deadline_;
};

}  // namespace

void get_web_log(WebExchange& exchange, const wire::JobSummary& job) {
  TaskRange tasks{{}, TaskId{job.tasks > 1 ? UINT32_MAX : 0}};
  if (job.description) tasks = tasks_of(job.description->shape);
  if (*job.service) tasks = tasks_of(Service{Service::max_replicas});  // it may have been larger
  const auto task = exchange.number("task", tasks.first.value, tasks.first.value, tasks.last.value);
  if (!task) return;
  auto cursor = parse_cursor(exchange.request().parameter("cursor"));
  if (!cursor)
    return exchange.fail(HttpStatus::bad_request,
                         "invalid cursor: pass the one from the previous response");
  exchange.hold(std::make_shared<LogPoll>(exchange, job, TaskId{*task}, std::move(*cursor)));
}

}  // namespace gpl::web
