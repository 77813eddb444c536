"""Rolling upgrades from the real binaries of gpl 0.1.0 and later. tests/upgrade/run provides them."""
import collections
import contextlib
import os
import shutil

import pytest
import services
from conftest import eventually
from gates import Gate
from held import submit_held
from machines import machines
from members import admit, refused

Release = collections.namedtuple("Release", "commit version level")
RELEASES = [Release("21ac9a7", "0.1.0", 1), Release("cdfc4db0", "0.2.0", 3), Release("3b350c39", "0.3.0", 4)]
every_release = pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.commit)
TASKS = 400


@pytest.fixture
def release():
    """gpl 0.1.0, unless the test is marked with `every_release`."""
    return RELEASES[0]


@pytest.fixture
def old(release):
    return os.environ[f"GPL_BINARY_{release.commit.upper()}"]


def install(machine, binary):
    """Replaces the machine's gpl as a package manager does: a new file is renamed over the old one."""
    staged = machine.bin / "gpl.new"
    shutil.copy(binary, staged)
    staged.rename(machine.bin / "gpl")
    machine.gpl = str(machine.bin / "gpl")


def ok(machine, *words, **options):
    done = machine(*words, **options)
    assert done.returncode == 0, f"{machine.name}: gpl {words}: {done.stderr.decode()}"
    return done.stdout.decode()


def version_of(machine):
    return ok(machine, "--version").split()[1]


def level_of(machine):
    return machine.told("peers").get("feature_level", 1)


def state_of(machine, job):
    return machine.told("status", job)["jobs"][0]["state"]


def await_voters(lab):
    def settled(machine):
        peers = machine.peers().values()
        parts = sorted(peer["part"] or "" for peer in peers if peer["state"] == "up")
        return parts == ["leader"] + ["voter" if len(lab) > 2 else "learner"] * (len(lab) - 1)
    for machine in lab:
        eventually(lambda one=machine: settled(one), 60, f"that {machine.name} sees every peer")


def leader_of(lab):
    peers = lab[0].peers()
    return next(machine for machine in lab if peers[machine.name]["part"] == "leader")


def upgrade(machine, binary):
    install(machine, binary)
    ok(machine, "worker", "restart")


def downgrade(machine, binary):
    ok(machine, "worker", "stop")
    install(machine, binary)
    ok(machine, "worker", "--detach")


@contextlib.contextmanager
def cluster_of(gpl, binaries, spare=0):
    """A cluster with one machine for each binary, followed by `spare` machines that have only the key."""
    with machines(gpl, len(binaries) + spare) as lab:
        try:
            for machine in lab:
                machine.bash("mount -t tmpfs none /run/lock")
            for machine, binary in zip(lab, binaries):
                install(machine, binary)
                if machine is not lab[0]:
                    machine.take_key(lab[0])
                ok(machine, "worker", "--detach", *([] if machine is lab[0] else ["--join"]))
            for machine in lab[len(binaries):]:
                machine.take_key(lab[0])
            await_voters(lab[:len(binaries)])
            yield lab
        finally:
            for machine in lab:
                machine("worker", "stop")


def count_until(gate):
    """A shell command that prints 0, 1, 2 and so on until the gate opens, and then how many numbers it printed."""
    return f"i=0; until [ -e {gate.path} ]; do echo $i; i=$((i+1)); sleep 0.05; done; echo total $i"


def assert_complete(output):
    *numbers, total = output.decode().splitlines()
    assert total == f"total {len(numbers)}" and numbers == [str(number) for number in range(len(numbers))]
    assert len(numbers) > 10


