"""--environment uv.lock, with a stand-in for uv. tests/daily runs the real uv and pixi."""
import shutil

import pytest
from conftest import eventually, walk
from locked_projects import FAKE_UV, LOCK, PROJECT, builds, site, succeeds, write_files
from namespaces import needs_namespaces
from pythons import MINOR, Venv

pytestmark = needs_namespaces
LOCKED = ("--environment", "uv.lock")
SHOW_BUILD = ("python", "-c", "import thing; print(thing.built)")


@pytest.fixture(scope="module")
def lab(gpl):
    with site(gpl, {"uv": FAKE_UV}) as all_machines:
        yield all_machines


@pytest.fixture
def laptop(lab, request):
    lab[0].work = lab[0].base / request.node.name
    write_files(lab[0].work, {**PROJECT, "uv.lock": f"{LOCK}# {request.node.name}\n"})
    return lab[0]


@pytest.fixture
def gate(tmp_path):
    (tmp_path / "gate").touch()
    yield tmp_path / "gate"
    (tmp_path / "gate").unlink(missing_ok=True)


def test_waiting_jobs_share_one_build_that_shows_progress_and_holds_no_gpu(laptop, gate, tmp_path):
    gpu = ("--on", "lab2", "--gpus", "1")
    with open(tmp_path / "log", "w") as log:
        array = laptop.start("run", *LOCKED, *gpu, "--env", f"GATE={gate}", "--array", "1-5", "--",
                             "sh", "-c", "echo $(show)$GPL_ATTEMPT", stdout=log, stderr=log)
    eventually(lambda: "| Downloading thing" in (tmp_path / "log").read_text())
    other = succeeds(laptop, "submit", *LOCKED, *gpu, "--", "show").stdout.strip()
    eventually(lambda: laptop.told("status", other)["jobs"][0]["reason"] == "environment")
    succeeds(laptop, "run", *gpu, "--", "true")
    gate.unlink()
    assert array.wait(60) == 0 and (tmp_path / "log").read_text().count("locked1") == 5
    succeeds(laptop, "wait", other)
    assert len(builds(laptop)) == 1


def test_an_edit_needs_no_build_but_an_eviction_does(lab, laptop):
    run = ("run", *LOCKED, "--on", "lab1", "--")
    succeeds(laptop, *run, ".venv/bin/python", "-c", "import project")
    assert laptop.told("status", "last")["jobs"][0]["asked"]["environment"] == "uv.lock"
    assert laptop.told("status", "last")["jobs"][0]["name"] is None
    (laptop.work / "src/project.py").write_text("def main(): print('edited')")
    assert succeeds(laptop, *run, "uv", "run", "show").stdout == "edited\n"
    assert len(builds(laptop)) == 1
    eventually(lambda: succeeds(lab[1], "data", "prune") and not walk(lab[1].base, "thing.py"))
    succeeds(laptop, *run, *SHOW_BUILD)
    assert len(builds(laptop)) == 2


def test_a_failed_build_reports_the_tools_error_and_the_next_job_builds_again(laptop):
    for where in (["--on", "lab1", "--array", "1-5%1"], ["--local"]):
        done = laptop("run", *LOCKED, *where, "--quiet", "--env", "FAIL=no such wheel", "--", "show", text=True)
        assert done.returncode == 125 and "uv: error: no such wheel" in done.stderr
        assert "locked" in succeeds(laptop, "run", *LOCKED, *where, "--", "show").stdout
    assert len(builds(laptop)) == 2


def test_a_cancelled_build_is_never_used(laptop, gate):
    job = succeeds(laptop, "submit", *LOCKED, "--on", "lab1", "--env", f"GATE={gate}", "--", "show").stdout.strip()
    eventually(lambda: builds(laptop) and b"Downloading" in laptop("logs", *builds(laptop)).stderr)
    succeeds(laptop, "cancel", *builds(laptop))
    assert laptop("wait", job).returncode == 125
    succeeds(laptop, "run", *LOCKED, "--on", "lab1", "--", "show")
    assert len(builds(laptop)) == 2


def test_a_build_gets_the_jobs_extras_and_secrets(laptop):
    laptop.env["TOKEN"] = "s3cret"
    built = succeeds(laptop, "run", "--environment", "uv.lock:plots", "--on", "lab2", "--secret", "TOKEN", "--",
                     *SHOW_BUILD).stdout.split()
    assert {"s3cret", "--extra=plots", "--no-install-package=project"} <= set(built)


