"""A recorded cluster of a release, from 0.2.0 on: how it is made, and what a later release must find in it.

released_state.py records it. The archive has the state and configuration directories of three voters and of two
people's devices. The network of machines.py always has the same addresses, so the peers find each other again.
"""
import contextlib
import pathlib
import tarfile

from conftest import eventually
from machines import cluster, machines, together
from members import admit, history, listed, ok, refused
from released_state import OFFER, RELEASES, add_state, fill_log_until_snapshot, padding, state_directory
from services import forward, read_all, status, wait_for

NAMES = ["lab1", "lab2", "lab3", "ana", "bob"]
GIB = 1 << 30
SERVER = """import os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
while True:
    with server.accept()[0] as connection:
        connection.sendall(os.environ["TOKEN"].encode())
"""
# Read now, because the recording hides the home directory, in which the checkout may be.
FAKE_SLURM = pathlib.Path(__file__).with_name("fake_slurm.py").read_text()
COPIED, COPIED_ARRAY, WEB, IDLE, OVER_QUOTA, POOLED, GRID, CHECKPOINTED, BATCH, SPAWNED = range(1, 11)
GANGS, PROJECT, LOCKED = range(11, 14)
RESUMING = "cat saved/step && exec echo $COLOUR; mkdir -p saved; echo 1 >saved/step; exit 3"
IN_PROJECT = "cat ../lib step.ckpt && exit; echo 1 >step.ckpt; echo above >../above; exit 3"
SCRIPT = "#!/bin/sh\n#SBATCH --signal=USR1@30 --time=10 --exclude=lab1 --requeue\necho batch $SLURM_JOB_ID\n"


@contextlib.contextmanager
def lab(gpl):
    """Yields the machines of NAMES, with nothing running. The first has a stand-in for Slurm."""
    with machines(gpl, len(NAMES), NAMES) as everyone:
        for peer in everyone[:3]:
            peer.bash("mount -t tmpfs none /run/lock", check=True)
        login = everyone[0]
        (login.base / "spool").mkdir()
        login.env["FAKE_SLURM"] = str(login.base / "spool")
        for name in ("sbatch", "squeue", "scancel"):
            (login.bin / name).write_text(FAKE_SLURM)
            (login.bin / name).chmod(0o755)
        yield everyone


def python(machine, code):
    done = machine.command("/usr/bin/python3", "-Bc", f"import gpulayer; print({code})",
                           env={"PYTHONPATH": ok(machine, "python", "--path")})
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode().strip()


def populate_level_4(admin, ana):
    """The cluster has a pool, so the log holds variables and Python arguments in encrypted form."""
    ok(admin, "history", "--keep", "400d", "--keep-jobs", "5000")
    ok(ana, "submit", "--grid", "lr=1,2", "--out", "loss", "--", "sh", "-c", "echo $0 >loss", "{lr}")
    ok(ana, "submit", "--checkpoint", "saved", "--grace", "20s", "--signal", "USR1", "--exclude", "lab1", "--env",
       "COLOUR=green", "--", "sh", "-c", RESUMING)
    (ana.work / "batch.sh").write_text(SCRIPT)
    ok(ana, "submit", "--after", OVER_QUOTA, "batch.sh")
    assert python(ana, "gpulayer.function(abs).spawn(-7).id") == str(SPAWNED)
    assert ana("wait", GRID, CHECKPOINTED, SPAWNED).returncode == 3


def populate_level_5(admin, ana):
    ok(ana, "submit", "--nodes", "2", "--array", "0-1", "--out", "r*", "--", "sh", "-c",
       "echo $GPL_TASK_ID | tee r$GPL_TASK_ID.$RANK")
    ana.bash("mkdir -p project/sub && cd project && echo lib | tee lib >sub/own && git init -q && git add .",
             check=True)
    ok(ana, "submit", "--checkpoint", "*.ckpt", "--out", "../above", "--", "sh", "-c", IN_PROJECT,
       cwd=ana.work / "project" / "sub")
    assert ana("wait", GANGS, PROJECT).returncode == 3
    assert int(ok(ana, "submit", "--after", OVER_QUOTA, "--", "echo", "unlocked")) == LOCKED
    ok(admin, "hold", "--lock", LOCKED)
    ok(admin, "quota", "--default", "--max-time", "900d")
    ok(admin, "peers", "reserve", "lab3", "--for", "ana", "--reason", "recorded")


