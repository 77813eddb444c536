#include "probe/python/build_evidence.h"

#include <doctest/doctest.h>
#include <elf.h>
#include <rapidcheck.h>

#include <algorithm>
#include <cstring>

#include "gpl/core/text.h"
#include "gpl/probe/elf_file.h"
#include "probe/python/package_contents.h"
#include "python_tree.h"

TEST_SUITE("build evidence") {

namespace build_evidence_test {

using namespace gpl;
using namespace gpl::probe;

/// A shared library that has nothing but these dependencies, loaded at an address of its own.
std::string library_needing(const std::vector<std::string>& names) {
  constexpr std::uint64_t address = 0x1000;
  struct {
    Elf64_Ehdr header;
    Elf64_Phdr segments[2];
    Elf64_Dyn entries[8];
  } file = {};
  std::memcpy(file.header.e_ident, ELFMAG "\2\1", SELFMAG + 2);
  file.header.e_phoff = sizeof file.header;
  file.header.e_phnum = 2;
  file.segments[0] = {PT_LOAD, 0, 0, address, 0, 0x1000, 0, 0};
  file.segments[1] = {PT_DYNAMIC, 0, sizeof file - sizeof file.entries, 0, 0, sizeof file.entries,
                      0,          0};
  file.entries[0] = {DT_STRTAB, {address + sizeof file}};
  std::string strings;
  for (std::size_t i = 0; i < names.size(); ++i) {
    file.entries[i + 1] = {DT_NEEDED, {strings.size()}};
    strings += names[i] + '\0';
  }
  return std::string(reinterpret_cast<const char*>(&file), sizeof file) + strings;
}

TEST_CASE("the toolkit's version is in the soname of the CUDA runtime, cuBLAS or HIP") {
  const test::PythonTree tree;
  const auto version = [&](const char* library, AcceleratorKind kind,
                           const std::vector<std::string>& names) {
    tree.write(std::string("site/torch/lib/") + library, library_needing(names));
    return linked_toolkit_version(SystemRoot(tree.path()), "/site", "torch", kind);
  };
  // CUDA 12.4 ships libcufft.so.11 (fzyzcjy/torch_memory_saver#11).
  CHECK(version("libtorch_cuda.so", AcceleratorKind::cuda, {"libcufft.so.11", "libcublas.so.12"}) ==
        "12");
  // pytorch/builder#1061
  CHECK(version("libc10_cuda.so", AcceleratorKind::cuda, {"libcudart-80664282.so.10.2"}) == "10");
  // ROCm/TheRock#1983
  CHECK(version("libc10_hip.so", AcceleratorKind::rocm, {"libc.so.6", "libamdhip64.so.7"}) == "7");
  CHECK(version("libc10_hip.so", AcceleratorKind::rocm, {"libamdhip64.so"}) == "");
}

TEST_CASE("a real program's dependencies are read, and a damaged file is harmless") {
  CHECK(std::ranges::count(ElfFile("/bin/sh").dependencies(), "libc.so.6") == 1);
  const test::PythonTree tree;
  CHECK(rc::check("any damage", [&](std::size_t at, char byte, std::size_t length) {
    std::string bytes = library_needing({"libcudart.so.12"});
    bytes[at % bytes.size()] = byte;
    RC_ASSERT(ElfFile(tree.write("a.so", bytes.substr(0, length))).dependencies().size() <= 8U);
  }));
}

TEST_CASE("architectures come from torch's header, TensorFlow's build info and rocBLAS's files") {
  const test::PythonTree tree;
  const auto recorded = [&](const char* site, const char* framework, AcceleratorKind kind) {
    return joined(recorded_architectures(SystemRoot(tree.path()), site, framework, kind), " ");
  };
  const std::string header =
      "#define NVCC_FLAGS_EXTRA \"-gencode;arch=compute_75,code=sm_75;-gencode;arch=compute_90a,"
      "code=sm_90a;-gencode;arch=compute_120,code=compute_120\"\n";
  tree.write("site/torch/include/ATen/cuda/CUDAConfig.h", header);
  CHECK(recorded("/site", "torch", AcceleratorKind::cuda) == "compute_120 sm_75 sm_90a");
  tree.write("conda/include/ATen/cuda/CUDAConfig.h", header);
  tree.write("conda/conda-meta/history", "");
  tree.write("conda/lib/python3.12/site-packages/torch/version.py", "");
  CHECK(recorded("/conda/lib/python3.12/site-packages", "torch", AcceleratorKind::cuda) ==
        "compute_120 sm_75 sm_90a");
  tree.write("site/tensorflow/python/platform/build_info.py",
             "[('cuda_compute_capabilities', ['sm_60', 'sm_70', 'compute_90'])]");
  CHECK(recorded("/site", "tensorflow", AcceleratorKind::cuda) == "compute_90 sm_60 sm_70");
  for (const char* name : {"TensileLibrary_lazy_gfx1030.dat", "Kernels.so-000-gfx90a-xnack-.hsaco"})
    tree.write(std::string("site/torch/lib/rocblas/library/") + name, "");
  CHECK(recorded("/site", "torch", AcceleratorKind::rocm) == "gfx1030 gfx90a");
}

TEST_CASE("contents differ by file hashes and commits, but not by installer or path") {
  const auto digest = [](const std::string& record, const std::string& origin = "") {
    const test::PythonTree tree;
    tree.install("site", "x", "5.0.dev0");
    tree.write("site/x-5.0.dev0.dist-info/RECORD", record);
    if (!origin.empty()) tree.write("site/x-5.0.dev0.dist-info/direct_url.json", origin);
    const SystemRoot root(tree.path());
    return digest_contents(root, read_site_packages(root, "/site").distributions);
  };
  const std::string files = "x/a.py,sha256=A,1\nx/b.py,sha256=B,1\n";
  CHECK(digest(files) ==
        digest("x/b.py,sha256=B,1\r\nx/a.py,sha256=A,1\r\n../../../bin/x,sha256=C,9\r\n"
               "x/__pycache__/a.cpython-311.pyc,,\r\n"
               "x-5.0.dev0.dist-info/INSTALLER,sha256=D,2\r\n"));
  CHECK(digest(files) == digest(files, R"({"url": "file:///home/ana/x", "dir_info": {}})"));
  CHECK(digest(files) != digest("x/a.py,sha256=A,1\nx/b.py,sha256=E,1\n"));
  CHECK(digest(files, R"({"vcs_info": {"commit_id": "1"}})") !=
        digest(files, R"({"vcs_info": {"commit_id": "2"}})"));
  CHECK(digest("", R"({"url": "file:///a.whl"})") != digest("", R"({"url": "file:///b.whl"})"));
}

}  // namespace build_evidence_test
}  // TEST_SUITE("build evidence")