def test_each_node_of_a_gang_gets_the_environment(laptop):
    done = succeeds(laptop, "run", *LOCKED, "--nodes", "2", "--", "sh", "-c", "echo $(show)$GPL_ATTEMPT")
    assert done.stdout.count("locked1") == 2


def test_a_service_and_its_update_start_after_their_builds(laptop):
    for environment in ("uv.lock", "uv.lock:plots"):
        succeeds(laptop, "serve", "--environment", environment, "--name", "web", "--on", "lab1", "--gpus", "1",
                 "--min-ready", "0s", "--", "sh", "-c", "show && exec python -m http.server -b 127.0.0.1 $PORT")
    succeeds(laptop, "cancel", "--wait", "web")


def test_a_python_function_runs_in_the_environment(laptop):
    (laptop.work / "main.py").write_text(
        "import gpulayer\n@gpulayer.function(environment='uv.lock', on='lab1')\n"
        "def version(): return __import__('project').thing.version\n"
        "if __name__ == '__main__': print(version.remote(), version.remote())\n")
    path = succeeds(laptop, "python", "--path").stdout.strip()
    done = laptop.command("env", f"PYTHONPATH={path}", "/usr/bin/python3", "main.py", text=True)
    assert done.stdout == "locked locked\n", done.stderr


def test_a_call_shows_its_build_and_also_runs_locally(laptop, gate, tmp_path):
    (laptop.work / "calls.py").write_text("import thing\ndef version(): return thing.version")
    assert succeeds(laptop, "call", "--local", *LOCKED, "calls:version").stdout == '"locked"\n'
    with open(tmp_path / "log", "w") as log:
        call = laptop.start("call", *LOCKED, "--env", f"GATE={gate}", "calls:version", stdout=log, stderr=log)
    eventually(lambda: "| Downloading thing" in (tmp_path / "log").read_text())
    gate.unlink()
    assert call.wait(60) == 0


def test_a_local_run_with_a_gpu_uses_the_environment(lab):
    write_files(lab[2].work, PROJECT)
    assert succeeds(lab[2], "run", "--local", *LOCKED, "--gpus", "1", "--", "show").stdout == "locked\n"


def test_an_environment_that_no_worker_can_run_is_replaced_by_the_lock_file(laptop):
    venv = Venv(laptop.work / ".venv").install("thing", "1", tag="cp311-cp311-manylinux_2_99_x86_64")
    venv.install("plot", "1").install("manual", "1")
    done = succeeds(laptop, "run", "--", *SHOW_BUILD)
    assert "--extra=plots" in done.stdout
    assert "is built from uv.lock" in done.stderr and "will lack manual" in done.stderr
    (laptop.work / "calls.py").write_text("import thing\ndef built(): return thing.built")
    assert "--python=3." in succeeds(laptop, "call", "calls:built").stdout


def test_uv_run_builds_only_if_a_required_package_is_missing_and_uv_can_supply_it(laptop):
    venv = Venv(laptop.work / ".venv").install("thing", "1")
    show = ("python", "-c", "import thing; print(thing.version)")
    for options in ([], ["--no-sync", "--extra", "plots"]):
        assert succeeds(laptop, "run", "--", "uv", "run", *options, *show).stdout == "1\n"
    assert builds(laptop) == []
    shutil.rmtree(venv.site / "thing-1.dist-info")
    for where in ([], ["--local"]):
        done = succeeds(laptop, "run", *where, "--env", "FAIL=offline", "--", "uv", "run", *show)
        assert done.stdout == "1\n" and "uv: error: offline. The job uses" in done.stderr
        assert succeeds(laptop, "run", *where, "--", "uv", "run", *show).stdout == "locked\n"


def test_uv_run_is_refused_if_neither_the_environment_nor_a_build_has_its_packages(laptop):
    Venv(laptop.work / ".venv").install("manual", "1")
    done = laptop("run", "--quiet", "--", "uv", "run", "true", text=True)
    assert done.returncode == 2 and "lacks thing" in done.stderr and "uv run --no-sync" in done.stderr
    succeeds(laptop, "run", "--", "uv", "run", "--no-sync", "true")