def populate(everyone, with_snapshot):
    lab1, lab2, lab3, ana, bob = everyone
    for peer in (lab1, lab2, lab3):
        peer.write_config(OFFER + (padding(peer) if with_snapshot and peer is lab3 else ""))
    cluster(lab1, lab2, lab3)
    # No ticket stays unused, because tickets expire by the date.
    admit(lab1, ana, "ana")
    admit(lab1, bob, "bob", "observer")
    ok(lab1, "revoke", "bob")
    ok(lab1, "key", "rotate")
    ok(lab1, "quota", "--default", "--gpus", "4")
    ok(lab1, "quota", "ana", "--share", "3", "--memory", "1GiB")
    ok(lab1, "pool", "add", "slurm", "--max", "2", "--cpus", "1", "--time", "4h", "--", "--partition=recorded")
    ok(lab1, "pool", "pause")

    ok(ana, "submit", "--on", "lab3", "--out", "model", "--", "sh", "-c", "echo out; echo err >&2; seq 9999 >model")
    ok(lab3, "submit", "--on", "lab3", "--array", "1-3", "--out", "part*", "--", "sh", "-c",
       "echo $GPL_TASK_ID | tee part$GPL_TASK_ID")
    ok(lab1, "wait", COPIED, COPIED_ARRAY)
    eventually(lambda: all(status(lab1, job)[key] == 2 for job in (COPIED, COPIED_ARRAY)
                           for key in ("output_copies", "file_copies")), what="that the results are copied")

    for owner, name, options in ((ana, "web", ["--on", "lab1", "--replicas", "2"]),
                                 (lab2, "idle", ["--on", "lab2", "--idle", "1s"])):
        (owner.work / "server.py").write_text(SERVER)
        ok(owner, "serve", "--name", name, *options, "--secret", "TOKEN", "--", "/usr/bin/python3", "-S", "server.py",
           env={"TOKEN": f"sealed {name}"})
    wait_for(lab1, "web", ready=2)
    wait_for(lab1, "idle", state="idle")
    ok(ana, "submit", "--allow-pending", "--on", "lab2", "--memory", "2GiB", "--data", f"{COPIED}:model", "--",
       "wc", "-l", "model")
    assert int(ok(lab1, "submit", "--allow-pending", "--label", "pool=slurm", "--", "echo", "pooled")) == POOLED
    if lab1.told("status")["feature_level"] >= 4:
        populate_level_4(lab1, ana)
    if lab1.told("status")["feature_level"] >= 5:
        populate_level_5(lab1, ana)
    for peer in (lab1, lab2, lab3) if with_snapshot else ():
        fill_log_until_snapshot(lab3, state_directory(peer) / "peer" / "log")
    for peer in (lab1, lab2, lab3):
        peer.worker.kill()  # A peer that is stopped gives up its vote, and the last one would be needed to resume.
        peer.worker.wait()
        peer.write_config(OFFER)


def record(gpl, path, with_snapshot):
    """The replicas of `web` still run when the files are read, so the archive shows machines that lost power."""
    with lab(gpl) as everyone:
        populate(everyone, with_snapshot)
        with tarfile.open(path, "w:xz") as archive:
            for machine in everyone:
                add_state(archive, machine, f"{machine.name}/state/")
                archive.add(machine.config / "gpl", f"{machine.name}/config")


def unpack(everyone, name):
    unpacked = everyone[0].base / "unpacked"
    with tarfile.open(RELEASES / f"{name}.tar.xz") as archive:
        archive.extractall(unpacked)
    for machine in everyone:
        ok(machine, "history")  # This creates the state directory, whose name depends on the machine.
        for part, target in (("state", state_directory(machine)), ("config", machine.config / "gpl")):
            for entry in (unpacked / machine.name / part).glob("*"):
                machine.command("cp", "-a", entry, target, check=True)


def check_members(admin, ana, bob):
    assert sorted(listed(admin, "--all")) == [
        ("ana", "person", "user", "active"), ("bob", "person", "observer", "revoked"),
        *((name, "machine", "admin", "active") for name in NAMES[:3])]
    assert {"invite", "join", "revoke", "rotate", "quota"} <= {action for _, action, _ in history(admin)}
    seen = ana.told("members")
    assert seen["you"] == "ana" and seen["key_retired_ms"]
    assert "revoked" in refused(bob, "status", code=125)


