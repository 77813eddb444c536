"""Groups that pool their machines: reservations, drains with a deadline, time limits, authors and usage."""
import csv
import datetime
import json
import time

import pytest
from cluster import Cluster, Node
from conftest import eventually
from members import admit, ok, refused
from test_fair_share import Person

# Prints the machine's name, or exits with 3 if it has resumed from its checkpoint.
RESUMABLE = ("--checkpoint", "ckpt", "--", "sh", "-c", 'hostname; cat ckpt/step 2>&- && exit 3; '
             'trap "mkdir -p ckpt; echo 7 > ckpt/step" TERM; sleep 300 & echo ready; wait')


@pytest.fixture
def node(run, gpl):
    with Cluster(gpl, run.base, 1, ["cpus = 2\n"]) as made:
        yield made.nodes[0]


@pytest.fixture
def nodes(run, gpl):
    with Cluster(gpl, run.base, 3, ["cpus = 2\n"] * 3) as made:
        yield made.nodes


def start(person, *words):
    job = person.submit(*words)
    eventually(lambda: b"ready" in person("logs", job).stdout)
    return job


def text_of(person, *words):
    done = person(*words)
    return (done.stdout + done.stderr).decode()


def test_a_guest_yields_to_the_owner_and_resumes_elsewhere_from_its_checkpoint(nodes):
    admin = nodes[0]
    ana, bob = Person(admin, "ana"), Person(admin, "bob")
    blocker = admin.submit("--on", "lab1", "--cpus", "2", "--", "sleep", "300")
    ok(admin, "peers", "reserve", "lab2", "--for", "ana,al", "--reason", "vision group")
    ok(admin, "peers", "reserve", "lab3", "--for", "bob")
    assert "permission denied" in text_of(bob, "peers", "unreserve", "lab2")
    assert "reserved for al and ana (vision group)" in text_of(bob, "status")
    assert "reserved for al and ana" in text_of(bob, "run", "--explain", "--on", "lab2", "--", "true")
    own = start(bob, "--cpus", "2", "--", "sh", "-c", "echo ready; sleep 300")
    waiting = bob.submit("--", "true")
    guest = start(bob, "--cpus", "2", "--preemptible", *RESUMABLE)
    assert [admin.job(job)["where"] for job in (own, waiting, guest)] == [["lab3"], [], ["lab2"]]

    start(ana, "--cpus", "2", "--", "sh", "-c", "echo ready; sleep 300")
    ok(admin, "cancel", blocker)
    assert bob("wait", guest).returncode == 3
    assert bob("logs", guest).stdout.split()[-2:] == [b"lab1", b"7"]
    ok(admin, "peers", "unreserve", "lab2")
    assert [len(peer["reservations"]) for peer in admin.peers().values()] == [0, 0, 1]
    events = json.loads(ok(admin, "members", "--history", "--json"))["events"]
    assert {"reserve", "unreserve"} <= {event["action"] for event in events}


def test_maintenance_starts_on_time_while_short_jobs_fill_the_gap(nodes):
    admin = nodes[0]
    ana = Person(admin, "ana")
    here = ("--on", "lab2", "--grace", "2s")
    running = start(ana, *here, "--", "sh", "-c", "echo ready; sleep 300")
    ok(admin, "peers", "reserve", "lab2", "--maintenance", "--from", "1h")
    unlimited = ana.submit(*here, "--", "true")
    assert ana("run", *here, "--time-limit", "50m", "--", "true").returncode == 0
    assert admin.job(unlimited)["reason"] == "reserved"
    assert "is due for maintenance" in text_of(ana, "status", running)

    ok(admin, "peers", "reserve", "lab2", "--maintenance", "--from", "5s")
    assert ana("wait", running).returncode == 124
    assert admin.job(running)["outcome"]["reason"] == "maintenance"
    assert "is due for maintenance" in text_of(ana, "logs", running)
    starts = min(rule["from_ms"] for rule in admin.peers()["lab2"]["reservations"])
    assert admin.job(running)["ended_ms"] >= starts - 2000, "the job has kept all time but its grace period"
    eventually(lambda: time.time() * 1000 > starts)
    guest = ana.submit(*here, "--preemptible", "--", "true")
    assert admin.job(guest)["reason"] == "reserved"
    assert 'gpl_peer_in_maintenance{peer="lab2"} 1' in ok(admin, "metrics")
    assert "several reservations" in refused(admin, "peers", "unreserve", "lab2")
    for number in (1, 2):
        ok(admin, "peers", "unreserve", "lab2", number)
    assert ana("wait", unlimited, guest).returncode == 0


