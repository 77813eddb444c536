"""Finding a job again: provenance, search, names and the limits of history."""
import json
import re
import sys

from cluster import Cluster
from conftest import eventually, make_git, worker_cpus
from fake_gpus import add_gpu_node
from members import admit, history, ok, refused
from test_habits import gate, job, said
from test_members import lab


def install(place, version):
    """Returns a virtual environment with this version of one package."""
    root = place.base / "venv"
    place.command(sys.executable, "-m", "venv", "--without-pip", "--clear", root, check=True)
    record = next(root.glob("lib/*/site-packages")) / f"rarelib-{version}.dist-info"
    record.mkdir()
    (record / "METADATA").write_text(f"Metadata-Version: 2.1\nName: rarelib\nVersion: {version}\n")
    return root


def test_status_shows_and_finds_what_made_a_job(peer, run):
    assert "you have no jobs" in said(run, "status", "--all")
    assert "gpl status --all" in said(run, "history")
    git = make_git(run.work)
    run.bash("echo 1 > code; echo 1 > ../images; mkdir sub ../work2", check=True)
    git("add", "code")
    git("commit", "-m", "first")
    commit = run.bash("echo 2 > code; git rev-parse HEAD").stdout.decode().strip()
    said(run, "run", "--name", "base", "--environment", install(run, "1.0"), "--data", "../images", "--env", "LR=0.1",
         "--env", "HF_TOKEN=hunter2", "--secret", "S", "--", "echo", "Adam", env={"S": "hunter2"})
    said(run, "run", "--environment", install(run, "2.0"), "--", "true", cwd=run.work / "sub")
    said(run, "run", "--grid", "opt=sgd", "--", "echo", "{opt}", cwd=run.base / "work2")
    text = said(run, "status", "base")
    for part in (f"{commit} (with uncommitted changes)", f"images from {run.base}/images (", "LR=0.1", "1 package)"):
        assert part in text
    assert "hunter2" not in text + said(run, "status", "--json", "1")
    assert [job(run, each)["provenance"]["packages"] for each in (1, 2)] == [{"rarelib": "1.0"}, {"rarelib": "2.0"}]
    assert re.search(rf"\d{{4}}-\d\d-\d\d \d\d:\d\d +{run.work} +base: echo Adam", said(run, "status", "--all"))
    for words, found in [("--dir .", "1-2"), ("--dir sub/", "2"), ("--dir /", "1-3"), ("--dir gone", ""),
                         ("--search adam", "1"), (f"--search {commit[:7]} --search lr=0.1", "1"),
                         ("--search images", "1"), ("--search opt=sgd", "3"), ("--search hunter2", "")]:
        assert said(run, "status", "-q", *words.split()).strip() == found, words
    said(run, "status", "--search", "", code=2)


def test_python_calls_share_a_line_and_have_their_packages(peer, run):
    python = {"VIRTUAL_ENV": str(install(run, "1.0"))}
    for _ in range(4):
        said(run, "call", "os:getpid", env=python)
    assert re.search(r"\n1-4 +succeeded .* 4 Python jobs", said(run, "status", "--all"))
    assert len(said(run, "status", "--search", "getpid").splitlines()) == 5
    assert job(run, 4)["provenance"]["packages"] == {"rarelib": "1.0"}


def test_a_job_keeps_the_driver_that_it_ran_with_and_a_waiting_one_can_get_other_gpus(gpl, run):
    with Cluster(gpl, run.base, 0) as cluster:
        node = add_gpu_node(cluster, 2)
        said(node, "run", "--gpus", "1", "--array", "0-2", "--", "true")
        node.submit("--gpus", "3", "--allow-pending", "--", "true")
        node.submit("--gpus", "1", "--after", "2", "--", "true")
        node.gpus.case["driver"] = "570.10"
        node.gpus.write()
        node.restart(wait=True)

        def has_new_driver():
            said(node, "run", "--gpus", "1", "--", "true")
            return "570.10" in said(node, "status", "last")
        eventually(has_new_driver)
        said(node, "modify", "3", "--gpu-memory", "900G", code=1)
        said(node, "modify", "2", "--gpus", "2")
        said(node, "wait", "2-3")
        assert "RTX 4090 on lab1 (driver 550.54, 3 tasks)" in said(node, "status", "1")
        assert "2 x NVIDIA GeForce RTX 4090 on lab1 (driver 570.10)" in said(node, "status", "2")


