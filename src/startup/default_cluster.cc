#include "startup/default_cluster.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "gpl/cli/session.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/user_text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/probe/toml_table.h"
#include "gpl/views/json.h"

namespace gpl::startup {
namespace {

/// Whether `text` sets the top-level key `peers`; nothing if it is not complete TOML.
std::optional<bool> sets_peers(std::string_view text) {
  const Result<probe::TomlTable> table = probe::TomlTable::parse(text, "");
  if (!table.ok()) return std::nullopt;
  return std::ranges::count(table.value().keys(), "peers") > 0;
}

/// Inserts `setting` unless it is empty, and turns the lines of an earlier `peers` into comments.
/// The parser decides where those are, so the same word in a string or a table is left alone.
std::string with_peers_setting(const std::string& text, const std::string& setting) {
  if (sets_peers(text) != true) return setting + "\n" + text;
  std::size_t start = 0;
  std::size_t end = 0;
  for (const std::string_view line : split_lines(text)) {
    const bool follows_statement = start == end;
    end = std::min(end + line.size() + 1, text.size());
    const bool is_empty = is_blank_line(line) || trimmed(line).starts_with('#');
    const std::optional<bool> found =
        follows_statement && is_empty ? false : sets_peers(std::string_view(text).substr(0, end));
    if (found == true) break;
    if (found) start = end;
  }
  std::string edited = text.substr(0, start);
  for (const std::string_view line : split_lines(std::string_view(text).substr(start, end - start)))
    edited.append("# ").append(line).append("\n");
  return edited + setting + (setting.empty() ? "" : "\n") + text.substr(end);
}

/// Keeps the file's mode, and symbolic links that lead to it.
Status write_peers_setting(std::filesystem::path path, const std::string& setting) {
  const Result<std::string> old = probe::read_toml_file(path);
  if (!old.ok() && old.error().code != Code::not_found) return old.error();
  const Result<std::string> text = decode_text(old.ok() ? old.value() : "");
  if (!text.ok()) return text.error();
  const std::string edited = with_peers_setting(text.value(), setting);
  if (const auto parsed = probe::TomlTable::parse(edited, path); !parsed.ok())
    return parsed.error();
  // A cycle of links has already failed the read.
  for (std::error_code error; std::filesystem::is_symlink(path, error);)
    path = path.parent_path() / std::filesystem::read_symlink(path, error);
  struct stat before {};
  const bool exists = ::stat(path.c_str(), &before) == 0;
  if (exists && (!S_ISREG(before.st_mode) || ::access(path.c_str(), W_OK) != 0))
    return Error{Code::denied, "it is not a writable file"};
  if (Status made = posix::make_folders(path.parent_path(), 0700); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(path.parent_path());
  if (!directory.ok()) return directory.error();
  Status written = posix::replace_file_at(directory.value().get(), path.filename(), edited,
                                          posix::Durability::synced);
  if (written.ok() && exists && ::chmod(path.c_str(), before.st_mode & 0777U) != 0)
    return posix::io_error("cannot restore its mode");
  return written;
}

enum class ClusterRoute { none, direct, ssh };

/// How commands with these `peers`, or with none, reach `cluster`.
ClusterRoute route_to(const std::string& cluster, const std::string& peers,
                      const config::Folders& folders) {
  const client::Voice quiet(true);
  const auto session = client::need_cluster({false, peers}, folders, quiet);
  if (!session.ok()) return ClusterRoute::none;
  const auto status = session.value()->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok() || status.value().cluster != cluster) return ClusterRoute::none;
  return session.value()->ssh() ? ClusterRoute::ssh : ClusterRoute::direct;
}

Status list_in_configuration(const std::vector<std::string>& urls, bool keeps_listed,
                             const config::Folders& folders, const client::Voice& voice) {
  const Result<config::Configuration> settings = cli::own_configuration(folders);
  if (!settings.ok()) return settings.error();
  std::vector<std::string> before = settings.value().meeting.peers;
  std::ranges::copy(settings.value().meeting.ssh_peers, std::back_inserter(before));
  std::vector<std::string> peers = keeps_listed ? before : std::vector<std::string>();
  for (const std::string& url : urls)
    if (std::ranges::count(peers, url) == 0) peers.push_back(url);
  if (peers == before) return success();
  const std::string file = folders.configuration + "/gpl.toml";
  const std::string setting = "peers = " + Json(peers).dump();
  if (const Status written = write_peers_setting(file, setting); !written.ok())
    return Error{Code::io, "cannot update " + file + ": " + written.error().message +
                               "\nthe cluster is running. To use it, set this there: " + setting};
  voice.say("set " + setting + " in " + file);
  if (!keeps_listed && !before.empty())
    voice.complain("your previous default is now a comment there. To reach it, pass --peers " +
                   joined(before, ","));
  return success();
}

}  // namespace

Status remove_from_default_cluster(const std::vector<client::SshAddress>& addresses,
                                   const config::Folders& folders, const client::Voice& voice) {
  const Result<config::Configuration> settings = cli::own_configuration(folders);
  if (!settings.ok()) return settings.error();
  const config::Meeting& meeting = settings.value().meeting;
  std::vector<std::string> peers = meeting.peers;
  std::ranges::copy_if(meeting.ssh_peers, std::back_inserter(peers), [&](const std::string& url) {
    const Result<client::SshAddress> address = client::SshAddress::parse(url);
    return !address.ok() || std::ranges::count(addresses, address.value()) == 0;
  });
  if (peers.size() == meeting.peers.size() + meeting.ssh_peers.size()) return success();
  const std::string file = folders.configuration + "/gpl.toml";
  const std::string setting = peers.empty() ? "" : "peers = " + Json(peers).dump();
  if (const Status written = write_peers_setting(file, setting); !written.ok())
    return Error{Code::io, "cannot update " + file + ": " + written.error().message +
                               "\nremove the hosts from 'peers' there"};
  voice.say(peers.empty() ? "'peers' is now a comment in " + file
                          : "set " + setting + " in " + file);
  return success();
}

Status make_default_cluster(const std::string& cluster, const std::vector<std::string>& urls,
                            const config::Folders& folders, const client::Voice& voice) {
  const std::string variable = cli::cluster_choice({}).peers;
  const bool is_overridden =
      !variable.empty() && route_to(cluster, variable, folders) == ClusterRoute::none;
  const ClusterRoute route = route_to(cluster, "", folders);
  const bool has_own_peer = config::has_cluster_peer(folders.state);
  if (route == ClusterRoute::direct) {
    voice.say("this machine already reaches the cluster without ssh, so gpl.toml is unchanged");
  } else if (!has_own_peer && !config::uses_system_worker(folders)) {
    Status listed = list_in_configuration(urls, route == ClusterRoute::ssh, folders, voice);
    if (!listed.ok()) return listed;
  } else if (variable.empty() || is_overridden) {
    return Error{Code::busy,
                 "the cluster is running, but your commands go to this machine's own worker. To "
                 "change that, run 'export GPL_PEERS=" +
                     joined(urls, ",") + "'" +
                     (has_own_peer ? ". Or run 'gpl leave', which deletes the job data stored "
                                     "here, and repeat this command"
                                   : "")};
  }
  if (is_overridden)
    voice.complain("warning: GPL_PEERS=" + variable +
                   " overrides gpl.toml. Unset it to use this cluster");
  else
    voice.say("cluster " + cluster + " is your default. Try: gpl run -- hostname");
  if (!has_own_peer) client::report_private_queue(folders, voice);
  return success();
}

}  // namespace gpl::startup
