"""Environments, launchers and GPUs, with stand-ins for the programs. tests/stacks runs the real ones."""
import json
import pathlib
import shutil
import signal
import stat
import sys

import pytest
from capabilities import needs
from conftest import CASES, NOBODY, as_nobody, eventually
from machines import cluster, machines
from namespaces import needs_namespaces
from pythons import MINOR, Venv
from test_needs import card

pytestmark = needs_namespaces


def add_cards(machine, driver, *cards):
    machine.bash(f"mount -t tmpfs none /run/lock; install {CASES}/nvidia/fake_nvidia_smi.py {machine.bin}/nvidia-smi",
                 check=True)
    machine.env["FAKE_SMI_CASE"] = str(machine.base / "case.json")
    (machine.base / "case.json").write_text(json.dumps({"driver": driver, "gpus": cards}))


@pytest.fixture(scope="module")
def lab(gpl):
    """lab1 has an old driver, and lab2 old cards. Neither sees the laptop's files."""
    hosts = "127.0.0.1 localhost\n127.0.1.1 {name}\n"
    with machines(gpl, 3, names=["laptop", "lab1", "lab2"], hosts=hosts) as (laptop, lab1, lab2):
        add_cards(lab1, "550.54", card(0), card(1))
        add_cards(lab2, "580.65", card(0, compute_cap="6.1"), card(1, compute_cap="6.1"))
        for worker in (lab1, lab2):
            worker.hide(laptop)
            (worker.bin / "accelerate").write_text('#!/bin/sh\necho "$RANK/$WORLD_SIZE $*"\n')
            (worker.bin / "accelerate").chmod(0o755)
        cluster(lab1, lab2)
        laptop.take_key(lab1)
        laptop.env["GPL_PEERS"] = lab1.host.v4
        eventually(lambda: laptop("run", "--nodes", "2", "--gpus", "2", "--explain", "--", "true").returncode == 0)
        yield laptop


@pytest.fixture
def laptop(lab, request):
    lab.work = lab.base / request.node.name
    lab.work.mkdir()
    before = dict(lab.env)
    yield lab
    lab.env = before