def test_conflicting_extras_that_gpl_cannot_decide_are_named(laptop):
    write_files(laptop.work, {"uv.lock": "conflicts = [[]]\n" + LOCK})
    venv = Venv(laptop.work / ".venv").install("thing", "1").install("plot", "1")
    assert "cannot fully check" in succeeds(laptop, "run", "--", "uv", "run", "--extra", "plots", "true").stderr
    venv.install("thing", "1", tag="cp311-cp311-manylinux_2_99_x86_64")
    assert "will lack the extra plots" in succeeds(laptop, "run", "--", "true").stderr


def test_the_compiler_settings_that_a_build_inherits_are_part_of_its_key(gpl):
    with site(gpl, {"uv": FAKE_UV.replace("$TOKEN", "$CUDA_HOME")}) as (laptop, lab1, _):
        write_files(laptop.work, PROJECT)
        for toolkit in ("/cuda-12", "/cuda-13"):
            laptop.env["CUDA_HOME"] = lab1.env["CUDA_HOME"] = toolkit
            lab1.stop()
            lab1.work_on()
            for where in (["--local"], ["--on=lab1", "--gpus=1"]):
                assert toolkit in succeeds(laptop, "run", *where, *LOCKED, "--", *SHOW_BUILD).stdout
        write_files(lab1.bin, {"nvcc": "#!/bin/sh"}, 0o755)
        succeeds(laptop, "run", "--on=lab1", "--gpus=1", *LOCKED, "--", *SHOW_BUILD)
        assert len(builds(laptop)) == 3


def test_a_machine_without_a_network_builds_from_the_usual_cache(laptop, tmp_path):
    # The client polls for a build, so it shows only one that takes some time.
    offline = '[ -z "$UV_CACHE_DIR" ] || { echo "error: Failed to fetch: thing" >&2; exit 2; }\nsleep 2\nroot='
    write_files(tmp_path, {"uv": FAKE_UV.replace("root=", offline)}, 0o755)
    done = laptop.bash(f"PATH={tmp_path}:$PATH CC=cc gpl run --local --environment uv.lock -- show", text=True)
    assert done.stdout == "locked\n" and "compiled with other settings" in done.stderr


def test_a_lock_file_that_changes_before_the_build_is_not_cached_under_the_old_key(lab, gate):
    write_files(lab[1].work, PROJECT)
    succeeds(lab[1], "submit", "--", "sh", "-c", f"while [ -e {gate} ]; do sleep 0.05; done")
    job = succeeds(lab[1], "submit", *LOCKED, "--no-stage", "--after", "last", "--", "show").stdout.strip()
    (lab[1].work / "uv.lock").write_text(LOCK + "\n")
    gate.unlink()
    assert lab[1]("wait", job).returncode == 125
    assert "changed after the job was submitted" in succeeds(lab[1], "explain", job).stdout


def test_tasks_leave_a_machine_that_cannot_start_the_build(lab):
    write_files(lab[2].work, {**PROJECT, "uv.lock": f"{LOCK}# only on lab2\n"})
    lab[1].hide(lab[2])
    done = succeeds(lab[2], "run", *LOCKED, "--no-stage", "--gpus", "1", "--array", "1-2", "--",
                    "sh", "-c", "echo $(show) on $GPL_PEER")
    assert done.stdout.count("locked on lab2") == 2
    assert len(builds(lab[2])) == 2


def test_a_machine_without_the_jobs_data_does_not_build(lab, laptop):
    lab[1].hide(lab[2])
    before = set(walk(lab[1].base, "thing.py"))
    done = succeeds(laptop, "run", *LOCKED, "--worker-data", lab[2].home, "--gpus", "1", "--array", "1-2", "--", "show")
    assert done.stdout.count("locked") == 2
    done = laptop("run", *LOCKED, "--worker-data", "/absent", "--", "show", text=True)
    assert done.returncode == 125 and "cannot read /absent" in done.stderr
    assert set(walk(lab[1].base, "thing.py")) <= before


def test_a_job_leaves_a_machine_without_uv_and_fails_if_no_other_fits(gpl):
    with site(gpl, {}) as (laptop, lab1, lab2):
        write_files(laptop.work, PROJECT)

        def fails(*options):
            done = laptop("run", *LOCKED, *options, "--", "show", text=True)
            assert done.returncode == 125 and "uv is not installed there" in done.stderr, done.stderr

        fails()
        fails("--local")
        write_files(lab2.bin, {"uv": FAKE_UV}, 0o755)
        for shape in ([], ["--array", "1-3"]):
            succeeds(laptop, "run", *LOCKED, "--gpus", "1", *shape, "--", "show")
        fails("--nodes", "2")
        # The laptop has no GPU, so it never refuses these jobs and never runs them.
        laptop.work_on("--join", laptop.env.pop("GPL_PEERS"))
        eventually(lambda: lab1("run", "--on", "laptop", "--", "true").returncode == 0)
        for shape in ([], ["--array", "1-999", "--retries", "2"]):
            fails("--gpus", "1", "--exclude", "lab2", *shape)
        fails("--gpus", "1", "--nodes", "2")


