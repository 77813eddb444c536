"""The PEP 517 build backend of gpulayer. Its wheel holds the Python package and the gpl binary.

pip calls the hooks, which compile the binary in build-wheel/. scripts/package packs a binary that is already built:

    python3 cmake/wheel_backend.py BINARY DIRECTORY
"""
from __future__ import annotations

import base64
import hashlib
import io
import os
import platform
import re
import shutil
import stat
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path
from typing import Mapping

import license_notices

ROOT = Path(__file__).resolve().parents[1]
NAME = "gpulayer"
# Everything that the build reads.
SDIST_PATHS = ("CMakeLists.txt", "LICENSE", "README.md", "pyproject.toml", "cmake", "cmd", "include", "man",
               "scripts/conda_environment.sh", "scripts/toolchain", "share", "src", "tests")
COMPILER_MEMORY_BYTES = 2 << 30
ELF_MACHINES = {62: "x86_64", 183: "aarch64"}
MACH_O_ARM64 = bytes.fromhex("cffaedfe0c000001")  # MH_MAGIC_64 and CPU_TYPE_ARM64
MACOS_PLATFORM = "macosx_13_0_arm64"  # the target in scripts/macos_cross.sh


def _source_version() -> str:
    found = re.search(r"^project\(gpl VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text("utf-8"), re.MULTILINE)
    if found is None:
        sys.exit("error: CMakeLists.txt does not state the version of gpl")
    return found[1]


def _metadata(version: str) -> bytes:
    return (f"Metadata-Version: 2.1\nName: {NAME}\nVersion: {version}\n"
            "Summary: A peer-to-peer job runner for GPU machines\n"
            "License: Apache-2.0\nRequires-Python: >=3.8\n").encode()


def _binary_machine(content: bytes) -> str:
    """The architecture in an ELF header, as uname names it. One without a cross-build must be the host's."""
    return ELF_MACHINES.get(int.from_bytes(content[18:20], "little"), platform.machine())


def _binary_version(binary: Path, machine: str) -> str:
    command = [str(binary), "--version"]
    if machine != platform.machine():
        emulator = shutil.which(f"qemu-{machine}-static") or shutil.which(f"qemu-{machine}")
        if emulator is None:
            sys.exit(f"error: cannot read the version of {binary}, which is built for {machine}. Install qemu-user")
        command.insert(0, emulator)
    return subprocess.check_output(command, text=True).split()[1]


def _platforms(machine: str) -> list[str]:
    """The binary is static, so it runs with either C library."""
    return [f"{libc}_{machine}" for libc in ("manylinux2014", "musllinux_1_1")]


def _describe(binary: Path, content: bytes) -> tuple[str, list[str], bytes]:
    """Returns the version, the platform tags and the license notices of a binary."""
    if not content.startswith(MACH_O_ARM64):
        machine = _binary_machine(content)
        return _binary_version(binary, machine), _platforms(machine), license_notices.collect()
    # No emulator can run this binary to print its version.
    version = _source_version()
    notices = binary.parent / "libraries" / "notices"
    if version.encode() not in content or not notices.is_dir():
        sys.exit(f"error: {binary} is not gpl {version} in its cross-build directory. Run: scripts/package --macos")
    return version, [MACOS_PLATFORM], license_notices.collect(runtime_notices=notices)


def _dist_info(version: str, platforms: list[str], notices: bytes) -> dict[str, bytes]:
    """The files of the .dist-info directory except RECORD, by their paths in the wheel."""
    tags = "".join(f"Tag: py3-none-{name}\n" for name in platforms)
    directory = f"{NAME}-{version}.dist-info"
    return {f"{directory}/LICENSE": (ROOT / "LICENSE").read_bytes(),
            f"{directory}/METADATA": _metadata(version),
            f"{directory}/THIRD-PARTY-NOTICES": notices,
            f"{directory}/WHEEL": f"Wheel-Version: 1.0\nGenerator: gpl\nRoot-Is-Purelib: false\n{tags}".encode()}


def _prepare_tools() -> None:
    """Puts the compiler and CMake on PATH, or exits if a build tool is missing. CMake checks the libraries."""
    if sys.platform != "linux":
        sys.exit("error: pip builds gpl only on Linux. On macOS, run scripts/build or install the wheel")
    if not (shutil.which("ninja") or shutil.which("make")):
        packages = " ".join(["libc6-dev", "binutils", "ninja-build", *license_notices.library_packages()])
        sys.exit("error: cannot build gpl without ninja. On Debian and Ubuntu, this command also installs the "
                 f"libraries:\n  sudo apt-get install {packages}")
    found = subprocess.run(["bash", ROOT / "scripts/toolchain"], env=_tool_environment(), stdout=subprocess.PIPE,
                           text=True, check=False)
    if found.returncode != 0:
        sys.exit("error: cannot build gpl without GCC 16 and CMake 4.4: see above")
    os.environ["PATH"] = found.stdout.rstrip("\n")


def _parallel_jobs() -> int:
    """One compiler for each CPU, as far as the memory allows."""
    memory_bytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return max(1, min(len(os.sched_getaffinity(0)), memory_bytes // COMPILER_MEMORY_BYTES))


def _tool_environment() -> dict[str, str]:
    environment = {"CMAKE_BUILD_PARALLEL_LEVEL": str(_parallel_jobs()), **os.environ}
    # pip isolates the build through PYTHONPATH, which breaks a cmake or ninja that pip itself installed.
    environment.pop("PYTHONPATH", None)
    environment.pop("PYTHONNOUSERSITE", None)
    return environment


def _cmake(*arguments: str) -> None:
    if subprocess.run(["cmake", *arguments], env=_tool_environment(), check=False).returncode != 0:
        sys.exit("error: cannot build gpl: see the output of CMake above")


def _compile() -> Path:
    """Builds the release binary and returns its path."""
    _prepare_tools()
    build = ROOT / "build-wheel"
    # The cache would remember another compiler or source directory. Object files stay valid.
    (build / "CMakeCache.txt").unlink(missing_ok=True)
    generator = "Ninja" if shutil.which("ninja") else "Unix Makefiles"
    _cmake("-S", str(ROOT), "-B", str(build), "-G", generator, "-DCMAKE_BUILD_TYPE=Release")
    _cmake("--build", str(build), "--target", "gpl")
    return build / "gpl"


def _record_line(path: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
    return f"{path},sha256={digest},{len(content)}\n"


def _package_file(path: Path) -> bytes:
    if b"@options " not in (content := path.read_bytes()):
        return content
    with tempfile.NamedTemporaryFile() as filled:
        _cmake(f"-DINPUT={path}", f"-DOUTPUT={filled.name}", "-P", str(ROOT / "cmake/option_lists.cmake"))
        return filled.read()


def pack_wheel(binary: Path, directory: Path) -> Path:
    """Writes the wheel for `binary` into `directory` and returns its path. Equal inputs give equal bytes."""
    program = binary.read_bytes()
    version, platforms, notices = _describe(binary, program)
    site = ROOT / "src" / "python"
    script = f"{NAME}-{version}.data/scripts/gpl"
    files = {str(path.relative_to(site)): _package_file(path) for path in sorted(site.glob("*/*"))
             if path.suffix in (".py", ".pyi", ".typed")}
    files[script] = program
    files.update(_dist_info(version, platforms, notices))
    record = f"{NAME}-{version}.dist-info/RECORD"
    files[record] = ("".join(_record_line(path, content) for path, content in files.items()) + f"{record},,\n").encode()

    wheel = directory / f"{NAME}-{version}-py3-none-{'.'.join(platforms)}.whl"
    directory.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(wheel, "w") as archive:
        for path, content in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (stat.S_IFREG | (0o755 if path == script else 0o644)) << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return wheel


def prepare_metadata_for_build_wheel(metadata_directory: str,
                                     config_settings: Mapping[str, object] | None = None) -> str:
    """Lets an installer read the name and version without compiling."""
    version = _source_version()
    for name, content in _dist_info(version, _platforms(platform.machine()), license_notices.collect()).items():
        path = Path(metadata_directory, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    return f"{NAME}-{version}.dist-info"


def build_wheel(wheel_directory: str, config_settings: Mapping[str, object] | None = None,
                metadata_directory: str | None = None) -> str:
    return pack_wheel(_compile(), Path(wheel_directory)).name


def _sdist_entry(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    if Path(entry.name).name in ("__pycache__", ".pytest_cache", ".mypy_cache"):
        return None
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    return entry


def build_sdist(sdist_directory: str, config_settings: Mapping[str, object] | None = None) -> str:
    version = _source_version()
    top = f"{NAME}-{version}"
    with tarfile.open(Path(sdist_directory, f"{top}.tar.gz"), "w:gz", compresslevel=6) as archive:
        for path in SDIST_PATHS:
            archive.add(ROOT / path, f"{top}/{path}", filter=_sdist_entry)
        metadata = _metadata(version)
        entry = tarfile.TarInfo(f"{top}/PKG-INFO")
        entry.size = len(metadata)
        archive.addfile(entry, io.BytesIO(metadata))
    return f"{top}.tar.gz"


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: wheel_backend.py BINARY DIRECTORY")
    print(pack_wheel(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve()))
