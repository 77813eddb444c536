"""The CMake configuration of the project."""
import os
import pathlib
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]


def test_configuring_again_changes_no_compile_command(tmp_path):
    """A change would make the second scripts/build compile everything again."""
    def configure():
        subprocess.run(["cmake", "--preset", "release", "-B", tmp_path], cwd=ROOT, check=True, capture_output=True)
        return (tmp_path / "compile_commands.json").read_text().splitlines()
    assert configure() == configure()


def test_an_old_compiler_is_refused_until_scripts_build_replaces_it(tmp_path):
    """Debian's g++ 12 stays in the cache of a directory that it has configured."""
    (tmp_path / "CMakeLists.txt").write_text(f"""cmake_minimum_required(VERSION 4.4)
        include({ROOT}/cmake/compiler.cmake)
        project(example CXX)
        include({ROOT}/cmake/runtime_libraries.cmake)
        include({ROOT}/cmake/toolchain.cmake)
        add_executable(threads threads.cc)
        set_target_properties(threads PROPERTIES GPL_STATIC_PIE ON)""")
    (tmp_path / "threads.cc").write_text("#include <print>\n#include <thread>\n"
                                         'int main() { std::jthread([] { std::print("in a thread"); }); }\n')
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)

    def run(*command, **variables):
        return subprocess.run(command, cwd=tmp_path, env={**os.environ, **variables}, capture_output=True, text=True)

    done = run("cmake", "--preset", "release", CXX="/usr/bin/g++-12")
    assert done.returncode == 1 and "but gpl needs 16 or newer" in " ".join(done.stderr.split())
    done = run("scripts/build")
    assert done.returncode == 0 and "gpl is compiled with GNU " in done.stdout, done.stdout + done.stderr
    assert run("build/threads").stdout == "in a thread"

    # A setting survives once the compiler is right.
    assert run("cmake", "--preset", "release", "-DSETTING=kept").returncode == 0
    assert run("scripts/build").returncode == 0
    assert "=kept\n" in (tmp_path / "build/CMakeCache.txt").read_text()
