#include "gpl/startup/cluster_setup.h"

#include <unistd.h>

#include <algorithm>

#include "gpl/cli/output.h"
#include "gpl/client/status_table.h"
#include "gpl/client/submission.h"
#include "gpl/core/short_list.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/this_process.h"
#include "gpl/views/json.h"
#include "startup/cluster_hosts.h"
#include "startup/cluster_links.h"
#include "startup/cluster_upgrade.h"
#include "startup/default_cluster.h"

namespace gpl::startup {
namespace {

constexpr Duration first_job_timeout = seconds(15);

/// Runs a command of this gpl against the cluster at `url`, and returns its standard output.
Result<std::string> run_client(const std::string& url, std::vector<std::string> arguments) {
  const std::string name = "'gpl " + arguments.front() + "'";
  arguments.insert(arguments.begin() + 1, {"--peers", url});
  arguments.insert(arguments.begin(), posix::own_program());
  const Result<posix::Fd> in = posix::make_stream_file();
  const Result<posix::Fd> out = posix::make_stream_file();
  if (!in.ok() || !out.ok()) return (in.ok() ? out : in).error();
  const auto process = posix::ForegroundProcess::start(
      std::move(arguments), {in.value().get(), out.value().get(), STDERR_FILENO});
  if (!process.ok()) return process.error();
  if (process.value()->wait() != 0) return Error{Code::io, name + " failed for the first job"};
  return std::string(trimmed(posix::read_stream_file(out.value())));
}

class ClusterSetup {
 public:
  ClusterSetup(const config::Folders& folders, const SetupOptions& options,
               const client::Voice& voice)
      : folders_(folders), options_(options), voice_(voice) {}

  Status run(const std::vector<client::SshAddress>& addresses) {
    if (options_.upgrades)
      if (Status done = upgrade_hosts(addresses, options_.addition.binaries, folders_, voice_);
          !done.ok())
        return done;
    if (Status prepared = prepare_hosts(addresses); !prepared.ok()) return prepared;
    if (Status updated = store_public_addresses(hosts_, options_.public_addresses, voice_);
        !updated.ok())
      return updated;
    const bool is_new = std::ranges::none_of(hosts_, &SetupHost::has_peer);
    const bool grows = !std::ranges::all_of(hosts_, &SetupHost::has_peer);
    if (Status started = is_new ? create_cluster() : start_stopped_peers(hosts_, false, voice_);
        !started.ok())
      return started;
    if (Status repaired = repair_links(hosts_, folders_, voice_); !repaired.ok()) return repaired;
    if (Status connected = connect(); !connected.ok()) return connected;
    for (SetupHost& host : hosts_)
      if (Status pruned = prune_links(host, cluster_.status, voice_); !pruned.ok()) return pruned;
    add_new_hosts();
    if (Status shown = show_cluster(); !shown.ok()) return shown;
    if (grows || options_.always_runs_job) {
      if (Status ran = try_first_job(); !ran.ok()) return ran;
      report_hosts("report",
                   "gpl cannot check whether this worker survives logout and reboot. Run 'gpl "
                   "doctor' there");
    }
    if (is_new) report_hosts("neighbours", "");
    if (Status made = make_default(); !made.ok()) return made;
    return conclude();
  }

 private:
  /// An unreachable host is skipped only if another has a peer, because it may have the cluster.
  Status prepare_hosts(const std::vector<client::SshAddress>& addresses) {
    std::vector<std::string> failures;
    for (const client::SshAddress& address : addresses) {
      Status prepared = prepare(address);
      if (prepared.ok()) continue;
      if (const Code code = prepared.error().code;
          code != Code::not_found && code != Code::unreachable)
        return prepared;
      failures.push_back(prepared.error().message);
      missing_.push_back(address.host);
    }
    if (!failures.empty() && std::ranges::none_of(hosts_, &SetupHost::has_peer))
      return Error{Code::not_found, joined(failures, "\n")};
    for (const std::string& failure : failures) cli::complain(failure);
    return success();
  }

  Status prepare(const client::SshAddress& address) {
    const Result<client::SshHost> ssh = client::SshHost::configure(address, folders_.state);
    if (!ssh.ok()) return ssh.error();
    const auto remote = ensure_installed(ssh.value(), options_.addition.binaries, voice_);
    Result<SetupHost> host = remote.ok() ? inspect_host(remote.value()) : remote.error();
    if (!host.ok()) return host.error();
    if (host.value().lacks_system_access)
      voice_.say(remote.value().host_name +
                 " has a system worker, but your account is not in the group gpl. You get a "
                 "worker of your own beside it");
    hosts_.push_back(std::move(host).value());
    return success();
  }

  Status create_cluster() {
    SetupHost& first = hosts_.front();
    voice_.say("creating a cluster on " + first.remote.host_name);
    if (Status started = start_peer(first.remote, voice_); !started.ok()) return started;
    first.own_peer = inspect_host(first.remote).value_or(first).own_peer;
    first.has_peer = true;
    return success();
  }

  Status connect() {
    Result<HostsCluster> cluster = connect_to_cluster(hosts_, folders_, voice_);
    if (!cluster.ok()) return cluster.error();
    cluster_ = std::move(cluster).value();
    if (cluster_.session) return success();
    return Error{Code::denied,
                 std::ranges::find_if(hosts_, &SetupHost::has_peer)->remote.host_name +
                     " has the role worker, so it accepts no jobs from you. Name "
                     "a trusted machine of its cluster too, such as " +
                     cluster_.status.leader};
  }

