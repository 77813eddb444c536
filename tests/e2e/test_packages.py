"""The wheel, the tarball and the Debian package of scripts/package, and the system worker that the last one sets up.

Nothing here compiles or needs systemd: tests/install has the tests that do.
"""
import pathlib
import shlex
import shutil
import subprocess
import sys
import tarfile
import types
import zipfile

import pytest
from conftest import PATH, ROOT
from container import poll
from system_worker import private_system

BUILD = ROOT / "build"
UPPERCASE_JOB = "echo hello > in.txt; gpl run --out out.txt -- sh -c 'tr a-z A-Z < in.txt > out.txt'; cat out.txt"
FUNCTION_JOB = "python -c 'import gpulayer; print(gpulayer.function(abs).remote(-3))'"


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    if not (BUILD / "cmake_install.cmake").exists():
        pytest.skip("there is no build folder to install from")
    directory = tmp_path_factory.mktemp("packages")
    done = subprocess.run([ROOT / "scripts/package", BUILD / "gpl", directory], capture_output=True, text=True,
                          env={"PATH": PATH}, umask=0o077)
    assert done.returncode == 0, done.stderr
    [wheel], [tarball] = directory.glob("*.whl"), directory.glob("*.tar.gz")
    assert done.stdout == f"{wheel}\n"
    return types.SimpleNamespace(wheel=wheel, tarball=tarball, directory=directory)


@pytest.fixture(scope="module")
def deb(packages):
    if shutil.which("dpkg-deb") is None:
        pytest.skip("dpkg-deb is not installed")
    [path] = packages.directory.glob("*.deb")
    return path


@pytest.fixture(scope="module")
def venv(tmp_path_factory):
    path = tmp_path_factory.mktemp("venv")
    subprocess.run([sys.executable, "-m", "venv", path], check=True)
    return path


