#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

// What all commands are made of, so that their sources include no more than this and their own.
#include "gpl/cli/option_table.h"
#include "gpl/cli/output.h"
#include "gpl/cli/session.h"

namespace gpl::cmd {

// Commands are written in the terms of this layer: options, sessions and printing.
using namespace cli;

/// What the words of a command that are no options are, for the completions.
enum class Takes {
  nothing,
  specifier,  ///< of versions
  job_file_or_command,
  function,  ///< and its arguments
  kept_job,
  job,              ///< of the cluster
  job_and_command,  ///< one, and what runs in it
  stop_word,
  worker_word,  ///< also install and uninstall
  peer_word,    ///< drain, resume
  data_word,    ///< ls, rm, pin
  key_word,     ///< show, new, set, derive and a role
  pool_word,    ///< an action, then an engine or a pool
  slurm_word,   ///< an action, then a directory
  member,
  ssh_hosts,
  refused_word,  ///< none, and the command reports one without repeating it
  shell,
  log_folder
};

/// What a command has when it begins. What cannot be had is said, and the command is not run.
enum class Needs {
  nothing,
  cluster,      ///< a session with a peer
  job,          ///< the same, and the one job that the words name
  jobs,         ///< at least one of them
  active_jobs,  ///< "all" is those that have not ended; there may be none
};

/// One call of a command: the words after its name, taken apart by its options, and what it needs.
struct Call {
  ParsedOptions options;
  unsigned closed_stdio = 0;  ///< which of descriptors 0 to 2 (bit N) were closed at the beginning
  client::Voice voice;        ///< heeds --quiet
  std::unique_ptr<client::Session> session;
  std::vector<client::ChosenJob> jobs;
  std::vector<std::string> command =
      {};                ///< with OptionPlace::before_dashes: what follows the jobs and `--`
  Duration waited = {};  ///< for a leader, before `jobs` could be selected
};

/// A command: a source for each, where what it needs, its options and its help stand together.
struct Command {
  const char* name;
  const char* summary;  ///< "": not called by people
  /// Returns the process's exit code (2: usage). Not called for --help, nor for words that it does
  /// not take.
  int (*run)(Call&);
  std::span<const OptionRow> options = {};
  /// --help prints `help`, the options, `more_help`.
  const char* help = "";
  const char* more_help = "";
  Takes takes = Takes::nothing;
  Needs needs = Needs::nothing;
  OptionPlace place = OptionPlace::anywhere;
  /// What is wrong with the words together; "": they make sense.
  std::string (*fault)(const ParsedOptions&) = nullptr;
  bool tries_each_job = false;  ///< those that there are, whatever becomes of the others
  int no_peer = 125;            ///< exit code when none can be asked
  int no_job = 1;               ///< when there is none as the words say
  client::QueueUse queue = client::QueueUse::if_present;
  bool takes_sweeps = false;  ///< see JobScope::whole_sweep
};

/// The forced command of the key of a link through ssh. Returns the exit code.
int relay_to_peer_port();

/// All that there are, in the order of gpl --help.
std::span<const Command* const> commands();

extern const Command invite_command, join_command, members_command, revoke_command, pool_command;
extern const Command ls_command, init_command, slurm_command, service_step_command;
extern const Command docker_command, container_init_command;
extern const Command dev_command, session_process_command;
extern const Command ssh_relay_command, web_command, metrics_command, compare_command;
extern const Command run_command, submit_command, status_command, explain_command, wait_command,
    logs_command, attach_command, cancel_command, hold_command, release_command, exec_command,
    rerun_command, get_command, data_command, call_command, map_command, python_command,
    history_command, worker_command, coordinator_command, peers_command, leave_command, key_command,
    doctor_command, devices_command, match_command, completion_command, wal_command, keeper_command,
    helper_command, complete_command, rsh_command, node_command, top_command, modify_command,
    forget_command, terminal_command, batch_command, build_environment_command, serve_command,
    forward_command, quota_command, usage_command;

/// Launchers take one word for a program: in a gang this one has other names too. Nothing: it was
/// not `called` by one of them.
std::optional<int> run_for_launcher(std::string_view called, std::vector<std::string> words);

}  // namespace gpl::cmd
