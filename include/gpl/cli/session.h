#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/client/cluster.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/config/configuration.h"
#include "gpl/config/folders.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"

namespace gpl::cli {

inline constexpr OptionRow follow_links_row = {
    "follow-links", OptionRow::Kind::flag, "", "Options:",
    "download through any symbolic link that leads out of the destination directory. By default, "
    "only your own links that a pattern names are followed"};

/// The rows of the options that say which cluster: for the tables of commands that ask one.
inline constexpr OptionRow peers_row = {
    "peers", OptionRow::Kind::value, "HOST[:PORT],...", "Connection:",
    "connect through these peers, or through ssh://[USER@]HOST (default: $GPL_PEERS, or else "
    "the local worker or a peer found on the network)"};

inline constexpr OptionRow local_row = {"local", OptionRow::Kind::flag, "", "Connection:",
                                        "use the private queue of this machine, not a cluster"};

/// The row of `--everyone`, for the tables of commands that take JOB words.
inline constexpr OptionRow everyone_row = {"everyone", OptionRow::Kind::flag, "", "Options:",
                                           "make 'last' and 'all' include other users' jobs"};

/// The usage error of a command that was given no JOB.
inline constexpr const char* missing_job_message =
    "missing JOB: a number, a name, 'last' or 'all'. Run 'gpl status' to list jobs";

/// probe::user_folders(). When this machine has another name or id than before, it says so once.
Result<config::Folders> own_folders();

/// What gpl.toml says.
Result<config::Configuration> own_configuration(const config::Folders& folders);

/// What --local and --peers say, or GPL_PEERS.
client::ClusterChoice cluster_choice(const ParsedOptions& options,
                                     client::QueueUse queue = client::QueueUse::never);

/// The session of a command that needs a cluster. `voice` outlives it.
Result<std::unique_ptr<client::Session>> open_session(
    const ParsedOptions& options, const client::Voice& voice,
    client::QueueUse queue = client::QueueUse::if_present, bool prefers_here = false);

/// What --since says, a time ago or a date and time here; nothing: it was not given.
Result<std::optional<Instant>> since_of(const ParsedOptions& options);

/// Reads an option that is a local time, "now", or a duration after `start`.
Result<Instant> future_time_of(const ParsedOptions& options, const std::string& name,
                               Instant start);

/// The current folder, absolute.
Result<std::string> current_folder();

/// Says what went wrong, each line with "gpl: " before it, and gives the exit code: 2 for
/// Code::invalid (the caller's words), else `failed`.
int complain_of(const Error& error, int failed);

/// The same with the command's name in front.
int complain_for(const std::string& command, const Error& error, int failed);

/// Says what went wrong, and gives the exit code: 2 usage; 125 the peer is gone; else 1, it said
/// no.
int complain_of_answer(const Error& error, const client::Session& session);

/// Asks the question of each job, whatever becomes of the others, and complains of every refusal
/// with the job's number. `done` is told of the other answers, in the jobs' order. Returns the
/// highest exit code.
int change_each(client::Session& session, const std::vector<client::ChosenJob>& jobs,
                const std::function<wire::Question(const client::ChosenJob&)>& question,
                const std::function<void(const client::ChosenJob&, const wire::Answer&)>& done);

/// Passes the job to `report_item`. It can serve as the `done` of `change_each`.
void report_job(const client::ChosenJob& job, const wire::Answer& = {});

/// Code::invalid when one of them is a task: `command` takes whole jobs.
Status require_whole_jobs(const std::string& command, const std::vector<client::ChosenJob>& jobs);

/// Says on a terminal what is waited for, once that takes longer than a second and while the timer
/// lives. The session and the voice outlive it.
[[nodiscard]] posix::Timer say_if_long(client::Session& session, const client::Voice& voice,
                                       const std::string& words);

}  // namespace gpl::cli
