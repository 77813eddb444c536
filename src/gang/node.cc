// The first process of a gang's attempt on each of its machines.
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "gang/conductor.h"
#include "gang/launchers.h"
#include "gang/lightning_watch.h"
#include "gang/tagged_lines.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/one_of.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/gang/child.h"
#include "gpl/gang/node_extension.h"
#include "gpl/gang/own_host_name.h"
#include "gpl/gang/process_watch.h"
#include "gpl/gang/remote_input.h"
#include "gpl/gang/report_line.h"
#include "gpl/gang/roles.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/leftover_processes.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/signals.h"
#include "gpl/wire/codec.h"

namespace gpl::gang {
namespace {

using namespace wire::in_gang;

constexpr Duration ranks_grace = seconds(10);  ///< after the failure of a rank
constexpr Duration verdict_within = seconds(2);
constexpr Duration lightning_patience = seconds(5);

/// All nodes end together, and alike: as the rank did that failed first.
class Node {
 public:
  Node(posix::Loop& loop, wire::GangPlan plan, auth::Key key, posix::Command command,
       ExtendNode extend)
      : loop_(loop),
        plan_(std::move(plan)),
        command_(std::move(command)),
        folder_(std::string(posix::value_in(command_.environment, "TMPDIR").value_or("/tmp")) +
                "/gangXXXXXX"),
        links_(loop, plan_, std::move(key),
               {[this](const wire::GangMessage& message) { take(message); },
                [this](std::uint32_t node) { lose(node); }}),
        extension_(extend({plan_, command_, [this](std::string line) {
                             links_.send({Run{"0", std::move(line), ""}, 0, 0, 0, next_call()});
                           }})) {}

  Result<int> live() {
    const Result<posix::Signals> signals = posix::Signals::create(
        loop_, {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGURG},
        [this](int number) { catch_signal(number); });
    if (!signals.ok()) return signals.error();
    if (::mkdtemp(folder_.data()) == nullptr) return posix::io_error("cannot create " + folder_);
    const Result<net::Listener> door = net::Listener::listen_unix(
        loop_, folder_ + "/socket", 0600,
        {[this](posix::Fd socket, const auto&) { admit(std::move(socket)); }, {}});
    if (!door.ok()) return door.error();
    command_.environment.push_back(node_socket_variable + ("=" + folder_) + "/socket");
    host_name_ = extension_->offered_host_name();
    if (plan_.node == 0) conductor_.emplace(loop_, plan_, links_);
    if (Status opened = links_.open(); !opened.ok()) return opened.error();
    restart_start_timeout();
    loop_.run();
    see_the_rest_out();
    if (conductor_ && work_ && status_ == 0) check_cooperation();
    (void)posix::remove_tree_at(AT_FDCWD, folder_);  // mostly with the attempt's, too
    forget_work();
    if (const std::string word = conductor_ ? conductor_->last_word() : ""; !word.empty())
      for (const std::string_view line : split(word, '\n')) report_line(line);
    return status_ == 0 && conductor_ ? conductor_->wait_status() : status_;
  }

 private:
  /// A gpl rsh, or what stands in front of a rank.
  struct Caller {
    net::Connection connection;
    std::optional<std::uint32_t> node = {};  ///< where its command runs
    std::optional<std::uint32_t> rank = {};
    std::optional<TaggedLines> lines = {};
    bool is_task = false;
  };

  void report(wire::GangWord word) { links_.send({std::move(word), 0, 0, round_}); }
  /// No other node has it.
  std::uint64_t next_call() { return (std::uint64_t{plan_.node} << 32U) + ++calls_; }

  /// What the commands have left running has as long as it has under a guard, and may write on.
  void see_the_rest_out() {
    has_left_ = true;
    std::optional<posix::LeftoverProcesses> leftovers;
    if (!stops_ && has_processes()) {
      leftovers.emplace(command_.working_folder, project(), status_ == 0);
      const Moment linger_until = loop_.now() + posix::LeftoverProcesses::linger;
      while (!stops_ && has_processes() && leftovers->should_wait() &&
             (!is_interrupted_ || loop_.now() < linger_until)) {
        advise(leftovers->take_wait_notice());
        wait_for_processes(loop_.now() + posix::LeftoverProcesses::poll_interval);
      }
      has_processes() ? leftovers->note_kill() : leftovers.reset();
    }
    if (!stops_) {
      posix::signal_all(posix::descendants(false), SIGTERM);
      kill_at_ = loop_.now() + posix::LeftoverProcesses::kill_grace;
    }
    wait_for_processes(kill_at_);
    if (const char* temp = std::getenv("TMPDIR"); temp != nullptr && stops_ && has_processes())
      (void)posix::replace_file_at(AT_FDCWD, temp + std::string(wire::ranks_killed_marker), "");
    posix::signal_all(posix::descendants(false), SIGKILL);
    if (!leftovers) return;
    advise(leftovers->format_kill_notice());
    if (status_ == 0 && leftovers->has_lost_work()) status_ = W_EXITCODE(125, 0);
  }

