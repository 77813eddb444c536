#include "client/inputs/file_kinds.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <string_view>
#include <vector>

#include "gpl/config/caller_variables.h"
#include "gpl/core/command_line.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/probe/glob.h"

namespace gpl::client {
namespace {

bool matches_one_of(const std::vector<std::string_view>& globs, std::string_view name) {
  return std::ranges::any_of(globs, [&](auto glob) { return probe::matches(glob, name); });
}

bool has_entry(const std::string& directory, const char* name) {
  return ::access((directory + "/" + name).c_str(), F_OK) == 0;
}

bool contains_token(std::string text) {
  if (text.contains("PRIVATE KEY-----")) return true;
  std::ranges::replace_if(
      text, [](unsigned char c) { return std::isalnum(c) == 0 && c != '_' && c != '-'; }, ' ');
  constexpr std::size_t min_token_bytes = 20;
  return std::ranges::any_of(split(text, ' '), [](std::string_view word) {
    // A name such as hf_hub_download_timeout is no token.
    return word.size() >= min_token_bytes && word != to_lower(word) &&
           config::is_credential("", word);
  });
}

}  // namespace

bool is_environment_directory(const std::string& path) {
  return has_word(".venv .pixi .direnv .tox .nox node_modules", base_name(path)) ||
         has_entry(path, "pyvenv.cfg") || has_entry(path, "conda-meta");
}

bool is_cache(const std::string& path, bool is_folder) {
  static const std::vector<std::string_view> names = split(
      "__pycache__ *.pyc *.egg-info .eggs .cache .*_cache .ipynb_checkpoints .hypothesis .coverage "
      ".DS_Store .idea .vscode *.swp *~ *.o .git .gitignore .gplignore .gpl.toml *.gpl-*",
      ' ');
  // pixi's own .gitignore ignores the entries of that directory one by one.
  return path.contains("/.pixi/") || matches_one_of(names, base_name(path)) ||
         (is_folder && has_entry(path, "CACHEDIR.TAG"));
}

bool CredentialFinder::is_credential(const std::string& path, const artifact::Entry& file) {
  static const std::vector<std::string_view> names = split(
      ".env .env.* *.env .envrc id_rsa id_dsa id_ecdsa id_ed25519 *.p12 *.pfx *.kdbx .netrc "
      ".pgpass .pypirc .npmrc .git-credentials credentials credentials.json client_secret*.json "
      "secrets.json secrets.toml secrets.y*ml kaggle.json rclone.conf .s3cfg cluster.key",
      ' ');
  constexpr std::uint64_t max_read_bytes = 16384;
  const std::string name = to_lower(base_name(path));
  const std::size_t dot = name.rfind('.');
  const std::string suffix = dot == std::string::npos || dot == 0 ? "" : name.substr(dot + 1);
  if (file.type != artifact::EntryType::file || file.size_bytes == 0 ||
      has_word("example sample template dist", suffix))
    return false;
  if (matches_one_of(names, name)) return true;
  return file.size_bytes <= max_read_bytes &&
         (suffix.empty() || has_word("pem key txt json yaml yml toml ini cfg conf", suffix)) &&
         reads_left_-- > 0 &&
         contains_token(posix::read_file_at(AT_FDCWD, path, max_read_bytes).value_or(""));
}

}  // namespace gpl::client
