#include "gpl/jobspec/job_attachments.h"

#include <vector>

#include "gpl/attempt/attachments.h"
#include "gpl/core/text.h"

namespace gpl::jobspec {

Result<std::string> fetch_attachment(client::Session& session, JobId job, std::string_view path) {
  for (std::string bytes;;) {
    const auto piece = session.ask_for<wire::FilePiece>(
        wire::FetchFile{job, {}, std::string(path), bytes.size(), wire::piece_limit_bytes});
    if (!piece.ok()) return piece.error();
    bytes += piece.value().data;
    if (piece.value().last || piece.value().data.empty()) return bytes;
  }
}

void complete_long_command(client::Session& session, wire::JobSummary& job) {
  if (!job.description || !*job.description->spec.has_long_command) return;
  const Result<std::string> bytes = fetch_attachment(session, job.id, attempt::command_path);
  if (!bytes.ok() || !bytes.value().ends_with('\0')) return;
  const std::vector<std::string_view> words = split(bytes.value(), '\0');
  job.command.assign(words.begin(), words.end() - 1);
  job.description->spec.has_long_command = false;
}

}  // namespace gpl::jobspec