  void forget_work() {
    if (work_ && !work_->directory_link.empty()) ::unlink(work_->directory_link.c_str());
    work_.reset();
  }

  bool has_processes() const {
    siginfo_t any{};
    return !children_.empty() || ::waitid(P_ALL, 0, &any, WEXITED | WNOHANG | WNOWAIT) == 0 ||
           posix::has_strays();
  }

  /// `until` may change during the wait.
  void wait_for_processes(const Moment& until) {
    while (loop_.now() < until && has_processes()) {
      loop_.run_one(milliseconds(20));
      std::erase_if(children_, [](const auto& each) { return each.second.is_gone(); });
    }
  }

  void restart_start_timeout() {
    start_deadline_ = loop_.after(plan_.gang.start_timeout, [this] { miss_first_node(); });
    if (conductor_) conductor_->extend_start();
  }

  void miss_first_node() {
    if (conductor_ || links_.has(0) || round_ > 0) return;
    report_line(
        "the job did not start: " + plan_.peers[plan_.node] + " could not connect to " +
        plan_.peers[0] + " within " + format_duration(plan_.gang.start_timeout) +
        " (--start-timeout). Files may still be transferring, or TCP ports 20000-29999 on " +
        plan_.host + " may be blocked");
    status_ = W_EXITCODE(125, 0);
    loop_.stop();
  }

  void take(const wire::GangMessage& message) {
    if (message.call != 0) return relay(message);
    if (conductor_) conductor_->take(message);
    std::visit(Overloaded{[&](const TryPort& port) { try_port(port, message.round); },
                          [&](const Go& go) { begin(go); },
                          [&](const Stop& order) {
                            if (message.from == 0) stop(order.wait_status, true);
                          },
                          [&](const Signal& signal) {
                            if (signal.number == SIGINT || signal.number == SIGHUP)
                              is_interrupted_ = true;
                            for (const std::uint64_t call : commands_)
                              children_.at(call).obey(signal);
                          },
                          [](const auto&) {}},
               message.word);
    look();
  }

  void lose(std::uint32_t node) {
    if (conductor_ && !has_left_) conductor_->lose(node);
    is_alone_ = is_alone_ || node == 0;
    if (is_alone_ && !work_) stop(W_EXITCODE(125, 0), false);
    for (auto& [call, caller] : callers_)
      if (caller.node && (caller.node == node || node == 0))
        caller.connection.close_after_writing();
    look();
  }

  void try_port(const TryPort& port, std::uint32_t round) {
    if (stops_) return;
    round_ = round;
    posix::signal_all(posix::descendants(false), SIGKILL);
    children_.clear();
    inputs_.clear();
    callers_.clear();
    commands_.clear();
    forget_work();
    timer_.cancel();
    is_idle_ = false;
    status_ = 0;
    if (conductor_) return report_site(Reached{site_of(port.host)});
    links_.try_port({port.host, port.port},
                    [this](Reached reached) { report_site(std::move(reached)); });
  }

  void report_site(Reached reached) {
    if (reached.from) reached.from->host_name = host_name_;
    report(std::move(reached));
  }

  void begin(const Go& go) {
    if (stops_ || go.sites.size() != plan_.peers.size()) return;
    const Status prepared = extension_->prepare(loop_, go, folder_);
    Result<NodeWork> work =
        prepared.ok() ? work_of(plan_, go, command_, folder_) : prepared.error();
    if (!work.ok()) return end_command({W_EXITCODE(125, 0), {}, true, work.error().message});
    work_ = std::move(work).value();
    go_ = go;
    if (conductor_ && work_->must_be_one_world)
      world_watch_.emplace(loop_, [this](pid_t pid) {
        std::string why = has_left_ || conductor_->is_decided() ? "" : find_separate_world(pid);
        if (!why.empty()) conductor_->give_up(std::move(why));
        return std::string();
      });
    if (work_->uses_jax && go.sites.size() > 1 && plan_.gpus == 0)
      advise(resolve_own_name_to(go.sites[plan_.node].address, folder_));
    for (const NodeWork::Process& process : work_->processes) start(process);
  }

  void advise(const std::string& text) const {
    if (!text.empty()) report_line(plan_.peers[plan_.node] + ": " + text);
  }