def test_a_drain_names_its_jobs_and_ends_at_its_deadline(node):
    ana = Person(node, "ana")
    guest = start(ana, "--preemptible", *RESUMABLE)
    plain = start(ana, "--name", "train", "--", "sh", "-c", "echo ready; sleep 300")
    assert f"job {plain} of ana@" in text_of(node, "peers", "drain", "--no-wait")
    eventually(lambda: "lab1 is draining" in text_of(ana, "logs", plain))
    assert 'gpl_peer_draining{peer="lab1"} 1' in ok(node, "metrics")

    ok(node, "peers", "drain", "--no-wait", "--deadline", "1h")
    eventually(lambda: node.job(guest)["state"] == "queued")
    node.restart(wait=True)
    eventually(lambda: "stops it in" in text_of(ana, "status", plain))
    assert node.runs(plain) and len(node.peers()["lab1"]["drain_deadlines"]) == 1
    eventually(lambda: "stops it in" in text_of(ana, "logs", plain))

    ok(node, "peers", "drain", "--deadline", "now")
    assert (ana("wait", plain).returncode, node.job(plain)["outcome"]["reason"]) == (124, "drain")
    ok(node, "peers", "resume")
    assert ana("wait", guest).returncode == 3
    assert node.peers()["lab1"]["drain_deadlines"] == []

    saved = start(ana, *RESUMABLE)
    ok(node, "peers", "drain", "--deadline", "100ms")
    ok(node, "peers", "resume")
    assert ana("wait", saved).returncode == 3


def test_a_job_is_told_when_its_stop_is_called_off(node):
    job = start(node, "--", "sh", "-c", "echo ready; sleep 300")
    ok(node, "peers", "drain", "--no-wait", "--deadline", "1h")
    eventually(lambda: "stops it in" in text_of(node, "logs", job))
    ok(node, "peers", "resume")
    eventually(lambda: "called off" in text_of(node, "logs", job))


def test_a_machine_takes_itself_back_without_a_leader(nodes):
    lent = nodes[2]
    mark = lent.place.base / "stopped"
    job = start(Person(nodes[0], "ana"), "--on", "lab3", "--", "sh", "-c",
                f"trap 'touch {mark}' TERM; sleep 300 & echo ready; wait")
    for other in nodes[:2]:
        other.pause()
    ok(lent, "peers", "drain", "--deadline", "now", timeout=60)
    assert mark.exists()
    for other in nodes[:2]:
        other.resume()
    assert nodes[0]("wait", job, timeout=60).returncode == 124


@pytest.mark.parametrize("words", [
    "reserve lab1", "reserve --for ana", "reserve lab1 --for ana --maintenance", "reserve lab1 --for ana,",
    "reserve lab1 --for a@b", "reserve lab1 --maintenance --from 2001-01-01", "reserve lab1 --maintenance --until 5",
    "reserve lab1 --maintenance --from 2099-02-30", "reserve lab1 --maintenance --from 2099-01-02 --until 2099-01-01",
    "reserve lab1 --maintenance --reason " + "x" * 201, "unreserve", "unreserve lab1 x", "resume --deadline 1h",
    "drain --deadline soon", "reserve lab1 --maintenance --from 2099-03"], ids=lambda words: words[:60])
def test_an_invalid_reservation_or_deadline_is_a_usage_error(run, words):
    assert run("peers", *words.split()).returncode == 2


def test_jobs_get_the_default_time_and_memory_and_cannot_exceed_the_maximum(node):
    ana = Person(node, "ana")
    ok(node, "quota", "--default", "--default-time", "1h", "--max-time", "2h", "--default-memory", "200MiB")
    done = ana("submit", "--", "sleep", "300")
    assert b"--time-limit 1h and --memory" in done.stderr
    job = node.job(int(done.stdout))
    assert (job["time_limit_ms"], job["asked"]["memory_bytes"]) == (3_600_000, 200 << 20)
    done = ana("submit", "--time-limit", "3h", "--", "true")
    assert done.returncode == 125 and b"exceeds ana's maximum of 2h" in done.stderr
    for limit, code in ("none", 1), ("+2h", 1), ("2h", 0):
        assert ana("modify", job["job"], "--time-limit", limit).returncode == code
    ok(node, "quota", "ana", "--max-time", "none")
    ana.submit("--time-limit", "3h", "--", "true")


