"""The Hydra launcher with real Hydra, from a laptop to a box that sees none of its files."""
import os
import pathlib
import signal
import sys

import pytest
from conftest import ROOT
from machines import cluster, machines
from test_docs import CODE_BLOCK
from test_functions import with_package


PYTHON = pathlib.Path(os.environ["GPL_FUNCTIONS_ENV"] + "-types") / "bin/python"
SWEEP = ["train.py", "-m", "hydra/launcher=gpl"]

TRAIN = """
import logging, os, pathlib, pickle, time, hydra, omegaconf
from hydra._internal.core_plugins.basic_sweeper import BasicSweeper

@hydra.main(version_base=None, config_path="conf", config_name="config")
def main(config):
    logging.info("lr=%s on %s %s", config.lr, os.environ.get("GPL_PEER"), os.environ.get("NOTE"))
    assert open(hydra.utils.to_absolute_path("data.txt")).read() == "data" and hydra.compose("config").lr == 1
    with open(pathlib.Path("." if config.chdir else config.out, "model.txt"), "a") as file:
        file.write(str(config.lr))
    pickle.dumps(hydra.core.hydra_config.HydraConfig.get())
    if config.lr == "crash": os._exit(3)
    if config.lr == "slow": time.sleep(600)
    return 1 / config.twice

if __name__ == "__main__":
    omegaconf.OmegaConf.register_new_resolver("twice", lambda x: 2 * x)
    plugins = hydra.core.plugins.Plugins.instance().class_name_to_class
    sweeper = plugins[f"{BasicSweeper.__module__}.BasicSweeper"]
    def sweep(*arguments, plain=sweeper.sweep, **named):
        print("returned", [run.return_value for batch in plain(*arguments, **named) for run in batch])
    sweeper.sweep = sweep
    main()
"""


def with_project(place):
    (place.work / "conf").mkdir()
    (place.work / "conf/config.yaml").write_text(
        "lr: 1\ntwice: ${twice:${lr}}\nout: ${hydra:runtime.output_dir}\nchdir: ${hydra:job.chdir}\n")
    (place.work / "train.py").write_text(TRAIN)
    (place.work / "data.txt").write_text("data")
    (place.work / ".gplignore").write_text("multirun/\n")
    return place


@pytest.fixture
def laptop(gpl):
    with machines(gpl, 2, names=["laptop", "box"]) as (laptop, box):
        box.hide(laptop)
        laptop.hide(box)
        box.bash("mount -t tmpfs none /run/lock", check=True)
        box.env["CONDA_PREFIX"] = str(PYTHON.parents[1])  # It need not be transferred.
        cluster(laptop, box, join=f"--join={laptop.host.v4}")
        laptop("peers", "drain", check=True)
        yield with_project(with_package(laptop))


def sweep(place, *overrides, code=0, python=PYTHON):
    done = place.command(python, *SWEEP, *overrides, text=True, timeout=180)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_documented_sweep_returns_values_and_directories(laptop):
    command, = (block["code"] for block in CODE_BLOCK.finditer((ROOT / "docs/python.md").read_text())
                if block["comment"] == "stack: hydra-launcher")
    done = laptop.bash(f"PATH={PYTHON.parent}:$PATH; {command}", text=True, timeout=180)
    assert "returned [5.0, 50.0]" in done.stdout, done.stdout + done.stderr
    assert [path.read_text() for path in sorted(laptop.work.glob("multirun/*/*/*/model.txt"))] == ["0.1", "0.01"]


@pytest.mark.parametrize("chdir", [False, True])
@pytest.mark.parametrize("directory", ["multirun/a [1]", "{home}/runs"])
def test_failing_runs_fail_the_sweep_after_all_directories_have_returned(laptop, directory, chdir):
    directory = directory.format(home=laptop.home)
    said = sweep(laptop, "lr=0,crash,2", f"hydra.sweep.dir='{directory}'", f"hydra.job.chdir={chdir}", code=1)
    assert "ZeroDivisionError" in said and "return 1 / config.twice" in said and "exited with code 3" in said
    assert "#2 failed" not in said
    for number, lr in enumerate(["0", "crash", "2"]):
        run = laptop.work / directory / str(number)
        assert (run / "model.txt").read_text() == lr and f"lr={lr} on box" in (run / "train.log").read_text()
        assert (run / ".hydra/overrides.yaml").read_text() == f"- lr={lr}\n"


