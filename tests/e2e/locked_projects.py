"""A project with a uv.lock, a stand-in for uv, and a cluster that does not see the project's files."""
import contextlib
import os

from conftest import eventually
from machines import cluster, machines
from pythons import MINOR
from test_ml_stacks import add_cards
from test_needs import card

# It installs the module `thing`, waits while the file $GATE exists, and fails with the message in $FAIL.
FAKE_UV = f"""#!/bin/sh -e
root=$UV_PROJECT_ENVIRONMENT
mkdir "$root"
mkdir -p "$root/bin" "$root/lib/python{MINOR}/site-packages"
echo 'home = /usr/bin' > "$root/pyvenv.cfg"
for name in python python3; do ln -s /usr/bin/python3 "$root/bin/$name"; done
echo "version = 'locked'; built = '$(id -un) $TOKEN $*'" > "$root/lib/python{MINOR}/site-packages/thing.py"
echo Downloading thing >&2
while [ -e "$GATE" ]; do sleep 0.05; done
[ -z "$FAIL" ] || {{ echo "error: $FAIL" >&2; exit 2; }}
"""

LOCK = """version = 1

[[package]]
name = "project"
version = "1"
source = { editable = "." }
dependencies = [
    { name = "thing" },
    { name = "windows", marker = "sys_platform == 'win32'" },
]

[package.optional-dependencies]
plots = [
    { name = "plot" },
]
""" + "".join(f'\n[[package]]\nname = "{name}"\nversion = "1"\nsource = {{ registry = "wheels" }}\n'
              for name in ("plot", "thing", "windows"))

PROJECT = {
    "uv.lock": LOCK,
    "pyproject.toml": '[project]\nname = "project"\nversion = "1"\nscripts.show = "project:main"\n',
    "src/project.py": "import thing\ndef main(): print(thing.version)\n",
}


def write_files(directory, files, mode=0o644):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
        (directory / name).chmod(mode)


@contextlib.contextmanager
def site(gpl, tools, second_card=None, config=""):
    """Yields a laptop and two workers with one GPU each. `tools` are scripts for the PATH of each."""
    hosts = "127.0.0.1 localhost\n127.0.1.1 {name}\n"
    with machines(gpl, 3, names=["laptop", "lab1", "lab2"], hosts=hosts) as (laptop, *workers):
        for machine in (laptop, *workers):
            write_files(machine.bin, tools, 0o755)
        for worker, facts in zip(workers, ({}, second_card or {})):
            add_cards(worker, "580.65", card(0, **facts))
            worker.hide(laptop)
            if config:
                worker.write_config(config)
        cluster(*workers)
        laptop.take_key(workers[0])
        laptop.env["GPL_PEERS"] = workers[0].host.v4
        eventually(lambda: laptop("run", "--nodes", "2", "--gpus", "1", "--explain", "--", "true").returncode == 0)
        yield laptop, *workers


def succeeds(machine, *arguments):
    done = machine(*arguments, text=True)
    assert done.returncode == 0, done.stderr
    return done


def builds(machine):
    """The jobs that build or built an environment for the current project, oldest first."""
    numbers = sorted(job["job"] for job in machine.told("status", "--all")["jobs"]
                     if (job["name"] or "").startswith("environment-"))
    jobs = machine.told("status", *map(str, numbers))["jobs"] if numbers else []
    return [str(job["job"]) for job in jobs if job["folder"] == os.fspath(machine.work)]
