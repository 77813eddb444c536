"""One job across machines: three peers, all with the same docker0, whose names resolve to 127.0.1.1."""
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import time
import zipfile

import pytest
from capabilities import require
from conftest import CASES, TIME_SCALE, eventually
from machines import cluster, machines
from namespaces import needs_namespaces
from pythons import Venv
from test_needs import card

pytestmark = needs_namespaces
# Debian 12's torchrun stops at once without these.
TORCHRUN = ["torchrun", *(["-r", "2", "-t", "2"] if pathlib.Path("/etc/debian_version").read_text().startswith("12") else [])]
LAUNCHERS = {"plain": ["python3"], "torchrun": TORCHRUN, "openmpi": ["mpirun", "python3"], "mpich": ["mpiexec.mpich", "python3"]}
RANK = """import os, sys, time
rank = int(os.getenv("RANK") or os.getenv("OMPI_COMM_WORLD_RANK") or os.getenv("PMI_RANK"))
"""


@contextlib.contextmanager
def lab_of(gpl, names=None):
    with machines(gpl, 3, names=names, hosts="127.0.0.1 localhost\n127.0.1.1 {name}\n", docker0=True) as three:
        for one in three:
            for other in set(three) - {one}:
                one.hide(other)
            one.bash("mount -t tmpfs none /run/lock; mount -t tmpfs none /dev/shm\n"
                     f"install {CASES}/nvidia/fake_nvidia_smi.py {one.bin}/nvidia-smi\n"
                     # UCX tells machines apart by it.
                     "cat /proc/sys/kernel/random/uuid > /dev/shm/boot; mount --bind /dev/shm/boot /proc/sys/kernel/random/boot_id")
            one.env["FAKE_SMI_CASE"] = str(one.base / "case.json")
            (one.base / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [card(0), card(1)]}))
        cluster(*three)
        eventually(lambda: three[0]("run", "--nodes", "3", "--gpus", "2", "--explain", "--", "true").returncode == 0)
        for name in ("ddp_toy.py", "mpi_sum.c"):
            shutil.copy(CASES / "workloads" / name, three[0].work)
        yield three
        for one in three:
            eventually(lambda: not processes_on(one), 30, "that nothing is left")


@pytest.fixture
def lab(gpl):
    with lab_of(gpl) as three:
        yield three


def processes_on(machine):
    """Of jobs, by pid: their names."""
    found, network = {}, os.readlink(f"/proc/{machine.holder.pid}/ns/net")
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(process / "ns/net") == network and b"GPL_JOB_ID=" in (process / "environ").read_bytes():
                found[int(process.name)] = (process / "comm").read_text().strip()
    return found


def lines_of(machine, *words):
    done = machine("run", "--time-limit", f"{120 * TIME_SCALE}s", *words, text=True, timeout=130)
    assert done.returncode == 0, done.stderr
    return sorted(done.stdout.splitlines())


def is_golden(name, code, stderr):
    """gpl's own lines. Which of the others is which node is by chance."""
    said = "".join(line for line in stderr.splitlines(True) if line.startswith("gpl: "))
    said = re.sub(r", \S+ plm:rsh: Warning: setpgid.*?\(13\)", "", said)  # Open MPI prints this under load.
    said = said.replace("gpl: waiting for the cluster to accept the job\n", "")  # Only a slow submission prints this.
    said = re.sub(r"port \d+", "port N", re.sub("lab[23]", "labN", said)) + f"exit {code}\n"
    path = CASES / "gangs" / f"{name}.txt"
    if os.environ.get("GPL_TEST_WRITE_GOLDEN"):
        path.write_text(said)
    assert said == path.read_text(), stderr


