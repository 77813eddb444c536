#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/artifact/entry.h"
#include "gpl/client/session.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// The files that a job made and its peer keeps. The session outlives it.
class JobFiles {
 public:
  /// `tasks`: only what these made.
  static Result<JobFiles> ask(Session& session, const wire::AskResults& question,
                              std::optional<TaskRange> tasks = {});

  /// Files and links, by their paths in the job's folder.
  std::vector<artifact::Entry> entries() const;
  /// Brings those of `wanted` below the folder `target`, to their paths, with modes and times, each
  /// in one step and never outside of it (artifact::deliver). What could not be brought is told
  /// with the reason: also all that is left when a signal (INT, TERM, HUP) came. An Error when
  /// nothing can be written to `target` at all.
  Result<artifact::Delivered> bring(const std::vector<artifact::Entry>& wanted,
                                    const std::string& target, bool shows_progress = false,
                                    const artifact::Sparing& sparing = {});
  /// Why these may not be all; "": they are.
  const std::string& lacking() const { return lacking_; }
  /// For a person, since the last call: what was brought while the job wrote it.
  std::vector<std::string> take_doubts() { return std::exchange(doubts_, {}); }
  /// Tells the peer that it need not keep what was brought.
  Status forget_brought();

 private:
  JobFiles(Session& session, JobId job, std::vector<wire::ResultFile> files)
      : session_(session), job_(job), files_(std::move(files)) {}

  Session& session_;
  JobId job_;
  std::vector<wire::ResultFile> files_;
  std::vector<wire::ResultFile> brought_;
  std::string lacking_;
  std::vector<std::string> doubts_;
};

}  // namespace gpl::client
