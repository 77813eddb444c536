// The endpoints of `gpl web` that list and read a job's output files.
#include <memory>

#include "gpl/core/job_paths.h"
#include "web/api/web_endpoints.h"

namespace gpl::web {
namespace {

constexpr std::size_t max_web_files = 1000;
constexpr std::uint64_t max_web_file_bytes = std::uint64_t{32} << 20U;

Json web_file_json(const wire::ResultFile& file) {
  return {{"task", array_task_of(file.task)},
          {"writer", std::to_string(file.task.value)},
          {"path", relative_path(file.path)},
          {"bytes", file.is_link ? Json() : Json(file.size_bytes)},
          {"modified_ms", or_null(file.mtime_ns / 1'000'000)},
          {"unavailable", *file.stored ? or_null(file.stored->value().unavailable) : Json()}};
}

std::vector<std::string> web_file_problems(const wire::Results& results) {
  std::vector<std::string> problems;
  for (const wire::MissingFiles& missing : *results.missing)
    if (!missing.message.empty() && problems.size() < max_web_files)
      problems.push_back(missing.message);
  if (problems.empty() && !results.lacking.empty()) problems.push_back(results.lacking);
  return problems;
}

/// Appends pieces to `read` until the file ends. With `head_bytes`, it stops after that many bytes.
void read_web_file(WebExchange& exchange, wire::FetchFile request, std::uint64_t head_bytes,
                   const std::shared_ptr<wire::FilePiece>& read) {
  request.offset = read->data.size();
  request.size_bytes = static_cast<std::uint32_t>(head_bytes > 0 ? head_bytes - request.offset
                                                                 : wire::piece_limit_bytes);
  exchange.query<wire::FilePiece>(request, [=, &exchange](const wire::FilePiece& piece) {
    if ((!piece.last && piece.data.empty()) ||
        (request.offset > 0 &&
         (piece.inode != read->inode || piece.changed_ns != read->changed_ns)))
      return exchange.fail(HttpStatus::bad_gateway,
                           "the file changed while it was read. Try again, or use gpl get");
    read->inode = piece.inode;
    read->changed_ns = piece.changed_ns;
    read->data += piece.data;
    if (read->data.size() > max_web_file_bytes)
      return exchange.fail(HttpStatus::content_too_large,
                           "the file is larger than 32 MiB. Use gpl get");
    if (!piece.last && read->data.size() != head_bytes)
      return read_web_file(exchange, request, head_bytes, read);
    // No browser interprets this type, whatever the job has written.
    exchange.respond({HttpStatus::ok, std::move(read->data), "application/octet-stream"});
  });
}

}  // namespace

void get_web_file(WebExchange& exchange, const wire::JobSummary& job) {
  const auto writer = exchange.number("writer", 0);
  const auto head_bytes = exchange.number("head", 0, 1, wire::piece_limit_bytes);
  if (!writer || !head_bytes) return;
  read_web_file(exchange,
                {job.id, TaskId{*writer}, stored_path(exchange.request().parameter("path"))},
                *head_bytes, std::make_shared<wire::FilePiece>());
}

void get_web_files(WebExchange& exchange, const wire::JobSummary& job) {
  const auto number = exchange.number("task", 0);
  if (!number) return;
  std::optional<TaskId> task;
  if (!exchange.request().parameter("task").empty()) task = TaskId{*number};
  auto add_page = [&exchange, files = Json::array(),
                   total = std::size_t{0}](const wire::Results& page) mutable {
    for (const wire::ResultFile& file : page.files)
      if (!file.is_folder && ++total <= max_web_files) files.push_back(web_file_json(file));
    if (*page.has_more) return;
    exchange.succeed({{"files", files},
                      {"more", total - files.size()},
                      {"kept_until_ms", or_null(page.kept_until)},
                      {"problems", web_file_problems(page)}});
  };
  exchange.query<wire::Results>(
      wire::AskResults{.job = job.id, .task = task, .so_far = !job.outcome}, std::move(add_page));
}

}  // namespace gpl::web