@pytest.mark.parametrize("launcher", ["torchrun", "plain"])
def test_ddp_gives_the_model_of_one_machine(lab, launcher):
    first = lab[0]
    shapes = [(2, 1), (2, 2), (3, 1), (3, 2)] if os.environ.get("GPL_TEST_ALL_SHAPES") else [(2, 2) if launcher == "plain" else (3, 1)]
    for nodes, each in shapes:
        world = nodes * each
        said = lines_of(first, "--nodes", nodes, "--ranks-per-node", each, "--out", "model.pt", "--", *LAUNCHERS[launcher], "ddp_toy.py")
        assert [line.rpartition(":")[0] for line in said] == [
            f"[{n}] rank={n} world={world} local={n % each} sum={world * (world + 1) / 2} same=True master={first.host.v4}"
            for n in range(world)]
        first.command(*TORCHRUN, "--nproc_per_node", world, "--monitor_interval", "0.1", "ddp_toy.py",
                      env={"OUT": "one.pt"}, check=True, timeout=240)
        weights = [[zipped.read(name) for name in zipped.namelist() if "/data/" in name]
                   for zipped in (zipfile.ZipFile(first.work / name) for name in ("model.pt", "one.pt"))]
        assert weights[0] == weights[1] != []


def test_launch_from_python_and_a_rank_for_each_gpu(lab):
    first = lab[0]
    (first.work / "r.py").write_text(RANK + "print(sys.argv[1])")
    done = first.bash("PYTHONPATH=$(gpl python --path) python3 -c 'from gpulayer import pytorch\n"
                      'pytorch.launch("r.py", 5, nodes=2, env={"PET_REDIRECTS": 2, "PET_TEE": 2})\'', text=True)
    assert sorted(done.stdout.splitlines()) == [f"[{n}] 5" for n in range(2)], done.stderr
    assert lines_of(first, "--nodes", "1", "--gpus", "2", "--launcher", "torchrun", "--", "printenv", "PET_NPROC_PER_NODE") == ["[node0] 2"]


@pytest.mark.parametrize("kind", ["openmpi", "mpich"])
@pytest.mark.parametrize("names", [None, ["twin", "twin", "twin"]], ids=["", "of one name"])
def test_mpi(gpl, kind, names):
    with lab_of(gpl, names) as (first, *_):
        first.command(f"mpicc.{kind}", "-o", "sum", "mpi_sum.c", check=True)
        # MPICH 4.0.2 over UCX's TCP often hangs in MPI_Finalize, also without gpl, so its ranks always wait for a cancel.
        program = ["stdbuf", "-oL", *(["sh", "-c", "./sum; sleep 600"] if kind == "mpich" else ["./sum"])]
        for options, ranks in ((["--nodes", "3"], 3), (["--nodes", "2", "--gpus", "2"], 4)):
            running = first.start("run", "--time-limit", "40s", *options, "--", f"mpirun.{kind}", *program, text=True)
            assert sorted(running.stdout.readline() for _ in range(ranks)) == \
                [f"[{n}] rank {n}/{ranks} sum {sum(range(ranks + 1))}\n" for n in range(ranks)]
            if kind == "mpich":
                first("cancel", "last")
            running.communicate(timeout=50)
            assert running.returncode == (130 if kind == "mpich" else 0)
        # MPICH's launcher dies of SIGPIPE, also without gpl, if rank 0 exits before it has been sent the end of its input.
        slow = ["sh", "-c", '[ "$PMI_RANK" != 0 ] || cat; exec "$@"', "sh"] if kind == "mpich" else []
        assert lines_of(first, "--nodes", "3", "--", f"mpiexec.{kind}", "-n", "2", *slow, "printenv", "GPL_NODE_RANK") == \
            ["[0] 0", "[1] 1"]
        script = f"mpirun.{kind} {shlex.join(slow)} sh -c 'test -e sum && echo $GPL_NODE_RANK' | sort | xargs"
        assert lines_of(first, "--nodes", "3", "--launcher", kind, "--", "sh", "-c", script) == ["[node0] 0 1 2"]
        assert lines_of(first, "--nodes", "2", "--", "env", "A=1", f"mpirun.{kind}", *slow, "echo", "a") == ["[node0] a"] * 2
        assert lines_of(first, "--nodes", "2", "--", f"mpirun.{kind}", "-n", "1", *slow, *"echo a : -n 1 echo b".split()) == \
            ["[0] a", "[1] b"]
        first.bash("mkdir sub; cp /bin/ls sub/here")
        assert lines_of(first, "--nodes", "2", "--cpus", "2", "--", f"mpirun.{kind}", "-wdir", "sub", *slow,
                        "here" if kind == "openmpi" else "ls") == [f"[{n}] here" for n in range(4)]


