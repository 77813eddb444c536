#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <span>

#include "commands.h"
#include "daemon.h"
#include "gpl/attempt/keeper.h"
#include "gpl/auth/key.h"
#include "gpl/client/job_words.h"
#include "gpl/core/text.h"
#include "gpl/net/dialer.h"
#include "gpl/net/listener.h"
#include "gpl/peer/cluster_search.h"
#include "gpl/peer/offer.h"
#include "gpl/peer/peer.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signals.h"
#include "gpl/probe/set_up_check.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow worker_rows[] = {
    {"offer", Kind::value, "DEVICES",
     "What it lends:", "cuda:0,rocm, all or none (default: the configuration's, else all)"},
    {"cpus", Kind::value, "N", "What it lends:", "at most N processors"},
    {"memory", Kind::value, "SIZE", "What it lends:", "at most this memory: 24Gi"},
    {"join", Kind::optional_value, "HOST:PORT,...",
     "Its cluster:", "the one on this network, or of these peers (needs its key: gpl key set)"},
    {"listen", Kind::value, "ADDR:PORT",
     "Its cluster:", "for other peers (default: every address, port 7457 or a free one)"},
    {"detach", Kind::flag, "",
     "How it runs:", "in the background; returns once it serves, its log in the state folder"},
    {"log", Kind::value, "FILE", "How it runs:", "append its log to FILE (default: stderr)"},
    {"log-level", Kind::value, "LEVEL",
     "How it runs:", "trouble (what went wrong, the default) or info (what happens, too)"},

    {"system", Kind::later_flag, "", "", ""},
};

/// All but what it lends.
constexpr std::span<const OptionRow> coordinator_rows = std::span(worker_rows).subspan(3);

constexpr const char* worker_help =
    R"(Lend this machine to jobs: a peer of a cluster, its first one or one more.

  gpl worker --detach                   the first machine: founds the cluster
  gpl worker --join --detach            the next one, which has its key (gpl key set)
  gpl worker --join=lab1:7457           where multicast is blocked
  gpl worker stop                       end it; its jobs go on, and nothing is forgotten

Usage: gpl worker [OPTIONS] | stop
)";

constexpr const char* coordinator_help =
    R"(Be a peer of the cluster that lends nothing: it queues and remembers jobs.

  gpl coordinator --detach

Usage: gpl coordinator [OPTIONS] | stop
)";

struct Service {
  probe::Folders folders;
  peer::PeerOptions options;
  std::string log_path;
  bool detached = false;
  bool events = false;
  bool told_to_end = false;  ///< by a signal, before it served
  bool may_found = true;     ///< else it waits until it has found a cluster
  bool new_key = false;      ///< nobody else can have it
};

std::string describe(const peer::Peer& peer, bool has_learnt_key) {
  using Begin = peer::Peer::Begin;
  const PeerOffer& offer = *peer.offer();
  std::string line = peer.begin() == Begin::founded  ? "founded cluster "
                     : peer.begin() == Begin::joined ? "joined cluster "
                                                     : "resumed cluster ";
  line += peer::short_name(peer.identity().cluster) + ", listening on " + peer.address() +
          ", lending " + counted(offer.accelerators.size(), "device") + ", " +
          counted(static_cast<std::uint64_t>(offer.host.cpus), "cpu") + ", " +
          format_memory_size(offer.host.memory_bytes);
  if (!offer.closed.empty()) line += " (not now: " + offer.closed + ")";
  if (const std::vector<std::string> others = peer.neighbours(); !others.empty())
    line += "\nanother worker lends this machine too, of " + in_words(others) +
            ": its processors, memory and devices are counted once for all";
  if (::geteuid() == 0) line += "\njobs run as root here: it was root who started this";
  if (!has_learnt_key)
    line +=
        "\non the next machine:  gpl key set   (paste the output of `gpl key show`; or from here: "
        "gpl key show | ssh HOST gpl key set)"
        "\n                      gpl worker --join";
  return line;
}

/// Limits that this machine cannot keep are an error of who set them: told before anything runs.
Status check_lending(const Service& service) {
  const peer::Lending& lending = service.options.lending;
  if (!lending.devices && !lending.cpus && !lending.memory_bytes) return success();
  return peer::check_limits(peer::probe_offer(service.options.configuration, lending), lending);
}

constexpr Duration others_answer_within = seconds(2);
constexpr Duration silent_search = seconds(2);