@every_release
@pytest.mark.parametrize("order", ["leader first", "leader last"])
def test_three_peers_are_upgraded_without_losing_repeating_or_interrupting_work(gpl, old, release, order):
    with cluster_of(gpl, [old] * 3) as lab:
        first = lab[0]
        gate, ledger = Gate(first), first.base / "ledger"
        note = f'echo "$0 $GPL_TASK_ID $GPL_ATTEMPT $GPL_PEER" >> {ledger}'
        # Each machine has at least two CPUs: one for the gang, and one for the attached job or for the array.
        gang = ok(first, "submit", "--nodes", "3", "--", "sh", "-c",
                  f'{note}; {gate.wait}; echo "rank $RANK of $WORLD_SIZE"', "gang").strip()
        job = str(int(gang) + 1)
        (lab[2].work / "input.txt").write_text("staged\n")
        attached = lab[2].start("run", "--on", "lab2", "--out", "result.txt", "--", "sh", "-c",
                                f"{note}; {count_until(gate)}; cp input.txt result.txt; exit 7", "job")
        eventually(lambda: ledger.exists() and len(ledger.read_text().splitlines()) == 4, 60, "that all has started")
        follower = first.start("logs", "-f", job)
        # Tasks are slow until the gate opens, so that the array outlasts the upgrade.
        array = ok(first, "submit", "--array", f"1-{TASKS}%2", "--", "sh", "-c",
                   f"{note}; [ -e {gate.path} ] || sleep 1; echo $GPL_TASK_ID", "task").strip()

        remaining = list(lab)
        while remaining:
            leader = leader_of(lab)
            machine = min(remaining, key=lambda one: (one is leader) == (order == "leader last"))
            if len(remaining) == 3:
                assert (machine is leader) == (order == "leader first")
            remaining.remove(machine)
            upgrade(machine, gpl)
            await_voters(lab)
            for other in lab:
                assert ok(other, "run", "--priority", "9", "--", "echo", "between") == "between\n"
            if remaining:
                assert level_of(machine) == release.level
                assert {name: peer["version"] for name, peer in machine.peers().items()} == \
                    {one.name: version_of(one) for one in lab}
                assert "mixed cluster" in machine("doctor").stdout.decode()

        for machine in lab:
            eventually(lambda one=machine: level_of(one) > release.level, 30, "that the level rises")
        eventually(lambda: {peer["keeper_version"] for peer in first.peers().values()} == {release.version},
                   what="that the old keepers are shown")
        assert [state_of(first, each) for each in (job, gang, array)] == ["running"] * 3
        gate.open()

        ok(first, "wait", gang, array, timeout=180)
        output, errors = attached.communicate(timeout=60)
        assert attached.returncode == 7, errors
        assert_complete(output)
        output, errors = follower.communicate(timeout=60)
        assert follower.returncode == 0, errors
        assert_complete(output)
        assert sorted(line.split("rank ")[1] for line in ok(lab[1], "logs", gang).splitlines()) == \
            [f"{rank} of 3" for rank in range(3)]
        assert sorted(int(line.split()[-1]) for line in ok(lab[2], "logs", array).splitlines()) == \
            list(range(1, TASKS + 1))
        assert (lab[2].work / "result.txt").read_text() == "staged\n"

        starts = [line.split() for line in ledger.read_text().splitlines()]
        assert len(starts) == len({(kind, task) for kind, task, *_ in starts}) == TASKS + 4
        assert all(attempt == "1" for _, _, attempt, *_ in starts)
        # gpl 0.1.0 leaves GPL_PEER empty only just after its own start, which was before these jobs.
        assert all(len(start) == 4 for start in starts)
        eventually(lambda: {peer["keeper_version"] for peer in first.peers().values()} == {version_of(first)},
                   what="that every idle keeper is replaced")
        assert ok(first, "run", "--nodes", "3", "--", "true") == ""


