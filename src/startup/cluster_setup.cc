#include "gpl/startup/cluster_setup.h"

#include <unistd.h>

#include <algorithm>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/client/status_table.h"
#include "gpl/client/submission.h"
#include "gpl/config/system_worker.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/this_process.h"
#include "startup/default_cluster.h"
#include "startup/remote_install.h"

namespace gpl::startup {
namespace {

constexpr Duration leader_timeout = seconds(30);
constexpr Duration first_job_timeout = seconds(15);

struct SetupHost {
  RemoteInstallation remote;
  PeerId own_peer = {};  ///< of the account; none for a system worker
  bool has_peer = false;
  bool accepts_jobs = false;  ///< false for the restricted role worker

  std::string url() const { return remote.host.address().url(); }
};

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
  ClusterSetup(const config::Folders& folders, const AdditionOptions& options,
               const client::Voice& voice)
      : folders_(folders), options_(options), voice_(voice) {}

  Status run(const std::vector<client::SshAddress>& addresses) {
    for (const client::SshAddress& address : addresses)
      if (Status prepared = prepare(address); !prepared.ok()) return prepared;
    if (Status started = start_peers(); !started.ok()) return started;
    if (Status connected = connect(); !connected.ok()) return connected;
    const std::vector<std::string> missing = add_new_hosts();
    if (Status ran = show_cluster_and_run_job(); !ran.ok()) return ran;
    for (const SetupHost& host : hosts_)
      if (host.has_peer) report_persistence(host.remote);
    std::vector<std::string> urls = {url_};
    for (const SetupHost& host : hosts_)
      if (host.accepts_jobs && std::ranges::count(urls, host.url()) == 0)
        urls.push_back(host.url());
    if (Status made = make_default_cluster(cluster_, urls, folders_, voice_); !made.ok())
      return made;
    if (missing.empty()) return success();
    return Error{Code::io, "the cluster works, but without " + in_words(missing) +
                               ". Correct the cause above, and repeat this command"};
  }

 private:
  /// Installs gpl, and finds out whether the host has a peer, running or not.
  Status prepare(const client::SshAddress& address) {
    const Result<client::SshHost> ssh = client::SshHost::configure(address, folders_.state);
    if (!ssh.ok()) return ssh.error();
    const auto remote =
        ensure_installed(ssh.value(), first_feature_level, options_.binaries, voice_);
    if (!remote.ok()) return remote.error();
    const Result<std::string> id = remote.value().run("ssh-relay --peer-id");
    if (!id.ok()) return id.error();
    SetupHost host{remote.value(), PeerId{number_in<std::uint64_t>(id.value(), 16).value_or(0)}};
    host.has_peer = host.own_peer != PeerId{};
    if (!host.has_peer) {
      const Result<std::string> access = ssh.value().run(
          std::string("d=") + config::system_runtime_directory +
          "; if [ -x $d ]; then echo granted; elif [ -e $d ]; then echo denied; fi");
      if (!access.ok()) return access.error();
      host.has_peer = access.value() == "granted";
      if (access.value() == "denied")
        voice_.say(host.remote.host_name +
                   " has a system worker, but your account is not in the group gpl. You get a "
                   "worker of your own beside it");
    }
    hosts_.push_back(std::move(host));
    return success();
  }

  /// Starts the stopped peers. If no host has a peer, the first one creates a cluster.
  Status start_peers() {
    if (std::ranges::none_of(hosts_, &SetupHost::has_peer)) {
      SetupHost& first = hosts_.front();
      // An older gpl that cannot be replaced still works, and is reported later.
      first.remote =
          ensure_installed(first.remote.host, newest_feature_level, options_.binaries, voice_)
              .value_or(first.remote);
      first.has_peer = true;
      voice_.say("creating a cluster on " + first.remote.host_name);
      return start_peer(first.remote);
    }
    for (const SetupHost& host : hosts_) {
      if (host.own_peer == PeerId{} || host.remote.run("ssh-relay").ok()) continue;
      voice_.say("starting the worker on " + host.remote.host_name);
      if (Status started = start_peer(host.remote); !started.ok()) return started;
    }
    return success();
  }

  static Status start_peer(const RemoteInstallation& remote) {
    if (remote.start_service()) return success();
    const Result<std::string> started = remote.run("worker --detach");
    return started.ok() ? success() : Status(started.error());
  }

  static Result<wire::ClusterStatus> await_leader(client::Session& session, const SetupHost& host) {
    const posix::Timer deadline = session.loop().after(leader_timeout, [] {});
    while (deadline.pending()) {
      Result<wire::ClusterStatus> status = client::settled_cluster(session);
      if (!status.ok() || (!status.value().leader.empty() && !status.value().peers.empty()))
        return status;
      session.loop().run_one(milliseconds(100));
    }
    return Error{Code::not_found, "the cluster of " + host.remote.host_name +
                                      " has no leader. Name its other machines too, or see 'gpl "
                                      "status --peers " +
                                      host.url() + "'"};
  }

