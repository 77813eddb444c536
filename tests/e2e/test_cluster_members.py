"""Who belongs to a cluster: it grows, hands over, is left, and is asked from outside."""
import contextlib
import hashlib
import os
import select
import shutil
import subprocess
import time

import pytest
from capabilities import needs
from cluster import Cluster, Node, numbered, numbers, own_words
from conftest import eventually, worker_cpus
from continuity import without_copies
from faults import faulty
from gates import Gate
from processes import alive

pytestmark = needs("uts_namespace")

MEG = 1 << 20


@pytest.fixture
def three(run, gpl):
    with Cluster(gpl, run.base, 3) as cluster:
        yield cluster


def test_a_leader_that_is_told_to_stop_hands_over_first(three):
    leader = three.leader()
    one, two = three.followers()
    client = one.place.start("run", "--on", two.name, "--", "sh", "-c", numbered(15, 0.1))
    assert client.stdout.readline() == b"0\n"
    assert leader.stop() == 0
    # Before it was gone: nobody has to notice and to vote.
    assert leader.name not in (one.status()["leader"], two.status()["leader"])
    done = two("run", "--no-stage", "--", "echo", "on")
    assert (done.stdout, done.stderr) == (b"on\n", b"")
    out, err = client.communicate(timeout=30)
    assert (client.returncode, out, err) == (0, numbers(1, 15), b"")
    assert leader.start().process.poll() is None
    three.settle()


def test_one_of_three_leaves_and_the_others_go_on(three):
    home, other, leaving = three.nodes
    job = home.submit("--on", leaving.name, "--", "sleep", "100")
    eventually(lambda: home.runs(job), 30)
    refused = leaving("leave")
    assert refused.returncode == 1 and f"job {job}".encode() in refused.stderr
    assert home("cancel", "--wait", str(job)).returncode == 0
    (leaving.state() / "forget").mkdir()
    assert leaving("leave").returncode == 0
    assert leaving.process.wait(timeout=20) == 0
    assert not (leaving.state() / "peer").exists() and not (leaving.state() / "forget").exists()
    eventually(lambda: leaving.name not in home.peers() and leaving.name not in other.peers(), 20)
    assert home("run", "--on", other.name, "--", "echo", "on").stdout == b"on\n"
    assert home("logs", str(job)).returncode == 0


def test_leave_waits_for_the_record_of_a_job_that_has_ended(three):
    leader = three.leader()
    other, leaving = three.followers()
    gate = Gate(leaving.place)
    job = leaving.submit("--on", leaving.name, "--", "sh", "-c", gate.wait)
    eventually(lambda: leaving.runs(job), 30)
    clients = []

    def leave_waits():
        clients.append(leaving.place.start("leave"))
        with contextlib.suppress(subprocess.TimeoutExpired):
            clients[-1].communicate(timeout=1)
        return clients[-1].poll() is None

    leader.pause()
    other.pause()
    try:
        gate.open()
        eventually(leave_waits, 10)
    finally:
        leader.resume()
        other.resume()
    _, errors = clients[-1].communicate(timeout=60)
    assert clients[-1].returncode == 0, errors
    assert other("wait", str(job)).returncode == 0


def test_with_one_of_three_down_all_goes_on_and_with_two_reads_do(three):
    leader = three.leader()
    one, two = three.followers()
    leader.kill()
    for near, far in ((one, two), (two, one)):
        done = near("run", "--on", far.name, "--", "echo", "on", timeout=30)
        assert (done.returncode, done.stdout) == (0, b"on\n"), done.stderr
    gate = Gate(one.place)
    job = one.submit("--on", one.name, "--", "sh", "-c", f"{gate.wait}; {numbered(40, 0.02, 4)}")
    eventually(lambda: one.runs(job), 30)
    two.kill()
    gate.open()
    eventually(lambda: one.status()["leader"] is None, 20, "that nobody leads")
    assert b"leader" in one("status").stdout
    eventually(lambda: one("logs", str(job), timeout=30).stdout == numbers(0, 40), 30)
    waiting = one.place.start("submit", "--no-stage", "--", "true")
    assert b"no leader" in waiting.stderr.readline()
    two.start(wait=False)
    waiting.communicate(timeout=60)
    assert waiting.returncode == 0
    eventually(lambda: one.status()["leader"], 30, "that somebody leads again")
    assert one("wait", str(job), timeout=20).returncode == 4
    assert two("run", "--on", one.name, "--", "echo", "on").stdout == b"on\n"
    leader.start()
    three.settle()


