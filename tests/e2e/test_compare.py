"""gpl compare, and the same table in the API of gpl web."""
import csv
import io
import json
import pathlib
import shutil
import tempfile

import pytest
from cluster import Cluster
from conftest import TIME_SCALE, eventually, make_git
from continuity import without_copies
from fake_gpus import add_gpu_node
from gates import Gate
from machines import cluster, machines
from pythons import Venv
from sshd import Sshd
from test_web import Web
from web_lab import member

TRAIN = """
import argparse, json, socket
parser = argparse.ArgumentParser()
parser.add_argument("--lr", type=float)
parser.add_argument("--width", type=int)
args = parser.parse_args()
json.dump({"loss": abs(args.lr - 0.01) + abs(args.width - 32), "host": socket.gethostname()}, open("metrics.json", "w"))
open("model.pt", "w").write(f"{args.lr} {args.width}")
"""
BY_LOSS = ["--metrics", "m", "--sort", "loss"]
HOSTILE = ["a b", "../x/y", "$(touch made)", "=SUM(1)", "<b>\"x\",y</b>", "-2+3", "@a", "\x1b[2J", "-0.5"]


def compare(place, *arguments, code=0):
    done = place("compare", "--json", *arguments)
    assert done.returncode == code, done.stderr.decode()
    return json.loads(done.stdout)


def losses(table):
    return [run["metrics"].get("loss") for run in table["runs"]]


def finish(node, *arguments, **options):
    job = node.submit(*arguments, **options)
    node("wait", job)
    return job


def with_files(node, contents, *options):
    """Runs an array in which task N writes contents[N] to the file m."""
    for task, content in enumerate(contents):
        (node.place.work / str(task)).write_bytes(content if isinstance(content, bytes) else content.encode())
    return finish(node, "--array", f"0-{len(contents) - 1}", *options, "--", "sh", "-c", "cp $GPL_TASK_ID m")


def test_one_command_names_the_best_run_of_a_grid_on_two_hosts_and_one_fetches_its_model(gpl):
    with machines(gpl, 2) as (one, two):
        cluster(one, two)
        eventually(lambda: [peer["state"] for peer in one.peers().values()] == ["up", "up"])
        (one.work / "train.py").write_text(TRAIN)
        # Each task takes a whole host, so the first two start on different ones.
        one("submit", "--cpus", one.told("devices")["host"]["cpus"], "--grid", "lr=0.1,0.01,0.001", "--grid",
            "width=8,16,32,64", "--", "/usr/bin/python3", "train.py", "--lr", "{lr}", "--width", "{width}", check=True)
        one("wait", "last", check=True)
        runs = compare(one, "last", "--metrics", "metrics.json")["runs"]
        assert len(runs) == 12 and {run["metrics"]["host"] for run in runs} == {"lab1", "lab2"}
        assert all(run["details"]["time"] > 0 for run in runs)
        done = one("compare", "last", "--metrics", "metrics.json", "--sort", "loss", "--limit", 1, text=True)
        assert (done.returncode, done.stderr) == (0, "")
        header, best = map(str.split, done.stdout.splitlines())
        assert header == ["job", "lr", "width", "loss", "host", "time"]
        assert best[:4] == ["1.6", "0.01", "32", "0.0"]
        one("get", best[0], "model.pt", check=True)
        assert [path.read_text() for path in one.work.rglob("model.pt")] == ["0.01 32"]


def test_metrics_are_read_through_ssh(gpl):
    with machines(gpl, 2) as (server, laptop):
        server.work_on()
        Sshd(server).admit(laptop)
        laptop.env["GPL_PEERS"] = "ssh://lab1"
        laptop("run", "--grid", "x=2,1", "--", "sh", "-c", 'printf "loss\n$0\n" > m', "{x}", check=True)
        assert losses(compare(laptop, "last", *BY_LOSS)) == [1, 2]


def test_jobs_are_compared_without_a_cluster(run):
    (run.work / "train.py").write_text(TRAIN)
    for width in 8, 32:
        run("run", "--", "/usr/bin/python3", "train.py", "--lr", "0.01", "--width", width, check=True)
    table = compare(run, "all", "--metrics", "metrics.json", "--sort", "loss")
    assert [(each["id"], each["details"]["arg.width"]) for each in table["runs"]] == [("2", "32"), ("1", "8")]
    assert b"use --metrics metrics.json" in run("compare", "all").stderr
    assert compare(run, "L1")["runs"][0]["id"] == "L1"