def shell(script, directory, *bin_directories):
    """Runs `script` in a new working directory, with a home directory of its own. Returns its stdout."""
    (directory / "work").mkdir()
    env = {"PATH": ":".join([*map(str, bin_directories), PATH]), "HOME": str(directory), "LANG": "C.UTF-8"}
    done = subprocess.run(["sh", "-ec", script], cwd=directory / "work", env=env, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def call_backend(call, **options):
    return subprocess.run([sys.executable, "-B", "-c", f"import wheel_backend; print(wheel_backend.{call})"],
                          cwd=ROOT / "cmake", capture_output=True, text=True, **options)


def test_the_wheel_runs_a_command_and_a_function(packages, venv, tmp_path):
    script = f"pip -q install --no-index --force-reinstall {packages.wheel}; command -v gpl; {UPPERCASE_JOB}; "
    assert shell(script + FUNCTION_JOB, tmp_path, venv / "bin") == f"{venv}/bin/gpl\nHELLO\n3\n"


def test_pip_builds_the_source_distribution_without_an_index(packages, venv, tmp_path):
    done = call_backend(f"build_sdist({str(tmp_path)!r})", check=True)
    # In place of the compilation, `cmake --build DIRECTORY` copies the binary that is already built.
    cmake = tmp_path / "cmake"
    cmake.write_text(f'#!/bin/sh\n[ "$3" != -P ] || exec {shutil.which("cmake")} "$@"\n'
                     '[ "$1" != --version ] || echo 4.4.0\n'
                     f'[ "$1" != --build ] || install -D {BUILD}/gpl "$2/gpl"\n')
    cmake.chmod(0o755)
    (tmp_path / "g++").write_text("#!/bin/sh\necho 16.2.0\n")
    (tmp_path / "g++").chmod(0o755)
    shell(f"pip -q wheel --no-index {tmp_path / done.stdout.strip()}", tmp_path, tmp_path, venv / "bin")
    assert (tmp_path / "work" / packages.wheel.name).read_bytes() == packages.wheel.read_bytes()


def test_a_build_without_tools_names_the_packages_to_install(tmp_path):
    done = call_backend(f"build_wheel({str(tmp_path)!r})", env={"PATH": str(tmp_path)})
    assert done.returncode == 1
    assert "sudo apt-get install libc6-dev binutils ninja-build libasio-dev " in done.stderr
    assert "Traceback" not in done.stderr


def test_a_build_without_a_compiler_names_the_versions_that_it_needs(tmp_path):
    for name in "bash", "dirname", "ninja", "realpath", "uname":
        (tmp_path / name).symlink_to(shutil.which(name))
    done = call_backend(f"build_wheel({str(tmp_path)!r})", env={"PATH": str(tmp_path), "HOME": str(tmp_path)})
    assert done.returncode == 1
    assert "GCC 16, CMake 4.4" in done.stderr and "install micromamba" in done.stderr
    assert "Traceback" not in done.stderr


def test_the_binary_is_static_pie(packages):
    headers = subprocess.check_output(["readelf", "--file-header", "--segments", "--dynamic", BUILD / "gpl"], text=True)
    assert "DYN (Position-Independent" in headers
    assert [word for word in ("INTERP", "NEEDED", "RPATH", "RUNPATH") if word in headers] == []


def test_the_tarball_runs_a_job(packages, tmp_path):
    with tarfile.open(packages.tarball) as archive:
        assert {(entry.uid, entry.mode) for entry in archive} == {(0, 0o644), (0, 0o755)}
    script = f"tar -C .. --strip-components=1 -xf {packages.tarball}; command -v gpl; {UPPERCASE_JOB}"
    assert shell(script, tmp_path, tmp_path / "bin") == f"{tmp_path}/bin/gpl\nHELLO\n"
    assert "\nExecStart=/usr/local/bin/gpl worker" in (tmp_path / "lib/systemd/system/gpl-worker.service").read_text()


def test_the_deb_has_the_binary_the_units_and_the_documentation(deb):
    listing = subprocess.check_output(["dpkg-deb", "--contents", deb], text=True)
    entries = {fields[-1]: fields[:2] for fields in map(str.split, listing.splitlines())}
    assert entries["./usr/bin/gpl"] == ["-rwxr-xr-x", "root/root"]
    for path in ("lib/systemd/system/gpl-worker.service", "lib/systemd/user/gpl-worker.service",
                 "lib/sysusers.d/gpl.conf", "share/man/man1/gpl.1.gz", "share/doc/gpl/copyright",
                 "share/bash-completion/completions/gpl", "share/zsh/vendor-completions/_gpl"):
        assert entries[f"./usr/{path}"] == ["-rw-r--r--", "root/root"]
    assert {mode for path, (mode, _) in entries.items() if path.endswith("/")} == {"drwxr-xr-x"}
    version = subprocess.check_output(["dpkg-deb", "--field", deb, "Version"], text=True)
    assert subprocess.check_output([BUILD / "gpl", "--version"], text=True) == f"gpl {version}"


def test_every_package_has_the_license_notices_of_the_libraries(packages, deb, tmp_path):
    subprocess.run(["dpkg-deb", "--extract", deb, tmp_path / "deb"], check=True)
    subprocess.run(["tar", "-C", tmp_path, "-xf", packages.tarball], check=True)
    with zipfile.ZipFile(packages.wheel) as wheel:
        wheel.extractall(tmp_path / "wheel")
    first, second, third = (path.read_text() for path in tmp_path.rglob("THIRD-PARTY-NOTICES"))
    assert first == second == third
    for path in ("doc/libhttp-parser-dev/copyright", "doc/libjs-chart.js/copyright", "doc/libsodium-dev/copyright",
                 "doc/libc6/copyright", "common-licenses/LGPL-2.1"):
        assert pathlib.Path("/usr/share", path).read_text() in first, path


def test_a_missing_license_notice_is_a_warning(tmp_path):
    done = call_backend(f"license_notices.collect(wheel_backend.Path({str(tmp_path)!r}))", check=True)
    assert "has no license notice for libasio-dev, " in done.stderr


@pytest.fixture(scope="module")
def system(deb, tmp_path_factory):
    """The package is installed and its worker runs. The users member1 and member2 are in its group; outsider is not."""
    with private_system(tmp_path_factory.mktemp("system"), deb) as system:
        system.output("dpkg --no-triggers --install payload")
        system.configure_worker()
        for name in ("member1", "member2", "outsider"):
            system.add_user(name, member=name != "outsider")
            system.output("mkdir project", name)
        system.start_worker()
        yield system


def test_the_deb_enables_the_system_unit(system):
    unit = "/etc/systemd/system/multi-user.target.wants/gpl-worker.service"
    assert "\nExecStart=/usr/bin/gpl worker" in system.output(f"cat {unit}")


def test_a_member_runs_a_job_with_private_files(system):
    script = f"umask 077; cd project; {UPPERCASE_JOB}; stat -c %U out.txt; gpl run -- id -un"
    assert system.output(script, "member1").startswith("HELLO\nmember1\ngpl-")
    assert system.job("last", "member1")["by"] == "member1"


def test_a_member_submits_a_job_with_a_secret_and_fetches_its_output(system):
    script = """cd project; job=$(TOKEN=s3cret gpl submit --secret TOKEN -- sh -c 'echo log; echo $TOKEN > made.txt')
                gpl wait $job; gpl logs $job; gpl get -q $job; cat made.txt"""
    assert system.output(script, "member1") == "log\ns3cret\n"


def test_a_member_controls_only_their_own_jobs(system):
    job = system.start_gated_job("member1", "/run/never")
    poll(lambda: system.job(job)["state"] == "running", "the record of the job's start")
    commands = [f"cancel {job}", f"hold {job}", f"logs {job}", f"exec {job} -- true"]
    results = [system.run(f"gpl {command}", "member2") for command in commands]
    state = system.job(job, "member2")["state"]
    system.output(f"gpl cancel --wait {job}", "member1")
    assert [result[:2] for result in results] == [(1, ""), (1, ""), (125, ""), (125, "")]
    assert all(f"job {job} " in result[2] for result in results)
    assert state == "running"
    assert system.run(f"gpl get {job}", "member2")[:2] == (1, "")
    assert system.job(job, "member2")["state"] == "ended"


@pytest.mark.parametrize("command, code, message", [
    ("gpl peers drain", 1, "as the user who started its worker"),
    ("gpl peers recover", 1, "as the user who started its worker"),
    ("gpl leave --end-jobs", 1, "as the user who started its worker"),
    ("gpl worker stop", 1, "sudo systemctl stop gpl-worker"),
    ("gpl worker restart", 1, "sudo systemctl reload gpl-worker"),
    ("gpl key show", 1, "sudo -u gpl gpl key show"),
    ("cat /etc/gpl/cluster.key", 1, "Permission denied"),
])
def test_a_member_cannot_administer_the_worker(system, command, code, message):
    result = system.run(command, "member1")
    assert result[:2] == (code, "") and message in result[2]


def test_root_drains_the_worker_and_the_user_gpl_reads_its_key(system):
    system.output("gpl peers drain; gpl peers resume")
    assert system.output("gpl key show", "gpl") == system.output("cat /etc/gpl/cluster.key")


def test_the_user_gpl_keeps_a_cluster_that_it_started_in_its_home_directory(system):
    script = """XDG_CONFIG_HOME=~/.config gpl key new >/dev/null 2>&1
                gpl key show | cmp - ~/.config/gpl/cluster.key && echo same; rm -r ~/.config"""
    assert system.output(script, "gpl") == "same\n"


def test_doctor_examines_the_system_worker_for_a_member(system):
    report = system.output("gpl doctor", "member1")
    assert "the system worker responds" in report and "keeper" in report


SYSTEMCTL = r"""#!/bin/sh
[ "$1" = show ] || exit 0
printf '%s\n' LoadState=loaded MemoryHigh=infinity 'CPUWeight=[not set]' AllowedCPUs=0-3
case $3 in
  gpl-worker.service) printf '%s\n' MemoryMax=1073741824 'DeviceAllow=/dev/nvidia0 rw' Slice=system.slice ;;
  *) printf '%s\n' MemoryMax=infinity 'Slice=system-gpl\x2dhelper.slice' ;;
esac
"""


@pytest.mark.parametrize("command", ["gpl doctor", "/var/lib/dpkg/info/gpl.postinst configure 0.2.0"])
def test_limits_that_only_the_workers_unit_has_are_reported(system, command):
    """tests/install has the same test with systemd."""
    report = system.output(f"""cd $(mktemp -d); printf %s {shlex.quote(SYSTEMCTL)} >systemctl; chmod +x systemctl
        ln -s /bin/true deb-systemd-invoke; mkdir -p /run/systemd/system; trap 'rmdir /run/systemd/system' EXIT
        DPKG_MAINTSCRIPT_PACKAGE=gpl PATH=$PWD:$PATH {command} 2>&1""")
    assert "do not restrict jobs: DeviceAllow= MemoryMax=. Add them with 'sudo systemctl edit gpl-helper@" in report


def test_a_members_private_python_environment_is_transferred(system):
    script = """cd project; python3 -m venv --without-pip ~/venv; . ~/venv/bin/activate
                echo 'value = 7' > "$(echo ~/venv/lib/*/site-packages)/private.py"
                gpl run -- python -c 'import private; print(private.value)'; gpl python --install >&2; """
    assert system.output(script + FUNCTION_JOB, "member1") == "7\n3\n"
    assert system.job("last", "member1")["by"] == "member1"


def test_private_editable_sources_of_a_readable_environment_are_transferred(system):
    script = """cd project; python3 -m venv --without-pip /tmp/venv; . /tmp/venv/bin/activate
                mkdir ~/library; echo 'value = 8' > ~/library/library.py
                site=$(echo /tmp/venv/lib/*/site-packages); info=$site/library-1.dist-info; mkdir $info
                echo ~/library > $site/library.pth
                printf 'Name: library\\nVersion: 1\\n' > $info/METADATA
                echo '{"url": "file:///home/member2/library", "dir_info": {"editable": true}}' > $info/direct_url.json
                gpl run -- python -c 'import library; print(library.value)'"""
    assert system.output(script, "member2") == "8\n"
    assert system.job("last", "member2")["by"] == "member2"


def test_no_stage_in_a_private_directory_fails_with_the_reason(system):
    code, _, err = system.run("cd project; gpl run --no-stage -- true", "member1")
    assert code == 125 and "/home/member1/project" in err and "Permission denied" in err


def test_an_outsider_runs_jobs_locally_and_learns_how_to_get_access(system):
    assert system.output("cd project; gpl run -- id -un", "outsider") == "outsider\n"
    code, _, err = system.run("cd project; gpl submit -- true", "outsider")
    assert code == 125 and "sudo usermod -aG gpl outsider" in err
    assert "sudo usermod -aG gpl outsider" in system.output("gpl doctor", "outsider")


def test_a_members_own_worker_and_key_take_precedence(system):
    system.add_user("member3")
    script = """mkdir -p project .config/gpl; cp /etc/gpl/gpl.toml .config/gpl; cd project
                gpl worker --detach; gpl run -- id -un; gpl worker stop"""
    assert system.output(script, "member3") == "member3\n"
    code, out, err = system.run("cd project; XDG_STATE_HOME=~/empty gpl run -- id -un", "member3")
    assert (code, out) == (125, "") and "/home/member3/.config/gpl/cluster.key" in err


def test_a_member_waits_for_a_stopped_worker_and_its_jobs_keep_running(system):
    job = system.start_gated_job("member1", "/run/restarted")
    system.output("gpl worker stop", "gpl")
    client = system.start("cd project; gpl run -- id -un", "member2")
    try:
        assert "waiting for" in client.stderr.readline()
    finally:
        system.start_worker()
        system.output("touch /run/restarted")
    assert client.communicate(timeout=60)[0].startswith("gpl-")
    poll(lambda: system.job(job)["state"] == "ended", "the job's end")
    assert system.output(f"gpl wait {job}; gpl logs {job}", "member1") == "before\nafter\n"