def test_a_client_that_knows_several_peers_goes_on_with_another(run, three):
    home, worker, entry = three.nodes
    run.write_config("mdns = false\n")
    (run.config / "gpl" / "cluster.key").write_bytes((home.place.config / "gpl" / "cluster.key").read_bytes())
    (run.config / "gpl" / "cluster.key").chmod(0o600)
    peers = f"{entry.address()},{home.address()}"
    client = run.start("run", "--peers", peers, "--on", worker.name, "--", "sh", "-c", numbered(40, 0.1, 9))
    assert client.stdout.readline() == b"0\n"
    time.sleep(0.3)
    entry.kill()
    out, err = client.communicate(timeout=60)
    assert (client.returncode, out) == (9, numbers(1, 40)), err
    assert own_words(err)


def outside(run, *peers):
    """`run` as a machine that has the key and no peer, and asks those."""
    addresses = ", ".join(f'"{node.address()}"' for node in peers)
    run.write_config(f"mdns = false\npeers = [{addresses}]\n")
    key = run.config / "gpl" / "cluster.key"
    key.write_bytes((peers[0].place.config / "gpl" / "cluster.key").read_bytes())
    key.chmod(0o600)


def test_a_machine_without_a_peer_can_do_all_of_it(run, three):
    home, worker, _ = three.nodes
    outside(run, home)
    data = os.urandom(3 * MEG)
    (run.work / "in").write_bytes(data)
    for far in three.nodes:
        done = run("run", "--stdin", "--on", far.name, "--", "sha256sum", input=data)
        assert done.stdout.split()[0].decode() == hashlib.sha256(data).hexdigest()
        done = run("run", "--on", far.name, "--secret", "TOKEN", "--out", "out", "--", "sh", "-c",
                   "cp in out; echo ${#TOKEN}; exit 3", env={"TOKEN": "abc"})
        assert (done.returncode, done.stdout, done.stderr) == (3, b"3\n", b"")
        assert (run.work / "out").read_bytes() == data
        (run.work / "out").unlink()
    gate = Gate(run)
    script = f"echo x >made; ({numbered(20, 0.02)}); {gate.wait}; exit 4"
    job = run("submit", "--on", worker.name, "--", "sh", "-c", script).stdout.decode()
    follower = run.start("logs", "-f", job.strip())
    assert follower.stdout.readline() == b"0\n"
    assert run("exec", job.strip(), "--", "cat", "made").stdout == b"x\n"
    gate.open()
    out, _ = follower.communicate(timeout=20)
    assert out == numbers(1, 20)
    assert run("wait", "last").returncode == 4
    assert run("get", "last").returncode == 0
    assert (run.work / "made").read_text() == "x\n"


def test_of_a_client_without_a_peer_a_copy_of_the_output_is_kept_elsewhere(run, three):
    home, _, third = three.nodes
    outside(run, home, third)
    client = run.start("run", "--on", home.name, "--", "sh", "-c", "echo line $((1 + 1)); exec sleep 1000")
    assert client.stdout.readline() == b"line 2\n"
    job = str(eventually(lambda: third.status()["active"])[0]["job"])
    elsewhere = [node.place.state for node in three.nodes if node is not home]
    eventually(lambda: run.command("grep", "-rqs", "line 2", *elsewhere).returncode == 0, what="that there is a copy")
    home.lose()
    eventually(lambda: third("logs", job).stdout == b"line 2\n", 20)
    client.kill()
    client.communicate()
    assert third("cancel", job, timeout=40).returncode == 0