@pytest.mark.parametrize("arguments, message", [
    ([], "missing JOB"), (["1", "--json", "--csv"], "exclude"), (["1", "--limit", "0"], "positive"),
    (["1", "--metrics", "a/../../m"], "inside"), (["1", "2", "--diff", "--csv"], "no table")])
def test_usage_errors(run, arguments, message):
    done = run("compare", *arguments, text=True)
    assert done.returncode == 2 and message in done.stderr


def test_without_the_worker_copies_are_read_and_anything_else_fails_the_command(gpl, run):
    with Cluster(gpl, run.base, 2) as lab:
        home, worker = lab.nodes
        gate = Gate(run)
        worse = with_files(home, ['{"loss": 3}'], "--on", "lab1")
        copied = with_files(home, ['{"loss": 2}'], "--on", "lab2", "--out", "m")
        saved = home.submit("--on", "lab2", "--checkpoint", "state", "--checkpoint-every", "1s", "--", "sh", "-c",
                            f"mkdir -p state; cp 0 state/m; {gate.wait}")
        eventually(lambda: home.job(copied)["file_copies"] == 2 and b"lab1 and lab2" in home("status", saved).stdout
                   .replace(b"lab2 and lab1", b"lab1 and lab2"))
        with without_copies(home):
            best = with_files(home, ['{"loss": 1}'], "--on", "lab2")
            worker.lose()
        assert losses(compare(home, worse, copied, *BY_LOSS)) == [2, 3]
        done = home("compare", worse, best, *BY_LOSS, "--limit", 1, "--quiet", text=True)
        assert done.returncode == 1
        assert "lab2, which is unreachable" in done.stderr and "may not be the best" in done.stderr
        assert losses(compare(home, saved, "--metrics", "state/m", code=1)) == [2]
        worker.restart(wait=True)
        eventually(lambda: home("compare", best, *BY_LOSS).returncode == 0)
        assert compare(home, best)["runs"][0]["details"]["time"] >= 0
        gate.open()
        home("wait", saved)