@pytest.mark.parametrize("way", [[], ["--mca", "plm_rsh_no_tree_spawn", "1"], ["--mca", "routed_radix", "1"]], ids=["", "no tree", "chain"])
def test_mpi4py(lab, way):
    code = "from mpi4py import MPI; import os; print(MPI.COMM_WORLD.allgather(os.environ['GPL_NODE_RANK']), os.path.exists('mpi_sum.c'))"
    assert lines_of(lab[0], "--nodes", "2-5", "--", "mpirun", *way, "python3", "-c", code) == [f"[{n}] ['0', '1', '2'] True" for n in range(3)]


@pytest.mark.skipif(not shutil.which("gmx_mpi"), reason="GROMACS is not installed")
def test_gromacs(lab):
    lab[0].command("bash", CASES / "workloads" / "gromacs.sh", check=True)
    for nodes in (2, 3):
        lines_of(lab[0], "--nodes", nodes, "--out", f"{nodes}.*", "--", "mpirun", "gmx_mpi", "mdrun", "-ntomp", "1", "-nsteps", "10",
                 "-s", "r.tpr", "-deffnm", nodes)
        assert f"Using {nodes} MPI processes" in (lab[0].work / f"{nodes}.log").read_text()


def test_what_jax_reads_is_set_only_for_it_and_other_batch_systems_are_out_of_the_way(lab):
    first = lab[0]
    assert not [line for line in lines_of(first, "--nodes", "2", "--", "env") if "_proxy=" in line.lower()]  # JAX would warn
    first.write_config('forward_env = ["SLURM_*", "PMI_*", "*_proxy"]\n')
    first.env.update(Venv(first.home / "venv").install("jax", "0.4.30").active(first), SLURM_JOB_ID="1", PMI_RANK="1", no_proxy="a")
    (first.work / "j.py").write_text("""from os import environ as e
import socket
host, port = e["JAX_COORDINATOR_ADDRESS"].split(":")
assert "tcp://" + host in e["OMPI_MCA_orte_hnp_uri"] and {host, "a"} < set(e["no_proxy"].split(","))
if e["OMPI_COMM_WORLD_RANK"] == "0": socket.socket().bind((host, int(port)))
print(*(e["OMPI_COMM_WORLD_" + name] for name in ("RANK", "SIZE", "LOCAL_RANK")), e["JAX_LOCAL_DEVICE_IDS"], e["NCCL_SOCKET_IFNAME"])""")
    jax = ["--nodes", "2", "--framework", "jax", "--gpus", "2"]
    Venv(first.home / "venv").install("jax_cuda12_plugin", "0.4.30")
    assert lines_of(first, *jax, "--", "python", "j.py") == [f"[{n}] {n} 2 0 0,1 eth0" for n in range(2)]
    assert lines_of(first, *jax, "--ranks-per-node", "2", "--", "python", "j.py") == [f"[{n}] {n} 4 {n % 2} {n % 2} eth0" for n in range(4)]
    assert not [line for line in lines_of(first, "--nodes", "2", "--", "env") if re.search("] (OMPI_|JAX_|SLURM_|PMI_|GPL_GANG)", line)]


def test_a_launcher_of_ones_own_and_gpl_rsh(lab):
    first = lab[0]
    (first.config / "gpl/launchers").mkdir()
    (first.config / "gpl/launchers/spread.toml").write_text('runs = "first node"\nargs = ["{nodes}"]\nenv = {ALL = "{hosts}"}\n')
    (first.work / "spread").write_text("""#!/bin/bash
echo 1 $@ $(for host in ${ALL//,/ }; do gpl rsh $host echo '$GPL_NODE_RANK' '"$(cat)"'; done)
gpl rsh 1 gpl rsh 2 'echo 2 err >&2; exit 7' 2>&1; echo 3 $?
echo 4 $(gpl rsh 2 head -c 30000000 /dev/zero | wc -c)
gpl rsh 1 'trap "echo 5 got; exit" USR1; echo; sleep 30' > $TMPDIR/said &
until [ -s $TMPDIR/said ]; do sleep 0.01; done; sleep 0.2; kill -USR1 $!; wait; tail -n 1 $TMPDIR/said
gpl rsh nobody true; echo 6 $?""")
    (first.work / "spread").chmod(0o755)
    (first.work / "job.toml").write_text('nodes = 3\ncommand = ["./spread", "x"]\n')
    assert [line.removeprefix("[node0] ") for line in lines_of(first, "job.toml")] == \
        ["1 3 x 0 1 2", "2 err", "3 7", "4 30000000", "5 got", "6 255"]
    assert first("rsh", "1", "true").returncode == 255


