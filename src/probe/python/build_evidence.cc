#include "probe/python/build_evidence.h"

#include <algorithm>
#include <array>
#include <set>

#include "gpl/core/text.h"
#include "gpl/probe/elf_file.h"

namespace gpl::probe {
namespace {

struct LibraryRow {
  std::string_view framework;
  AcceleratorKind kind;
  std::string_view path;
};
constexpr auto library_rows = std::to_array<LibraryRow>({
    {"torch", AcceleratorKind::cuda, "torch/lib/libc10_cuda.so"},
    {"torch", AcceleratorKind::cuda, "torch/lib/libtorch_cuda.so"},
    {"torch", AcceleratorKind::rocm, "torch/lib/libc10_hip.so"},
    {"torch", AcceleratorKind::rocm, "torch/lib/libtorch_hip.so"},
    {"onnxruntime", AcceleratorKind::cuda, "onnxruntime/capi/libonnxruntime_providers_cuda.so"},
    {"onnxruntime", AcceleratorKind::rocm, "onnxruntime/capi/libonnxruntime_providers_rocm.so"},
});

/// Libraries whose soname has the toolkit's major version. cuFFT's and cuDNN's do not.
bool has_toolkit_version(std::string_view soname, AcceleratorKind kind) {
  if (kind == AcceleratorKind::rocm) return soname.starts_with("libamdhip64");
  return soname.starts_with("libcudart") || soname.starts_with("libcublas");
}

/// Adds the letters and digits that follow each `marker` in `text`, after `prefix`.
void collect_targets(std::string_view text, std::string_view marker, std::string_view prefix,
                     std::set<std::string>& names) {
  constexpr std::size_t max_targets = 64;
  constexpr std::size_t max_suffix_bytes = 8;
  for (std::size_t at = text.find(marker);
       at != std::string_view::npos && names.size() < max_targets; at = text.find(marker, at + 1)) {
    const std::string_view suffix =
        TextCursor(text.substr(at + marker.size())).take_while(is_alphanumeric, max_suffix_bytes);
    if (!suffix.empty() && is_digit(suffix.front()))
      names.insert(std::string(prefix).append(suffix));
  }
}

}  // namespace

std::string linked_toolkit_version(const SystemRoot& root, const std::string& folder,
                                   std::string_view framework, AcceleratorKind kind) {
  constexpr std::string_view ending = ".so.";
  for (const LibraryRow& row : library_rows) {
    if (row.framework != framework || row.kind != kind) continue;
    for (const std::string& soname :
         ElfFile(root.on_disk(folder + "/" + std::string(row.path))).dependencies()) {
      const std::size_t at = soname.find(ending);
      if (at == std::string::npos || !has_toolkit_version(soname, kind)) continue;
      const std::string_view rest = std::string_view(soname).substr(at + ending.size());
      return std::string(TextCursor(rest).take_while(is_digit, 3));
    }
  }
  return "";
}

std::vector<std::string> recorded_architectures(const SystemRoot& root, const std::string& folder,
                                                std::string_view framework, AcceleratorKind kind) {
  constexpr std::size_t max_file_bytes = std::size_t{64} << 10U;
  const auto read = [&](const std::string& path) {
    return root.read(folder + path, max_file_bytes).value_or("");
  };
  std::set<std::string> names;
  if (framework == "torch" && kind == AcceleratorKind::cuda) {
    std::string header = read("/torch/include/ATen/cuda/CUDAConfig.h");
    // conda-forge moves the headers to the environment's include directory.
    if (header.empty() && root.is_folder(folder + "/../../../conda-meta"))
      header = read("/../../../include/ATen/cuda/CUDAConfig.h");
    collect_targets(header, "sm_", "sm_", names);
    collect_targets(header, "code=compute_", "compute_", names);
  } else if (framework == "tensorflow" && kind == AcceleratorKind::cuda) {
    const std::string info = read("/tensorflow/python/platform/build_info.py");
    collect_targets(info, "'sm_", "sm_", names);
    collect_targets(info, "'compute_", "compute_", names);
  } else if (framework == "torch" && kind == AcceleratorKind::rocm) {
    // Wheels bundle rocBLAS, which has files for each target.
    for (const std::string& name : root.names(folder + "/torch/lib/rocblas/library"))
      collect_targets(name, "gfx", "gfx", names);
  }
  return {names.begin(), names.end()};
}

}  // namespace gpl::probe
