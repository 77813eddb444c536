#include "probe/python/framework_backends.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <utility>

#include "gpl/core/platform.h"
#include "gpl/core/text.h"
#include "gpl/core/version.h"
#include "probe/python/build_evidence.h"

namespace gpl::probe {
namespace {

constexpr auto cuda = AcceleratorKind::cuda;
constexpr auto rocm = AcceleratorKind::rocm;
constexpr auto mps = AcceleratorKind::mps;
constexpr auto xpu = AcceleratorKind::xpu;

constexpr std::size_t max_source_bytes = std::size_t{64} << 10;

// One thing that a framework's own file says in Python: that it drives `kind`, by being True or a
// string. Rows of one file stand together; of two rows of a kind, the first that says so counts.
struct SourceRow {
  std::string_view framework;
  std::string_view file;
  std::optional<PythonValue> (*value_of)(std::string_view source, std::string_view name);
  std::string_view name;
  AcceleratorKind kind;
  std::string_view version_name;  // what says the version; the row's own string when ""
};
constexpr std::string_view torch_version = "torch/version.py";
constexpr std::string_view tensorflow_info = "tensorflow/python/platform/build_info.py";
constexpr auto source_rows = std::to_array<SourceRow>({
    {"torch", torch_version, assigned_value, "cuda", cuda, ""},
    {"torch", torch_version, assigned_value, "rocm", rocm, ""},
    {"torch", torch_version, assigned_value, "hip", rocm, ""},
    {"torch", torch_version, assigned_value, "xpu", xpu, ""},
    {"tensorflow", tensorflow_info, listed_value, "is_cuda_build", cuda, "cuda_version"},
    {"tensorflow", tensorflow_info, listed_value, "is_rocm_build", rocm, "rocm_version"},
    // Before 2.3.
    {"tensorflow", tensorflow_info, assigned_value, "is_cuda_build", cuda, "cuda_version_number"},
    {"tensorflow", tensorflow_info, assigned_value, "is_rocm_build", rocm, ""},
});

// A file or folder that only builds for `kind` have.
struct ObjectRow {
  std::string_view framework;
  std::string_view path;
  AcceleratorKind kind;
};
constexpr auto object_rows = std::to_array<ObjectRow>({
    {"torch", "torch/lib/libtorch_cuda.so", cuda},
    {"torch", "torch/lib/libtorch_hip.so", rocm},
    {"torch", "torch/lib/libtorch_xpu.so", xpu},
    {"onnxruntime", "onnxruntime/capi/libonnxruntime_providers_cuda.so", cuda},
    {"onnxruntime", "onnxruntime/capi/libonnxruntime_providers_rocm.so", rocm},
    {"onnxruntime", "onnxruntime/capi/libonnxruntime_providers_migraphx.so", rocm},
    {"triton", "triton/backends/nvidia", cuda},
    {"triton", "triton/backends/amd", rocm},
    {"triton", "triton/backends/intel", xpu},
    {"vllm", "vllm/_rocm_C.abi3.so", rocm},
});

// Where this folder is there, the objects above are the whole truth: none means the CPU alone.
struct TellingFolder {
  std::string_view framework;
  std::string_view path;
};
constexpr auto telling_folders = std::to_array<TellingFolder>({
    {"onnxruntime", "onnxruntime/capi"},
    {"triton", "triton/backends"},
});

// Frameworks whose wheel for Apple Silicon drives its GPU.
constexpr std::array<std::string_view, 2> metal_in_wheel{"torch", "mlx"};

// Where the framework's own folder may be: an editable's is in its source tree.
std::vector<std::string> import_roots(const Distribution& distribution) {
  std::vector<std::string> roots{distribution.site};
  if (!distribution.source.empty()) {
    roots.push_back(distribution.source);
    roots.push_back(distribution.source + "/src");
  }
  return roots;
}

std::optional<std::string> read_source(const SystemRoot& root, const Distribution& distribution,
                                       std::string_view file) {
  for (const std::string& folder : import_roots(distribution)) {
    std::optional<std::string> text = root.read(folder + "/" + std::string(file), max_source_bytes);
    if (text) return text;
  }
  return std::nullopt;
}

// HIP's "6.0.32830-d62f6a171" belongs to ROCm 6.0.
std::string rocm_release(const std::string& version) {
  const std::size_t dot = version.find('.');
  const std::size_t end = version.find_first_not_of("0123456789", dot + 1);
  return dot == std::string::npos ? version : version.substr(0, end);
}

std::string printable_version(const std::optional<PythonValue>& value) {
  constexpr std::size_t longest = 64;
  const bool plain = value && std::all_of(value->text.begin(), value->text.end(),
                                          [](char c) { return c > ' ' && c <= '~'; });
  return plain && value->text.size() <= longest ? value->text : "";
}

std::optional<FrameworkBackends> by_source(const SystemRoot& root, const Distribution& distribution,
                                           std::string_view framework) {
  FrameworkBackends backends;
  bool decided = false;
  std::string_view file;
  std::optional<std::string> text;
  for (const SourceRow& row : source_rows) {
    if (row.framework != framework) continue;
    if (row.file != file) text = read_source(root, distribution, row.file);
    file = row.file;
    if (!text) continue;
    const std::optional<PythonValue> said = row.value_of(*text, row.name);
    if (!said) continue;
    decided = true;
    if (!said->is_true || std::ranges::contains(backends.kinds, row.kind)) continue;
    const std::string version =
        printable_version(row.version_name.empty() ? said : row.value_of(*text, row.version_name));
    backends.add(row.kind, row.kind == rocm ? rocm_release(version) : version);
  }
  return decided ? std::optional<FrameworkBackends>(backends) : std::nullopt;
}

std::optional<FrameworkBackends> by_objects(const SystemRoot& root,
                                            const Distribution& distribution,
                                            std::string_view framework) {
  FrameworkBackends backends;
  bool decided = false;
  for (const std::string& folder : import_roots(distribution)) {
    for (const ObjectRow& row : object_rows) {
      if (row.framework == framework && root.exists(folder + "/" + std::string(row.path))) {
        backends.add(row.kind, "");
      }
    }
    decided =
        decided || std::any_of(telling_folders.begin(), telling_folders.end(),
                               [&](const TellingFolder& telling) {
                                 return telling.framework == framework &&
                                        root.is_folder(folder + "/" + std::string(telling.path));
                               });
  }
  decided = decided || !backends.kinds.empty();
  return decided ? std::optional<FrameworkBackends>(backends) : std::nullopt;
}

std::optional<FrameworkBackends> by_local_version(const Distribution& distribution) {
  const Result<Version> version = Version::parse(distribution.version);
  if (!version.ok()) return std::nullopt;
  return backends_of_local_version(version.value().local_text());
}

// The arm64 wheels of torch 1.13.1 and 2.0.1 record an x86_64 tag (pytorch/pytorch#109970), and an
// egg-info records no tag.
bool has_apple_silicon_libtorch(const SystemRoot& root, const Distribution& distribution) {
  const std::optional<std::string> header =
      read_source(root, distribution, "torch/lib/libtorch_cpu.dylib");
  return header && platform_of_executable(*header) == Platform{"macos", "aarch64"};
}

bool is_for_apple_silicon(const SystemRoot& root, const Distribution& distribution,
                          std::string_view framework) {
  if (framework == "torch" && has_apple_silicon_libtorch(root, distribution)) return true;
  const std::string file = root.on_disk(distribution.site) + "/" + distribution.record + "/WHEEL";
  const Result<MetadataHeaders> headers = read_metadata_headers(AT_FDCWD, file);
  if (!headers.ok()) return false;
  return std::any_of(
      headers.value().fields.begin(), headers.value().fields.end(), [](const auto& field) {
        return field.first == "tag" && field.second.find("-macosx_") != std::string::npos &&
               field.second.ends_with("_arm64");
      });
}

FrameworkBackends by_name(const Distribution& distribution, const FrameworkVariant& variant) {
  FrameworkBackends backends;
  if (variant.kind && !distribution.editable) {
    backends.add(*variant.kind, std::string(variant.kind_version));
  }
  return backends;
}

FrameworkBackends first_evidence(const SystemRoot& root, const Distribution& distribution,
                                 const FrameworkVariant& variant, const std::string& conda_build) {
  const std::optional<FrameworkBackends> recorded =
      by_source(root, distribution, variant.framework);
  if (recorded && !recorded->kinds.empty()) return *recorded;
  // A build from source may record None although it has CUDA libraries. Beside a +cpu wheel, they
  // are left over from another installation.
  if (recorded && by_local_version(distribution) == FrameworkBackends{}) return *recorded;
  if (auto found = by_objects(root, distribution, variant.framework)) return *found;
  if (recorded) return *recorded;
  if (auto found = by_local_version(distribution)) return *found;
  if (auto found = backends_of_conda_build(conda_build)) return *found;
  return by_name(distribution, variant);
}

bool all_digits(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), is_digit);
}

