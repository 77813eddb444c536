"""The build's use of ccache."""
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


@pytest.mark.skipif(not shutil.which("ccache"), reason="needs ccache")
def test_a_changed_comment_does_not_reuse_the_precompiled_header(tmp_path):
    (tmp_path / "CMakeLists.txt").write_text(f"""cmake_minimum_required(VERSION 4.4)
        include({ROOT}/cmake/compiler.cmake)
        project(example CXX)
        include({ROOT}/cmake/toolchain.cmake)
        include({ROOT}/cmake/build_time.cmake)
        gpl_precompile(headers)
        add_library(user STATIC user.cc)
        target_include_directories(user PRIVATE include)
        gpl_use_precompiled(user headers)""")
    header = tmp_path / "include/gpl/wire/codec.h"
    header.parent.mkdir(parents=True)
    for comment in "one", "another":
        header.write_text(f"#pragma once\n// {comment}\nstruct Message {{}};\n")
        (tmp_path / "user.cc").write_text(f'#include "gpl/wire/codec.h"\nint {comment};\n')
        shutil.rmtree(tmp_path / "build", ignore_errors=True)  # as in a new clone
        done = subprocess.run("cmake -B build -G Ninja && ninja -C build", shell=True, cwd=tmp_path, text=True,
                              env={**os.environ, "CCACHE_DIR": str(tmp_path / "cache")}, capture_output=True)
        assert done.returncode == 0, done.stdout + done.stderr
