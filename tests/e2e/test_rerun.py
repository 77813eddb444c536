"""gpl rerun with new options and commands."""
import re
import socket
import struct

from cluster import Cluster
from conftest import make_git
from test_finding import install
from test_habits import job, said


OWN_OPTIONS = {"local", "failed", "missing", "resume", "as-it-was", "everyone", "json", "quiet", "peers", "help",
               "generation", "append", "dry-run"}
KEPT_OPTIONS = {"each-file", "chunk", "skip-existing"}  # a rerun refuses them
SAMPLES = {"": "", "N": "2", "DUR": "1h", "SIZE": "1G"}  # by the placeholder in --help
# For the job options that need more than a sample: a value, and after "|" the options of the original job.
OPTIONS = {
    "gpus": "2", "gpu": "rocm", "gpu-memory": "40G | --gpus 2", "gpu-share": "| --gpu-memory 1G",
    "gpu-model": "*A100*", "compute-capability": "8.0", "no-build-check": "| --gpus 1", "cpus": "3",
    "memory": "1G", "framework": "torch>=2", "integration": "jax", "environment": "system",
    "image": "ubuntu:24.04", "platform": "linux/aarch64", "on": "lab9", "exclude": "lab8", "label": "a=b",
    "name": "new", "env": "A=1", "env-file": "variables", "secret": "LANG", "time-limit": "1h",
    "gpu-idle-limit": "1h | --gpus 1", "grace": "1m | --signal USR2", "signal": "USR1@2m | --grace 1m",
    "stall-limit": "1h | --grace 1m", "resume-args": "again | --checkpoint a --checkpoint-every 1m",
    "retries": "2", "retry-on": "3 | --retries 1", "on-loss": "retry", "priority": "4", "notify": "true",
    "preemptible": "", "assign-ahead": "", "after": "1:any", "allow-pending": "", "service": "web",
    "array": "2-5%2", "each-line": "variables", "grid": "a=1,2 | --grid b=1:3", "grid-file": "rows.csv",
    "max-failures": "2 | --array 0-3", "nodes": "2-3", "ranks-per-node": "2 | --nodes 2",
    "launcher": "mpirun | --nodes 2 --ranks-per-node 3", "start-timeout": "1m | --nodes 2 --launcher torchrun",
    "out": "new | --out old", "stage": "rows.csv", "data": "/etc/passwd", "worker-data": "/usr=link",
    "checkpoint": "b | --checkpoint a --checkpoint-every 1m", "checkpoint-every": "1m | --checkpoint a",
    "no-git": "", "no-stage": "", "no-project-files": "", "same-path": "", "no-same-path": "", "needs": "sh",
}


def number(place, *words, **options):
    done = place(*words, **options)
    assert done.returncode == 0, (words, done.stderr.decode())
    return int(done.stdout)


def output(place, *words, **options):
    """Reruns a job, and returns the sorted lines of its output without their task labels."""
    new = number(place, "rerun", *words, **options)
    said(place, "wait", new)
    return sorted(re.sub(r"^\[.*?\] ", "", line) for line in said(place, "logs", "--quiet", new).splitlines())


def unpack(stream):
    """Reads one value of the part of MessagePack that a list of jobs uses."""
    def integer(width):
        return int.from_bytes(stream.read(width), "big")
    tag = integer(1)
    if 0x90 <= tag <= 0x9f or tag == 0xdc:
        return [unpack(stream) for _ in range(integer(2) if tag == 0xdc else tag - 0x90)]
    if 0xc4 <= tag <= 0xc6:
        # The identity of a directory includes the time at which it was examined, and the machine's addresses.
        return re.sub(rb"(?s)\n(local|remote)\n.*", b"", stream.read(integer(1 << tag - 0xc4)))
    if 0xcc <= tag <= 0xcf:
        return integer(1 << tag - 0xcc)
    return tag if tag < 0x80 else {0xc0: None, 0xc2: False, 0xc3: True}[tag]


