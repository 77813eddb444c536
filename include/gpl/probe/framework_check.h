#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/environment.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl::probe {

/// A way to ask a framework itself what it sees (gpl devices --probe NAME). Adding one is a row.
struct FrameworkProbe {
  std::string_view name;  ///< of the framework, as in the table of frameworks
  /// Python's body of `def look()`, lines indented by four: imports the framework and returns its
  /// version and a list of (kind, device name, memory in bytes or None[, UUID[, PCI address]]).
  std::string_view look;
  /// The body of `def square(rows, kind, index)`, which returns the product of a matrix with itself
  /// as nested lists. It computes on that entry of look()'s list, or on the CPU if both are None.
  std::string_view square = {};
};

std::span<const FrameworkProbe> framework_probes();
/// nullptr for a framework that no probe asks.
const FrameworkProbe* framework_probe(std::string_view name);
/// Lists the devices that the vendor's runtime library sees. The response has no version if the
/// library cannot be loaded. Returns nullptr for a kind whose runtime gpl cannot query.
const FrameworkProbe* runtime_probe(AcceleratorKind kind);
/// Sums a tensor across the first two devices with torch and NCCL. It reports only an error.
const FrameworkProbe& all_reduce_probe();

/// The whole program: prints one line, whatever the framework prints besides, and exits 0 also when
/// the framework cannot be imported. With `computes`, it also checks a matrix product on each
/// device, or on the CPU if there is none.
std::string framework_probe_program(const FrameworkProbe& probe, bool computes = false);

/// The command. Not Python's isolated mode (-I), which would leave the user's packages out though a
/// job sees them; -E as no job inherits PYTHON* variables, -B to write nothing.
///
/// Run it in an empty folder with a deadline. Bound its memory by what is resident (a cgroup, or by
/// watching it), never by RLIMIT_AS: CUDA reserves more address space than the machine has memory.
std::vector<std::string> framework_probe_command(const std::string& python,
                                                 const FrameworkProbe& probe);

/// Importing torch from a cold disk takes most of a minute.
inline constexpr std::int64_t framework_probe_deadline_ms = 120'000;
inline constexpr std::uint64_t framework_probe_memory_bytes = std::uint64_t{8} << 30;

/// A device as the framework sees it.
struct SeenDevice {
  AcceleratorKind kind = AcceleratorKind::cuda;
  std::string name;
  std::optional<std::uint64_t> memory_bytes;
  std::string uuid = {};  ///< without a prefix such as "GPU-"; "": unknown
  std::string pci = {};   ///< "": unknown
  friend bool operator==(const SeenDevice&, const SeenDevice&) = default;
};

/// What a framework said of itself.
struct FrameworkProbeAnswer {
  std::string version;
  std::vector<SeenDevice> devices;
  std::string error;  ///< why it could not be asked: "ImportError: libcudart.so.12: ..."; else ""
  bool has_computed = false;  ///< the matrix product was computed, and was correct
  friend bool operator==(const FrameworkProbeAnswer&, const FrameworkProbeAnswer&) = default;
};

/// Finds the answer in what the program printed on stdout. Code::invalid when there is none.
Result<FrameworkProbeAnswer> parse_framework_probe(std::string_view output);

/// Where the framework's own answer differs from what its files and the drivers say, a sentence
/// each. `devices` are the machine's.
std::vector<std::string> probe_disagreements(std::string_view framework,
                                             const FrameworkBuild& build,
                                             const std::vector<Accelerator>& devices,
                                             const FrameworkProbeAnswer& answer);

/// What one framework of one environment said of itself, and when.
struct FrameworkCheck {
  std::string environment_root;
  std::string framework;
  Instant at;
  FrameworkProbeAnswer answer;
  friend bool operator==(const FrameworkCheck&, const FrameworkCheck&) = default;
};

/// Runs the probe in the environment: a small Python program with a deadline and a bound on the
/// memory that it writes to (RLIMIT_DATA). That it fails is the answer's `error`. Blocks until
/// then. `inherited`: this process's environment, of which the program gets what a job would.
FrameworkCheck check_framework(const PythonEnvironment& environment, const FrameworkProbe& probe,
                               const std::vector<std::string>& inherited);

/// The last answers, kept in a state folder so that they can be shown beside the metadata's.
class FrameworkChecks {
 public:
  explicit FrameworkChecks(const std::string& state_folder) : folder_(state_folder + "/probes") {}
  Status keep(const FrameworkCheck& check) const;
  std::optional<FrameworkCheck> last(const std::string& environment_root,
                                     const std::string& framework) const;

 private:
  std::string folder_;
};

}  // namespace gpl::probe
