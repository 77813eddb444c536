#pragma once

#include <string>
#include <vector>

#include "client/downloads/wanted_file.h"
#include "gpl/artifact/delivery.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/session.h"

namespace gpl::client {

struct TailDownload {
  Session& session;
  JobId job;
  const std::string& target;
  const std::string& scratch;  ///< a private directory for the new bytes
  const artifact::Sparing& sparing;
  artifact::WriteGate& gate;
  TransferLine& line;
  const bool& interrupted;
};

/// Completes each local file that is a verified prefix of the job's, by downloading only the rest.
/// Moves those files from `files` to the result, once they are on disk. The others are left to a
/// whole download, which also reports their errors.
Result<std::vector<WantedFile>> download_tails(const TailDownload& download,
                                               std::vector<WantedFile>& files);

}  // namespace gpl::client