@pytest.mark.parametrize("launcher", LAUNCHERS)
@pytest.mark.parametrize("how", ["exit", "killed"])
def test_the_rank_that_fails_first_is_named_whatever_the_launcher_returns(lab, launcher, how):
    end = "sys.exit(7)" if how == "exit" else "os.kill(os.getpid(), 9)"
    (lab[0].work / "r.py").write_text(RANK + f"if rank == 3: print('RuntimeError: no', file=sys.stderr); {end}\ntime.sleep(600)")
    done = lab[0]("run", "--nodes", "2", "--ranks-per-node", "2", "--", *LAUNCHERS[launcher], "r.py", text=True, timeout=25)
    is_golden(f"rank_{how}", done.returncode, done.stderr)
    eventually(lambda: lab[1]("wait", "1").returncode == done.returncode, what="that lab2 knows of the end")
    assert lab[1]("logs", "1", "--rank", "3", timeout=30).stderr == b"RuntimeError: no\n"


def test_a_rank_that_hangs_and_a_file_for_each(lab):
    done = lab[0]("run", "--nodes", "3", "--time-limit", "2s", "--output-dir", "logs", "--",
                  "sh", "-c", "printf a; sleep 0.1; echo $RANK; [ $RANK != 2 ] || exec sleep 600", text=True)
    is_golden("rank_hangs", done.returncode, done.stderr)
    assert {path.name: path.read_text() for path in (lab[0].work / "logs").iterdir()} == {f"{n}.out": f"a{n}\n" for n in range(3)}


def test_what_a_script_has_started_has_its_grace_and_no_failure_is_passed_over(lab):
    first = lab[0]
    saves = "sh -c 'trap \"sleep 1.5; printf saved; exit\" TERM; sleep 30 & wait'; true"
    running = first.start("run", "--nodes", "1", "--", "sh", "-c", saves)
    eventually(lambda: any("sleep" in processes_on(one).values() for one in lab), what="that the trap is set")
    first("modify", "1", "--time-limit", "1s", check=True)
    assert running.communicate(timeout=60)[0] == b"[0] saved\n"
    (first.work / "l.toml").write_text('rank_variable = "GPL_NODE_RANK"')
    for script, code in (("gpl-rank sh -c 'sleep 0.2; kill -9 $PPID'", 137), ("gpl-rank false; gpl-rank true", 0),
                         ("case $GPL_NODE_RANK in 0) gpl-rank false; sleep 1; gpl-rank true;; 1) sleep 0.5; gpl-rank ls /none; esac", 2)):
        assert first("run", "--nodes", "2", "--launcher", "l.toml", "--", "sh", "-c", script + "; true", "--max-restarts=1").returncode == code


def begun(machine, *words):
    running = machine.start("run", "--nodes", "3", *words, "sh", "-c", "echo; exec sleep 600", text=True)
    for _ in range(3):
        assert running.stdout.readline()
    return running


def test_a_launcher_that_is_killed_leaves_nothing_nor_does_ctrl_c(lab):
    running = begun(lab[0], "--", "mpirun")
    assert lab[2].told("status", "1")["jobs"][0]["where"][0] == "lab1 (node 0)"
    [launcher] = [pid for pid, name in processes_on(lab[0]).items() if name in ("mpirun", "prterun")]
    os.kill(launcher, signal.SIGKILL)
    said = running.communicate(timeout=30)[1]
    is_golden("launcher_killed", running.returncode, said)
    running = begun(lab[0], "--")
    running.send_signal(signal.SIGINT)
    assert (running.communicate(timeout=30)[1], running.returncode) == ("", 130)