  void add_new_hosts() {
    for (SetupHost& host : hosts_) {
      if (host.has_peer) continue;
      const Status added = add_host(host);
      host.has_peer = added.ok();
      host.accepts_jobs = added.ok() && options_.addition.role == MemberRole::admin;
      if (added.ok()) continue;
      cli::complain(added.error().message);
      missing_.push_back(host.remote.host_name);
    }
  }

  Status add_host(SetupHost& host) {
    // The host may also reach the others without links, so their failure decides nothing yet.
    if (uses_links(hosts_)) (void)link_host(host, hosts_, false, voice_);
    AdditionOptions addition = options_.addition;
    addition.link = [&] { return link_host(host, hosts_, true, voice_); };
    Status added = add_peer(*cluster_.session, host.remote.host.address(), addition, voice_);
    const Result<SetupHost> now = inspect_host(host.remote);
    if (now.ok()) host.own_peer = now.value().own_peer;
    if (now.ok()) settle_links(host, hosts_);
    return added;
  }

  Status show_cluster() {
    const auto status = cluster_.session->ask_for<wire::ClusterStatus>(wire::AskCluster{});
    if (!status.ok()) return status.error();
    cluster_.status = status.value();
    const std::vector<wire::PeerSummary>& peers = cluster_.status.peers;
    if (cli::wants_json())
      (void)cli::print(views::peers_json(cluster_.status));
    else if (!voice_.is_quiet())
      (void)cli::print(client::peers_text(peers, {posix::wall_clock(), cli::terminal_width()},
                                          peers.size() > 1, true));
    return success();
  }

  Status try_first_job() {
    if (std::ranges::any_of(cluster_.status.peers,
                            [](const auto& peer) { return peer.cpus_lent > 0; }))
      return run_first_job();
    voice_.complain("no first job was run, because the cluster has no worker now");
    return success();
  }

  Status run_first_job() {
    // The defaults of the current project must not apply.
    if (::chdir("/") != 0) return posix::io_error("cannot enter /");
    const Result<std::string> id =
        run_client(cluster_.url, {"submit", "--quiet", "--no-stage", "--environment", "none",
                                  "--name", "gpl-init", "--", "uname", "-n"});
    if (!id.ok()) return id.error();
    const Result<client::ChosenJob> job = client::choose_job(*cluster_.session, id.value(), {});
    if (!job.ok()) return job.error();
    const auto ends = client::wait_for(*cluster_.session, {job.value()}, first_job_timeout);
    if (!ends.ok()) return ends.error();
    if (!ends.value().front().outcome) {
      voice_.complain("the first job has not run yet, and stays queued. 'gpl explain " +
                      id.value() + "' shows why");
      return success();
    }
    if (client::exit_status(ends.value()) != 0)
      return Error{Code::io, "the first job failed. See 'gpl status --peers " + cluster_.url + " " +
                                 id.value() + "'"};
    const Result<std::string> output = run_client(cluster_.url, {"logs", id.value()});
    if (!output.ok()) return output.error();
    voice_.say("job " + id.value() + " ran on " + output.value());
    return success();
  }

  /// Prints the output of `gpl __service STEP` on each host, or `fallback` if that fails.
  void report_hosts(const std::string& step, const std::string& fallback) const {
    for (const SetupHost& host : hosts_) {
      if (!host.has_peer) continue;
      const std::string report = host.remote.run("__service " + step).value_or(fallback);
      for (const std::string_view line : split(report, '\n'))
        if (!line.empty()) voice_.say(host.remote.host_name + ": " + std::string(line));
    }
  }

  Status make_default() const {
    std::vector<std::string> urls = {cluster_.url};
    for (const SetupHost& host : hosts_)
      if (host.accepts_jobs && std::ranges::count(urls, host.url()) == 0)
        urls.push_back(host.url());
    return make_default_cluster(cluster_.status.cluster, urls, folders_, voice_);
  }

  Status conclude() const {
    if (const auto others = peers_without_host(cluster_.status, hosts_);
        options_.upgrades && !others.empty())
      voice_.complain("not upgrading " + short_list(others, "see 'gpl peers'") +
                      ": this command reaches no worker of your account there. If you have one, "
                      "name that host too");
    const std::string older = format_older_peers(cluster_.status);
    if (!older.empty() && !options_.upgrades)
      voice_.complain("warning: " + older +
                      ". 'gpl init --upgrade' installs " GPL_VERSION " while jobs keep running");
    if (!missing_.empty())
      return Error{Code::io, "the cluster works, but without " + short_list(missing_) +
                                 ". Correct the cause above, and repeat this command"};
    if (older.empty() || !options_.upgrades) return success();
    return Error{Code::io, "the upgrade is incomplete: " + older +
                               ". Name each host with a worker of your account. A system worker "
                               "is upgraded with its package"};
  }

  const config::Folders& folders_;
  const SetupOptions& options_;
  const client::Voice& voice_;
  std::vector<SetupHost> hosts_;
  std::vector<std::string> missing_;  ///< the hosts that are unreachable or could not join
  HostsCluster cluster_;
};

}  // namespace

Status set_up_cluster(const std::vector<client::SshAddress>& addresses, const SetupOptions& options,
                      const config::Folders& folders, const client::Voice& voice) {
  return ClusterSetup(folders, options, voice).run(addresses);
}

}  // namespace gpl::startup
