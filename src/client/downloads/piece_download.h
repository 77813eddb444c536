#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <string>

#include "client/downloads/wanted_file.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/session.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// Downloads files that have no manifest: those that were stored without one, and those that a
/// running task may still be writing. It requests pieces ahead, also those of the next files.
class PieceDownload {
 public:
  /// `bring` must be called for each of `files`, in order. They, `session`, `line` and
  /// `interrupted` must outlive the object.
  PieceDownload(Session& session, JobId job, std::span<const WantedFile> files, TransferLine& line,
                const bool& interrupted);

  /// Writes the file at its path below `directory`. An error's message follows the path in a
  /// sentence.
  Status bring(const WantedFile& file, const std::string& directory);

  /// Whether the last file changed during its download, but not at its start, as a log does.
  bool was_changing() const { return was_changing_; }

 private:
  struct Request {
    const WantedFile* file = nullptr;
    std::uint64_t offset = 0;
    std::uint32_t size_bytes = 0;
    std::optional<wire::Answer> response = {};
    Asked asked = {};
  };

  void send(Request& request);
  void request_ahead();
  void drop_requests_of(const WantedFile& file);
  Result<wire::FilePiece> piece(const WantedFile& file, std::uint64_t offset);
  Status bring_with_retries(const WantedFile& file, const std::string& directory);
  Status bring_link(const WantedFile& file, const std::string& path);
  Status bring_file(const WantedFile& file, const std::string& path);

  Session& session_;
  JobId job_;
  std::span<const WantedFile> files_;
  std::list<Request> ahead_;
  std::uint64_t ahead_bytes_ = 0;
  std::size_t next_file_ = 0;      ///< of the next request
  std::uint64_t next_offset_ = 0;  ///< counted from WantedFile::offset
  TransferLine& line_;
  std::uint64_t all_bytes_ = 0;
  std::uint64_t here_bytes_ = 0;
  const bool& interrupted_;
  bool was_changing_ = false;
};

}  // namespace gpl::client