def test_a_nested_job_belongs_to_the_owner_of_its_parent(node):
    ana = Person(node, "ana")
    ok(node, "quota", "ana", "--max-time", "1h")
    submit = f"XDG_STATE_HOME={node.place.state} XDG_CONFIG_HOME={node.place.config} {node.place.gpl} submit"
    script = f"! {submit} --time-limit 2h -- true && {submit} -- sleep 300"
    done = ana("run", "--", "sh", "-c", script)
    assert done.returncode == 0 and b"ana's maximum" in done.stderr, done.stderr
    assert ana("cancel", int(done.stdout)).returncode == 0


def test_the_owner_sees_who_changed_a_job_and_cannot_lift_a_lock(node):
    ana = Person(node, "ana")
    ok(node, "peers", "drain")
    job = ana.submit("--", "true")
    assert "only an administrator" in text_of(ana, "hold", "--lock", job)
    ok(node, "hold", "--lock", job)
    ok(node, "modify", "--lock", "--time-limit", "10m", job)
    for words in ("release", job), ("modify", "--time-limit", "none", job):
        done = ana(*words)
        assert done.returncode == 1 and b"administrator" in done.stderr
    assert node.job(job)["locks"]["time_limit_ms"] == 600_000
    ok(node, "release", job)
    ok(node, "peers", "resume")
    assert ana("wait", job).returncode == 0

    with ana.place.start("run", "--", "sh", "-c", "echo ready; sleep 300", command=ana.PREFIX) as attached:
        assert attached.stdout.readline() == b"ready\n"
        ok(node, "exec", job + 1, "--", "true")
        ok(node, "cancel", job + 1)
        errors = attached.communicate(timeout=30)[1].decode()
    entered, cancelled = node.job(job + 1)["changes"]
    assert (entered["action"], cancelled["action"]) == ("exec", "cancel")
    assert f"was cancelled by {cancelled['by']}" in errors
    for command in "status", "wait":
        assert f"cancelled by {cancelled['by']}" in text_of(ana, command, job + 1)


def test_the_owner_cannot_replace_a_locked_service(node):
    ana = Person(node, "ana")
    serve = ("serve", "--name", "web", "--", "/usr/bin/python3", "-m", "http.server", "-b", "127.0.0.1", "{port}")
    assert ana(*serve).returncode == 0
    ok(node, "modify", "--lock", "--replicas", "1", "1")
    assert "only an administrator can update it" in text_of(ana, *serve[:1], "--replicas", "2", *serve[1:])


def test_inviting_the_name_of_a_former_member_warns(node):
    device = Node(node.place.gpl, node.place.base / "laptop", "laptop")
    assert "former member" not in text_of(node, "invite", "ana")
    admit(node, device, "ana")
    assert "former member" not in text_of(node, "invite", "ana")
    ok(node, "revoke", "ana")
    assert "a former member was named ana" in text_of(node, "invite", "ana")


def test_usage_of_a_period_outlives_the_jobs_and_keeps_names_as_text(node):
    def rows(*period):
        return {row["user"]: float(row["cpu_hours"])
                for row in csv.DictReader(ok(node, "usage", "--csv", *period).splitlines())}

    for name in ("=1+1", "007", "ana2", "jan2"):
        assert Person(node, name)("run", "--cpus", "2", "--", "sleep", "0.3").returncode == 0
    ok(node, "forget", "--everything", "1-4")
    node.restart(wait=True)
    hours = rows("--since", "2d")
    assert hours == rows() and list(hours) == ["'007", "'=1+1", "ana2", "'jan2"] and min(hours.values()) > 0
    assert set(rows("--until", "2d").values()) == {0}
    today = datetime.datetime.now(datetime.timezone.utc).date()
    assert json.loads(ok(node, "usage", "--json", "--since", "2020-01-31", "--until", today))["until"] == str(today)
    for words in "--since 2020-02-30", "--since 1d --until 3d", "--until 2020-12", "--csv --json":
        refused(node, "usage", *words.split(), code=2)
