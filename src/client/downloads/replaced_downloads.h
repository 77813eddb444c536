#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/downloads/download_record.h"
#include "gpl/client/session.h"

namespace gpl::client {

/// The files of an array that have arrived in `from`, and are about to move into `target`.
struct ArrivedFiles {
  JobId job;
  const std::string& from;
  const std::string& target;
  const std::vector<artifact::Entry>& entries;
  const artifact::Sparing& sparing;
};

/// Finds the downloads of other jobs that they will replace. Those that the cluster no longer has
/// are renamed to NAME.gpl-JOB. Adds messages to `notices`, by a key that names their cause.
Status prepare_replacement(Session& session, const DownloadRecord& record,
                           const ArrivedFiles& arrived,
                           std::map<std::string, std::string>& notices);

}  // namespace gpl::client
