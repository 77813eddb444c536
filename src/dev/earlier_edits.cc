#include "gpl/dev/earlier_edits.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_words.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/text.h"
#include "gpl/dev/sync_record.h"

namespace gpl::dev {
namespace {

/// Passes each page of the response to `take`, which returns whether it was the last. Returns false
/// after a failure or a timeout, neither of which may hold up the new session.
template <class Page, class Take>
bool request_briefly(client::Session& peer, const wire::Question& request, const Take& take) {
  bool is_complete = false;
  bool has_failed = false;
  const posix::Timer timeout = peer.loop().after(seconds(2), [&] { has_failed = true; });
  const client::Asked pending = peer.ask(request, [&](const wire::Answer& response) {
    if (const auto* page = std::get_if<Page>(&response))
      is_complete = take(*page);
    else
      has_failed = true;
  });
  return peer.run_until([&] { return is_complete || has_failed; }).ok() && is_complete;
}

/// Returns what `content_at` would, without its first letter.
std::string sync_digest_of(const wire::ResultFile& file, const wire::StoredFile& stored) {
  std::string hashes = stored.content;
  if (!file.is_link && file.size_bytes % artifact::chunk_size_bytes == 0)
    hashes += artifact::digest_of("").bytes();
  return artifact::digest_of(hashes).hex();
}

/// Peers record only the downloads after a session's end, and `record` has the others.
std::vector<std::string> unfetched_paths(const std::vector<wire::ResultFile>& files,
                                         SyncRecord record) {
  record.load();
  std::map<std::string, std::string> fetched = record.read_fetched();
  std::vector<artifact::Entry> entries;
  for (const wire::ResultFile& file : files) {
    if (const std::optional<wire::StoredFile>& stored = *file.stored;
        stored && (stored->use != wire::FileUse::none || stored->holders.empty() ||
                   fetched[relative_path(file.path)].ends_with(sync_digest_of(file, *stored))))
      continue;
    artifact::Entry& entry = entries.emplace_back();
    entry.path = relative_path(file.path);
    entry.mtime_ns = file.mtime_ns;
  }
  std::ranges::sort(entries, {}, &artifact::Entry::path);
  const artifact::UnnamedEnvironments environments(entries, {});
  std::vector<std::string> paths;
  for (const artifact::Entry& entry : entries)
    if (!record.is_synced_copy(entry) && !environments.contains(entry.path))
      paths.push_back(entry.path);
  return paths;
}

void mention_edits_of(client::Session& peer, const wire::JobSummary& job,
                      const std::string& state_directory, const client::Voice& voice) {
  std::vector<wire::ResultFile> files;
  const bool is_listed = request_briefly<wire::Results>(
      peer, client::results_so_far({job, std::nullopt}), [&](const wire::Results& page) {
        std::ranges::copy(page.files, std::back_inserter(files));
        return !*page.has_more;
      });
  const std::vector<std::string> paths = unfetched_paths(files, {state_directory, job});
  if (is_listed && paths.empty()) return;
  std::string message = "an earlier session, " + name_of_job(job.id) +
                        (paths.empty() ? ", may have" : ", has") +
                        " edits that were not downloaded";
  if (!paths.empty()) message += ": " + printable(paths.front());
  if (paths.size() > 1) message += " and " + counted(paths.size() - 1, "other file");
  voice.say(message + ". The new session starts without them. Download them with 'gpl get " +
            client::job_argument(job.id) + "'");
}

}  // namespace

void mention_earlier_edits(client::Session& peer, const std::string& name,
                           const std::string& state_directory, const client::Voice& voice) {
  constexpr std::size_t max_earlier_sessions = 3;
  constexpr std::uint32_t max_listed_jobs = 50;
  wire::ListJobs request{{{wire::JobQuery::Which::all, {}, {}, false}}, true};
  request.filter = Boxed(wire::JobFilter{.text = "gpl dev " + name, .limit = max_listed_jobs});
  std::map<JobId, wire::JobSummary> sessions;
  request_briefly<wire::JobList>(peer, request, [&](const wire::JobList& page) {
    for (const wire::JobSummary& job : page.jobs)
      if (job.name == name && job.started_at && job.ended_at && job.description &&
          is_dev_session(job.description->spec))
        sessions.insert_or_assign(job.id, job);
    return page.last;
  });
  while (sessions.size() > max_earlier_sessions) sessions.erase(sessions.begin());
  for (const auto& [id, job] : sessions) mention_edits_of(peer, job, state_directory, voice);
}

}  // namespace gpl::dev