// 121 is 12.1, 92 is 9.2, 12 is 12: CUDA 8 was the first, so two digits from 80 on are X.Y.
std::string cuda_version(std::string_view digits) {
  if (!all_digits(digits)) return "";
  if (digits.size() == 3 || (digits.size() == 2 && digits >= "80")) {
    return std::string(digits.substr(0, digits.size() - 1)) + "." + digits.back();
  }
  return digits.size() <= 2 ? std::string(digits) : "";
}

// 60 is 6.0, 624 is 6.2.4, 6 is 6.
std::string rocm_version(std::string_view digits) {
  std::string version;
  if (!all_digits(digits) || digits.size() > 3) return version;
  for (const char digit : digits) {
    if (!version.empty()) version += '.';
    version += digit;
  }
  return version;
}

// The segments up to the next dotless word: "6" "0" after rocm are one version.
std::string with_numbers_after(std::string_view first, std::string_view rest) {
  std::string version(first);
  while (!version.empty() && !rest.empty()) {
    const std::size_t end = rest.find('.');
    const std::string_view segment = rest.substr(0, end);
    if (!all_digits(segment)) break;
    version += "." + std::string(segment);
    rest.remove_prefix(end == std::string_view::npos ? rest.size() : end + 1);
  }
  return version;
}

