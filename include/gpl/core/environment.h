#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/platform.h"
#include "gpl/core/version.h"

namespace gpl {

/// One framework in one environment, as its package metadata says.
struct FrameworkBuild {
  std::string version;             ///< as written
  std::string dist;                ///< the distribution that has it, PEP 503 normalised
  std::vector<std::string> dists;  ///< all that claim to be it, sorted; at least `dist`
  bool editable = false;
  std::vector<AcceleratorKind> backends;  ///< what this build can drive; none: the CPU alone
  std::string backend_version;            ///< "12.1"; "" unknown
  std::vector<std::string> warnings;
  /// The targets that its files record, such as "sm_86", "compute_90" (PTX) or "gfx1100". Empty if
  /// they record none.
  Added<std::vector<std::string>> architectures = {};
  friend bool operator==(const FrameworkBuild&, const FrameworkBuild&) = default;
};

/// One Python installation: system, venv, conda, pyenv.
struct PythonEnvironment {
  std::string name;            ///< "system", or its root with ~ for the home folder
  std::string root;            ///< sys.prefix
  std::string python;          ///< the interpreter's path; "" none there
  std::string python_version;  ///< "3.11.2"; "" unknown
  /// By framework name ("torch"); other packages are not told. The pseudo-frameworks ("torch.cuda")
  /// are not here: they depend on the devices beside it.
  std::map<std::string, FrameworkBuild> frameworks;
  std::vector<std::string> problems;
  /// Stands for its Python's minor version, and all its distributions with their versions: two of
  /// which it is equal are the same, wherever they lie.
  std::string packages = {};
  /// A digest of the packages' recorded file hashes and origins. It tells apart installations of
  /// equal versions. Empty if unknown.
  Added<std::string> contents = {};
  Added<bool> lacks_headers = {};  ///< its interpreter has no Python.h
  friend bool operator==(const PythonEnvironment&, const PythonEnvironment&) = default;
};

/// Compares versions, and contents too if both are known.
bool have_same_packages(const PythonEnvironment& one, const PythonEnvironment& other);

/// "3.11" of "3.11.2".
std::string minor_of(std::string_view python_version);

/// The environment that belongs to a job: the one that was active where it was submitted.
struct JobPython {
  PythonEnvironment environment;  ///< as it is there
  std::string peer;          ///< PeerView::id of one that was seen to have it in that very folder
  bool has_sources = false;  ///< editable installs: no other folder is the same
  bool travels = false;      ///< it is one of the job's trees. What follows is known only then
  bool has_interpreter = false;  ///< in that tree
  std::string arch;              ///< that it is built for; "": any
  std::string libc;              ///< the oldest GNU C library that does; "": any
  std::string libc_for;          ///< the package that says so
  Added<bool> serves_uv = {};    ///< it is the environment that `uv run` uses in the job's project
  /// Shell code that runs after a conda environment's own activation: pixi's activation tables.
  Added<std::string> activation = {};
  Added<std::string> os = {};  ///< that goes with `arch`; "": Linux
  /// The job's tree has attempt::import_hook_directory, for the environment that is used in place.
  Added<bool> has_import_hook = {};
  static constexpr std::size_t max_activation_bytes = 16384;
  friend bool operator==(const JobPython&, const JobPython&) = default;
};

/// A conda or pixi environment without Python. Its files are the job's data set of kind `tools`.
struct ToolEnvironment {
  std::string root;  ///< on the submitter's machine
  Platform platform;
  std::string libc = {};        ///< as in JobPython
  std::string activation = {};  ///< likewise
  friend bool operator==(const ToolEnvironment&, const ToolEnvironment&) = default;
};

/// Why its programs cannot run on that machine, or "".
std::string find_obstacle(const ToolEnvironment& tools, const HostFacts& host);

/// An environment that uv or pixi builds on each worker, from a lock file among the job's files.
struct LockedEnvironment {
  std::string file;  ///< uv.lock or pixi.lock, by its path in the job's directory
  std::string key;   ///< a digest, in hex, of everything in the job that affects the build
  std::vector<std::string> options = {};  ///< for the tool: Python version, extras and the like
  std::string activation = {};            ///< as in JobPython
  Added<bool> compiles_for_gpu = {};      ///< the job has GPUs, and some package has no wheel
  friend bool operator==(const LockedEnvironment&, const LockedEnvironment&) = default;
};

/// Of a machine's environments the one that is the job's; null: none.
const PythonEnvironment* same_as(const JobPython& python,
                                 const std::vector<PythonEnvironment>& environments);
/// The one whose interpreter runs the job's when that has travelled; null: none can.
const PythonEnvironment* interpreter_for(const JobPython& python,
                                         const std::vector<PythonEnvironment>& environments);
/// Whether it is there to compute on GPUs, and some builds of it cannot: torch is, numpy is not.
bool computes_on_devices(std::string_view framework);
/// All of those, starting with the one that a job is most likely to use.
std::span<const std::string_view> device_frameworks();

/// "torch.cuda" and the like that `environment` offers beside these devices: the build can drive
/// that kind, and a usable device of the kind is there. By name, the version of the build.
std::map<std::string, std::string> pseudo_frameworks(const PythonEnvironment& environment,
                                                     const std::vector<Accelerator>& devices);

/// What a distribution is to a framework.
enum class FrameworkPart {
  build,   ///< it is the framework, or one of its variants
  plugin,  ///< it adds a kind of device to the framework beside it, and is nothing alone
};

/// One distribution that belongs to a framework. Adding a variant is adding a row.
struct FrameworkVariant {
  std::string_view dist;  ///< PEP 503 normalised; the whole name, never a prefix
  std::string_view framework;
  FrameworkPart part = FrameworkPart::build;
  /// What the name alone says that it can drive; nothing: it says nothing, or the CPU alone.
  std::optional<AcceleratorKind> kind = std::nullopt;
  std::string_view kind_version = "";  ///< "12" of cupy-cuda12x
  /// The plain distribution installs it as its content, so that both being there is no clash.
  bool content_of_plain = false;
  /// From this version on it is an empty stand-in; "" never.
  std::string_view stub_from = "";
};

/// Every row, those of one framework together.
std::span<const FrameworkVariant> framework_variants();

/// The row of a distribution by its normalised name; nullptr when it is part of no framework.
const FrameworkVariant* framework_variant(std::string_view normalised_dist);

/// The framework that a conda package holds ("pytorch" holds torch), nothing when none.
std::optional<std::string_view> framework_of_conda_package(std::string_view name);

/// A framework as a layer on top: what it adds to a job. Adding one is a row, and a page of the
/// package gpulayer.
struct Integration {
  std::string_view name;
  std::string_view framework;  ///< required, as a build for the kind of accelerator asked for
  std::string_view without_gpu = "";    ///< a variable, "K=V", of a job that has none
  std::string_view on_shared_gpu = "";  ///< one that keeps it from taking all of the memory
};
std::span<const Integration> integrations();

}  // namespace gpl
