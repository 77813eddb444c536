#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/access_rule.h"
#include "gpl/core/boxed.h"
#include "gpl/core/container.h"
#include "gpl/core/device.h"
#include "gpl/core/environment.h"
#include "gpl/core/environment_variable.h"
#include "gpl/core/platform.h"
#include "gpl/core/result.h"
#include "gpl/core/version.h"

namespace gpl {

/// The name of a Python package in PEP 503's one spelling: lower case, each run of - _ . as one -.
std::string normalised_package_name(std::string_view name);

/// One --framework: a package, or a build of one that can drive a kind of device ("torch.cuda").
struct FrameworkWish {
  std::string name;                        ///< of the framework, without the kind
  std::optional<AcceleratorKind> backend;  ///< of "torch.cuda": cuda
  SpecifierSet specifiers;

  /// "torch.cuda", "jax": as it is named to people.
  std::string shown_name() const;
  /// Reads what follows --framework: "jax[cuda12] >=0.4.30", the part of PEP 508 that can be
  /// answered by looking at an environment. Extras are passed over: an installed package does not
  /// say which it came with. Error: Code::invalid, or Code::unsupported for a marker or a URL; the
  /// message names the column in the text, from 1, in bytes.
  static Result<FrameworkWish> parse(std::string_view text);
  friend bool operator==(const FrameworkWish&, const FrameworkWish&) = default;
};

struct Label {
  std::string key;
  std::string value;
  friend bool operator==(const Label&, const Label&) = default;
};

/// BLAKE2b-256 of content; empty: none.
using ContentId = std::string;

/// Files that a person knows by a name, and that are worth having where a job runs.
struct DataSet {
  enum class Kind : std::uint8_t {
    folder = 0,      ///< the job's tree
    data = 1,        ///< a part of that: --data
    python = 2,      ///< JobPython
    arguments = 3,   ///< of the calls of a function
    task_files = 4,  ///< --each-file; a worker fetches only the files of its tasks
    tools = 5,       ///< ToolEnvironment
  };
  Kind kind = Kind::data;
  std::string name;  ///< its path where it came from
  ContentId tree;
  std::uint64_t size_bytes = 0;  ///< of a folder: without the data in it
  friend bool operator==(const DataSet&, const DataSet&) = default;
};
inline bool is_environment(const DataSet& set) {
  return set.kind == DataSet::Kind::python || set.kind == DataSet::Kind::tools;
}
inline constexpr std::size_t most_data_sets = 32;  ///< of a job, and of a peer's offer

/// A machine, or one of its cards, on which the last attempts of a job have failed.
struct AvoidedPlace {
  std::string peer;            ///< PeerView::id
  std::string device;          ///< Accelerator::id; "": the whole machine
  std::uint32_t failures = 0;  ///< in a row
  bool is_barred = false;      ///< otherwise it is only the last choice
  friend bool operator==(const AvoidedPlace&, const AvoidedPlace&) = default;
};

/// The places that the scheduler keeps a job away from at the moment.
struct Avoidance {
  bool busy_gpus = false;  ///< cards that are busy and whose worker leaves the choice to gpl
  std::vector<AvoidedPlace> places = {};
  Added<std::optional<Claimant>> claimant = {};  ///< without one, access rules are ignored
  friend bool operator==(const Avoidance&, const Avoidance&) = default;
};

/// The machines that a batch script names. Unknown names have no effect.
struct HostSelection {
  static constexpr std::size_t max_bytes = 16384;  ///< of all names, with a separator for each
  std::vector<std::string> excluded = {};          ///< --exclude
  std::vector<std::string> allowed = {};           ///< --nodelist; empty: all
  friend bool operator==(const HostSelection&, const HostSelection&) = default;
};

/// The part of a worker's environment that a job of a private queue takes from its own shell.
struct SubmittingShell {
  static constexpr std::size_t max_bytes = 32768;   ///< of all names and values
  std::string visible_cards = {};                   ///< CUDA_VISIBLE_DEVICES; "": all cards
  std::vector<EnvironmentVariable> variables = {};  ///< PATH, and others that a worker passes on
  friend bool operator==(const SubmittingShell&, const SubmittingShell&) = default;
};

/// What a job asks of the peer that runs it.
struct Requirement {
  static constexpr std::size_t max_excluded = 64;
  static constexpr std::size_t max_excluded_name_bytes = 253;
  int gpus = 0;                                   ///< all of one kind
  std::optional<AcceleratorKind> kind;            ///< nothing: any kind
  std::optional<std::uint64_t> gpu_memory_bytes;  ///< of each
  bool gpu_share = false;                         ///< only that memory of a card, not all of it
  std::string gpu_model;                          ///< a glob of its name, without case; "": any
  std::optional<ComputeCapability> compute_capability;  ///< at least
  std::optional<int> cpus;
  std::optional<std::uint64_t> memory_bytes;
  std::vector<FrameworkWish> frameworks;  ///< all in one environment
  std::string environment;                ///< by name or root; "": any
  std::string on;                         ///< the peer's name; "": any
  std::vector<Label> labels;
  /// All of `frameworks` is asked of this one, and no other is taken.
  Boxed<JobPython> python = {};
  std::vector<DataSet> data = {};  ///< peers that have more of it come first
  /// The job gets only cards that its framework builds support. Set for jobs with GPUs, unless they
  /// have --no-build-check.
  Added<bool> checks_builds = {};
  Added<Boxed<Platform>> platform = {};   ///< of --platform
  Added<Boxed<Platform>> built_for = {};  ///< of the job's uploaded program or image
  Added<Boxed<ContainerImage>> image = {};
  Added<std::vector<std::string>> exclude = {};  ///< names or IDs of peers
  /// Set only in the scheduler's own copy. A submitted requirement that has it is invalid.
  Added<Boxed<Avoidance>> avoid = {};
  Added<Boxed<LockedEnvironment>> locked = {};
  Added<Boxed<HostSelection>> hosts = {};
  Added<bool> is_exclusive = {};  ///< it takes all CPUs of a machine that has at least `cpus`
  Added<bool> same_path = {};     ///< its copy is mounted at the project's own path
  /// The GPU code in the uploaded program. The client sets it only if some machine suits it.
  Added<Boxed<FrameworkBuild>> gpu_code = {};
  Added<Boxed<ToolEnvironment>> tools = {};
  Added<Boxed<SubmittingShell>> shell = {};
  /// Names the socket at which the client of a plain run offers a guard; 0: the keeper forks one.
  /// Such a job reserves only the CPUs that it requests, and gets no overlay.
  Added<std::uint64_t> guard_id = {};
  /// An actor, a stream or a program's only call in a private queue. It needs no default CPU.
  Added<bool> is_lone_call = {};
  Added<bool> no_same_path = {};  ///< it gets neither that mount nor an overlay