std::optional<FrameworkBackends> backends_of_segment(std::string_view segment,
                                                     std::string_view rest) {
  const auto after = [&](std::string_view word) -> std::optional<std::string_view> {
    if (!segment.starts_with(word)) return std::nullopt;
    return segment.substr(word.size());
  };
  for (const std::string_view word : {"cuda", "cu"}) {
    const auto digits = after(word);
    if (digits && (digits->empty() || all_digits(*digits))) {
      return FrameworkBackends{{cuda}, cuda_version(*digits)};
    }
  }
  if (const auto digits = after("rocm")) {
    // "rocm6.0" is written with a dot, "rocm60" without.
    const std::string dotted = with_numbers_after(*digits, rest);
    const bool has_dot = dotted.size() > digits->size() && all_digits(*digits);
    return FrameworkBackends{{rocm}, has_dot ? dotted : rocm_version(*digits)};
  }
  if (const auto digits = after("nv"); digits && all_digits(*digits)) {
    return FrameworkBackends{{cuda}, ""};
  }
  if (segment == "xpu") return FrameworkBackends{{xpu}, ""};
  if (segment == "cpu") return FrameworkBackends{};
  return std::nullopt;
}

// Takes a literal off the front of `text`.
std::optional<PythonValue> take_literal(std::string_view& text) {
  for (const std::string_view word : {"None", "False", "True"}) {
    if (!text.starts_with(word)) continue;
    text.remove_prefix(word.size());
    return PythonValue{word == "True", ""};
  }
  const std::size_t end = text.starts_with('\'') || text.starts_with('"')
                              ? text.find(text.front(), 1)
                              : std::string_view::npos;
  if (end == std::string_view::npos) return std::nullopt;
  const std::string inside(text.substr(1, end - 1));
  text.remove_prefix(end + 1);
  if (inside.find_first_of("\\\n") != std::string::npos) return std::nullopt;
  return PythonValue{!inside.empty(), inside};
}

}  // namespace

std::optional<PythonValue> assigned_value(std::string_view source, std::string_view name) {
  std::optional<PythonValue> value;
  for (std::string_view line : split(source, '\n')) {
    if (!line.starts_with(name)) continue;
    line = trimmed(line.substr(name.size()));
    const std::size_t sign = line.find('=');
    if (sign == std::string_view::npos || (sign != 0 && line.front() != ':')) continue;
    line = trimmed(line.substr(sign + 1));
    value = take_literal(line);
    line = trimmed(line);
    if (!line.empty() && line.front() != '#') value.reset();  // it would have to be computed
  }
  return value;
}