  /// Only node 0 sees Lightning report that all ranks have joined.
  void advise_later(Duration delay, std::string text) {
    if (plan_.node == 0)
      lightning_advice_ = loop_.after(delay, [this, text = std::move(text)] { advise(text); });
  }

  /// After a successful run, in which the nodes may not have cooperated.
  void check_cooperation() {
    const std::string marker = folder_ + stand_ins_folder + stand_in_marker;
    if (plan_.peers.size() > 1 && !work_->adapted_launcher.empty() &&
        ::access(marker.c_str(), F_OK) != 0)
      advise(format_separate_worlds(
          "the job did not run " + work_->adapted_launcher + " from gpl's PATH",
          "call it by its name alone, and do not activate an environment in the job"));
    else if (has_fitted_ && !has_seen_lightning_)
      advise(format_separate_worlds("Lightning has trained without a distributed start",
                                    std::string("give the Trainer ") + lightning_num_nodes));
    else
      return;
    status_ = W_EXITCODE(125, 0);
  }

  void start(const NodeWork::Process& process) {
    const std::uint64_t call = next_call();
    if (process.rank) report(Began{*process.rank});
    commands_.insert(call);
    TaggedLines lines(process.rank ? std::to_string(*process.rank)
                                   : "node" + std::to_string(plan_.node));
    if (!extension_->tags_output()) lines.remove_tag();
    const bool is_watched = work_->is_plain && commands_.size() == 1;
    children_.try_emplace(
        call, loop_, process.command,
        [this, call, rank = process.rank, lines, is_watched,
         lightning = LightningWatch()](const wire::GangWord& word) mutable {
          if (const auto* wrote = std::get_if<Wrote>(&word)) {
            if (const auto world = is_watched ? lightning.read(wrote->bytes) : std::nullopt;
                world && fill_world(*world, children_.at(call).pid())) {
              rank = world->rank;
              lines.set_tag(std::to_string(*rank));
            }
            if (wrote->bytes.find("All distributed processes registered") != std::string::npos)
              lightning_advice_.cancel();
            if (is_watched && work_->must_be_one_world &&
                wrote->bytes.contains("`Trainer.fit` stopped"))
              has_fitted_ = true;
            // How a launcher takes its own SIGTERM would bury what the ranks have said.
            if (rank || !stops_ || !has_seen_ranks_) lines.add(*wrote);
            return children_.at(call).obey(Took{wrote->bytes.size()});
          }
          commands_.erase(call);
          end_command({std::get<Over>(word).wait_status, rank, true, lines.finish()});
        });
  }

  /// Starts the ranks that Lightning waits for on this node, as Lightning itself would have done at
  /// this point. Returns whether it did; otherwise the user gets advice, if any is needed.
  bool fill_world(const LightningWorld& world, pid_t first) {
    has_seen_lightning_ = true;
    lightning_advice_.cancel();
    const auto nodes = static_cast<std::uint32_t>(plan_.peers.size());
    const std::uint32_t per_node = world.size / nodes;
    if (world.rank >= world.size || world.size % nodes != 0) {
      advise("Lightning does not expect " + counted(nodes, "node") + ". Pass " +
             lightning_num_nodes + " to the Trainer");
      return false;
    }
    if (stops_ || per_node == work_->processes.size() || per_node > Gang::most_of_any) return false;
    const std::string expected = "Lightning expects " + std::to_string(per_node) +
                                 (per_node == 1 ? " process" : " processes") + " on each node";
    const std::string option = "--ranks-per-node " + std::to_string(per_node);
    wire::GangPlan grown = plan_;
    grown.gang.ranks_per_node = per_node;
    const bool can_grow = plan_.gang.ranks_per_node == 0 && is_lone_python(first) &&
                          world.rank == plan_.node * per_node;
    Result<NodeWork> work = can_grow ? work_of(grown, go_, command_, folder_) : Error{};
    if (!work.ok()) {
      advise_later(lightning_patience,
                   expected + ", and is still waiting. If the job hangs, pass " + option);
      return false;
    }
    if (plan_.node == 0)
      advise(expected + ", so gpl is starting the others. To start them together, pass " + option);
    work_ = std::move(work).value();
    report(Began{world.rank});
    for (std::size_t local = 1; local < per_node; ++local) start(work_->processes[local]);
    return true;
  }

  void end_command(const Over& over) {
    report(over);
    if (over.wait_status != 0 && status_ == 0) {
      status_ = over.wait_status;
      timer_ = loop_.after(verdict_within, [this] { stop(status_, true); });
    }
    look();
  }