def description(peer, of):
    """The job's description as gpl-protocol(7) encodes it, without its tree and the job that it repeats."""
    with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as replies:
        connection.settimeout(30)
        connection.connect(str(peer.state() / "peer.sock"))
        packed = f"{of:02x}" if of < 128 else f"cc{of:02x}" if of < 256 else f"cd{of:04x}"
        hello, list_jobs = "01 9200 9200 930606c400", f"01 9201 9209 92 919400{packed}{packed}c3 c3"
        for payload in map(bytes.fromhex, (hello, list_jobs)):
            connection.sendall(struct.pack("<I", len(payload)) + payload)
            replies.read(5)  # the length and the format
            reply = unpack(replies)
    fields = reply[1][1][0][0][23]
    tree, checkpoint, sweep = 3, 14, 27
    del fields[sweep:]
    while len(fields) > checkpoint + 1 and not fields[-1]:  # defaults at the end are not encoded
        fields.pop()
    fields[0][2].sort()  # the variables
    fields[tree], fields[checkpoint] = None, fields[checkpoint] and fields[checkpoint][:2] + fields[checkpoint][7:]
    return fields


def job_options(run, command):
    """Maps each to its value."""
    found = re.findall(r"^  (?:-\w, )?--([a-z-]+) (\S*)", said(run, command, "--help"), re.MULTILINE)
    return {name: OPTIONS.get(name, SAMPLES.get(value, "text")) for name, value in found if name not in OWN_OPTIONS}


def test_rerun_has_every_job_option_of_submit(run):
    assert set(job_options(run, "rerun")) == set(job_options(run, "submit")) - {"no-default"} >= set(OPTIONS)


def test_each_option_gives_the_job_that_submit_would_and_survives_another_change(peer, run):
    (run.work / "variables").write_text("B=2\n")
    (run.work / "rows.csv").write_text("x,y\n1,2\n3,4\n")
    said(run, "peers", "drain")
    said(run, "serve", "--detach", "--allow-pending", "--name", "web", "--", "true")
    originals = {}
    for name, text in sorted(job_options(run, "rerun").items(), key=lambda item: item[0] == "no-git"):
        if name in KEPT_OPTIONS:
            assert b"keeps the files or chunks" in run("rerun", "last", "--" + name, *text.split()).stderr
            continue
        value, _, needed = text.partition("|")
        change = ["--" + name, *value.split()]
        base = (*needed.split(), *["--allow-pending"] * (name != "allow-pending"))
        if name == "no-git":
            make_git(run.work)("commit", "--allow-empty", "-m", "first")
            originals.clear()
        if base not in originals:
            originals[base] = number(run, "submit", *base, "--", "true")
        direct = number(run, "submit", *base, *change, "--", "true")
        expected = description(peer, direct)
        assert expected != description(peer, originals[base]), name
        for mode in ([], ["--as-it-was"]):
            # The other tests cover these exceptions.
            if not (mode and name in ("stage", "no-stage", "no-project-files", "no-same-path")):
                changed = number(run, "rerun", originals[base], *mode, *change)
                assert description(peer, changed) == expected, (name, mode)
            if name != "after" and not (mode and name == "secret"):
                assert description(peer, number(run, "rerun", direct, *mode, "--", "true")) == expected, (name, mode)


