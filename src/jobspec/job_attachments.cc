#include "gpl/jobspec/job_attachments.h"

#include <vector>

#include "gpl/attempt/attachments.h"
#include "gpl/client/fetch_attachment.h"
#include "gpl/core/text.h"

namespace gpl::jobspec {

void complete_long_command(client::Session& session, wire::JobSummary& job) {
  if (!job.description || !*job.description->spec.has_long_command) return;
  const Result<std::string> bytes =
      client::fetch_attachment(session, job.id, attempt::command_path);
  if (!bytes.ok() || !bytes.value().ends_with('\0')) return;
  const std::vector<std::string_view> words = split(bytes.value(), '\0');
  job.command.assign(words.begin(), words.end() - 1);
  job.description->spec.has_long_command = false;
}

}  // namespace gpl::jobspec
