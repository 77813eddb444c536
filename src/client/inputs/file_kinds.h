#pragma once

#include <string>

#include "gpl/artifact/entry.h"

/// Recognizes files that a job does not get. Each `path` is absolute.
namespace gpl::client {

bool is_environment_directory(const std::string& path);
bool is_cache(const std::string& path, bool is_folder);

/// Judges files by their names, and a limited number of small settings files by their contents.
class CredentialFinder {
 public:
  bool is_credential(const std::string& path, const artifact::Entry& file);

 private:
  int reads_left_ = 1000;
};

}  // namespace gpl::client
