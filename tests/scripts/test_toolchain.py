"""scripts/toolchain, with fake programs on a PATH that has no compiler."""
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
UTILITIES = "bash cat chmod dirname flock grep ln mkdir mv realpath rm sort uname".split()
# It creates both programs in any prefix, and fails afterwards if the file `offline` exists.
MICROMAMBA = r"""echo "$*" >>"$HOME/downloads"
mkdir -p "$5/bin"
for name in cmake "$(uname -m)-conda-linux-gnu-g++"; do
  printf '#!/bin/sh\necho 99.0 from conda\n' >"$5/bin/$name"
  chmod +x "$5/bin/$name"
done
[ ! -e "$HOME/offline" ]"""


class Machine:
    def __init__(self, home):
        self.home, self.bin = home, home / "bin"
        self.bin.mkdir()
        for name in UTILITIES:
            (self.bin / name).symlink_to(shutil.which(name))

    def add(self, name, script):
        (self.bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / name).chmod(0o755)

    def add_tools(self, gcc, cmake):
        self.add("g++", f"echo {gcc}")
        self.add("cmake", f"echo cmake version {cmake}")

    def run(self, *command, **variables):
        return subprocess.run(command or [ROOT / "scripts/toolchain"], capture_output=True, text=True,
                              env={"PATH": self.bin, "HOME": self.home, **variables})

    def output_of(self, program):
        done = self.run()
        assert done.returncode == 0, done.stderr
        return self.run(program, PATH=done.stdout.rstrip("\n")).stdout

    def downloads(self):
        return [line.split()[-1].split("=")[-1] for line in (self.home / "downloads").read_text().splitlines()]


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


@pytest.mark.parametrize("gcc, cmake", [("16.1.0", "4.4.0"), ("17.0.1", "4.10.2")])
def test_new_tools_on_path_are_used(machine, gcc, cmake):
    machine.add_tools(gcc, cmake)
    machine.add("micromamba", MICROMAMBA)
    done = machine.run()
    assert (done.returncode, done.stdout, done.stderr) == (0, f"{machine.bin}\n", "")


@pytest.mark.parametrize("name, variables", [("g++-16", {}), ("mine", {"CXX": "mine -m64"})])
def test_a_new_compiler_may_have_another_name(machine, name, variables):
    machine.add_tools("12.2.0", "4.4.0")
    machine.add(name, "echo 16.2.0")
    assert machine.run(**variables).stdout == f"{machine.bin}\n"


def test_only_the_old_tool_is_installed(machine):
    machine.add_tools("16.2.0", "4.3.9")
    machine.add("micromamba", MICROMAMBA)
    assert machine.output_of("cmake") == "99.0 from conda\n"
    assert machine.downloads() == ["4.4"]


def test_installed_tools_are_reused_without_micromamba(machine):
    machine.add("micromamba", MICROMAMBA)
    assert machine.output_of("g++-16") == "99.0 from conda\n"
    (machine.bin / "micromamba").unlink()
    assert machine.output_of("g++-16") == machine.output_of("cmake") == "99.0 from conda\n"
    assert machine.downloads() == ["16", "4.4"]


def test_a_failed_installation_is_repeated(machine):
    machine.add("micromamba", MICROMAMBA)
    (machine.home / "offline").touch()
    done = machine.run()
    assert (done.returncode, done.stdout) == (1, f"{machine.bin}\n") and "cannot install GCC 16" in done.stderr
    (machine.home / "offline").unlink()
    assert machine.output_of("g++-16") == "99.0 from conda\n"
    assert machine.downloads() == ["16", "16", "4.4"]


@pytest.mark.parametrize("cache", ["my cache", "bin/micromamba/cache"])
def test_an_unusable_cache_is_refused_before_the_download(machine, cache):
    machine.add("micromamba", MICROMAMBA)
    done = machine.run(XDG_CACHE_HOME=machine.home / cache)
    assert done.returncode == 1 and "Set XDG_CACHE_HOME to a writable directory without spaces" in done.stderr
    assert not (machine.home / "downloads").exists()


def test_without_micromamba_the_build_stops_with_one_message(machine):
    machine.add_tools("12.2.0", "3.25.1")
    done = machine.run(ROOT / "scripts/build")
    [message] = done.stderr.splitlines()
    assert done.returncode == 1 and "GCC 16, CMake 4.4" in message and "install micromamba" in message
