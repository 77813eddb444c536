"""cmake --install: the binary, the man pages and the completions are where programs look for them."""
import pathlib
import os
import re
import shutil
import subprocess

import pytest
from conftest import PATH, ROOT

BUILD = ROOT / "build"
VERSION = re.search(r"project\(gpl VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
PAGES = [
    "gpl-attach.1", "gpl-cancel.1", "gpl-completion.1", "gpl-coordinator.1", "gpl-devices.1",
    "gpl-call.1", "gpl-map.1", "gpl-python.1", "gpulayer.3", "gpl-rsh.1", "gpl-launcher.5", "gpl-top.1", "gpl-modify.1",
    "gpl-forget.1", "gpl-ls.1",
    "gpl-data.1", "gpl-doctor.1", "gpl-exec.1", "gpl-explain.1", "gpl-get.1", "gpl-history.1", "gpl-hold.1",
    "gpl-job.5", "gpl-key.1", "gpl-leave.1", "gpl-logs.1", "gpl-match.1", "gpl-peers.1", "gpl-protocol.7",
    "gpl-sbatch.7", "gpl-slurm.1", "gpl-serve.1", "gpl-forward.1", "gpl-usage.1", "gpl-quota.1", "gpl-pool.1",
    "gpl-web.1", "gpl-metrics.1", "gpl-compare.1",
    "gpl-release.1", "gpl-rerun.1", "gpl-run.1", "gpl-status.1", "gpl-submit.1", "gpl-wait.1",
    "gpl-wal.1", "gpl-wal.5", "gpl-worker.1", "gpl.1", "gpl.toml.5",
    "gpl-invite.1", "gpl-join.1", "gpl-members.1", "gpl-revoke.1", "gpl-dev.1", "gpl-init.1",
]
SERVICES = ["lib/systemd/user/gpl-worker.service", "lib/systemd/system/gpl-worker.service",
            "lib/systemd/system/gpl-helper@.service", "lib/systemd/system/gpl-helper.socket",
            "lib/sysusers.d/gpl.conf"]
COMPLETIONS = {
    "bash": "share/bash-completion/completions/gpl",
    "zsh": "share/zsh/site-functions/_gpl",
    "fish": "share/fish/vendor_completions.d/gpl.fish",
}


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    if shutil.which("cmake") is None or not (BUILD / "cmake_install.cmake").exists():
        pytest.skip("there is no build folder to install from")
    folder = tmp_path_factory.mktemp("prefix")
    # As under sudo, this is the system's CMake, which may be older than the one of the build.
    subprocess.run(["cmake", "--install", BUILD, "--prefix", folder], check=True, capture_output=True,
                   env={"PATH": PATH})
    return folder


def page_in(prefix, page):
    return prefix / "share" / "man" / f"man{page[-1]}" / page


def test_the_installed_binary_works(prefix):
    done = subprocess.run([prefix / "bin" / "gpl", "--version"], capture_output=True, text=True)
    assert (done.returncode, done.stdout, done.stderr) == (0, f"gpl {VERSION}\n", "")


def test_nothing_else_is_installed(prefix):
    wanted = {pathlib.Path("bin/gpl"), *map(pathlib.Path, COMPLETIONS.values()), *map(pathlib.Path, SERVICES),
              pathlib.Path("share/gpl/prometheus/alerts.yml"),
              *(page_in(prefix, page).relative_to(prefix) for page in PAGES)}
    assert {path.relative_to(prefix) for path in prefix.rglob("*") if path.is_file()} == wanted


@pytest.mark.parametrize("service", SERVICES[:2])
def test_a_service_starts_the_installed_binary_and_leaves_jobs_to_the_keeper(prefix, service):
    text = (prefix / service).read_text()
    assert f"\nExecStart={prefix}/bin/gpl worker" in text
    assert "\nKillMode=process\n" in text


def test_only_the_helper_is_privileged(prefix):
    assert "Capabilities" not in (prefix / SERVICES[1]).read_text()
    assert f"\nExecStart={prefix}/bin/gpl __helper\n" in (prefix / SERVICES[2]).read_text()


@pytest.mark.usefixtures("prefix")
def test_a_service_quotes_its_prefix_and_omits_destdir(tmp_path):
    subprocess.run(["cmake", "--install", BUILD, "--prefix", "/opt/my 100%"], check=True, capture_output=True,
                   env={"PATH": PATH, "DESTDIR": str(tmp_path)})
    assert '\nExecStart="/opt/my 100%%/bin/gpl" worker' in (tmp_path / "opt/my 100%" / SERVICES[1]).read_text()


def test_a_plain_configuration_names_missing_libraries_and_has_no_werror(tmp_path):
    if shutil.which("cmake") is None:
        pytest.skip("cmake is not installed")

    def configure(search):
        """With `search` ONLY, headers and libraries are searched below an empty root."""
        return subprocess.run(["cmake", "-G", "Ninja", "-S", ROOT, "-B", tmp_path, "-DCMAKE_FIND_ROOT_PATH=/none",
                               *(f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}={search}" for kind in ("INCLUDE", "LIBRARY"))],
                              capture_output=True, text=True,
                              env={name: os.environ.get(name, "") for name in ("PATH", "CXX")})

    done = configure("ONLY")
    assert done.returncode == 1
    assert re.search(r"sudo apt-get install libasio-dev .* libzstd-dev\n", done.stderr)
    assert configure("NEVER").returncode == 0
    commands = (tmp_path / "compile_commands.json").read_text()
    assert "-Wall" in commands and "-Werror" not in commands


@pytest.mark.parametrize("shell", COMPLETIONS)
def test_the_completions_are_those_that_the_binary_prints(prefix, shell):
    printed = subprocess.run([prefix / "bin" / "gpl", "completion", shell], check=True, capture_output=True).stdout
    assert (prefix / COMPLETIONS[shell]).read_bytes() == printed
    assert printed


@pytest.mark.parametrize("page", PAGES)
def test_the_man_page_renders_without_a_warning(prefix, page):
    if shutil.which("man") is None:
        pytest.skip("man is not installed")
    done = subprocess.run(["man", "--warnings=w", "-l", "-Tutf8", page_in(prefix, page)], capture_output=True,
                          text=True, env={"PATH": PATH, "LANG": "C.UTF-8", "MANWIDTH": "80"})
    assert (done.returncode, done.stderr) == (0, "")
    text = re.sub(".\b", "", done.stdout)  # bold is a letter struck twice
    assert "\nNAME\n" in text
    assert max(map(len, text.splitlines())) <= 90, "what is to be copied out of a page cannot be wrapped"


def test_every_page_is_in_the_list():
    assert {path.name.removesuffix(".scd") for path in (ROOT / "man").glob("*.scd")} == set(PAGES)
