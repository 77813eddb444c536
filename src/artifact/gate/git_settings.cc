#include "artifact/gate/git_settings.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <string_view>

#include "gpl/artifact/git_listing.h"
#include "gpl/core/text.h"

namespace gpl::artifact {
namespace {

/// The keys that run programs cannot be listed, because each release of git may add one.
bool is_inert_git_key(std::string key) {
  static const std::vector<std::string_view> inert = split(
      "core.repositoryformatversion core.filemode core.bare core.logallrefupdates core.ignorecase "
      "core.precomposeunicode core.symlinks core.autocrlf core.eol core.sparsecheckout "
      "core.sparsecheckoutcone index.sparse extensions.objectformat extensions.refstorage "
      "extensions.worktreeconfig extensions.partialclone remote.*.url remote.*.pushurl "
      "remote.*.fetch remote.*.mirror remote.*.tagopt remote.*.promisor "
      "remote.*.partialclonefilter branch.*.remote branch.*.merge branch.*.rebase "
      "submodule.active submodule.*.active submodule.*.url user.name user.email gc.auto "
      "init.defaultbranch pull.rebase push.default lfs.repositoryformatversion lfs.*.access",
      ' ');
  const std::size_t first = key.find('.');
  if (const std::size_t last = key.rfind('.'); first != last)
    key = key.substr(0, first) + ".*" + key.substr(last);
  return std::ranges::count(inert, key) > 0;
}

}  // namespace

bool is_inert_git_config(const std::string& file,
                         const std::function<bool(const std::string&)>& accepts_work_tree) {
  posix::ToolRun git(git_command("/", {"config", "--file", file, "--no-includes", "-z", "--list"}));
  const Result<std::string> listed = answer_of(git);
  if (!listed.ok() || !git.err().empty()) return false;
  return std::ranges::all_of(split(listed.value(), '\0'), [&](std::string_view setting) {
    const std::string key(setting.substr(0, setting.find('\n')));
    const std::string value(setting.substr(std::min(key.size() + 1, setting.size())));
    if (key == "core.worktree") return accepts_work_tree(value);
    // gitremote-helpers(7): the address TRANSPORT::REST names a program.
    return setting.empty() || (is_inert_git_key(key) && !value.starts_with('-') &&
                               value.find("::") == std::string::npos);
  });
}

std::vector<std::string> configured_git_paths(const std::string& work_tree) {
  posix::ToolRun git(
      git_command(work_tree, {"config", "-z", "--show-origin", "--path", "--get-regexp",
                              R"(^(core\.hookspath|include(if\..*)?\.path)$)"}));
  const std::string listed = answer_of(git).value_or("");
  const std::vector<std::string_view> fields = split(listed, '\0');
  std::vector<std::string> paths;
  for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
    const std::string_view origin = fields[i].substr(fields[i].find(':') + 1);
    const std::string_view setting = fields[i + 1];
    std::filesystem::path base = work_tree;
    if (setting.starts_with("include")) base = (base / origin).parent_path();
    paths.push_back(base / setting.substr(setting.find('\n') + 1));
  }
  return paths;
}

std::vector<std::string> global_git_configs() {
  std::vector<std::string> paths;
  const auto add = [&](const char* variable, const char* rest) {
    if (const char* value = std::getenv(variable); value != nullptr && *value == '/')
      paths.push_back(std::string(value) + rest);
  };
  add("HOME", "/.gitconfig");
  add("HOME", "/.config/git/config");
  add("XDG_CONFIG_HOME", "/git/config");
  add("GIT_CONFIG_GLOBAL", "");
  return paths;
}

}  // namespace gpl::artifact