def test_names_work_like_numbers(peer, run):
    for version in ("old", "new"):
        said(run, "run", "--name", "sweep", "--array", "0-1", "--", "sh", "-c", f"echo {version}$GPL_TASK_ID | tee m")
    assert "Using the newest, job 2" in said(run, "logs", "sweep")
    assert said(run, "logs", "--quiet", "sweep.1") == "new1\n"
    assert "several jobs" in said(run, "forget", "sweep", code=2)
    inputs = ["--data", "sweep.1:m", "--data", "1.0:m=o"]
    assert said(run, "run", "--quiet", *inputs, "--", "cat", "m", "o") == "new1\nold0\n"
    assert said(run, "attach", "--quiet", said(run, "rerun", "--quiet", "3").strip()) == "new1\nold0\n"
    assert "no such tasks" in said(run, "submit", "--data", "sweep.7:m", "--", "true", code=125)
    (run.work / "sweep:m").write_text("local\n")
    assert said(run, "run", "--quiet", "--data", "sweep:m=m", "--", "cat", "m") == "local\n"
    said(run, "modify", "1", "--name", "sweep-best")
    assert said(run, "status", "-q", "sweep-best,sweep,4").split() == ["1", "2", "4"]
    said(run, "run", "--after", "sweep*:any", "--after", "last", "--", "true")
    assert [(each["job"], each["how"]) for each in job(run, "last")["after"]] == [(1, "any"), (2, "any"), (5, "ok")]
    assert b"whole job" in run("submit", "--after", "sweep.1", "--", "true").stderr
    assert job(run, said(run, "rerun", "--quiet", "--as-it-was", "1").strip())["name"] == "sweep-best"
    program = ("import gpulayer; read = gpulayer.function(after='sweep', data='sweep.0:m')(lambda: open('m').read());"
               "print(gpulayer.job('sweep').id, read.remote())")
    done = run.command(sys.executable, "-c", program, env={"PYTHONPATH": said(run, "python", "--path").strip()})
    assert done.stdout == b"2 new0\n\n", done.stderr


def test_a_name_of_two_active_jobs_is_not_guessed_and_an_array_gets_a_new_limit(peer, run):
    for _ in range(2):
        said(run, "submit", "--name", "twin", "--allow-pending", "--gpus", "9", "--", "true")
    assert "several jobs" in said(run, "cancel", "twin", code=2)
    said(run, "submit", "--array", "0-1%1", "--", "sh", "-c", gate(run, "open"))
    said(run, "modify", "3", "--array", "%2")
    eventually(lambda: job(run, 3)["under_way"] == min(2, worker_cpus()))
    assert "not an array" in said(run, "modify", "1", "--array", "%2", code=1)
    said(run, "cancel", "--wait", "all")


def test_plain_runs_have_names_too(run):
    for text in ("old", "new"):
        said(run, "run", "--out", "", "--name", "base", "--", "sh", "-c", f"echo {text} > m")
    assert "several jobs" in said(run, "forget", "base", code=2)
    said(run, "get", "base")
    assert (run.work / "m").read_text() == "new\n"


def test_the_limits_of_history_persist_and_a_package_list_outlives_its_first_job(peer, run):
    for words in ("--keep 1m", "--keep 90", "--keep-jobs 5", "--keep-jobs many"):
        said(run, "history", *words.split(), code=2)
    assert "kept for 90d" in said(run, "history", "--keep", "90d")
    said(run, "history", "--keep-jobs", "1000")
    python = install(run, "1.0")
    said(run, "run", "--out", "", "--environment", python, "--", "true")
    said(run, "run", "--out", "", "--environment", python, "--", "touch", "model")
    assert sum(path.read_bytes().count(b"rarelib 1.0") for path in (peer.state() / "peer/log").iterdir()) == 1
    peer.restart()
    limits = json.loads(said(run, "history", "--limits", "--json"))
    assert (limits["keep_ms"], limits["keep_jobs"]) == (90 * 86400_000, 1000)
    said(run, "submit", "--allow-pending", "--gpus", "9", "--", "true")
    for _ in range(10):
        said(run, "rerun", "--as-it-was", "3-9999", timeout=300)
    said(run, "cancel", "all")
    eventually(lambda: run("status", "1").returncode == 1)
    kept = job(run, 2)
    assert kept["provenance"]["packages"] == {"rarelib": "1.0"}
    assert kept["kept_until_ms"] - kept["ended_ms"] > 89 * 86400_000


def test_a_user_can_neither_search_nor_change_what_belongs_to_others(gpl):
    with lab(gpl, 1, "laptop") as (admin, bob):
        admit(admin, bob, "bob")
        ok(admin, "run", "--env", "PLAN=merger", "--", "echo", "public")
        assert ok(bob, "status", "-q", "--everyone", "--search", "public") == "1"
        for words in (["--search", "merger"], ["--search", "PLAN"], ["--dir", "/"]):
            assert ok(bob, "status", "-q", "--everyone", *words) == ""
        assert str(admin.work) not in ok(bob, "status", "--all", "--everyone")
        assert bob.told("status", "1")["jobs"][0]["provenance"] is None
        for words in (["rerun", "1", "--", "env"], ["history", "--keep", "1h"], ["modify", "1", "--name", "mine"]):
            assert "permission denied" in refused(bob, *words)
        ok(admin, "history", "--keep", "30d")
        assert "30d" in ok(bob, "history", "--limits")
        assert ("keep", "history for 30d") in [event[1:] for event in history(admin)]
        ok(bob, "run", "--env", "PLAN=thesis", "--", "true")
        assert "PLAN=(hidden)" in ok(admin, "status", "2")
        (bob.work / "extra").write_text("more")
        again = ok(bob, "rerun", "2", "--as-it-was", "--data", "extra", "--", "cat", "extra")
        assert ok(bob, "attach", again) == "more"