std::optional<PythonValue> listed_value(std::string_view source, std::string_view key) {
  for (const char quote : {'\'', '"'}) {
    const std::string quoted = std::string(1, quote).append(key) + quote;
    const std::size_t at = source.rfind(quoted);
    if (at == std::string_view::npos) continue;
    std::string_view rest = trimmed(source.substr(at + quoted.size()));
    const bool in_pair = at > 0 && source[at - 1] == '(' && rest.starts_with(',');
    if (!in_pair && !rest.starts_with(':')) continue;
    rest = trimmed(rest.substr(1));
    return take_literal(rest);
  }
  return std::nullopt;
}

void FrameworkBackends::add(AcceleratorKind kind, const std::string& kind_version) {
  const auto at = std::lower_bound(kinds.begin(), kinds.end(), kind);
  if (at == kinds.end() || *at != kind) kinds.insert(at, kind);
  if (version.empty()) version = kind_version;
}

FrameworkBackends framework_backends(const SystemRoot& root, const Distribution& distribution,
                                     const FrameworkVariant& variant,
                                     const std::string& conda_build) {
  FrameworkBackends backends = first_evidence(root, distribution, variant, conda_build);
  // Objects and the like say which kind, other evidence which version of it.
  if (backends.version.empty() && backends.kinds.size() == 1) {
    const std::optional<FrameworkBackends> tagged = by_local_version(distribution);
    if (tagged && tagged->kinds == backends.kinds) backends.version = tagged->version;
    const FrameworkBackends named = by_name(distribution, variant);
    if (backends.version.empty() && named.kinds == backends.kinds) backends.version = named.version;
  }
  for (const std::string& folder : import_roots(distribution)) {
    if (backends.kinds.size() != 1) break;
    const AcceleratorKind kind = backends.kinds.front();
    if (backends.version.empty())
      backends.version = linked_toolkit_version(root, folder, variant.framework, kind);
    if (backends.architectures.empty())
      backends.architectures = recorded_architectures(root, folder, variant.framework, kind);
  }
  const bool may_be_metal = std::find(metal_in_wheel.begin(), metal_in_wheel.end(),
                                      variant.framework) != metal_in_wheel.end();
  if (backends.kinds.empty() && may_be_metal &&
      is_for_apple_silicon(root, distribution, variant.framework)) {
    backends.add(mps, "");
  }
  return backends;
}

std::optional<std::string> version_in_files(const SystemRoot& root,
                                            const Distribution& distribution,
                                            std::string_view framework) {
  if (framework != "torch") return std::nullopt;
  const std::optional<std::string> text = read_source(root, distribution, torch_version);
  if (!text) return std::nullopt;
  const std::string version = printable_version(assigned_value(*text, "__version__"));
  return version.empty() ? std::nullopt : std::optional<std::string>(version);
}

std::optional<FrameworkBackends> backends_of_local_version(std::string_view local) {
  const std::string lower = to_lower(local);
  std::string_view rest = lower;
  while (!rest.empty()) {
    const std::size_t end = rest.find_first_of(".-_");
    const std::string_view segment = rest.substr(0, end);
    rest.remove_prefix(end == std::string_view::npos ? rest.size() : end + 1);
    if (auto backends = backends_of_segment(segment, rest)) return backends;
  }
  return std::nullopt;
}

std::optional<FrameworkBackends> backends_of_conda_build(std::string_view build) {
  const std::string lower = to_lower(build);
  const std::string_view text = lower;
  struct Word {
    std::string_view word;
    AcceleratorKind kind;
  };
  constexpr std::array words{Word{"cuda", cuda}, Word{"rocm", rocm}, Word{"xpu", xpu}};
  for (const auto& [word, kind] : words) {
    const std::size_t at = text.find(word);
    if (at == std::string_view::npos) continue;
    std::string_view number = text.substr(at + word.size());
    number = number.substr(0, number.find_first_not_of("0123456789."));
    while (number.ends_with('.')) number.remove_suffix(1);
    if (number.find('.') != std::string_view::npos)
      return FrameworkBackends{{kind}, std::string(number)};
    return FrameworkBackends{{kind}, kind == cuda ? cuda_version(number) : rocm_version(number)};
  }
  if (text.find("cpu") != std::string_view::npos) return FrameworkBackends{};
  return std::nullopt;
}

}  // namespace gpl::probe