def check_results(admin, ana, into):
    done = ana("logs", COPIED)
    assert (done.returncode, done.stdout, done.stderr) == (0, b"out\n", b"err\n")
    ok(ana, "get", COPIED, "**", "--into", into)
    assert (ana.work / into / "model").read_text().split() == [str(number) for number in range(1, 10000)]
    assert sorted(ok(admin, "logs", COPIED_ARRAY).splitlines()) == ["[1] 1", "[2] 2", "[3] 3"]
    ok(admin, "get", COPIED_ARRAY, "**", "--into", into)
    assert sorted(path.read_text() for path in (admin.work / into).rglob("part*")) == ["1\n", "2\n", "3\n"]


def check_services(admin, ana):
    eventually(lambda: status(admin, WEB)["service"]["restarts"] >= 2, what="that the replicas restart")
    wait_for(admin, WEB, ready=2)
    assert read_all(forward(ana, "web").connect()) == b"sealed web"
    assert status(admin, IDLE)["service"]["state"] == "idle"
    assert read_all(forward(admin, "idle").connect()) == b"sealed idle"


def check_quotas(admin, ana):
    quotas = admin.told("quota", "ana")
    assert quotas["default"]["caps"]["gpus"] == 4
    assert [(row["name"], row["share"], row["caps"]["memory_bytes"]) for row in quotas["people"]] == [("ana", 3, GIB)]
    assert status(ana, OVER_QUOTA)["state"] == "queued"
    ok(admin, "quota", "ana", "--memory", "none")
    ok(ana, "wait", OVER_QUOTA)
    assert ok(ana, "logs", OVER_QUOTA) == "9999 model"


def check_pool(login):
    [pool] = login.told("pool", "list")["pools"]
    assert [pool[key] for key in ("name", "state", "peer", "max", "time_limit_ms")] == [
        "slurm", "paused", login.name, 2, 4 * 3600 * 1000]
    ok(login, "pool", "resume")
    ok(login, "wait", POOLED)
    assert ok(login, "logs", POOLED) == "pooled"


def check(everyone):
    """Starts the peers of an unpacked archive, checks all that `populate` left, and runs the queued jobs."""
    lab1, lab2, lab3, ana, bob = everyone
    # lab3 holds the original results. It stays off, so that only the second copies can be read.
    lab1.work_on(wait=False)
    lab2.work_on()
    eventually(lambda: "resumed cluster" in lab1.said(), what="that lab1 is ready")
    check_members(lab1, ana, bob)
    check_results(lab1, ana, "from-copies")
    lab3.work_on()
    together(lab1, lab2, lab3)
    check_results(lab3, ana, "from-originals")
    check_services(lab1, ana)
    check_quotas(lab1, ana)
    check_pool(lab1)


def check_level_4(everyone):
    """Continues after `check`."""
    admin, _, _, ana, _ = everyone
    limits = admin.told("history", "--limits")
    assert (limits["keep_ms"], limits["keep_jobs"]) == (400 * 86400 * 1000, 5000)
    ok(ana, "get", GRID)
    assert [(ana.work / name / "loss").read_text() for name in ("0_lr=1", "1_lr=2")] == ["1\n", "2\n"]
    resumed = ok(ana, "rerun", "--resume", "--as-it-was", CHECKPOINTED)
    ok(ana, "wait", resumed, BATCH)
    assert ok(ana, "logs", resumed) == "1\ngreen"
    assert ok(ana, "logs", BATCH) == f"batch {BATCH}"
    assert python(ana, f"gpulayer.job({SPAWNED}).result()") == "7"


def check_level_5(everyone):
    """Continues after `check`."""
    admin, _, _, ana, _ = everyone
    assert admin.told("quota")["default"]["max_time_ms"] == 900 * 86400 * 1000
    assert [(peer["peer"], rule["reason"]) for peer in admin.told("peers")["peers"]
            for rule in peer["reservations"]] == [("lab3", "recorded")]
    assert sorted(ok(ana, "logs", GANGS).splitlines()) == ["[0] [0] 0", "[0] [1] 0", "[1] [0] 1", "[1] [1] 1"]
    ok(ana, "get", GANGS, "--into", "gangs")
    assert sorted(path.name for path in (ana.work / "gangs").iterdir()) == ["r0.0", "r0.1", "r1.0", "r1.1"]
    ok(ana, "get", PROJECT, "../above", "--into", "project/sub")
    assert (ana.work / "project" / "above").read_text() == "above\n"
    resumed = ok(ana, "rerun", "--resume", "--as-it-was", PROJECT)
    assert "administrator" in refused(ana, "release", LOCKED, code=1)
    ok(admin, "release", LOCKED)
    ok(ana, "wait", resumed, LOCKED)
    assert (ok(ana, "logs", resumed), ok(ana, "logs", LOCKED)) == ("lib\n1", "unlocked")