/// What of a cluster with this key is there, looked for until it is found, a signal came, or
/// `at_most` has passed.
std::optional<peer::FoundCluster> search(posix::Loop& loop, const Service& service,
                                         std::optional<Duration> at_most) {
  std::optional<peer::FoundCluster> found;
  const peer::ClusterSearch searching = peer::search_cluster(
      loop, *service.options.key, service.options.seeds, service.options.mdns,
      [&](peer::FoundCluster cluster) {
        found = std::move(cluster);
        loop.stop();
      },
      [](const std::string& note) { complain(note); });
  posix::Timer limit;
  posix::Timer word;
  if (at_most) {
    limit = loop.after(*at_most, [&] { loop.stop(); });
  } else {
    word = loop.after(silent_search, [&] {
      complain(service.options.seeds.empty()
                   ? "no peer with this key has been seen on this network yet: looking on; where "
                     "multicast is blocked: gpl worker --join=HOST:PORT"
                   : "none of the peers named has answered yet: trying on");
    });
  }
  loop.run();
  return found;
}

/// The cluster that a state folder without one is to join. An Error: it must not be one of its own,
/// or a signal has ended the search.
Status choose_cluster(posix::Loop& loop, Service& service) {
  const Result<std::optional<peer::Identity>> known =
      peer::read_identity(service.options.state_folder);
  if (!known.ok()) return known.error();
  if (known.value()) return success();
  if (!service.may_found) {
    const auto found = search(loop, service, std::nullopt);
    if (!found) return Error{Code::busy, "ended before a cluster was found"};
    service.options.join = found->cluster;
    service.options.seeds.push_back(found->seed);
    return success();
  }
  if (service.new_key || (!service.options.mdns && service.options.seeds.empty())) return success();
  const auto found = search(loop, service, others_answer_within);
  if (service.told_to_end)
    return Error{Code::busy, "ended before it was known whether there is a cluster"};
  if (!found) return success();
  return Error{Code::busy, "cluster " + peer::short_name(found->cluster) + " has this key (" +
                               found->name + " at " + net::to_text(found->seed) +
                               " answers): gpl worker --join makes this machine one of it"};
}

/// The loop, until a signal or `gpl leave`.
int serve(Service service, Announcement& announcement) {
  const auto failed = [&](const Error& error) {
    announcement.tell(error.message, exit_no_service);
    return exit_no_service;
  };
  if (!service.log_path.empty() && !service.detached) {
    if (std::freopen(service.log_path.c_str(), "a", stderr) == nullptr)
      return failed(Error{Code::io, "cannot open " + service.log_path});
    // Else it says nothing before it has 4 KiB to say.
    std::setvbuf(stderr, nullptr, _IONBF, 0);
  }
  auto loop = posix::Loop::create();
  if (!loop.ok()) return failed(loop.error());
  std::unique_ptr<peer::Peer> peer;
  // Before the first thread: others must not be interrupted.
  auto signals = posix::Signals::create(*loop.value(), {SIGINT, SIGTERM, SIGHUP}, [&](int) {
    service.told_to_end = true;
    peer ? peer->stop() : loop.value()->stop();
  });
  if (!signals.ok()) return failed(signals.error());
  ::signal(SIGPIPE, SIG_IGN);
  if (Status chosen = choose_cluster(*loop.value(), service); !chosen.ok())
    return failed(chosen.error());
  service.options.log = [path = service.log_path, events = service.events](
                            peer::PeerOptions::Matter matter, const std::string& line) {
    if (matter == peer::PeerOptions::Matter::event && !events) return;
    if (!path.empty()) keep_log_short(path);
    const Instant now = posix::wall_clock();
    complain((path.empty() ? "" : client::local_time(now, client::Shown::second) + " ") + line);
  };
  auto opened = peer::Peer::open(*loop.value(), service.options);
  if (!opened.ok()) {
    // With it every command would look for a cluster that never was.
    if (service.new_key) std::remove(probe::key_file_path(service.folders.configuration).c_str());
    return failed(opened.error());
  }
  peer = std::move(opened).value();
  peer->ready = [&] { announcement.tell(describe(*peer, !service.new_key), 0); };
  if (service.told_to_end) peer->stop();
  loop.value()->run();
  const bool left = peer->has_left();
  const bool key_is_of_no_use = left && peer->was_whole_cluster();
  const std::optional<Error> failure = peer->failure();
  peer.reset();
  if (failure) return failed(*failure);
  if (!left) return 0;
  if (const Status cleaned = peer::Peer::clean_up(service.options.state_folder); !cleaned.ok()) {
    complain(cleaned.error().message);
    return exit_no_service;
  }
  // With it every command would look for a cluster that is no more.
  if (key_is_of_no_use) std::remove(probe::key_file_path(service.folders.configuration).c_str());
  return 0;
}