@every_release
@pytest.mark.parametrize("newer", ["client", "peer"])
def test_a_client_and_a_peer_of_different_releases_work_together(gpl, old, release, newer):
    peer_binary, client_binary = (old, gpl) if newer == "client" else (gpl, old)
    with cluster_of(gpl, [peer_binary], spare=1) as (server, laptop):
        assert (level_of(server) > release.level) == (newer == "peer")
        # Once over the Unix socket, and once over the network.
        for machine in (server, laptop):
            install(machine, client_binary)
            (machine.work / "in.txt").write_text("hello\n")
            done = machine("run", "--out", "out.txt", "--", "sh", "-c", "tee out.txt < in.txt; exit 3")
            assert (done.returncode, done.stdout) == (3, b"hello\n"), done.stderr
            assert (machine.work / "out.txt").read_text() == "hello\n"
            held = submit_held(machine, "--array", "1-3", "--", "sh", "-c", "echo $GPL_TASK_ID")
            assert state_of(machine, held) == "held" and "held" in ok(machine, "explain", held)
            ok(machine, "release", held)
            ok(machine, "wait", held)
            assert [line.split()[-1] for line in ok(machine, "logs", held).splitlines()] == ["1", "2", "3"]
            ok(machine, "wait", ok(machine, "rerun", held).strip())
            sleeper = ok(machine, "submit", "--", "sleep", "600").strip()
            eventually(lambda: state_of(machine, sleeper) == "running")
            assert ok(machine, "exec", sleeper, "--", "printenv", "GPL_JOB_ID") == sleeper + "\n"
            ok(machine, "cancel", sleeper)
            assert machine("wait", sleeper).returncode == 130
            assert list(machine.peers()) == ["lab1"] and "lab1" in ok(machine, "status")
        # gpl 0.1.0 does not compare its version with that of the worker.
        assert ("gpl worker restart" in ok(server, "doctor")) == (newer == "client" or release.level > 1)


@every_release
def test_a_downgrade_works_until_the_level_rises(gpl, old):
    with cluster_of(gpl, [old] * 3) as lab:
        first, second, _ = lab
        for machine in (first, second):
            upgrade(machine, gpl)
            await_voters(lab)
        gate = Gate(first)
        eventually(lambda: first.peers()["lab1"]["keeper_version"] == version_of(first))
        running = ok(first, "submit", "--on", "lab1", "--", "sh", "-c", count_until(gate)).strip()
        held = submit_held(second, "--", "echo", "later")
        eventually(lambda: len(ok(first, "logs", running).splitlines()) > 10)
        for machine in (first, second):
            downgrade(machine, old)
            await_voters(lab)
        assert state_of(first, running) == "running"
        gate.open()
        ok(first, "release", held)
        ok(first, "wait", running, held)
        assert_complete(first("logs", running).stdout)
        assert ok(second, "logs", held) == "later\n"


@every_release
def test_max_feature_level_allows_a_downgrade_of_a_single_machine(gpl, old, release):
    with cluster_of(gpl, [old]) as (machine,):
        machine.write_config(f"max_feature_level = {release.level}\n")
        upgrade(machine, gpl)
        job = ok(machine, "submit", "--", "echo", "new").strip()
        ok(machine, "wait", job)
        assert level_of(machine) == release.level
        machine.write_config("")
        downgrade(machine, old)
        assert ok(machine, "logs", job) == "new\n"
        assert ok(machine, "run", "--", "echo", "old") == "old\n"


def test_services_need_upgraded_peers_and_keepers_but_old_clients_can_manage_them(gpl, old):
    with cluster_of(gpl, [old] * 2) as (first, second):
        def refusal(*words):
            done = first(*words)
            assert done.returncode in (1, 125)
            return done.stderr.decode()
        early = ok(first, "submit", "--on", "lab1", *services.server(first, port=6006)).strip()
        eventually(lambda: state_of(first, early) == "running")
        install(first, gpl)
        assert "Upgrade gpl there" in refusal("serve", "--name", "web", "--", "true")
        assert "cannot forward ports" in refusal("forward", early, "7000")
        upgrade(first, gpl)
        eventually(lambda: "Upgrade gpl on lab2" in refusal("serve", "--name", "web", "--", "true"))
        upgrade(second, gpl)
        eventually(lambda: level_of(first) > 1)
        port = services.forward(first, early, 0, "--remote-port", "6006")
        with pytest.raises(ConnectionError):
            port.get()
        services.read_until(port.process.stderr, b"keeper of an earlier gpl")
        job = services.serve(first)
        assert services.forward(first).get()["env"]["GPL_PEER"] == "lab2"
        install(first, old)
        assert "web" in ok(first, "status") and state_of(first, job) == "running"
        assert ok(first, "logs", job) == "started v1\n"
        ok(first, "cancel", "--wait", job)