  void stop(int status, bool signals) {
    if (std::exchange(stops_, true)) return;
    status_ = status;
    if (signals) posix::signal_all(posix::descendants(false), SIGTERM);
    kill_after(ranks_grace);
    look();
  }

  void kill_after(Duration default_grace) {
    kill_at_ = loop_.now() + plan_.grace->value_or(default_grace);
    timer_ = loop_.at(kill_at_, [this] { loop_.stop(); });
  }

  void look() {
    const auto is_rank = [](const auto& each) { return each.second.rank.has_value(); };
    if (has_left_ || !commands_.empty() || (!work_ && !stops_ && !is_alone_)) return;
    if (status_ != 0 && (!stops_ || std::any_of(callers_.begin(), callers_.end(), is_rank))) return;
    if (!std::exchange(is_idle_, true)) report(Idle{});
    if (is_alone_ || (conductor_ && conductor_->are_all_idle())) loop_.stop();
  }

  void catch_signal(int number) {
    if (number == SIGCHLD) {
      int status = 0;
      for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
        posix::note_reaped(pid);
        for (auto& [call, child] : children_) child.reaped(pid, status);
      }
      std::erase_if(children_, [](const auto& each) { return each.second.is_gone(); });
    } else if (number == SIGURG) {  // from peer::GangStarts
      restart_start_timeout();
    } else if (number == SIGTERM) {  // the guard's, to every process
      conductor_ ? conductor_->interrupt() : report(Stop{});
      is_alone_ = true;
      stop(SIGTERM, false);
      // Only the keeper knows whether the job is still saving, and it has the guard kill in time.
      kill_after(KeepingTimes().extended_grace);
      look();
    } else {
      for (std::uint32_t node = 0; node < plan_.peers.size(); ++node)
        links_.send({Signal{posix::to_cluster_signal(number)}, node});
    }
  }

  void admit(posix::Fd socket) {
    const std::uint64_t call = next_call();
    Result<net::Connection> made = net::Connection::adopt(
        loop_, std::move(socket), word_limits,
        told_words(
            [this, call](wire::GangMessage message) { serve(call, std::move(message.word)); },
            [this, call] { dismiss(call); }));
    if (made.ok()) callers_.emplace(call, Caller{std::move(made).value()});
  }

  void dismiss(std::uint64_t call) {
    auto entry = callers_.extract(call);
    Caller& caller = entry.mapped();
    if (caller.lines) report(Over{SIGKILL, caller.rank, false, caller.lines->finish(), true});
    if (caller.node) {
      // A task of srun must not outlive its step, even if it ignores SIGHUP.
      links_.send({Signal{caller.is_task ? SIGKILL : SIGHUP}, *caller.node, 0, 0, call});
      links_.send({Took{UINT64_MAX}, *caller.node, 0, 0, call});
    }
    look();
  }

  void serve(std::uint64_t call, wire::GangWord word) {
    Caller& caller = callers_.at(call);
    if (auto* run = std::get_if<Run>(&word); run && work_) route(caller, *run);
    if (caller.node) return links_.send({std::move(word), *caller.node, 0, 0, call});
    if (const auto* began = std::get_if<Began>(&word)) {
      caller.rank = began->rank;
      has_seen_ranks_ = true;
      caller.lines.emplace(std::to_string(began->rank));
      report(*began);
    } else if (const auto* wrote = std::get_if<Wrote>(&word); wrote && caller.lines) {
      caller.lines->add(*wrote);
      caller.connection.send(wire::encode(wire::GangMessage{Took{wrote->bytes.size()}}));
    } else if (const auto* over = std::get_if<Over>(&word); over && caller.lines) {
      report(Over{over->wait_status, caller.rank,
                  !over->was_stopped && work_ && !work_->restarts_ranks, caller.lines->finish(),
                  over->was_stopped});
      caller.lines.reset();
      caller.connection.close();
    }
  }

  std::string project() const {
    return std::string(
        posix::value_in(command_.environment, "_GPL_PROJECT").value_or(command_.working_folder));
  }

  void route(Caller& caller, Run& run) {
    caller.is_task = run.command.starts_with(remote_task_prefix);
    const std::string relative =
        std::filesystem::path(run.folder).lexically_relative(command_.working_folder);
    run.folder =
        (run.folder + "/").starts_with(project() + "/") && relative != "." ? "/" + relative : "";
    for (std::uint32_t node = 0; node < plan_.peers.size() && !caller.node; ++node)
      if (run.host == work_->hosts[node] || run.host == plan_.peers[node] ||
          run.host == std::to_string(node))
        caller.node = node;
    if (caller.node) {
      if (caller.node != plan_.node && !links_.has(conductor_ ? *caller.node : 0))
        caller.connection.close();
      return;
    }
    const std::string why = "gpl: rsh: " + in_quotes(run.host) +
                            " is not a node of this job, which runs on " +
                            printable(short_list(work_->hosts)) + "\n";
    caller.connection.send(wire::encode(wire::GangMessage{Wrote{true, why}}));
    caller.connection.send(wire::encode(wire::GangMessage{Over{W_EXITCODE(255, 0)}}));
  }

