#include "web/api/web_exchange.h"

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::web {

WebExchange::WebExchange(client::Session& session, Request request, Respond respond)
    : session_(session), request_(std::move(request)), respond_(std::move(respond)) {}

WebExchange::~WebExchange() {
  for (client::Asked& each : queries_) each.give_up();
}

std::optional<std::uint64_t> WebExchange::number(const std::string& name, std::uint64_t fallback,
                                                 std::uint64_t min, std::uint64_t max) {
  const std::string text = request_.parameter(name);
  if (text.empty()) return fallback;
  const auto value = number_in<std::uint64_t>(text);
  if (value && *value >= min && *value <= max) return value;
  fail(HttpStatus::bad_request, "invalid " + name + " " + in_quotes(text) +
                                    ": expected an integer from " + std::to_string(min) +
                                    (max == UINT64_MAX ? " up" : " to " + std::to_string(max)));
  return std::nullopt;
}

void WebExchange::send(wire::Question question, client::Session::Told callback) {
  queries_.push_back(session_.ask(std::move(question),
                                  [this, callback = std::move(callback)](wire::Answer&& answer) {
                                    if (!is_finished()) callback(std::move(answer));
                                  }));
}

void WebExchange::query_jobs(
    const wire::ListJobs& list,
    const std::function<void(const std::vector<wire::JobSummary>&)>& callback) {
  query<wire::JobList>(
      list, [callback, jobs = std::vector<wire::JobSummary>()](wire::JobList& page) mutable {
        // The IDs ascend, except when the session repeats the request.
        for (wire::JobSummary& job : page.jobs)
          if (jobs.empty() || job.id > jobs.back().id) jobs.push_back(std::move(job));
        if (!page.last) return;
        std::ranges::reverse(jobs);
        callback(jobs);
      });
}

void WebExchange::respond(const Response& response) {
  if (!is_finished()) std::exchange(respond_, nullptr)(response);
}

void WebExchange::succeed(Json object) {
  object["now_ms"] = posix::wall_clock();
  respond({HttpStatus::ok, to_text(object)});
}

void WebExchange::fail(HttpStatus status, const std::string& message) {
  respond(error_response(status, message));
}

}  // namespace gpl::web