def test_a_node_is_lost(lab):
    running = begun(lab[0], "--on-loss", "fail", "--")
    lab[0].net.pull_cable(lab[2].host)
    said = running.communicate(timeout=50)[1]
    is_golden("node_lost", running.returncode,
              "".join(line for line in said.splitlines(True) if "waiting" not in line.lower()))
    lab[0].net.plug_cable(lab[2].host)
    eventually(lambda: not processes_on(lab[2]), 40)


def test_all_begin_together_however_long_one_stages_or_it_is_named(lab):
    seconds = int(os.environ.get("GPL_TEST_STAGING_SECONDS", "5"))
    (lab[0].work / "data").write_bytes(os.urandom(seconds * 1_000_000))
    lab[2].slow_down("8mbit")
    done = lab[0]("run", "--nodes", "3", "--start-timeout", "2s", "--", "echo", text=True, timeout=60 + seconds)
    is_golden("node_late", done.returncode, re.sub("lab2 and | and lab2", "", done.stderr))  # a busy machine is late too
    began = time.time()
    said = lab[0]("run", "--nodes", "3", "--", "date", "+%s.%N", timeout=60 + 2 * seconds).stdout.split()
    first, _, last = sorted(map(float, said[1::2]))
    assert last - first < first - began and done.stdout == ""


def test_a_node_that_cannot_connect_is_named_long_before_the_timeout(lab):
    require("nftables")
    for machine in lab:
        machine.command("nft", "add table inet ports; add chain inet ports i { type filter hook input priority 0; };"
                               "add rule inet ports i iif != lo tcp dport 20000-29999 drop", check=True)
    try:
        with lab[0].start("run", "-q", "--nodes", "3", "--start-timeout", "19s", "--", "true") as client:
            line = next(line for line in client.stderr if b"20000-29999" in line)
            client.send_signal(signal.SIGINT)
            client.communicate(timeout=60)
        assert b"still waiting to start" in line
    finally:
        for machine in lab:
            machine.command("nft", "delete table inet ports", check=True)


def test_a_port_that_is_taken_meanwhile_and_retries_restart_all(lab):
    first = lab[0]
    (first.work / "r.py").write_text(RANK + f"""import socket
if rank == 0:
    print(os.environ["MASTER_PORT"])
    while not os.path.exists("{first.base}/taken"): time.sleep(0.01)
    socket.socket().bind(("", int(os.environ["MASTER_PORT"])))""")
    running = first.start("run", "--nodes", "2", "--", "python3", "r.py", text=True)
    port = running.stdout.readline().split()[1]
    first.host.start("python3", "-c", f"import socket; s = socket.create_server(('', {port})); open('{first.base}/taken', 'w'); s.accept()")
    said = running.communicate(timeout=30)[1]
    is_golden("port_taken", running.returncode, said)
    (first.work / "r.py").write_text("import os, socket, time\ns = socket.create_server(('', int(os.environ['MASTER_PORT'])))\ntime.sleep(600)")
    by_itself = first("run", "--nodes", "1", "--ranks-per-node", "2", "--", "python3", "r.py")
    assert by_itself.returncode == 1 and b"Restarting all ranks" not in by_itself.stderr
    assert lines_of(first, "--nodes", "2", "--retries", "1", "--launcher", "torchrun", "--",
                    "printenv", "TORCH_DISABLE_SHARE_RDZV_TCP_STORE") == ["[node0] 1", "[node1] 1"]


def test_two_gangs_at_once_a_third_that_waits_and_one_that_never_can(lab):
    both = [begun(lab[0], "--gpus", "1", "--") for _ in range(2)]
    lab[0]("submit", "--nodes", "2", "--gpus", "2", "--", "true")
    assert b"; 0 of 2 nodes available now" in lab[0]("explain", "3").stdout
    lab[0]("cancel", "1,2")
    assert [running.communicate(timeout=30)[1] for running in both] == [f"gpl: job {n} was cancelled\n" for n in (1, 2)]
    assert lab[0]("wait", "3").returncode == 0
    done = lab[0]("run", "--nodes", "2", "--on", "lab1", "--", "true", text=True)
    is_golden("too_few", done.returncode, done.stderr)
