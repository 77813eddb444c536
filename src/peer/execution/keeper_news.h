#pragma once

#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"
#include "peer/base/job_news.h"
#include "peer/base/local_peer.h"
#include "peer/execution/assignments.h"
#include "peer/execution/ended_attempts.h"
#include "peer/execution/grant_exchange.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/lender.h"
#include "peer/execution/measurement/job_monitor.h"
#include "peer/execution/output/output_feed.h"
#include "peer/execution/output/own_records.h"
#include "peer/execution/preparation/preparation.h"
#include "peer/execution/services/job_ports.h"
#include "peer/results/mirrors.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Passes on what the keeper says to the parts that it concerns, and who follows output to it.
class KeeperNews {
 public:
  struct Dependencies {
    const LocalPeer& local;
    JobNews& news;
    LocalAttempts& attempts;
    KeeperLink& keeper;
    OutputWatch& watch;
    KeeperCalls& calls;
    JobPorts& ports;
    Mirrors& mirrors;
    OwnRecords& records;
    Lender& lender;
    LiveCards& cards;
    Preparation& preparation;
    AttemptFiles& files;
    EndedAttempts& ended;
    Assignments& assignments;
    GrantExchange& grants;
    JobMonitor& monitor;
  };

  explicit KeeperNews(const Dependencies& deps) : deps_(deps) {}

  void take(wire::KeeperToPeer message);
  void keeper_changed(bool connected);

  /// What is said of an attempt elsewhere goes to the copy of its output.
  void to_keeper(const wire::PeerToKeeper& message);
  /// The job goes on. Of output that nobody follows its keeper keeps a head and a tail.
  void last_client_gone(JobId job);
  /// The keeper and the copies go on as if the clients of an earlier peer process were there. Those
  /// that live come back soon; for others a job must not wait.
  void await_clients();

 private:
  void has_ended(const wire::from_keeper::Ended& ended);
  void runs(const wire::from_keeper::Running& running);

  Dependencies deps_;
  posix::Timer come_back_;
};

}  // namespace gpl::peer
