#pragma once

#include <cstdint>
#include <string>

#include "gpl/wire/client_message.h"

namespace gpl::client {

/// A listed file, and where a download writes it.
struct WantedFile {
  const wire::ResultFile* listed = nullptr;
  std::string path;          ///< relative to the download's directory
  std::uint64_t offset = 0;  ///< PieceDownload leaves out the bytes before it
};

}  // namespace gpl::client
