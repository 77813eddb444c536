#pragma once

#include <map>
#include <set>

#include "gang/links.h"

namespace gpl::gang {

/// What node 0 decides for all: when they begin, on which port, and who has failed first.
class Conductor {
 public:
  /// All three outlive it.
  Conductor(posix::Loop& loop, const wire::GangPlan& plan, Links& links);

  void take(const wire::GangMessage& message);
  void lose(std::uint32_t node);
  /// The gang is being ended from outside: what fails from now on has not failed first.
  void interrupt();
  /// Stops all nodes with exit code 125.
  void give_up(std::string why);
  bool is_decided() const { return is_decided_; }
  /// Restarts the start timeout, unless all nodes have connected.
  void extend_start();
  bool are_all_idle() const { return idle_.size() == plan_.peers.size(); }
  /// For a person; "": there is nothing to say.
  std::string last_word() const;
  /// Of who has failed first, or 0.
  int wait_status() const;

 private:
  struct Failure {
    std::uint32_t node = 0;
    wire::in_gang::Over over;
  };
  void tell_all(const wire::GangWord& word);
  void offer_port();
  void take_site(std::uint32_t node, const std::optional<wire::NodeSite>& site);
  void take_end(std::uint32_t node, const wire::in_gang::Over& over);
  std::string timeout_message() const;
  std::string who_is_missing(Duration waited, const char* source) const;

  posix::Loop& loop_;
  const wire::GangPlan& plan_;
  Links& links_;
  std::uint32_t round_ = 0;
  std::size_t addresses_tried_ = 0;
  net::PeerAddress master_;
  std::set<std::uint32_t> here_;
  std::map<std::uint32_t, wire::NodeSite> sites_;
  std::set<std::uint32_t> idle_;
  std::map<std::uint32_t, std::uint32_t> running_;  ///< ranks, and their nodes
  bool has_any_ended_ = false;
  bool has_restarted_ = false;
  bool is_decided_ = false;
  bool has_lost_ = false;
  std::vector<Failure> failures_;  ///< the cause comes first
  std::string words_;
  posix::Timer deadline_;
  posix::Timer notice_;
  posix::Timer again_;
};

}  // namespace gpl::gang