/// The cluster's key: the user's, or a new one for who may found a cluster.
Result<auth::Key> find_key(const probe::Folders& folders, bool joins, bool& is_new) {
  Result<std::optional<auth::Key>> present = probe::read_key(folders.configuration);
  if (!present.ok()) return std::move(present).error();
  if (present.value()) {
    if (present.value()->role() == auth::Role::peer) return *std::move(present).value();
    return Error{Code::invalid,
                 "the key here is of role " + std::string(auth::name_of(present.value()->role())) +
                     ", and a worker needs the cluster's own: gpl key show on a machine that has "
                     "it, gpl key set --force here"};
  }
  if (joins)
    return Error{Code::invalid,
                 "--join needs the cluster's key: gpl key show prints it on a machine of the "
                 "cluster; here: gpl key set"};
  const auth::Key key = auth::Key::draw();
  const Status created = probe::create_key_file(folders.configuration, key.text());
  // Another one was quicker.
  if (!created.ok() && created.error().code == Code::busy) return find_key(folders, joins, is_new);
  if (!created.ok()) return created.error();
  is_new = true;
  return key;
}

/// How it meets its cluster: the configuration, and what the command line says beside it.
Status set_meeting(const ParsedOptions& options, Service& service) {
  const probe::Meeting& meeting = service.options.configuration.meeting;
  service.may_found = !options.has("join");
  service.options.mdns = meeting.mdns;
  const auto add_seeds = [&](const std::string& list) -> Status {
    Result<std::vector<net::PeerAddress>> seeds = net::parse_peer_addresses(list);
    if (!seeds.ok()) return std::move(seeds).error();
    service.options.seeds.insert(service.options.seeds.end(), seeds.value().begin(),
                                 seeds.value().end());
    return success();
  };
  if (const std::string named = options.last("join"); !named.empty())
    if (Status added = add_seeds(named); !added.ok()) return added;
  for (const std::string& peer : meeting.peers)
    if (Status added = add_seeds(peer); !added.ok()) return added;
  const std::string listen = options.has("listen") ? options.last("listen") : meeting.listen;
  if (listen.empty()) return success();
  Result<net::PeerAddress> address = net::parse_listen_address(listen);
  if (!address.ok()) return std::move(address).error();
  Result<std::vector<std::string>> hosts = net::resolve(address.value().host);
  if (!hosts.ok()) return Error{Code::invalid, "listen: " + hosts.error().message};
  if (hosts.value().empty()) return Error{Code::invalid, "listen: " + listen + " has no address"};
  service.options.listen = {std::move(hosts.value().front()), address.value().port};
  return success();
}

Result<Service> make_service(const ParsedOptions& options, bool lends) {
  Result<probe::Folders> folders = own_folders();
  if (!folders.ok()) return std::move(folders).error();
  Result<probe::Configuration> configuration = own_configuration(folders.value());
  if (!configuration.ok()) return std::move(configuration).error();
  Service service;
  service.folders = std::move(folders).value();
  service.options.state_folder = service.folders.state;
  service.options.program = "/proc/self/exe";
  service.options.configuration = std::move(configuration).value();
  if (Status meeting = set_meeting(options, service); !meeting.ok())
    return std::move(meeting).error();
  service.options.lending = peer::lend_nothing();
  if (lends) {
    peer::LendingOptions asked;
    if (options.has("offer")) asked.offer = options.last("offer");
    if (options.has("cpus")) asked.cpus = options.last("cpus");
    if (options.has("memory")) asked.memory = options.last("memory");
    Result<peer::Lending> lending =
        peer::with_options(service.options.configuration.lending, asked);
    if (!lending.ok()) return std::move(lending).error();
    service.options.lending = std::move(lending).value();
    if (const Status fine = check_lending(service); !fine.ok()) return fine.error();
  }
  const std::string level = options.has("log-level") ? options.last("log-level") : "trouble";
  if (level != "trouble" && level != "info")
    return Error{Code::invalid, "--log-level " + level + ": trouble or info"};
  service.events = level == "info";
  service.detached = options.has("detach");
  service.log_path = options.last("log");
  if (service.detached && service.log_path.empty())
    service.log_path = service.folders.state + "/peer.log";
  // At last: nothing is made for words that make no sense.
  Result<auth::Key> key = find_key(service.folders, options.has("join"), service.new_key);
  if (!key.ok()) return std::move(key).error();
  service.options.key = std::move(key).value();
  return service;
}