class TestInOneCluster:
    @pytest.fixture(scope="class")
    def lab(self, gpl):
        with tempfile.TemporaryDirectory(prefix="gpl-e2e-") as base, Cluster(gpl, pathlib.Path(base), 0) as lab:
            add_gpu_node(lab, 1, model="NVIDIA A100")
            add_gpu_node(lab, 1, model="NVIDIA L4")
            yield lab.settle()

    @pytest.fixture
    def node(self, lab):
        node = lab.nodes[0]
        node.place.work = pathlib.Path(tempfile.mkdtemp(dir=node.place.base))
        return node

    def test_a_hidden_variable_that_differs_is_a_column(self, node):
        jobs = [finish(node, "--env", f"SORT_KEY={value}", "--env", "TOKEN=same", "--", "true") for value in "aba"]
        details = [run["details"] for run in compare(node, *jobs)["runs"]]
        assert [each["env.SORT_KEY"] for each in details] == ["(hidden 1)", "(hidden 2)", "(hidden 1)"]
        assert "env.TOKEN" not in details[0]

    def test_hydras_overrides_are_separate_arguments(self, node):
        jobs = [finish(node, "--", "true", "epochs=1", f"+a.b={n}", f"++c/d={n}", f"epochs={n}") for n in (4, 6)]
        details = compare(node, *jobs)["runs"][1]["details"]
        assert [details[f"arg.{name}"] for name in ("epochs", "a.b", "c/d")] == ["6"] * 3

    def test_only_differences_are_columns(self, node):
        work = node.place.work
        git = make_git(work)
        (work / "train.py").write_text("old = 1\n")
        git("add", ".")
        git("commit", "-m", "Start")
        venv = Venv(node.place.base / "venv")
        venv.install("same", "1")
        data = node.place.base / "set"
        data.mkdir()
        jobs = []
        for number in 1, 2:
            venv.install("changed", str(number))
            (data / "rows").write_text(str(number))
            jobs.append(finish(node, "--on", f"lab{number}", "--gpus", 1, "--data", data, "--", "python", "train.py",
                               "--seed", 1, "--bias", -number, f"opt.lr={number}", env=venv.active(node.place)))
            (work / "train.py").write_text("exit(3)\n")
        old, new = (run["details"] for run in compare(node, *jobs)["runs"])
        assert set(old) == {"arg.bias", "arg.opt.lr", "commit", "source", "package.changed", "data.set", "gpu",
                            "outcome", "time"}
        assert [new[key] for key in ("arg.bias", "commit", "package.changed", "gpu", "outcome")] == [
            "-2", old["commit"] + "+edits", "2", "NVIDIA L4", "failed (3)"]
        assert compare(node, *jobs, "--all-columns")["runs"][0]["details"]["driver"] == "550.54"
        assert b"-old = 1\n+exit(3)\n" in node("compare", "--diff", *jobs, check=True).stdout
        assert b"-exit(3)\n+old = 1\n" in node("compare", "--diff", *jobs[::-1], check=True).stdout

    def test_messy_and_large_files_give_the_same_result_as_a_clean_one(self, node):
        contents = [
            '{"step": 2, "loss": 0.25}', '\ufeff{\r\n "step": 2,\r\n "loss": 0.25\r\n}\r\n',
            '{"step": 1, "loss": NaN}\n\n{"step": 2, "loss": 0.25}\n{"step": 3, "lo',
            "step,loss\n1,nan\n2,0.25", "step,loss\n2,0.25\n3", "step,loss\n1,9\n2,0.25\n2,\n",
            "\ufeffResults;\r\n;\r\nstep;loss\r\n1;0,5\r\n\r\n2;0,25\r\n;\r\n", 'step,loss\n2,"0,25"\n',
            ("step\tloss\r\n" + "1\t0.5\r\n" * 2000 + "2\t0.25\r\n").encode("utf-16"),
            "Results\r\nstep;loss\r\n" + "1;0,5\r\n" * 9000 + "2;0,25\r\n" + ";\r\n" * 1000,
            json.dumps([{"step": 1, "loss": 1}] * 900 + [{"step": 2, "loss": 0.25}], indent=1),
            '{"step": 1, "loss": 0.5}\n' * 700_000 + '{"step": 2, "loss": 0.25}\n{"st']
        table = compare(node, with_files(node, contents, "--on", "lab1"), *BY_LOSS)
        assert [run["metrics"] for run in table["runs"]] == [{"step": 2, "loss": 0.25}] * len(contents)
        assert any("no line end" in warning for warning in table["warnings"])

    def test_sparse_rows_supply_their_newest_values_but_hide_no_divergence(self, node):
        start = "step,loss,train,test\n1,9,,\n"
        train, validation = "2,,7,\n", "3,0.25,,\n"
        job = with_files(node, [start + validation + "4,,,1\n", start + train * 9000 + validation + train * 900,
                                start + train * 9000 + validation + train * 9000, start + "4,,,\n" + train,
                                "step,loss,lr\n1,0.1,1\n2,,1\n"])
        table = compare(node, job, "--metrics", "m")
        assert losses(table) == [0.25, 0.25, 0.25, None, None]
        assert "from earlier steps" in table["warnings"][0]

    def test_doubtful_rows_and_numbers_are_named(self, node):
        causes = {"Run 3, adam\nstep,loss\n1,0.5\n": "If it is the header", "step,loss\n1,0.5\nMean,0.7": "a summary",
                  "loss;lr\n1.234;0,5": "thousands separators", '{"event": "end"}': "include 'event'"}
        job = with_files(node, list(causes))
        for task, cause in enumerate(causes.values()):
            assert cause in node("compare", f"{job}.{task}", *BY_LOSS, text=True).stderr

    def test_rows_that_are_not_records_are_refused_or_named(self, node):
        causes = {"loss,0.25\nacc,0.9\n": "no header", "loss;0,25\n": "no header",
                  "step,loss\n1,0.5\ndone\n": "a summary",
                  "fold,loss\na,0.5\nMean,0.7\n": "a summary", "fold,loss\na,0.5\nfinished\n": "a summary",
                  "model,big\nloss,0.25\nacc,0.9\n": "its own column"}
        job = with_files(node, list(causes))
        for task, cause in enumerate(causes.values()):
            done = node("compare", f"{job}.{task}", "--metrics", "m", text=True)
            assert cause in done.stderr and done.returncode == (cause == "no header")

    def test_the_diff_only_counts_the_results_of_an_earlier_grid(self, node):
        before = finish(node, "--grid", "x=1,2", "--", "sh", "-c", "echo {x} > m")
        node("get", before, check=True)
        (node.place.work / "1_prepare.py").write_text("new\n")
        diff = node("compare", "--diff", before, finish(node, "--", "true"), text=True).stdout
        assert "+new" in diff and diff.count("diff --git") == 1 and "x=" not in diff
        assert b"withheld" not in node("ls", "--source", "last", check=True).stdout
        shutil.copytree(node.place.work / "0_x=1", node.place.work / "2_x=3")  # gpl did not download it.
        diff = node("compare", "--diff", before, finish(node, "--", "true"), text=True).stdout
        assert diff.count("diff --git") == 1 and "Not shown: 1 changed file" in diff

    def test_ls_names_the_node_of_each_file(self, node):
        job = finish(node, "--nodes", 2, "--", "touch", "m")
        rows = node("ls", job, text=True).stdout.splitlines()
        assert [row.split()[0] for row in rows] == ["TASK", f"{job}.0", f"{job}.1"]
        assert [run["task"] for run in compare(node, job, f"{job}.1")["runs"]] == [0, 1]

    def test_an_unusable_file_fails_the_command_with_its_cause(self, node):
        causes = {"": "no complete record", '{"loss": 0.': "no complete record", "{'loss': 1}": "double quotes",
                  "step,loss\n1,0,5\n": "decimal comma", "PK\x03\x04": "workbook", '{"acc": 1}': "no value for loss",
                  **{"step,loss\n" + "1,0.5\n" * rows + "loss,step\n" + "0.5,2\n" * rows: "second header"
                     for rows in (1, 9000)},
                  '{"loss": "tensor(0.1)"}': "not a number"}
        job = with_files(node, ['{"loss": 1}', *causes])
        good, *bad = sorted(compare(node, job, *BY_LOSS, code=1)["runs"], key=lambda run: run["task"])
        assert good["problem"] is None
        for run, cause in zip(bad, causes.values()):
            assert cause in run["problem"]
        assert "no output file matches x" in compare(node, job, "--metrics", "x", code=1)["problems"][0]
        assert "mean 'loss'" in compare(node, f"{job}.0", "--metrics", "m", "--sort", "los", code=1)["problems"][0]

    def test_a_damaged_file_is_replaced_by_its_copy_or_reported(self, node):
        job = finish(node, "--on", "lab1", "--out", "copied", "--", "sh", "-c", "printf 'loss\n5\n' | tee copied sole")
        eventually(lambda: node.job(job)["file_copies"] == 2)
        next(node.state().glob("attempts/*/files/copied")).write_text("loss\n1\n")
        for path in node.place.base.parent.glob("**/files/sole"):
            path.write_text("loss\n1\n")
        assert losses(compare(node, job, "--metrics", "cop*")) == [5]
        assert "damaged" in compare(node, job, "--metrics", "sole", code=1)["problems"][0]
        assert "several files" in compare(node, job, "--metrics", "*", code=1)["problems"][0]

    def test_damage_to_a_large_file_is_reported(self, node):
        job = finish(node, "--on", "lab1", "--", "sh", "-c", "(echo loss; seq 900000) > large")
        eventually(lambda: node.job(job)["file_copies"] == 2)
        assert losses(compare(node, job, "--metrics", "large")) == [900000]
        for stored in node.place.base.parent.glob("**/files/large"):
            stored.write_text(stored.read_text().replace("900000", "100000"))
        assert "damaged" in compare(node, job, "--metrics", "large", code=1)["problems"][0]

    def test_nan_and_missing_values_are_last_in_both_directions(self, node):
        job = finish(node, "--grid", "loss=none,NaN,10,-1,9,1e-3", "--", "sh", "-c",
                     '[ $0 != none ] && printf "loss\n$0\n" > m', "{loss}")
        assert losses(compare(node, job, *BY_LOSS)) == [-1, 0.001, 9, 10, "NaN", None]
        assert losses(compare(node, job, *BY_LOSS, "--reverse")) == [10, 9, 0.001, -1, "NaN", None]
        assert compare(node, f"{job}.0-1", *BY_LOSS, code=1)["problems"] == ["no run has a number for loss"]

    def test_a_running_task_shows_its_last_complete_row_but_never_a_submitted_file(self, node):
        start, end = Gate(node.place, "start"), Gate(node.place, "end")
        (node.place.work / "m").write_text("loss\n0\n")
        job = node.submit("--on", "lab2", "--", "sh", "-c",
                          f"{start.wait}; printf 'loss\n0.5\n0.' > m; {end.wait}; printf 25 >> m")
        eventually(lambda: node.runs(job))
        assert losses(compare(node, job, "--metrics", "m")) == [None]
        start.open()
        eventually(lambda: b"0.5" in node("compare", job, "--metrics", "m").stdout.split())
        assert compare(node, job, *BY_LOSS)["runs"][0]["details"]["outcome"] == "running"
        end.open()
        node("wait", job, check=True)
        assert losses(compare(node, job, *BY_LOSS)) == [0.25]

    def test_hostile_looking_values_stay_text(self, node):
        (node.place.work / "rows").write_text("".join(json.dumps({"v": text}) + "\n" for text in HOSTILE))
        job = finish(node, "--grid-file", "rows", "--", "/usr/bin/python3", "-c",
                     "import json, sys; json.dump({'=key': sys.argv[1]}, open('m', 'w'))", "{v}")
        assert [run["values"]["v"] for run in compare(node, job)["runs"]] == HOSTILE
        assert b"\x1b" not in node("compare", job, "--metrics", "m", check=True).stdout
        rows = list(csv.DictReader(io.StringIO(node("compare", job, "--metrics", "m", "--csv", text=True).stdout)))
        safe = ["'" + text if text in ("=SUM(1)", "-2+3", "@a") else text for text in HOSTILE]
        assert [row["v"] for row in rows] == [row["'=key"] for row in rows] == safe

    @pytest.mark.parametrize("option, header", [("--each-line", ""), ("--grid-file", "line\n")])
    def test_the_values_of_a_large_file_are_read_in_pages(self, node, option, header):
        lines = [f"{'x' * 100}{number}" for number in range(1300)]
        (node.place.work / "rows").write_text(header + "\n".join(lines) + "\n")
        job = node.submit("--allow-pending", "--cpus", 4000, option, "rows", "--", "echo", "{line}")
        table = compare(node, f"{job}.3", f"{job}.7-900", f"{job}.800-1299")
        node("cancel", job, check=True)
        assert [run["values"]["line"] for run in table["runs"]] == [lines[3], *lines[7:]]

    def test_a_huge_grid_needs_a_selection(self, node):
        job = node.submit("--allow-pending", "--cpus", 4000, "--grid", "x=1:1000000", "--", "echo", "{x}")
        done = node("compare", job, text=True)
        assert done.returncode == 2 and "Select tasks" in done.stderr
        assert compare(node, f"{job}.999999")["runs"][0]["values"] == {"x": "1000000"}
        node("cancel", job, check=True)

    def test_the_web_api_has_the_same_table_and_samples_long_curves(self, node):
        rows = 99_000 // TIME_SCALE  # The web API's time limit is the same with sanitizers.
        job = with_files(node, ["step,loss\n" + "".join(f"{i},{i}\n" for i in range(count)) for count in (rows, 3)])
        with Web(node.place) as web:
            table = web.api("compare", jobs=job, metrics="m", sort="loss")
            long, short = web.api("compare/curves", jobs=job, metrics="m")["runs"]
            assert web.request(f"/api/compare?jobs={job},999").status == 404
        printed = node("compare", job, *BY_LOSS, text=True).stdout.splitlines()
        assert [["job", *table["columns"]], *([row["id"], *row["cells"]] for row in table["rows"])] == [
            line.split(maxsplit=3) for line in printed]
        steps = [x for x, _ in long["series"][0]["points"]]
        assert (len(steps), steps[0], steps[-1], len(short["series"][0]["points"])) == (200, 0, rows - 1, 3)
        assert steps == sorted(steps)

    @pytest.mark.parametrize("role", ["user", "observer"])
    def test_another_member_cannot_compare_a_job(self, lab, node, role):
        job = with_files(node, ['{"loss": 1}'])
        other = member(lab, f"other-{role}", role)
        done = other("compare", job, *BY_LOSS, text=True)
        assert (done.returncode, done.stdout) == (1, "") and "permission denied" in done.stderr
        with Web(other) as web:
            for path in "compare", "compare/curves":
                assert web.request(f"/api/{path}?jobs={job}&metrics=m").status == 403