def test_it_grows_to_seven_and_five_of_them_vote(run, gpl):
    with Cluster(gpl, run.base, 4) as cluster:
        first, _, _, learner = cluster.nodes
        assert sorted(row["part"] for row in learner.peers().values()) == ["leader", "learner", "voter", "voter"]
        for near, far in ((learner, first), (first, learner), (learner, learner)):
            assert near("run", "--on", far.name, "--", "echo", "x").stdout == b"x\n"
        for _ in range(3):
            cluster.add()
        parts = ["leader"] + ["learner"] * 2 + ["voter"] * 4
        eventually(lambda: sorted(row["part"] for row in learner.peers().values()) == parts, 30)
        killed = cluster.leader()
        killed.kill()
        for near in [node for node in cluster.nodes if node is not killed][:3]:
            done = near("run", "--on", learner.name, "--no-stage", "--", "echo", "x", timeout=30)
            assert done.stdout == b"x\n", done.stderr


def test_of_two_the_other_waits_for_the_one_that_votes(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = cluster.nodes
        eventually(lambda: second.status()["unprotected"] is False)
        gate = Gate(run)
        job = second.submit("--on", second.name, "--", "sh", "-c", f"{gate.wait}; {numbered(25, 0.02, 3)}")
        eventually(lambda: second.runs(job), 30)
        first.kill()
        gate.open()
        eventually(lambda: second.status()["leader"] is None, 20, "that nobody leads")
        eventually(lambda: second("logs", str(job)).stdout == numbers(0, 25), 20)
        waiting = second.place.start("run", "--no-stage", "--", "echo", "late")
        first.restart()
        out, err = waiting.communicate(timeout=60)
        assert (waiting.returncode, out) == (0, b"late\n"), err
        assert second("wait", str(job), timeout=20).returncode == 3
        second.kill()
        assert first("run", "--no-stage", "--", "echo", "alone", timeout=30).stdout == b"alone\n"
        second.restart(wait=True)
        assert first("run", "--on", second.name, "--", "echo", "both", timeout=30).stdout == b"both\n"


def test_one_that_was_given_up_and_comes_back_ends_what_it_ran_and_joins_anew(three):
    home, worker, _ = three.nodes
    word = str(1_000_000 + os.getpid())
    client = home.place.start("run", "--on", worker.name, "--", "sh", "-c", f"echo up; exec sleep {word}")
    assert client.stdout.readline() == b"up\n"
    refused = home("peers", "forget", worker.name)
    assert refused.returncode == 1 and refused.stderr != b""
    worker.pause()
    eventually(lambda: home.peers()[worker.name]["state"] == "unreachable", 30)
    assert home("peers", "forget", worker.name).returncode == 0
    client.communicate(timeout=20)
    assert client.returncode == 125
    worker.resume()
    eventually(lambda: not [one for one in alive() if one.command == f"sleep {word}"], 20)
    eventually(lambda: worker.name in home.peers() and home.peers()[worker.name]["state"] == "up", 20)
    assert home("run", "--on", worker.name, "--", "echo", "back", timeout=30).stdout == b"back\n"


def test_who_is_left_takes_the_cluster_over_and_the_others_follow(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = cluster.nodes
        refused = second("peers", "recover")
        assert refused.returncode == 1 and b"has a leader" in refused.stderr
        gate = Gate(run)
        own = second.submit("--on", second.name, "--", "sh", "-c", f"({numbered(60, 0.02)}); {gate.wait}; exit 3")
        later = first.submit("--after", f"{own}:any", "--", "echo", "kept")
        eventually(lambda: second.runs(own), 30)
        eventually(lambda: second("status", later).returncode == 0, what="that the learner has the job")
        first.kill()
        eventually(lambda: second.status()["leader"] is None, 20, "that nobody leads")
        taken = second("peers", "recover")
        assert taken.returncode == 0, taken.stderr
        eventually(lambda: second.status()["leader"] == second.name, 30)
        eventually(lambda: second.peers()[first.name]["state"] == "unreachable")
        assert second("run", "--no-stage", "--", "echo", "on", timeout=20).stdout == b"on\n"
        gate.open()
        assert second("wait", str(own), timeout=20).returncode == 3
        assert second("logs", str(own)).stdout == numbers(0, 60)
        first.start()
        cluster.settle()
        assert first.status()["leader"] == second.name
        assert first("run", "--on", first.name, "--", "echo", "both", timeout=30).stdout == b"both\n"
        assert first("wait", str(later), timeout=20).returncode == 0


def test_a_founder_that_has_led_alone_for_a_moment_runs_nothing_again_of_what_it_had(run, gpl):
    """Its own log takes the outcomes, and is void."""
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = cluster.nodes
        ran, gate = run.base / "ran", run.base / "gate"
        script = f"echo $GPL_TASK_ID >> {ran}; [ $GPL_TASK_ID -lt 12 ] || until [ -e {gate} ]; do sleep 0.05; done"
        job = second.submit("--on", first.name, "--array", "0-199%1", "--", "sh", "-c", script)
        eventually(lambda: ran.exists() and "12" in ran.read_text().split(), 20)  # and 13 was placed with it
        eventually(lambda: second.job(job)["waiting"] == first.job(job)["waiting"], what="that the learner knows it")
        first.kill()
        eventually(lambda: second.status()["leader"] is None, 20, "that nobody leads")
        assert second("peers", "recover").returncode == 0
        second.pause()
        gate.touch()
        first.restart()
        eventually(lambda: "199" in ran.read_text(), 40, "that it has gone on alone")
        assert first("wait", str(job), timeout=20).returncode == 0
        second.resume()
        second("wait", str(job), timeout=40)
        assert ran.read_text().split().count("13") == 1
        assert first("run", "--on", first.name, "--", "echo", "back", timeout=30).stdout == b"back\n"


def test_a_founder_that_comes_back_asks_the_other_before_it_places(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = cluster.nodes
        ran, gate = run.base / "ran", run.base / "gate"
        before = second.submit("--on", first.name, "--", "sh", "-c", f"until [ -e {gate} ]; do sleep 0.05; done")
        job = second.submit("--after", f"{before}:any", "--no-stage", "--", "sh", "-c", f"echo $GPL_PEER >> {ran}")
        eventually(lambda: second.runs(before), 30)
        first.kill()
        gate.touch()
        eventually(lambda: second.status()["leader"] is None, 20, "that nobody leads")
        assert second("peers", "recover").returncode == 0
        second.pause()
        first.restart()
        assert first("wait", str(before), timeout=20).returncode == 0
        time.sleep(0.5)
        second.resume()
        assert second("wait", str(before), str(job), timeout=40).returncode == 0
        assert len(ran.read_text().split()) == 1


def test_a_job_after_a_takeover_gets_nothing_of_a_void_one(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = cluster.nodes
        second.kill()
        void = first.submit("--on", first.name, "--", "touch", "void")
        assert first("wait", str(void), timeout=30).returncode == 0
        first.kill()
        second.restart()
        eventually(lambda: second("peers", "recover").returncode == 0, 30)
        first.restart()
        cluster.settle()
        assert first("run", "--on", first.name, "--out", "*", "--", "touch", "new", timeout=30).returncode == 0
        assert os.listdir(first.place.work) == ["new"]


@needs("ptrace_attach")
def test_a_founder_whose_report_was_under_way_when_it_met_the_new_epoch_reports_again(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = cluster.nodes
        job = second.submit("--on", first.name, "--array", "0-39", "--", "sleep", "0.1")
        eventually(lambda: second.job(job)["succeeded"] > 0, 20)
        first.lose()
        eventually(lambda: second.status()["leader"] is None, 20, "that nobody leads")
        assert second("peers", "recover").returncode == 0
        second.pause()
        first.restart()
        eventually(lambda: first.status()["leader"] == first.name, 20, "that it leads alone")
        slow_disk = subprocess.Popen(["strace", "-fq", "-o", os.devnull, "-e", "trace=fdatasync", "-e",
                                      "inject=fdatasync:delay_enter=1000000", "-p", str(first.process.pid)])
        try:
            time.sleep(1.5)
            second.resume()
            eventually(lambda: "was taken over" in first.log.read_text(), 30)
        finally:
            slow_disk.terminate()
            slow_disk.wait()
        assert second("run", "--on", first.name, "--", "echo", "back", timeout=40).stdout == b"back\n"


@needs("ptrace_attach")
def test_a_leader_with_a_slow_disk_knows_a_job_that_a_follower_acknowledged(run, gpl):
    with Cluster(gpl, run.base, 3) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        with faulty(leader.process, "fdatasync", "delay_enter=700ms"):
            job = follower.submit("--", "true")
            assert leader.submit("--after", job, "--", "true") == job + 1
            assert leader.job(follower.submit("--", "true"))["job"] == job + 2


@needs("ptrace_attach")
def test_status_shows_a_job_as_ended_once_its_run_has_exited(run, gpl):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        with faulty(node.process, "fdatasync", "delay_enter=1s"):
            assert node("run", "--", "false").returncode == 1
            status = node.status()
        assert status["active"] == []
        assert [(job["job"], job["failed"]) for job in status["ended"]] == [(1, 1)]


@needs("tmpfs")
def test_the_queue_goes_on_while_the_leaders_disk_is_full(run, gpl):
    with contextlib.ExitStack() as stack:
        leader = Node(gpl, run.base / "lab1", "lab1")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m,mode=0700", "tmpfs", leader.place.state], check=True)
        stack.callback(subprocess.run, ["umount", "--lazy", leader.place.state], check=True)
        cluster = stack.enter_context(Cluster(gpl, run.base, 0))
        cluster.add(node=leader)
        other = cluster.add()
        cluster.settle(2)
        before = other.submit("--on", other.name, "--", "sleep", "600")
        job = other.submit("--after", f"{before}:any", "--on", other.name, "--", "true")
        # Into what is kept for jobs that run.
        (leader.place.state / "ballast").write_bytes(bytes(shutil.disk_usage(leader.place.state).free - MEG))
        assert other("cancel", str(before)).returncode == 0
        assert other("wait", str(job), timeout=20).returncode == 0


def test_what_a_peer_that_is_away_has_of_an_array_is_told_to_be_missing(three):
    home, (_, away) = three.leader(), three.followers()
    count = 3 * worker_cpus()  # all at once: each peer has some
    with without_copies(*three.nodes):
        job = home.submit("--array", f"0-{count - 1}", "--", "sh", "-c", "echo $GPL_PEER | tee r$GPL_TASK_ID; sleep 2")
        assert home("wait", str(job), timeout=30).returncode == 0
        three.quiesce()
        assert [node.job(job)["kept_files"] for node in three.nodes] == [count] * 3
        where = dict(line.strip("[").split("] ") for line in home("logs", str(job)).stdout.decode().splitlines())
        here = [task for task, name in where.items() if name != away.name]
        assert len(here) < count and len(home.job(job)["where"]) == 3
        assert (home.job(job)["output_copies"], home.job(job)["file_copies"]) == (2, 1)
        assert away.stop() == 0
    logs = home("logs", str(job), timeout=30)
    assert (logs.returncode, len(logs.stdout.splitlines())) == (0, count)
    got = home("get", str(job), "--into", "got", timeout=30)
    assert got.returncode == 1 and away.name.encode() in got.stderr
    assert sorted(os.listdir(home.place.work / "got")) == sorted(f"r{task}" for task in here)
    assert home("logs", f"{job}.{here[0]}", timeout=30).returncode == 0
    assert home("get", f"{job}.{here[0]}", "--into", "one", timeout=30).returncode == 0


@pytest.mark.parametrize("then", ["leave", "resume"])
def test_an_attached_array_has_all_output_once_though_a_worker_is_drained_in_the_middle(three, then):
    home, (_, worker) = three.leader(), three.followers()
    count = 30 * worker_cpus()
    gate = Gate(home.place)  # keeps the array running on the other peers
    script = f"echo $GPL_PEER; sleep 0.2; [ $GPL_PEER = {worker.name} -o $GPL_TASK_ID -lt {count // 2} ] || {gate.wait}"
    client = home.place.start("run", "--no-stage", "--array", f"0-{count - 1}", "--", "sh", "-c", script)
    lines = []
    while not lines or worker.name.encode() not in lines[-1]:
        lines.append(client.stdout.readline())
        assert lines[-1]
    assert worker("peers", "drain", timeout=20).returncode == 0
    eventually(lambda: worker.peers()[worker.name]["state"] == "drained", 30)
    assert not home.job(1)["client_gone"]
    assert worker(*(["leave"] if then == "leave" else ["peers", "resume"]), timeout=20).returncode == 0
    assert client.poll() is None
    gate.open()
    lines += client.stdout.readlines()
    assert (client.wait(), client.stderr.read()) == (0, b"")
    assert sorted(line.split()[0] for line in lines) == sorted(b"[%d]" % task for task in range(count))


def test_a_worker_that_leaves_when_it_is_idle_does_not_fail_an_attached_array(three):
    home, (_, worker) = three.leader(), three.followers()
    count = 3 * worker_cpus()
    gate = home.place.work / "gate"
    script = f'echo $GPL_PEER; sleep 1; [ $GPL_PEER = {worker.name} ] || until [ -e {gate} ]; do sleep 0.1; done'
    client = home.place.start("run", "--no-stage", "--array", f"0-{count - 1}", "--", "sh", "-c", script)
    lines = [client.stdout.readline() for _ in range(count)]
    assert any(worker.name.encode() in line for line in lines)
    eventually(lambda: worker("leave", timeout=30).returncode == 0, 20)
    gate.touch()
    assert client.communicate(timeout=30) == (b"", b"") and client.returncode == 0


@needs("mount_namespace")
def test_a_machine_that_is_restarted_loses_few_tasks_and_runs_none_twice(three):
    home, (_, worker) = three.leader(), three.followers()
    ran = home.place.base / "ran"  # After the boot, the project is another machine's, and the job's copy hides it.
    ran.touch()
    # Short ones, so that hundreds are placed at once; then it stands still.
    script = f"echo $GPL_TASK_ID >>{ran}; [ $GPL_TASK_ID != 700 ] || sleep 1000"
    job = home.submit("--on", worker.name, "--array", "0-1999%1", "--", "sh", "-c", script)
    eventually(lambda: "700" in ran.read_text().split(), 60)
    worker.lose()
    worker.boot()
    assert home("wait", str(job), timeout=120).returncode == 125
    numbers, ended = ran.read_text().split(), home.job(job)
    assert len(numbers) == len(set(numbers)) > ended["succeeded"]
    assert ended["failed"] <= 129  # what ran, and twice the 64 ends of a sync at most


def test_an_attached_array_brings_the_other_files_when_a_worker_is_lost(three):
    home, (_, worker) = three.leader(), three.followers()
    count = 3 * worker_cpus()
    gate = Gate(home.place)  # keeps each "end" behind the first lines of all tasks
    script = (f"echo $GPL_PEER | tee r$GPL_TASK_ID; printf end; {gate.wait}; "
              f"[ $GPL_PEER != {worker.name} ] || sleep 1000")
    client = home.place.start("run", "--array", f"0-{count - 1}", "--out", "r*", "--", "sh", "-c", script)
    where = dict(client.stdout.readline().decode().strip("[\n").split("] ") for _ in range(count))
    others = sorted(f"r{task}" for task, name in where.items() if name != worker.name)
    worker.lose()
    gate.open()
    eventually(lambda: home.job(1)["why"], 30)
    assert home.job(1)["why"].endswith((" task affected", " tasks affected"))
    assert home("peers", "forget", worker.name, timeout=30).returncode == 0
    rest, said = client.communicate(timeout=30)
    assert rest.count(b"end") >= len(others)
    assert client.returncode == 125 and worker.name.encode() in said
    assert f"{count - len(others)} of {count} tasks failed".encode() in said
    assert sorted(os.listdir(home.place.work)) == others


def test_one_of_three_takes_the_cluster_over(three):
    one, two, alone = three.nodes
    one.lose()
    two.lose()
    eventually(lambda: alone.status()["leader"] is None, 20, "that nobody leads")
    assert alone("peers", "recover").returncode == 0
    done = alone("run", "--", "echo", "on", timeout=20)
    assert (done.stdout, done.stderr) == (b"on\n", b"")
    one.start()
    two.start()
    three.settle()
    for node in three.nodes:
        assert node("run", "--on", node.name, "--", "echo", "x", timeout=30).stdout == b"x\n"


def test_a_voter_that_is_forgotten_leaves_no_ghost(three):
    lost = three.leader()
    home, other = (node for node in three.nodes if node is not lost)
    lost.kill()
    # Whoever sees that it is gone says so at once: nobody leads yet.
    forgotten = home("peers", "forget", lost.name, timeout=60)
    assert forgotten.returncode == 0, forgotten.stderr

    def has_one_voter_of_two(node):
        status = node.status()
        return status["leader"] is not None and (status["voters"], len(status["peers"])) == (1, 2)

    for node in (home, other):
        eventually(lambda one=node: has_one_voter_of_two(one), 40, "one voter of two")
        eventually(lambda one=node: lost.name not in one.peers())
    [learner] = [node for node in (home, other) if node is not three.leader()]
    learner.kill()
    assert three.leader()("run", "--no-stage", "--", "echo", "on", timeout=30).stdout == b"on\n"


def test_the_wish_to_forget_a_peer_with_a_leased_job_is_told_and_outlives_the_leader(three):
    leader = three.leader()
    home, worker = (node for node in three.nodes if node is not leader)
    home.submit("--no-stage", "--on", worker.name, "--on-loss", "retry", "--", "sleep", "100")
    eventually(lambda: b"running" in home("status", "1").stdout, 20)
    worker.kill()
    told = home("peers", "forget", worker.name, timeout=60)
    assert told.returncode == 0 and b"will be removed when the leases" in told.stderr, told.stderr
    leader.restart(wait=True)
    for node in (home, leader):
        eventually(lambda one=node: one.peers()[worker.name]["state"] == "given up", 20)


def test_changes_to_the_queue_without_a_leader_say_so(three):
    home, one, two = three.nodes
    ended = home.submit("--no-stage", "--", "true")
    assert home("wait", str(ended), timeout=20).returncode == 0
    waiting = home.submit("--no-stage", "--cpus", "10000", "--allow-pending", "--", "true")
    one.pause()
    two.pause()
    eventually(lambda: home.status()["leader"] is None, 20, "that nobody leads")
    clients = [home.place.start(*words) for words in (["cancel", str(waiting)], ["rerun", "--as-it-was", str(ended)])]
    forgets = home.place.start("peers", "forget", one.name)
    for client in (*clients, forgets):
        assert select.select([client.stderr], [], [], 30)[0] and b"no leader" in client.stderr.readline()
    forgets.kill()
    forgets.communicate()
    one.resume()
    two.resume()
    for client in clients:
        client.communicate(timeout=40)
        assert client.returncode == 0


def test_a_copy_of_the_only_voter_runs_nothing_until_it_is_told_that_the_original_is_gone(run, gpl):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        assert node("peers", "drain").returncode == 0
        job = node.submit("--no-stage", "--", "echo", "kept")
        assert node.stop() == 0
        folder = node.state() / "peer"
        (folder / "inode").write_text("damaged, and longer than a number")  # a start mends it
        node.restart(wait=True)
        assert node.stop() == 0
        shutil.copytree(folder.rename(run.base / "original"), folder)
        refused = node("worker", timeout=30)
        assert refused.returncode == 1 and b"is a copy" in refused.stderr and b"peer/inode" in refused.stderr
        (folder / "inode").unlink()
        node.restart(wait=True)
        assert node("peers", "resume").returncode == 0
        assert node("wait", str(job), timeout=20).returncode == 0


def test_a_submit_without_a_leader_says_so(three):
    home, one, two = three.nodes
    one.pause()
    two.pause()
    eventually(lambda: home.status()["leader"] is None, 20, "that nobody leads")
    shown = home("status").stdout.decode()
    assert "gpl peers recover" in shown
    eventually(lambda: home.peers()[one.name]["state"] == "unreachable", 20)
    for words in (["submit"], ["run"]):
        client = home.place.start(*words, "--no-stage", "--", "echo", "on")
        assert b"no leader" in client.stderr.readline()
        one.resume()
        out, _ = client.communicate(timeout=40)
        assert client.returncode == 0 and out
        one.pause()
        eventually(lambda: home.status()["leader"] is None, 20, "that nobody leads")
    one.resume()
    two.resume()