def test_an_outdated_environment_is_used_only_if_no_machine_has_uv(gpl):
    with site(gpl, {}) as (laptop, _, lab2):
        write_files(laptop.work, PROJECT)
        Venv(laptop.work / ".venv").install("thing", "0")
        show = ("uv", "run", "python", "-c", "import thing; print('has', thing.version)")
        array = ("run", "--gpus", "1", "--array", "1-4", "--", *show)
        assert succeeds(laptop, *array).stdout.count("has 0") == 4
        assert "has no usable uv" in succeeds(laptop, "run", "--", "env", *show).stderr
        write_files(lab2.bin, {"uv": FAKE_UV}, 0o755)
        assert succeeds(laptop, *array).stdout.count("has locked") == 4


def test_a_projects_lock_file_is_explained_in_a_subdirectory(laptop):
    top = laptop.work
    for value in ("uv.lock", "uv.lock:plots"):
        (top / ".gpl.toml").write_text(f'environment = "{value}"\n')
        laptop.work = top
        assert "Python from uv.lock" in succeeds(laptop, "run", "--dry-run", "--", "true").stdout
        laptop.work = top / "src"
        done = laptop("run", "--", "true", text=True)
        assert done.returncode == 2 and ".gpl.toml:1" in done.stderr and f"Run gpl in {top}," in done.stderr
    succeeds(laptop, "run", "--no-default", "environment", "--", "true")


def test_a_call_shares_a_commands_environment_if_the_project_pins_its_python(laptop):
    Venv(laptop.work / ".venv")
    (laptop.work / "calls.py").write_text("import thing\ndef built(): return thing.built")
    for version, total in ((MINOR, 1), (f"{MINOR}.2", 2), ("3.1", 4)):
        (laptop.work / ".python-version").write_text(version + "\n")
        succeeds(laptop, "run", *LOCKED, "--on", "lab1", "--", "show")
        assert f"--python={MINOR}" in succeeds(laptop, "call", *LOCKED, "--on", "lab1", "calls:built").stdout
        assert len(builds(laptop)) == total


def test_a_job_that_its_lock_file_cannot_serve_is_refused(laptop):
    for options, code, message in [(["pixi.lock"], 125, "Create it with 'pixi lock'"),
                                   (["../uv.lock"], 2, "outside the current directory"),
                                   (["uv.lock:a b"], 2, "invalid name"),
                                   (["uv.lock", "--framework", "torch"], 125, "has no torch"),
                                   (["uv.lock", "--image", "debian"], 2, "--image")]:
        done = laptop("run", "--environment", *options, "--", "true", text=True)
        assert done.returncode == code and message in done.stderr


def test_a_shared_environment_is_read_only_and_a_failed_install_is_explained(laptop):
    Venv(laptop.work / ".venv").install("thing", "1")
    install = ("import os, site, sys; print(os.stat(sys.prefix).st_mode & 0o222); "
               "os.mkdir(site.getsitepackages()[0] + '/new')")
    for options in ((), LOCKED):
        done = laptop("run", *options, "--", "python", "-c", install, text=True)
        assert done.stdout == "0\n" and "environment is read-only" in done.stderr


def test_a_suggested_environment_is_shown_with_its_framework_version(lab, laptop):
    (laptop.work / "uv.lock").unlink()
    Venv(laptop.work / ".venv").install("torch", "2.10", tag="cp311-cp311-manylinux_2_99_x86_64")
    Venv(lab[1].home / "old").install("torch", "1.13")
    laptop.hide(lab[1])
    succeeds(laptop, "run", "--environment", lab[1].home / "old", "--", "true")
    assert " instead of 2.10. To use it" in laptop("run", "--", "true", text=True).stderr


def test_standard_input_waits_for_the_build(laptop):
    assert "Python from uv.lock" in succeeds(laptop, "run", *LOCKED, "--dry-run", "--", "cat").stdout
    assert laptop("run", *LOCKED, "--on", "lab2", "--stdin", "--", "cat", input=b"kept").stdout == b"kept"