  const Platform* needed_platform() const { return *platform ? platform->get() : built_for->get(); }
  bool reserves_default_cpu() const { return *guard_id == 0 && !*is_lone_call; }
  bool wants_environment() const { return !frameworks.empty() || !environment.empty(); }
  friend bool operator==(const Requirement&, const Requirement&) = default;
};

/// The free memory that a GPU needs for the job, in bytes; 0 if the job names none. Drivers report
/// slightly less than a card's nominal size, so a whole GPU may fall short of whole GiB by 1/128.
std::uint64_t min_gpu_memory(const Requirement& requirement);

/// Whether the requirement makes sense by itself: Code::invalid names the option and the value. A
/// job's devices are all of one kind, so a framework that drives another kind is refused.
Status validate(const Requirement& requirement);

/// A requirement as a person writes it: the values of the options of `gpl run`, or of the keys of a
/// job file.
struct RequirementText {
  std::optional<std::string> gpus;
  std::optional<std::string> gpu;  ///< a kind, or "any"
  std::optional<std::string> gpu_memory;
  bool gpu_share = false;
  std::optional<std::string> gpu_model;
  std::optional<std::string> compute_capability;
  std::optional<std::string> cpus;
  std::optional<std::string> memory;
  std::vector<std::string> frameworks;
  std::optional<std::string> environment;
  std::optional<std::string> on;
  std::vector<std::string> labels;  ///< "KEY=VALUE"
  bool no_build_check = false;
  std::optional<std::string> platform;
  std::vector<std::string> exclude = {};  ///< each may list several peers, separated by commas
  friend bool operator==(const RequirementText&, const RequirementText&) = default;
};

/// Reads and validates it. Any option about GPUs asks for one, unless --gpus says how many. Errors
/// name the option and the value: Code::invalid, and Code::unsupported for a marker or URL after
/// --framework.
Result<Requirement> parse_requirement(const RequirementText& text);

}  // namespace gpl
