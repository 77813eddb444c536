"""scripts/build on a Mac, with fake programs that record their arguments."""
import pathlib
import shutil
import subprocess

import pytest

FAKES = {"uname": "echo Darwin", "cmake": "", "npm": "echo bad >chart.js-3.9.1.tgz", "curl": 'echo bad >"$3"',
         "shasum": 'sha256sum "$3"', "brew": "case $1 in list) echo cmake; echo zstd ;; --prefix) echo /brew ;; esac"}
DOWNLOADED = ("build/libraries/lib/libhttp_parser.a", "build/libraries/chart.js/chart.min.js")


@pytest.fixture
def build(tmp_path):
    shutil.copytree(pathlib.Path(__file__).resolve().parents[2] / "scripts", tmp_path / "scripts")
    for name, body in FAKES.items():
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$@" >>{tmp_path}/calls\n{body}\n')
        (tmp_path / name).chmod(0o755)
    for name in DOWNLOADED:
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    (tmp_path / "bash3").write_text("enable -n mapfile readarray\n")
    env = {"PATH": f"{tmp_path}:/usr/bin:/bin", "BASH_ENV": tmp_path / "bash3", "BASH_COMPAT": "32"}
    return lambda *presets: subprocess.run([tmp_path / "scripts/build", *presets], env=env, capture_output=True,
                                           text=True)


def test_it_installs_the_missing_formulae_and_builds(build, tmp_path):
    assert build().returncode == 0
    assert (tmp_path / "calls").read_text().splitlines()[-4:] == [
        "brew install --formula ninja scdoc asio cli11 tomlplusplus nlohmann-json msgpack-cxx xxhash libsodium pugixml "
        "utf8proc utf8cpp protozero",
        "brew --prefix",
        f"cmake --preset release -DCMAKE_PREFIX_PATH={tmp_path}/build/libraries;/brew",
        "cmake --build --preset release"]


@pytest.mark.parametrize("name", DOWNLOADED)
def test_a_download_with_the_wrong_checksum_is_deleted(build, tmp_path, name):
    (tmp_path / name).unlink()
    done = build()
    assert done.returncode == 1 and "wrong checksum" in done.stderr
    assert not list(tmp_path.glob("build/libraries/*gz"))


def test_it_asks_for_homebrew(build, tmp_path):
    (tmp_path / "brew").unlink()
    done = build()
    assert done.returncode == 1 and "install Homebrew" in done.stderr


def test_other_presets_are_refused(build):
    done = build("asan")
    assert done.returncode == 2 and "only the preset release" in done.stderr