  /// Checks that all peers are in one cluster, and keeps a session with the first that takes jobs.
  Status connect() {
    std::string first;
    std::string leader;
    for (SetupHost& host : hosts_) {
      if (!host.has_peer) continue;
      auto session = client::need_cluster({false, host.url()}, folders_, voice_);
      if (!session.ok()) return session.error();
      const Result<wire::ClusterStatus> status = await_leader(*session.value(), host);
      if (!status.ok()) return status.error();
      if (first.empty()) {
        first = host.remote.host_name;
        cluster_ = status.value().cluster;
        leader = status.value().leader;
      }
      if (status.value().cluster != cluster_)
        return Error{Code::busy, first + " and " + host.remote.host_name +
                                     " belong to different clusters. Name only one of them, or run "
                                     "'gpl leave' on one, which deletes the job data stored there"};
      const auto members = session.value()->ask_for<wire::Members>(wire::AskMembers{});
      host.accepts_jobs = !members.ok() || !members.value().roster.is_worker(host.own_peer);
      if (session_ || !host.accepts_jobs) continue;
      session_ = std::move(session).value();
      url_ = host.url();
    }
    if (session_) return success();
    return Error{Code::denied, first +
                                   " has the role worker, so it accepts no jobs from you. Name "
                                   "a trusted machine of its cluster too, such as " +
                                   leader};
  }

  /// Returns the names of those that could not join.
  std::vector<std::string> add_new_hosts() {
    std::vector<std::string> missing;
    for (SetupHost& host : hosts_) {
      if (host.has_peer) continue;
      const Status added = add_peer(*session_, host.remote.host.address(), options_, voice_);
      host.has_peer = added.ok();
      host.accepts_jobs = added.ok() && options_.role == MemberRole::admin;
      if (added.ok()) continue;
      cli::complain(added.error().message);
      missing.push_back(host.remote.host_name);
    }
    return missing;
  }

  Status show_cluster_and_run_job() {
    const auto status = session_->ask_for<wire::ClusterStatus>(wire::AskCluster{});
    if (!status.ok()) return status.error();
    const std::vector<wire::PeerSummary>& peers = status.value().peers;
    if (!voice_.is_quiet())
      (void)cli::print(client::peers_text(peers, {posix::wall_clock(), cli::terminal_width()},
                                          peers.size() > 1, true));
    if (session_->level() < newest_feature_level)
      voice_.complain("warning: " + url_ + " runs gpl " + session_->peer_version() +
                      ". For the features of " GPL_VERSION
                      ", upgrade gpl there and run 'gpl worker restart'");
    if (std::ranges::any_of(peers, [](const auto& peer) { return peer.cpus_lent > 0; }))
      return run_first_job();
    voice_.complain("no first job was run, because the cluster has no worker now");
    return success();
  }

  Status run_first_job() {
    // The defaults of the current project must not apply.
    if (::chdir("/") != 0) return posix::io_error("cannot enter /");
    const Result<std::string> id =
        run_client(url_, {"submit", "--quiet", "--no-stage", "--environment", "none", "--name",
                          "gpl-init", "--", "uname", "-n"});
    if (!id.ok()) return id.error();
    const Result<client::ChosenJob> job = client::choose_job(*session_, id.value(), {});
    if (!job.ok()) return job.error();
    const auto ends = client::wait_for(*session_, {job.value()}, first_job_timeout);
    if (!ends.ok()) return ends.error();
    if (!ends.value().front().outcome) {
      voice_.complain("the first job has not run yet, and stays queued. 'gpl explain " +
                      id.value() + "' shows why");
      return success();
    }
    if (client::exit_status(ends.value()) != 0)
      return Error{Code::io, "the first job failed. See 'gpl status --peers " + url_ + " " +
                                 id.value() + "'"};
    const Result<std::string> output = run_client(url_, {"logs", id.value()});
    if (!output.ok()) return output.error();
    voice_.say("job " + id.value() + " ran on " + output.value());
    return success();
  }

  void report_persistence(const RemoteInstallation& remote) const {
    const std::string report =
        remote.run("__service report")
            .value_or(
                "gpl cannot check whether this worker survives logout and reboot. Run 'gpl "
                "doctor' there");
    for (const std::string_view line : split(report, '\n'))
      voice_.say(remote.host_name + ": " + std::string(line));
  }

  const config::Folders& folders_;
  const AdditionOptions& options_;
  const client::Voice& voice_;
  std::vector<SetupHost> hosts_;
  std::unique_ptr<client::Session> session_;
  std::string url_;      ///< of the session
  std::string cluster_;  ///< its short ID
};

}  // namespace

Status set_up_cluster(const std::vector<client::SshAddress>& addresses,
                      const AdditionOptions& options, const client::Voice& voice) {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  // A mistake in gpl.toml is reported before any host is changed.
  if (const auto settings = cli::own_configuration(folders.value()); !settings.ok())
    return settings.error();
  return ClusterSetup(folders.value(), options, voice).run(addresses);
}

}  // namespace gpl::startup