int start(const ParsedOptions& options, bool lends) {
  Result<Service> service = make_service(options, lends);
  if (!service.ok()) {
    complain(service.error().message);
    return service.error().code == Code::invalid ? exit_usage : exit_no_service;
  }
  const std::string& state = service.value().folders.state;
  const Result<bool> is_known = posix::exists_at(AT_FDCWD, state);
  if (is_known.ok() && !is_known.value())
    if (const std::string words = probe::words_on_other_peers(state); !words.empty())
      complain(words);
  if (Status made = probe::use_state_folder(state); !made.ok()) {
    complain(made.error().message);
    return exit_no_service;
  }
  const auto in_foreground = [&] {
    Announcement announcement;
    return serve(service.value(), announcement);
  };
  if (service.value().detached) {
    const Finding lingering = probe::check_lingering(probe::current_user(), "");
    if (lingering.level != Finding::Level::ok) complain(lingering.text);
    return detach(service.value().log_path,
                  [&](Announcement& announcement) { return serve(service.value(), announcement); });
  }
  return ::getpid() == 1 ? serve_as_init(in_foreground) : in_foreground();
}

/// The process that listens at the socket in the state folder; 0: none.
pid_t listening_peer(const std::string& state_folder) {
  const Result<std::string> path = probe::socket_path(state_folder, "peer.sock");
  const auto loop = posix::Loop::create();
  pid_t pid = 0;
  if (!path.ok() || !loop.ok()) return pid;
  const net::Dialer dialer = net::Dialer::unix_socket(
      *loop.value(), path.value(), seconds(2), [&](const Result<posix::Fd>& socket) {
        if (const auto who =
                socket.ok() ? net::peer_credentials(socket.value().get()) : socket.error();
            who.ok())
          pid = who.value().pid;
        loop.value()->stop();
      });
  loop.value()->run();
  return pid;
}

int stop_peer() {
  const Result<probe::Folders> folders = own_folders();
  if (!folders.ok()) return complain_of(folders.error(), exit_no_service);
  const pid_t pid = listening_peer(folders.value().state);
  if (pid <= 0 || ::kill(pid, SIGTERM) != 0) {
    complain("no worker of yours runs on this machine");
    return exit_no_service;
  }
  if (!peer::Peer::await_end(folders.value().state, seconds(30))) {
    complain("the worker, process " + std::to_string(pid) +
             ", has not ended within 30 s; SIGKILL loses nothing");
    return exit_no_service;
  }
  complain(
      "the worker has stopped; jobs that run here go on, and gpl worker --detach takes them up "
      "again");
  return 0;
}

std::string worker_fault(const ParsedOptions& options) {
  if (options.rest.empty()) return "";
  if (options.rest != std::vector<std::string>{"stop"})
    return "takes no words but stop: " + shell_words(options.rest);
  return options.values.empty() ? "" : "stop takes no options";
}

int work(Call& call) { return call.options.rest.empty() ? start(call.options, true) : stop_peer(); }
int coordinate(Call& call) {
  return call.options.rest.empty() ? start(call.options, false) : stop_peer();
}

int keep(Call& call) {
  if (call.options.rest.size() != 1) {
    complain("keeper: gpl worker starts this by itself; usage: gpl keeper STATE_FOLDER");
    return 2;
  }
  attempt::KeeperOptions options;
  options.state_folder = call.options.rest.front();
  options.version = GPL_VERSION;
  // A configuration that cannot be read is the peer's to complain of.
  if (const Result<probe::Folders> folders = probe::user_folders(); folders.ok()) {
    const Result<probe::Configuration> configuration = own_configuration(folders.value());
    if (configuration.ok()) options.forward_env = configuration.value().forward_env;
  }
  const Status kept = attempt::run_keeper(options);
  if (kept.ok()) return 0;
  complain("keeper: " + kept.error().message);
  return 1;
}

}  // namespace

const Command worker_command = {.name = "worker",
                                .summary = "lend this machine to jobs",
                                .run = work,
                                .options = worker_rows,
                                .help = worker_help,
                                .takes = Takes::stop_word,
                                .fault = worker_fault};

const Command coordinator_command = {.name = "coordinator",
                                     .summary = "be a peer that lends nothing",
                                     .run = coordinate,
                                     .options = coordinator_rows,
                                     .help = coordinator_help,
                                     .takes = Takes::stop_word,
                                     .fault = worker_fault};

/// gpl keeper STATE_FOLDER: a peer starts it (gpl/attempt/keeper.h).
const Command keeper_command = {.name = "keeper", .summary = "", .run = keep};

}  // namespace gpl::cmd
