#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "attempt/attempt_exec.h"
#include "attempt/keeper/placeholders.h"
#include "attempt/keeper/readiness_probe.h"
#include "attempt/keeper/save_watch.h"
#include "attempt/write_order.h"
#include "gpl/attempt/attempt_run.h"
#include "gpl/attempt/kept_output.h"
#include "gpl/core/time.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::attempt {

/// An attempt of a keeper: its output goes to files, its input comes from who is attached, and
/// commands may run beside its own. What it has to say is in `take_news`, after each `step`.
class KeptAttempt : public AttemptRun {
 public:
  KeptAttempt(AttemptSite& site, AttemptOrder order, AttemptFolder folder, KeptOutput output,
              std::string temp_folder, std::unique_ptr<Runner> runner);

  /// Lets small output become a record. `has_room` says whether the journal can take one now.
  void allow_record(std::function<bool()> has_room);
  /// Returns the output of an attempt that is over, or null if there is none or it stays in files.
  const OutputRecord* final_record() const;
  /// Call this once its files are there. `left` are those of the copy's last attempt, if any.
  /// Returns the ones that it uses, or null if nothing is withheld from it.
  std::shared_ptr<Placeholders> use_placeholders(std::shared_ptr<Placeholders> left);
  /// Ends it as lost, but with its whole grace period, so that its last save can be used.
  void give_up(std::string why);
  /// Logs its Python stacks, and then ends it as timed out by its stall limit. It may be repeated.
  void stop_stalled();
  bool put_input(const wire::to_keeper::Input& input);
  /// Whether somebody is attached, and what all of these have of its output.
  void follow(bool on, std::uint64_t out_bytes, std::uint64_t err_bytes);
  void exec(const wire::to_keeper::Exec& asked);
  AttemptExec* find_exec(std::uint64_t number);
  std::size_t exec_count() const { return execs_.size(); }
  void drop_execs();
  /// Looks among the processes of the command and of `gpl exec`. Port 0 is the attempt's own.
  wire::from_keeper::ListenerFound find_own_listener(std::uint16_t wanted_port);
  /// Adds a line to the job's standard error, unless its output has ended.
  void warn(const std::string& text);
  /// As last reported; nothing unless the attempt is a replica.
  const std::optional<wire::ReplicaHealth>& health() const { return health_; }

  std::optional<Moment> wake_at(Moment now) const override;
  KeptOutput& output() { return output_; }
  /// Whether there is output in its files.
  bool has_written() const {
    return output_.bytes(KeptOutput::Stream::out) > 0 || output_.bytes(KeptOutput::Stream::err) > 0;
  }
  const AttemptInput& input() const { return input_; }
  /// When its first process began; nothing: it has not, as far as is known.
  std::optional<Instant> started_at() const { return started_at_; }
  /// Nothing if it never ran, or ran in an interpreter that several calls share.
  std::optional<wire::from_keeper::FinalUsage> final_usage() const;
  std::vector<wire::KeeperToPeer> take_news();
  /// Once, when it is over.
  std::optional<Outcome> take_outcome();

 private:
  Result<posix::Fd> open_input() override;
  void prepare_output(const posix::Pipe& out, const posix::Pipe& err) override;
  void take_output(posix::Pipe out, posix::Pipe err) override;
  void carry(Moment now) override;
  bool take_rest(Moment now) override;
  std::string sole_error_output() override;
  std::optional<Moment> checkpoint_written_at() const override;

  void carry_output(Moment now);
  void carry_input(Moment now);
  void carry_execs();
  void take_stacks(const wire::KeeperToPeer& news);
  void report_reads(const std::vector<const Placeholders::Row*>& rows);
  void explain_failure();
  void supervise_replica(const ServiceOptions& service);
  void record_unfinished_save();
  void tell_user(const std::string& message);
  void read(std::size_t stream);
  void write_input();

  std::optional<WriteOrder> write_order_;
  KeptOutput output_;
  std::function<bool()> has_room_for_record_;
  AttemptInput input_;
  posix::Fd session_notices_;  ///< the input of a `gpl dev` job, which shows it in its terminals
  /// Of stdout, stderr and stdin, as far as they were wanted once and are open.
  std::array<std::optional<posix::Watch>, 2> output_watches_;
  std::optional<posix::Watch> input_watch_;
  std::optional<Moment> input_ends_at_;  ///< unless somebody is attached before
  std::optional<Moment> waits_since_;    ///< for a device
  Moment input_moved_at_;
  bool is_input_overrun_ = false;
  bool wait_told_ = false;
  std::optional<Instant> started_at_;
  bool outcome_taken_ = false;
  bool is_given_up_ = false;
  std::optional<Moment> give_up_at_;  ///< what of its output could not be kept by then
  std::map<std::uint64_t, std::unique_ptr<AttemptExec>> execs_;
  std::optional<Duration> execs_end_in_;
  std::optional<Moment> stalled_until_;  ///< when the wait for its stacks ends
  std::optional<ReadinessProbe> probe_;
  std::unique_ptr<SaveWatch> save_watch_;
  std::shared_ptr<Placeholders> placeholders_;
  bool has_read_withheld_ = false;
  bool has_explained_ = false;
  std::optional<wire::ReplicaHealth> health_;
  std::set<std::uint16_t> exposed_ports_;
  std::vector<wire::KeeperToPeer> news_;
};

}  // namespace gpl::attempt