def test_new_inputs_join_the_original_code_through_another_peer(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = (node.place for node in cluster.nodes)
        first.bash("echo 'echo old $V $@ $(cat set/* more 2>&-)' > s.sh; mkdir ../set; echo a > ../set/a", check=True)
        said(first, "run", "--data", "../set", "--env", "V=1", "--", "sh", "s.sh")
        second.bash("""echo 'echo new' > s.sh; mkdir other; echo b > other/b; echo c > more; printf 'x\\ny\\n' > list
                       echo 'env = {V = "project"}' > .gpl.toml""", check=True)
        assert output(second, 1, "--data", "other=set", "--stage", "more") == ["old 1 b c"]
        assert [data["name"] for data in job(second, 2)["provenance"]["data"]] == ["set", "more"]
        assert output(second, 1, "--each-line", "list", "--env", "V=2") == ["old 2 x a", "old 2 y a"]
        assert output(second, 3, "--array", "1", "--", "sh", "s.sh", "--json") == ["old 2 --json y a"]
        assert output(second, 1, "--", "sh", "s.sh", "z" * 70000) == [f"old 1 {'z' * 70000} a"]
        assert output(second, 5, "--", "sh", "s.sh") == ["old 1 a"]
        assert "needs the current files" in said(second, "rerun", 1, "--no-stage", code=1)
        assert "needs the current files" in said(second, "rerun", 1, "--environment", "uv.lock", code=1)


def test_a_grid_keeps_the_parameters_and_tasks_that_are_not_named(peer, run):
    said(run, "run", "--name", "sweep", "--grid", "lr=a,b,c", "--grid", "batch=64", "--checkpoint", "ckpt", "--",
         "sh", "-c", "mkdir -p ckpt; echo {lr}{batch} >> ckpt/log; echo $(cat ckpt/log); [ {lr}{batch} != b64 ]",
         code=1)
    assert output(run, "sweep", "--failed", "--resume", "--grid", "batch=16", "--as-it-was") == ["b64 b16"]
    assert output(run, "1.2", "--grid", "batch=1:2", "--array", "%1") == ["c1", "c2"]
    assert output(run, "1.0-1", "--grid", "s=1,2", "--", "echo", "{lr}{s}") == ["a1", "a2", "b1", "b2"]
    for words, message in [("--resume --grid batch=1,2", "number of values"),
                           ("--failed --array 0", "cannot be combined"), ("--array 0-7", "only tasks 0 to 2"),
                           ("--resume --checkpoint other", "own --checkpoint"), ("--cpus x", "--cpus")]:
        assert message in said(run, "rerun", 1, *words.split(), code=2)
    assert said(run, "status", "-q", "last") == "4\n"


def test_a_secret_must_be_named_again_for_the_original_files(peer, run):
    said(run, "run", "--secret", "S", "--", "printenv", "S", env={"S": "old"})
    assert "Pass --secret S" in said(run, "rerun", 1, "--as-it-was", "--cpus", "1", env={"S": "new"}, code=1)
    assert output(run, 1, "--as-it-was", "--secret", "S", env={"S": "new"}) == ["new"]


def test_gpus_can_be_added_and_removed(peer, run):
    said(run, "submit", "--allow-pending", "--integration", "jax", "--on", "lab9", "--", "true")
    assert job(run, 1)["env"] != []
    assert job(run, number(run, "rerun", 1, "--gpu-memory", "8G"))["env"] == []
    asked = job(run, number(run, "rerun", 2, "--gpus", "0", "--on", ""))["asked"]
    assert asked == {**job(run, 1)["asked"], "on": None}


def test_calls_services_and_batch_scripts_take_the_changes_that_fit_them(peer, run):
    (run.work / "batch.sh").write_text("#!/bin/sh\n#SBATCH -o out\necho $1 $V\n")
    said(run, "call", "os:getenv", "V")
    said(run, "serve", "--detach", "--allow-pending", "--gpus", "9", "--name", "web", "--", "true")
    said(run, "submit", "batch.sh", "old")
    call = number(run, "rerun", 1, "--memory", "1G")
    said(run, "wait", call)
    assert job(run, call)["asked"]["memory_bytes"] == 10**9
    assert job(run, number(run, "rerun", "web", "--as-it-was", "--on-loss", "wait"))["on_loss"] == "wait"
    assert output(run, 3, "--as-it-was", "--env", "V=1", "--", "batch.sh", "new") == ["new 1"]
    for words in ("1 -- true", "1 --array 0-1", "web --start-timeout 1m", "3 -- true", "3 --nodes 2"):
        said(run, "rerun", *words.split(), code=2)
    said(run, "cancel", "--wait", "all")


def test_the_original_code_runs_in_a_new_environment_and_without_git(peer, run):
    (run.work / "s.sh").write_text('echo "[$VIRTUAL_ENV]" $(ls -A)')
    make_git(run.work)("commit", "--allow-empty", "-m", "first")
    assert "[] .git s.sh" in said(run, "run", "--", "sh", "s.sh")
    (run.work / "s.sh").unlink()
    python = install(run, "1.0")
    said(run, "rerun", 1, "--as-it-was", "--no-git", "--environment", python, "--worker-data", "/usr=link")
    assert f"[{python}] link s.sh" in said(run, "attach", 2)
    assert job(run, 2)["provenance"]["packages"] == {"rarelib": "1.0"}


def test_numbers_after_dashes_are_still_jobs(peer, run):
    for _ in range(2):
        said(run, "run", "--", "true")
    assert run("rerun", 1, "--", 2).stdout == b"3\n4\n"
    said(run, "run", "--name", "train", "--", "true")
    assert run("rerun", 1, "--", "train").stdout == b"6\n7\n"
    said(run, "wait", "3-7")
