#pragma once

#include "attempt/isolation/job_namespace.h"
#include "gpl/attempt/attempt_run.h"

namespace gpl::attempt {

/// The file system as one attempt sees it: its overlay, hidden GPUs and isolation.
class AttemptMounts {
 public:
  /// The arguments must outlive this object. Problems that the job survives go to `notes`.
  AttemptMounts(AttemptSite& site, const AttemptOrder& order, AttemptFolder& folder,
                std::vector<std::string>& notes)
      : site_(site),
        order_(order),
        folder_(folder),
        notes_(notes),
        work_path_(folder.work_path()) {}

  void set_isolation(Boxed<Isolation> isolation) { isolation_ = std::move(isolation); }
  /// Null unless it runs under an account of its own.
  const Isolation* isolation() const { return isolation_.get(); }
  /// Null unless it has an `isolation`.
  const std::shared_ptr<JobNamespace>& space() const { return space_; }
  /// With an `isolation`, this must precede `mount` and `complete`. `space` hides `nodes_to_hide`.
  void enter(std::shared_ptr<JobNamespace> space);
  std::optional<JobAccount> account() const;
  /// See AttemptRun::mount.
  bool mount(const std::string& lower);
  /// Whether an overlay would be the attempt's only reason for a user namespace.
  bool overlay_costs_namespace() const;
  /// Makes the remaining mounts. Resets `cache` if the job cannot reach it.
  Status complete(std::shared_ptr<JobCache>& cache);
  /// The process whose mount namespace a job without isolation enters, or 0.
  pid_t view_holder() const;
  std::vector<posix::JobMount> isolated_mounts() const;

  /// Equal for attempts that may use the same private copy, one after the other.
  std::string copy_key() const;
  /// The path by which this process reaches the job's directory, through its overlay if it has one.
  /// The overlay of an isolated job is out of reach.
  std::string visible_work_path() const;
  /// The same for the directory in which the command starts.
  std::string visible_directory() const;
  /// The real path of `work`. `complete` moves that of a job with a checkpoint.
  const std::string& work_path() const { return work_path_; }
  /// Undoes that move, once the attempt has no processes.
  void return_work();
  /// Whether the job must not run unless its copy is mounted at the project's path.
  bool needs_project_path() const;
  FailedToStart mount_failure(int errno_value) const;
  /// Requires `complete`.
  ProjectMount project_mount() const;
  /// A directory in which this process can read the job's input files.
  std::string staged_files() const;

  bool should_hide_others() const;
  /// Which device nodes it must not see depends on a test that is still running.
  bool awaits_hiding_check() const;
  /// Nothing if the worker does not hide them, or cannot.
  std::optional<probe::DeviceNodes> nodes_to_hide() const;
  OtherCards other_cards() const { return other_cards_; }
  /// Leaves out the warnings that an earlier attempt has printed.
  std::vector<std::string> take_gpu_warnings();

 private:
  std::string project_path() const;
  /// Whether this machine lacks the project's directory itself.
  bool is_away() const;
  bool has_other_project() const;
  bool has_nvidia_card() const;
  void report_visible_gpus(const char* reason);
  Status isolate(const std::string& lower);
  void move_to_stable_path();

  AttemptSite& site_;
  const AttemptOrder& order_;
  AttemptFolder& folder_;
  std::vector<std::string>& notes_;
  std::string work_path_;
  std::string former_path_;  ///< of the project, in the attempt that saved the checkpoint
  Boxed<Isolation> isolation_;
  std::shared_ptr<MountView> view_;
  std::shared_ptr<JobNamespace> space_;
  std::unique_ptr<MountSet> mounts_;  ///< in `space_`
  OtherCards other_cards_ = OtherCards::accessible;
};

}  // namespace gpl::attempt
