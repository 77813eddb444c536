#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "client/session/places.h"
#include "gpl/client/ssh_channel.h"
#include "gpl/client/voice.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/net/connection.h"
#include "gpl/net/dialer.h"
#include "gpl/net/listener.h"
#include "gpl/net/secure_socket.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/course.h"

namespace gpl::client {

/// The Error of a peer's refusal, with its words, the nearest miss and the way out, a line each.
/// Code::invalid when the command is to exit with 2, else Code::unsupported.
Error refusal(const wire::Refused& refused);

class Session;

/// A question whose answers somebody wants. Dropping it forgets the question: nothing more is told
/// of it, and it is not asked anew. The session outlives it.
class Asked {
 public:
  Asked() = default;
  Asked(Session& session, std::uint32_t number) : session_(&session), number_(number) {}
  Asked(Asked&& other) noexcept
      : session_(std::exchange(other.session_, nullptr)), number_(other.number_) {}
  Asked& operator=(Asked&& other) noexcept;
  ~Asked() { forget(); }

  void forget();
  /// The peer, too, stops working on it.
  void give_up();
  /// What Session::say names it by, also once it is forgotten; 0: nothing was asked.
  std::uint32_t number() const { return number_; }

 private:
  Session* session_ = nullptr;
  std::uint32_t number_ = 0;
};

/// A command's conversation with a peer: questions and what is answered to them. When the
/// connection is lost it connects again by itself, over TCP or ssh also to another peer,
/// and asks anew what is not yet answered. So it does with what the peer puts off (wire::Again). A
/// peer that says nothing at all while a question is open is asked whether it is there, and taken
/// for lost when it does not say so.
/// Waiting is counted in tries, not by the clock: time in which this process was stopped is none.
///
/// Callbacks come from the loop, that is from within run_until, ask_for and flush.
class Session {
 public:
  using Told = std::function<void(wire::Answer&&)>;
  /// What to ask on a new connection.
  using Anew = std::function<wire::Question()>;

  /// Connects, and exchanges hellos. Code::not_found when nobody answers (place.patience),
  /// Code::denied when the peer refuses this caller or its key, Code::unsupported when the peer
  /// has another protocol; each with the address. `voice` outlives the session.
  static Result<std::unique_ptr<Session>> connect(PeerPlace place, const Voice& voice);
  const Voice& voice() const { return voice_; }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  posix::Loop& loop() { return *loop_; }

  /// Asks, and tells every answer until what it returns is dropped, or until the last one
  /// (wire::Course). What is asked anew is `anew`, or else the same question again.
  [[nodiscard]] Asked ask(wire::Question question, Told told, Anew anew = {});
  /// Something under the number of an earlier question (Taken, SendInput, SignalExec), or with no
  /// answer of interest. Dropped while there is no connection.
  void say(std::uint32_t question, wire::Question body);

  /// Holds back what is sent during this time, so that the peer gets it together. Does nothing
  /// while an earlier call is in effect.
  void collect_for(Duration time);
  /// Ends that time early.
  void send_collected();
  /// Sends requests that change nothing all at once, and waits for their responses. The next `ask`
  /// of each gets those without a round trip. Responses of earlier calls are dropped.
  void prefetch(const std::vector<wire::Question>& questions);

  /// Turns the loop until `done()`. An Error when the peer is gone for good.
  Status run_until(const std::function<bool()>& done);
  /// Asks and waits for the one answer, which is a T: another kind, or a refusal, is an Error.
  template <class T>
  Result<T> ask_for(wire::Question question) {
    Result<wire::Answer> answer = ask_once(std::move(question));
    if (!answer.ok()) return std::move(answer).error();
    if (T* wanted = std::get_if<T>(&answer.value())) return std::move(*wanted);
    return unexpected(answer.value());
  }
  /// The same, whatever it is.
  Result<wire::Answer> ask_once(wire::Question question);
  /// Of a refusal, or an answer of the wrong kind.
  static Error unexpected(const wire::Answer& answer);
  /// Asks for something to be done, and waits for Done.
  Status do_it(wire::Question question);
  /// For what ends a job, and must get there: waits a moment for the answer, and without one leaves
  /// a process behind that asks on for a day, and says so.
  void insist(const wire::Question& question);
  /// Turns the loop until no more than this is on its way to the system.
  Status flush(std::size_t at_most_bytes);