def test_an_old_release_cannot_join_an_upgraded_cluster_and_is_told_why(gpl, old):
    with cluster_of(gpl, [gpl], spare=1) as (server, newcomer):
        eventually(lambda: level_of(server) > 1)
        install(newcomer, old)
        newcomer.work_on("--join", wait=False)
        eventually(lambda: f"Install gpl {version_of(server)}" in newcomer.said())
        assert list(server.peers()) == ["lab1"]
        assert ok(server, "run", "--", "echo", "fine") == "fine\n"
        upgrade(newcomer, gpl)
        assert newcomer.worker.wait(timeout=30) == 0
        await_voters([server, newcomer])


def test_an_old_worker_keeps_its_cpu_affinity_and_priority(gpl, old):
    with machines(gpl, 1) as (machine,):
        install(machine, old)
        cpu = str(min(os.sched_getaffinity(0)))
        machine.command("taskset", "-c", cpu, "nice", "-n", "7", machine.gpl, "worker", "--detach", check=True)
        try:
            upgrade(machine, gpl)
            eventually(lambda: machine.peers()["lab1"]["keeper_version"] == version_of(machine))
            assert machine.peers()["lab1"]["cpus"] == 1
            assert int(ok(machine, "run", "--", "nice")) == os.nice(0) + 7
        finally:
            machine("worker", "stop")


def test_an_old_worker_in_the_foreground_is_restarted_in_the_background(gpl, old):
    with machines(gpl, 1) as (machine,):
        install(machine, old)
        machine.work_on("--cpus", "1")
        install(machine, gpl)
        done = machine("worker", "restart")
        try:
            assert done.returncode == 0 and b"in the background" in done.stderr, done.stderr
            assert machine.worker.wait(timeout=30) == 0
            peer = machine.peers()["lab1"]
            assert (peer["version"], peer["cpus"]) == (version_of(machine), 1)
        finally:
            machine("worker", "stop")


def test_an_upgraded_cluster_gains_members_and_rotates_its_key_while_jobs_run(gpl, old):
    with cluster_of(gpl, [old] * 3, spare=3) as (*lab, bob, worker, old_client):
        first, gate = lab[0], Gate(lab[0])
        install(old_client, old)
        gang = ok(first, "submit", "--nodes", "3", "--", "sh", "-c", f"{gate.wait}; echo done").strip()
        attached = lab[1].start("run", "--", "sh", "-c", count_until(gate))
        eventually(lambda: [job["state"] for job in first.told("status")["active"]] == ["running"] * 2, 60)
        for machine in lab:
            upgrade(machine, gpl)
            await_voters(lab)
            if machine is first:
                assert "Upgrade gpl on lab2 and lab3" in refused(first, "invite", "bob")
        eventually(lambda: level_of(first) > 1, 30, "that the level rises")
        admit(first, bob, "bob")
        admit(first, worker, worker.name, "worker")
        ok(worker, "worker", "--detach")
        assert ok(old_client, "run", "--on", worker.name, "--", "hostname").strip() == worker.name
        queued = ok(bob, "submit", "--nodes", "4", "--", "true").strip()

        ok(first, "key", "rotate")
        assert "was retired" in refused(old_client, "status", "--peers", first.host.v4, code=125)
        for machine in lab:
            ok(machine, "worker", "restart")
        assert state_of(bob, gang) == "running"
        gate.open()
        ok(first, "wait", gang, queued, timeout=120)
        assert ok(first, "logs", gang).count("done") == 3
        assert_complete(attached.communicate(timeout=60)[0])
        assert attached.returncode == 0


def test_monitoring_shows_what_the_new_peers_of_a_mixed_cluster_know(gpl, old):
    with cluster_of(gpl, [old, gpl]) as (older, newer):
        for machine in (older, newer):
            ok(newer, "run", "--on", machine.name, "--", "true")
        ok(newer, "wait", "all")
        assert newer.told("status", "1")["jobs"][0]["used"]["unreachable"] == [older.name]
        assert "CPU use" in ok(newer, "status", "2")
        assert 'gpl_raft_term{peer="lab2"}' in ok(newer, "metrics")
        for words in (["top"], ["metrics"], ["status", "2"]):
            assert "lab2" in ok(newer, *words, "--peers", older.host.v4)
