"""Each script must leave the same files under gpl as under Slurm. Start this through tests/sbatch/run."""
import pathlib
import re
import subprocess

import pytest

from real_slurm import GPL, both_schedulers, wait_until

HERE = pathlib.Path(__file__).resolve().parent


@pytest.fixture(scope="module")
def command(tmp_path_factory):
    """Runs a command that can reach both schedulers."""
    base = tmp_path_factory.mktemp("daemons")
    with both_schedulers(base) as env:
        def run(*words, cwd=base, check=True):
            return subprocess.run(words, cwd=cwd, env=env, check=check, text=True, timeout=300, stdout=subprocess.PIPE)
        yield run


def directory_for(base, name):
    directory = base / name
    (directory / "logs").mkdir(parents=True)
    (directory / "inputs.txt").write_text("pear\nfig\nplum\napple\nlime\n")
    return directory


def files_in(directory):
    """Job numbers in the names differ between the schedulers."""
    return {re.sub(r"(?<=slurm-)\d+|(?<=task-)\d+|(?<=serial\.)\d+", "JOB", str(path.relative_to(directory))):
            path.read_text() for path in directory.rglob("*") if path.is_file()}


@pytest.mark.parametrize("name",
                         ["serial", "scratch", "array", "threads", "mpi", "steps", "ranks", "python", "failing"])
def test_a_script_leaves_the_same_files(command, tmp_path, name):
    words = [HERE / f"scripts/{name}.sbatch", "one", "two words"]
    slurm, gpl = directory_for(tmp_path, "slurm"), directory_for(tmp_path, "gpl")
    codes = [command("sbatch", "--wait", *words, cwd=slurm, check=False).returncode,
             command(GPL, "run", *words, cwd=gpl, check=False).returncode]
    assert files_in(gpl) == files_in(slurm) and len(files_in(gpl)) > 1
    assert codes == [1 if name == "failing" else 0] * 2


def test_a_dependent_array_runs_the_same_tasks(command, tmp_path):
    results = []
    for name, submit in (("slurm", ["sbatch", "--parsable"]), ("gpl", [GPL, "submit", "--no-stage"])):
        directory = directory_for(tmp_path, name)
        first = command(*submit, HERE / "scripts/failing.sbatch", cwd=directory).stdout.strip()
        script = tmp_path / "dependent.sbatch"
        script.write_text((HERE / "scripts/dependent.sbatch").read_text().replace("FIRST", first))
        second = command(*submit, script, cwd=directory).stdout.strip()
        if name == "gpl":
            command(GPL, "wait", second, check=False)
        wait_until(lambda: not command("squeue", "-h").stdout)
        results.append(files_in(directory))
    assert results[0] == results[1]
    assert sorted(name for name in results[1] if name.startswith("second")) == ["second-1.out", "second-3.out"]