  /// How often it was connected: what belongs to one connection is gone when this grows.
  std::uint32_t connection() const { return connections_; }
  /// Names the peer to try first if this one's disk is full.
  void prefer_when_full(std::string peer) { preferred_peer_ = std::move(peer); }
  bool connected() const { return greeted_; }
  /// The version of the peer, as of the latest connection.
  const std::string& peer_version() const { return peer_version_; }
  bool crosses_network() const { return greeted_ && (ssh() || connection_->crosses_network()); }
  /// The current host, if the session runs through ssh. No peer can be reached directly then.
  const std::optional<SshHost>& ssh() const { return ssh_; }
  bool is_private_queue() const { return static_cast<bool>(place_.start_peer); }
  /// Whether the peer is a private one that ends with its client.
  bool is_child_peer() const { return place_.is_child_peer; }
  /// Requires `is_private_queue`.
  const std::string& queue_directory() const { return place_.queue_directory; }
  /// Names the job in what is said while the peer is away.
  void set_job(JobId job);
  /// Never gives up reconnecting from now on.
  void reconnect_forever() { place_.patience_again = longest_duration; }
  /// The socket or address of the peer, for further connections to it.
  const Places::Place& peer_place() const { return places_.current(); }
  /// The peer's process, if the latest connection is to a Unix socket.
  const std::optional<net::Credentials>& local_peer() const { return local_peer_; }
  /// The key with which this session connects, if it uses TCP.
  const std::optional<Proof>& proof() const { return place_.proof; }

 private:
  friend class Asked;
  void forget(std::uint32_t question);
  struct Outstanding {
    wire::Question question;
    wire::Course course;
    Told told;
    Anew anew;
    bool sent = false;  ///< at some time
    Duration put_off;   ///< since its last answer
    posix::Timer ask_again;
  };
  /// An attempt to reach a place. Several can be in progress, but only one of them runs ssh.
  struct Dial {
    Places::Place place;
    std::optional<net::SecureDialer> dialer;
    std::optional<SshProbe> probe;
    bool runs_ssh = false;
  };

  Session(std::unique_ptr<posix::Loop> loop, PeerPlace place, const Voice& voice);

  void dial();
  void log_in(Dial& attempt, SshHost host);
  void probe(Dial& attempt, const SshHost& host);
  void abandon_others(const Places::Place& place);
  template <class Socket>
  void dialed(Places::Place place, Result<Socket> socket);
  void try_next(Error why);
  void refused(Error why);
  void try_later();
  void say_waiting();
  Error gone() const;
  void learn_peers();
  void learn_machines();
  void received(std::string_view payload);
  void greet(wire::Answer& answer);
  void check_cluster(const wire::Answer& answer);
  void settle();
  void deliver(std::uint32_t question, wire::Answer&& answer);
  bool may_change_peer() const;
  void change_peer(const wire::Answer& cluster);
  void ask_anew(std::uint32_t question);
  void put_off(std::uint32_t question, const std::string& why);
  void listen();
  void disconnected();
  void give_up(Error error);

  std::unique_ptr<posix::Loop> loop_;
  PeerPlace place_;
  Places places_;
  const Voice& voice_;
  std::optional<net::Dialer> dialer_;
  std::list<Dial> dials_;
  posix::Timer next_dial_;
  std::optional<SshHost> ssh_;
  std::string settled_at_;           ///< the name of the latest connection's place
  std::uint32_t cluster_check_ = 0;  ///< the request that a new ssh host must answer first
  std::optional<SshChannel> ssh_channel_;
  std::optional<net::Connection> connection_;
  std::optional<net::Credentials> local_peer_;
  posix::Timer retry_;
  posix::Timer hello_deadline_;
  posix::Timer learning_;
  posix::Timer listening_;
  posix::Timer collecting_;
  std::vector<ByteChain> collected_;  ///< for the current connection
  bool has_spoken_ = false;           ///< since `listening_` was set
  int silent_looks_ = 0;
  Moment dialed_at_;
  Duration backoff_;
  Duration waited_;  ///< since the connection was lost, as counted by the tries
  bool said_waiting_ = false;
  bool greeted_ = false;
  std::string peer_version_;
  std::uint32_t connections_ = 0;
  std::optional<Error> lost_;  ///< for good
  std::map<std::uint32_t, Outstanding> outstanding_;
  std::map<std::string, std::vector<wire::Answer>> prefetched_;  ///< by encoded request
  std::uint32_t next_question_ = 1;
  std::optional<JobId> job_;
  std::set<std::string> notes_;  ///< of submissions; each is printed once
  Asked cluster_;                ///< of learn_peers
  /// Refusals for a full disk, by request. They are delivered only if no other peer can take over.
  std::map<std::uint32_t, wire::Refused> held_refusals_;
  std::set<PeerId> tried_peers_;
  std::string preferred_peer_;
  Asked alternatives_;
};

}  // namespace gpl::client