  /// Between a gpl rsh and its command, of which one is here.
  void relay(const wire::GangMessage& message) {
    const std::uint64_t call = message.call;
    const auto answer = [this, call, to = message.from](wire::GangWord word) {
      if (std::holds_alternative<Over>(word)) inputs_.erase(call);
      links_.send({std::move(word), to, 0, 0, call});
    };
    const auto* wrote = std::get_if<Wrote>(&message.word);
    if (const auto* run = std::get_if<Run>(&message.word)) {
      if (!work_ || stops_) return answer(Over{W_EXITCODE(255, 0)});
      posix::Command command = work_->shell;
      command.argv.push_back(run->command);
      if (::access((command.working_folder + run->folder).c_str(), X_OK) == 0)
        command.working_folder += run->folder;
      const Result<posix::Fd> input =
          run->command.starts_with(remote_reader_prefix) && message.from != plan_.node
              ? inputs_.try_emplace(call, answer).first->second.open(loop_)
              : Result<posix::Fd>(posix::Fd());
      if (!input.ok()) {
        answer(Wrote{true, "gpl: rsh: " + input.error().message + "\n"});
        return answer(Over{W_EXITCODE(255, 0)});
      }
      children_.try_emplace(call, loop_, command, answer,
                            input.value().valid() ? input.value().get() : STDIN_FILENO);
    } else if (wrote != nullptr && inputs_.contains(call)) {
      inputs_.at(call).receive(wrote->bytes);
    } else if (wrote == nullptr && !std::holds_alternative<Over>(message.word)) {
      if (children_.contains(call))
        children_.at(call).obey(message.word);
      else if (callers_.contains(call) && message.from != plan_.node)  // credit for input
        callers_.at(call).connection.send(wire::encode(message));
    } else if (callers_.contains(call)) {
      callers_.at(call).connection.send(wire::encode(message));
    } else if (wrote != nullptr) {
      answer(Took{wrote->bytes.size()});
    }
  }

  posix::Loop& loop_;
  wire::GangPlan plan_;
  posix::Command command_;
  std::string folder_;
  Links links_;
  std::unique_ptr<NodeExtension> extension_;
  std::string host_name_;
  std::optional<Conductor> conductor_;
  std::optional<NodeWork> work_;
  Go go_;  ///< that `work_` was made for
  std::map<std::uint64_t, Child> children_;
  std::set<std::uint64_t> commands_;  ///< of these: the job's own, while they run
  std::map<std::uint64_t, Caller> callers_;
  std::map<std::uint64_t, TaskInputReceiver> inputs_;
  std::uint32_t calls_ = 0;
  std::uint32_t round_ = 0;
  int status_ = 0;
  bool stops_ = false;
  bool is_interrupted_ = false;      ///< leftover processes then get no extra time
  bool has_seen_ranks_ = false;      ///< of a launcher
  bool has_seen_lightning_ = false;  ///< its distributed start
  bool has_fitted_ = false;          ///< Lightning has logged the end of its training
  bool is_idle_ = false;
  bool has_left_ = false;
  Moment kill_at_;
  bool is_alone_ = false;  ///< it waits for no other node
  posix::Timer timer_;
  posix::Timer start_deadline_;
  posix::Timer lightning_advice_;
  std::optional<ProcessWatch> world_watch_;
};

}  // namespace

Result<int> be_node(std::vector<std::string> command, ExtendNode extend) {
  const char* digits = std::getenv(wire::gang_plan_variable);
  Result<wire::GangPlan> plan = wire::decode<wire::GangPlan>(bytes_in_hex(digits ? digits : ""));
  if (!plan.ok()) return plan.error();
  Result<auth::Key> key = auth::Key::parse(plan.value().key);
  if (!key.ok()) return key.error();
  const auto loop = posix::Loop::create();
  if (!loop.ok()) return loop.error();
  ::unsetenv(wire::gang_plan_variable);
  ::signal(SIGPIPE, SIG_IGN);
  posix::adopt_orphans();
  Node node(*loop.value(), std::move(plan).value(), std::move(key).value(),
            posix::command_here(std::move(command)), extend);
  posix::set_process_title("gpl-node");
  return node.live();
}

}  // namespace gpl::gang