def output_of(machine, *words, **options):
    done = machine("run", "--time-limit", "50s", *words, text=True, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


# Framework builds

def test_a_refusal_names_each_machines_mismatch_and_the_override_works(laptop):
    Venv(laptop.work / ".venv").install_torch("13.0")
    done = laptop("run", "--gpus", "1", "--", "true", text=True)
    assert done.returncode == 125
    assert "lab1  torch 2.11.0+cu130 needs NVIDIA driver 580 or newer, but lab1 has 550.54\n" in done.stderr
    assert "lab2  torch 2.11.0+cu130 needs compute capability 7.5 or newer, but cuda:0 has 6.1\n" in done.stderr
    assert " build of torch (or pass --no-build-check" in done.stderr
    assert laptop("run", "--gpus", "1", "--env", "HSA_OVERRIDE_GFX_VERSION=10.3.0", "--", "true").returncode == 125
    assert output_of(laptop, "--gpus", "1", "--no-build-check", "--", "printenv", "GPL_GPUS") == "cuda:0"


# Environments

def test_uv_run_needs_no_uv_and_prefers_the_projects_environment(laptop):
    Venv(laptop.work / ".venv").install("thing", "1")
    laptop.env.update(Venv(laptop.home / "other").install("thing", "2").active(laptop))
    (laptop.work / "show.py").write_text("import sys, thing; print(thing.version, sys.argv[1:])")
    for command in (["uv", "run", "python", "show.py"], ["/no/such/uv", "run", "--frozen", "--extra", "x", "show.py"],
                    ["uv", "run", "-m", "show"]):
        assert output_of(laptop, "--", *command, "a b") == "1 ['a b']"
    del laptop.env["VIRTUAL_ENV"]
    assert output_of(laptop, "--", "sh", "-c", "uv run show.py") == "1 []"
    done = laptop("run", "--", "uv", "run", "--with", "rich", "show.py", text=True)
    assert done.returncode == 127 and "and 'uv run --with' needs it" in done.stderr
    done = laptop("run", "--", "uv", "run", "nosuch", text=True)
    assert done.returncode == 127 and "gpl: nosuch: command not found" in done.stderr


def test_uv_run_before_uv_sync_gets_a_hint(laptop):
    assert b"run 'uv sync' before you submit" in laptop("run", "--", "uv", "run", "t.py").stderr


def make_conda(root):
    """conda's layout around Debian's interpreter."""
    for folder in ("bin", "conda-meta", "etc/conda/activate.d", f"lib/python{MINOR}/site-packages"):
        (root / folder).mkdir(parents=True)
    shutil.copy(sys.executable, root / f"bin/python{MINOR}")
    (root / "bin/python3").symlink_to(f"python{MINOR}")
    (root / "bin/config").write_text(f"#!/usr/bin/awk BEGIN{{}}\nprefix={root}\n")
    (root / "conda-meta/config-1-0.json").write_text(
        json.dumps({"paths_data": {"paths": [{"_path": "bin/config", "prefix_placeholder": "/placeholder"}]}}))
    (root / "conda-meta/state").write_text(json.dumps({"env_vars": {"STORED": f"{root}/stored", "OWN": "conda"}}))
    (root / "etc/conda/activate.d/grids.sh").write_text('export GRIDS="$CONDA_PREFIX/grids"\n')
    return root


def test_a_conda_environment_is_activated_and_relocated(laptop):
    root = make_conda(laptop.home / "conda")
    laptop.env.update(CONDA_PREFIX=str(root), PATH=f"{root}/bin:{laptop.env['PATH']}")
    show = ["--env", "OWN=job", "--", "sh", "-c",
            'echo $CONDA_PREFIX $GRIDS $STORED $OWN; grep prefix= "$CONDA_PREFIX/bin/config"']
    for where in ([], ["--local"]):
        if where:  # The private queue inherits the activation of the caller's shell.
            laptop.env.update(GRIDS=f"{root}/grids", STORED=f"{root}/stored")
        prefix, *values = output_of(laptop, *where, *show).split()
        assert (prefix == str(root)) == bool(where)
        assert values == [f"{prefix}/grids", f"{prefix}/stored", "job", f"prefix={prefix}"]


def test_an_edited_activation_script_applies_to_the_next_job(gpl):
    with machines(gpl, 1) as (box,):
        root = make_conda(box.home / "conda")
        box.work_on()
        box.env.update(CONDA_PREFIX=str(root), PATH=f"{root}/bin:{box.env['PATH']}")
        for value in "123":
            (root / "etc/conda/activate.d/grids.sh").write_text(f"export GRIDS={value}")
            assert output_of(box, "--", "printenv", "GRIDS") == value


def test_pixi_run_uses_the_environment_and_its_activation_table(laptop):
    root = make_conda(laptop.work / ".pixi/envs/default")
    (laptop.work / ".pixi/.gitignore").write_text("*\n")
    (laptop.work / "pixi.toml").write_text('[activation.env]\nMODE = "$GRIDS/pixi"\n')
    (root / "bin/show").write_text("#!/bin/sh\necho $MODE\n")
    (root / "bin/show").chmod(0o755)
    for command in (["pixi", "run", "show"], ["show"]):
        assert output_of(laptop, "--", *command).endswith("/grids/pixi")


def test_equal_versions_with_other_content_are_uploaded_and_missing_headers_are_reported(gpl):
    with machines(gpl, 2, names=["laptop", "box"]) as (laptop, box):
        def venv_with(root, code):
            return Venv(root).install_torch().install("thing", "5.0.dev0", {
                "thing.py": f"print({code!r})", "thing-5.0.dev0.dist-info/RECORD": f"thing.py,sha256={code},1\n"})
        mine, theirs = venv_with(laptop.home / "venv", "mine"), venv_with(box.home / "venv", "theirs")
        box.hide(laptop)
        box.bash("mount -t tmpfs none /usr/include", check=True)
        box.write_config(f'environments = ["{theirs.root}"]\n')
        box.work_on()
        laptop.take_key(box)
        laptop.env.update(mine.active(laptop), GPL_PEERS=box.host.v4)
        eventually(lambda: laptop("run", "--environment", theirs.root, "--explain", "--", "true").returncode == 0)
        done = laptop("run", "--", "python", "-c", "import thing", text=True)
        assert done.stdout == "mine\n"
        # A pyenv of the machine's own may have headers, and is then preferred.
        has_headers = any(pathlib.Path.home().glob(f".pyenv/versions/{MINOR}*"))
        assert ("torch.compile will fail on box" in done.stderr) != has_headers


# Launchers

def test_every_job_has_a_rendezvous_port_of_its_own(laptop):
    show = ["--on", "lab1", "--", "sh", "-c", "echo $MASTER_PORT $PET_MASTER_PORT"]
    first, second = output_of(laptop, *show).split(), output_of(laptop, *show).split()
    assert first[0] == first[1] != second[0] == second[1]
    assert output_of(laptop, "--env", "MASTER_PORT=29500", *show) == "29500 29500"
    assert output_of(laptop, "--env", "MASTER_ADDR=lab2", *show) == ""
    launched = output_of(laptop, "--env", "MASTER_PORT=7", "--", "accelerate", "launch", "t.py")
    assert launched == "/ launch --main_process_port=7 t.py"


def test_srun_gives_each_task_its_own_gpu(laptop):
    (laptop.work / "job.sbatch").write_text(
        "#SBATCH --nodes=2 --gres=gpu:2 -o out\n"
        "srun --overlap -n 4 --gpus-per-task=1 sh -c 'echo $SLURM_PROCID/$SLURM_NTASKS:$CUDA_VISIBLE_DEVICES'\n")
    output_of(laptop, "job.sbatch")
    assert sorted((laptop.work / "out").read_text().split()) == ["0/4:0", "1/4:1", "2/4:0", "3/4:1"]


def test_accelerate_is_told_its_place(laptop):
    def launch(*options, arguments=()):
        output = output_of(laptop, "--nodes", "2", *options, "--", "accelerate", "launch", *arguments, "t.py")
        return [set(line.split()) for line in sorted(output.splitlines())]
    for node, words in enumerate(launch("--gpus", "2")):
        assert {f"[node{node}]", f"--machine_rank={node}"} <= words
        assert {"--num_machines=2", "--num_processes=4", "--multi_gpu"} <= words
    for rank, words in enumerate(launch("--ranks-per-node", "2")):
        assert {f"{rank}/4", f"--machine_rank={rank // 2}", "--cpu"} <= words
    (laptop.work / "fsdp.yaml").write_text("distributed_type: FSDP  # NOTE\n")
    assert "--multi_gpu" not in launch("--gpus", "2", arguments=["--config_file", "fsdp.yaml"])[0]


def test_a_launcher_in_a_script_is_named(laptop):
    (laptop.work / "train.sh").write_text("accelerate launch t.py\n")
    bypassed = laptop("run", "--nodes", "2", "--launcher", "accelerate", "--", "sh", "-c", "PATH=/bin; true")
    assert bypassed.returncode == 125 and b"each node runs its own copy" in bypassed.stderr
    assert "--machine_rank=1" in output_of(laptop, "--nodes", "2", "--launcher", "accelerate", "--", "sh", "train.sh")


def test_deepspeed_ranks_get_what_its_launcher_gives_them(laptop):
    (laptop.work / ".deepspeed_env").write_text("EXTRA=1\n")
    (laptop.work / "t.py").write_text(
        "import os, sys\nnames = 'RANK WORLD_SIZE CROSS_RANK CROSS_SIZE LOCAL_SIZE EXTRA CUDA_VISIBLE_DEVICES'\n"
        "print(*[os.environ[name] for name in names.split()], *sys.argv[1:])")
    command = ["deepspeed", "--num_gpus=2", "t.py", "--x"]
    lines = output_of(laptop, "--nodes", "2", "--gpus", "2", "--", *command).splitlines()
    assert sorted(lines) == [f"[{n}] {n} 4 {n // 2} 2 2 1 0,1 --local_rank={n % 2} --x" for n in range(4)]
    done = laptop("run", "--nodes", "2", "--gpus", "2", "--", "deepspeed", "--num_gpus", "8", "t.py", text=True)
    assert done.returncode == 125 and "differs from this job's 2 per node" in done.stderr
    alone = laptop("run", "--gpus", "1", "--explain", "--", "deepspeed", "--num_gpus", "2", "t.py", text=True)
    assert "warning: --num_gpus makes the launcher ignore the GPUs that gpl assigns" in alone.stderr


LIGHTNING = """import os, sys
rank = int(os.environ["NODE_RANK"]) * 2 + int(os.environ["LOCAL_RANK"])
print(f"Initializing distributed: GLOBAL_RANK: {rank}, MEMBER: {rank + 1}/4", file=sys.stderr)
import socket
if rank == 0:
    server = socket.create_server(("", int(os.environ["MASTER_PORT"])))
    for each in [server.accept()[0] for _ in range(3)]:
        each.close()
else:
    while (client := socket.socket()).connect_ex((os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"]))):
        __import__("time").sleep(0.05)
    client.recv(1)
print("trained", rank)
"""


def test_the_ranks_that_lightning_waits_for_are_started(laptop):
    (laptop.work / "t.py").write_text(LIGHTNING)
    lines = output_of(laptop, "--nodes", "2", "--", "python3", "t.py").splitlines()
    assert sorted(lines) == [f"[{n}] trained {n}" for n in range(4)]


def test_lightning_with_too_few_ranks_gets_advice(laptop):
    (laptop.work / "t.py").write_text(LIGHTNING)
    options = ["--nodes", "2", "--ranks-per-node", "1", "--time-limit", "50s"]
    with laptop.start("run", *options, "--", "python3", "t.py") as job:
        assert any(b"pass --ranks-per-node 2" in line for line in job.stderr)
        job.send_signal(signal.SIGINT)
        job.communicate()


def test_jax_is_found_through_imports_and_its_host_name_is_reachable(laptop):
    (laptop.work / "jax.py").write_text("")
    (laptop.work / "model.py").write_text("import numbers, jax as j\n")
    (laptop.work / "t.py").write_text(
        "from model import j\nimport os, socket\n"
        "print(os.environ['OMPI_COMM_WORLD_SIZE'], socket.gethostbyname(socket.gethostname()))")
    lines = output_of(laptop, "--nodes", "2", "--", "python3", "t.py").splitlines()
    assert sorted(line.partition(" ")[2] for line in lines) == ["2 10.77.0.2", "2 10.77.0.3"]
    (laptop.work / "job.sbatch").write_text("#SBATCH --nodes=2 -o out\nsrun python3 t.py\n")
    output_of(laptop, "job.sbatch")
    assert sorted((laptop.work / "out").read_text().splitlines()) == ["2 10.77.0.2", "2 10.77.0.3"]
    failed = laptop("run", "--nodes", "2", "--", "sh", "-c",
                    "echo ValueError: coordinator_address should be defined. >&2; exit 1")
    assert b"Pass --framework jax" in failed.stderr


def test_a_progress_bar_keeps_its_rank(laptop):
    done = laptop("run", "--nodes", "2", "--", "printf", r"\r 10%%\r100%%\r\n")
    lines = sorted(done.stdout.split(b"\n")[:-1])
    assert lines == [b"[%d] \r[%d] " % (n, n) + b" 10%%\r[%d] 100%%\r" % n for n in range(2)]


# Paths

def test_the_absolute_paths_of_data_and_of_the_project_lead_to_the_jobs_copies(laptop):
    (laptop.home / "sets").mkdir()
    (laptop.home / "sets/a.csv").write_text("1\n")
    (laptop.work / "b.csv").write_text("2\n")
    done = laptop("run", "--data", f"{laptop.home}/sets=data", "--", "ls", laptop.home / "sets", check=True)
    assert done.stdout == b"a.csv\n"
    hidden = f"cat {laptop.work.parent}/''{laptop.work.name}/b.csv"  # The client cannot see this path.
    assert laptop("run", "--", "sh", "-c", hidden, check=True).stdout == b"2\n"


# Device nodes and locks

DEVICES = """
mkdir dev && mount -t tmpfs -o mode=755,nosuid none dev
cp -a /dev/null /dev/zero /dev/urandom /dev/fd dev
for n in 0 1; do mknod -m 666 dev/nvidia$n c 1 5; done
mkdir dev/dri && mknod -m 666 dev/dri/renderD128 c 1 5 && mknod -m 666 dev/dri/renderD129 c 1 5
mount --move dev /dev
mount -t tmpfs none /proc/driver
for n in 0 1; do
  mkdir -p /proc/driver/nvidia/gpus/0000:0$((n + 1)):00.0
  printf 'Device Minor: \\t %d\\n' $((1 - n)) > /proc/driver/nvidia/gpus/0000:0$((n + 1)):00.0/information
done
mount -t tmpfs none /sys/class
mkdir -p /sys/class/kfd/kfd/topology/nodes/1
printf 'simd_count 4\\nvendor_id 4098\\ndrm_render_minor 128\\n' > /sys/class/kfd/kfd/topology/nodes/1/properties
"""


@needs("device_nodes", "user_overlay")
@pytest.mark.parametrize("user", ["root", "nobody"])
def test_a_job_cannot_open_cards_that_it_was_not_given(gpl, user):
    with machines(gpl, 1) as (box,):
        box.command("sh", "-ec", DEVICES, cwd=box.base, check=True)
        add_cards(box, "550.54", card(0), card(1, **{"name": "NVIDIA A100"}))
        (box.bin / "nvidia-modprobe").write_text(f'#!/bin/sh\necho "$*" > {box.tmp}/modprobe\n')
        (box.bin / "nvidia-modprobe").chmod(0o755)
        box.write_config("hide_other_gpus = true\n")
        before = as_nobody() if user == "nobody" else []
        if before:
            box.command("chown", "-R", f"{NOBODY}:{NOBODY}", box.base, check=True)
        box.command(*before, "gpl", "worker", "--detach", check=True)

        def job(*options):
            script = ('echo "$CUDA_VISIBLE_DEVICES"; '
                      'for node in /dev/nvidia? /dev/dri/*; do head -c0 $node 2>&- && echo $node; done; true')
            done = box.command(*before, "gpl", "run", *options, "--", "sh", "-c", script, text=True)
            assert done.returncode == 0, done.stderr
            return done.stdout.split()
        assert job("--gpu-model", "*A100") == ["0", "/dev/nvidia0", "/dev/dri/renderD129"]
        assert job("--gpus", "2") == ["0,1", "/dev/nvidia0", "/dev/nvidia1", "/dev/dri/renderD129"]
        assert job() == ["/dev/dri/renderD129"]
        assert (box.tmp / "modprobe").read_text() == "-u -c=0\n"


def test_tmp_cleaning_must_skip_a_running_jobs_locks_and_temporary_directory(laptop):
    """systemd-tmpfiles skips a directory on which it cannot take an exclusive flock, and a sticky file."""
    script = ('for path in "$TMPDIR" /run/lock/gpl-devices.*; do flock -xn "$path" true || echo protected; done\n'
              "stat -c %a /run/lock/gpl-devices.*/GPU-*/*")
    first, second, *modes = output_of(laptop, "--gpus", "1", "--", "sh", "-c", script).split()
    assert (first, second) == ("protected", "protected")
    assert modes and all(int(mode, 8) & stat.S_ISVTX for mode in modes)