@pytest.mark.parametrize("directory", ["multirun", "../elsewhere"])
def test_a_repeated_run_continues_in_its_directory(laptop, directory):
    for _ in range(2):
        sweep(laptop, "lr=2", f"hydra.sweep.dir={directory}", "hydra.sweep.subdir=${hydra.job.override_dirname}")
    assert (laptop.work / directory / "lr=2/model.txt").read_text() == "22"


def test_settings_are_job_options_and_may_depend_on_the_run(laptop):
    laptop.env["SET_HERE"] = "n"
    said = sweep(laptop, "lr=1,2", "hydra.launcher.env={NOTE:'n${lr}'}", "hydra.launcher.on=box",
                 "hydra.sweeper.max_batch_size=1", "+x=${oc.env:SET_HERE}")
    assert "lr=1 on box n1" in said and "lr=2 on box n2" in said
    said = sweep(laptop, "hydra.launcher.gpus=9", "hydra.sweep.dir=../elsewhere", code=1)
    assert "GPU" in said and "Traceback" not in said
    assert "gpuz" in sweep(laptop, "hydra.launcher.gpuz=1", code=1)


@pytest.mark.parametrize("directory", ["multirun", "../elsewhere"])
def test_a_file_that_cannot_be_written_fails_the_sweep(laptop, directory):
    laptop.bash(f"mkdir -p {directory}/0 && mount -t tmpfs -o ro none {directory}/0", check=True)
    said = sweep(laptop, f"hydra.sweep.dir={directory}", code=1)
    assert "were not downloaded" in said or "cannot move the run's files" in said


def test_a_script_without_a_main_guard_is_told_to_add_one(laptop):
    (laptop.work / "train.py").write_text(TRAIN.replace('__name__ == "__main__"', "True"))
    assert 'under `if __name__ == "__main__":`' in sweep(laptop, code=1)


def test_ctrl_c_cancels_the_runs(laptop):
    process = laptop.start(command=["sh", "-c", f"exec {PYTHON} {' '.join(SWEEP)} lr=slow,slow,slow "
                                                "hydra.sweep.dir=../elsewhere"])
    assert any(b"#2 :" in line for line in process.stdout) and any(b"lr=slow" in line for line in process.stderr)
    process.send_signal(signal.SIGINT)
    process.communicate(timeout=60)
    assert process.returncode == -signal.SIGINT
    assert [laptop("wait", job).returncode for job in "123"] == [130] * 3
    assert not list(laptop.work.glob(".gpl-hydra-*"))


@pytest.mark.parametrize("source", ["binary", "wheel"])
def test_hydra_finds_the_installed_launcher_which_needs_no_cluster(run, source):
    venv = run.base / "venv"
    run.command(PYTHON, "-m", "venv", "--without-pip", "--system-site-packages", venv, check=True)
    if source == "binary":
        run("python", "--install", env={"VIRTUAL_ENV": str(venv)}, check=True)
    else:
        wheel = run.command(sys.executable, "-B", ROOT / "cmake/wheel_backend.py", run.gpl, run.base, text=True)
        run.command(venv / "bin/python", "-m", "pip", "install", "--no-index", wheel.stdout.strip(), check=True)
    assert list(venv.glob("lib/*/site-packages/gpulayer/__init__.pyi"))
    said = sweep(with_project(run), "lr=1,2", f"hydra.launcher.no_stage={source == 'wheel'}",
                 python=venv / "bin/python")
    assert "returned [0.5, 0.25]" in said and len(list(run.work.glob("multirun/*/*/*/train.log"))) == 2


RANKS = """
import os, subprocess, sys, hydra
hydra.version.VersionBase.set_instance = None  # Hydra 1.4 has removed it.

@hydra.main(version_base=None, config_path="conf")
def main(config):
    print(f"rank {os.environ.get('LOCAL_RANK', 0)} of job {os.environ['GPL_JOB_ID']}: {config.lr}", flush=True)
    if "LOCAL_RANK" not in os.environ and os.environ["GPL_JOB_ID"] == "1":
        for more in "hydra.run.dir=.", "hydra.mode=MULTIRUN":
            subprocess.run([sys.executable, *sys.argv, more], env=dict(os.environ, LOCAL_RANK="1"))

if __name__ == "__main__":
    main()
"""


def test_a_rank_that_is_started_from_sys_argv_joins_its_run(laptop):
    (laptop.work / "train.py").write_text(RANKS)
    said = sweep(laptop, "lr=5,6", "--config-name", "config")
    assert "rank 1 of job 1: 5" in said and "has started the sweep again" in said
    assert laptop("status", "3").returncode != 0
