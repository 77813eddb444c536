"""The formats of metrics files, and how gpl compare finds them."""
import json
import os
import pathlib
import struct
import tempfile

import pytest
from cluster import Cluster
from test_compare import BY_LOSS, compare, finish, losses, with_files
from test_web import Web


def checked(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    crc ^= 0xFFFFFFFF
    return data + struct.pack("<I", (crc >> 15 | crc << 17) + 0xA282EAD8 & 0xFFFFFFFF)


def field(number, data):
    return bytes([number << 3 | 2, len(data)]) + data


def event(step, tag, number, as_tensor=False):
    """A scalar as PyTorch writes it, or as TensorFlow 2 does. tests/daily has files from TensorBoard itself."""
    packed = struct.pack("<f", number)
    value = field(8, b"\x08\x01" + field(2, b"") + field(4, packed)) if as_tensor else b"\x15" + packed
    data = bytes([0x10, step]) + field(5, field(1, field(1, tag.encode()) + value))
    return checked(struct.pack("<Q", len(data))) + checked(data)


def curves(node, job, pattern="m"):
    with Web(node.place) as web:
        runs = web.api("compare/curves", jobs=job, metrics=pattern)["runs"]
    return [{each["name"]: (each["axis"], each["points"]) for each in run["series"]} for run in runs]


def with_directories(node, *runs):
    """Runs an array in which each task writes its files below `out`, the oldest first."""
    for task, files in enumerate(runs):
        for age, (name, content) in enumerate(files.items()):
            path = node.place.work / "in" / str(task) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content if isinstance(content, bytes) else content.encode())
            os.utime(path, (1e9 + age, 1e9 + age))
    return finish(node, "--array", f"0-{len(runs) - 1}", "--on", "lab2", "--", "sh", "-c", "cp -a in/$GPL_TASK_ID out")


def lines(*records):
    return "".join(json.dumps(record) + "\n" for record in records)


TRAINER_STATE = json.dumps({"epoch": 2.0, "log_history": [
    {"epoch": 1, "loss": 3, "step": 1}, {"eval_loss": 4, "step": 1}, {"epoch": 1.5, "loss": 0.25, "step": 2},
    {"eval_loss": 0.5, "step": 2}, {"step": 2, "train_runtime": 9}]}, indent=2)
KERAS = '{"loss": [0.9, 0.5, 0.25], "val_loss": [1, 0.8, NaN], "classes": ["cat"]}'


@pytest.fixture(scope="module")
def lab(gpl):
    with tempfile.TemporaryDirectory(prefix="gpl-e2e-") as base, Cluster(gpl, pathlib.Path(base), 2) as lab:
        yield lab


@pytest.fixture
def node(lab):
    node = lab.nodes[0]
    node.place.work = pathlib.Path(tempfile.mkdtemp(dir=node.place.base))
    return node


def test_each_format_gives_the_last_value_of_a_series(node):
    other = lines({"step": 3, "acc": 1})
    contents = [
        lines({"step": 1, "loss": 9}, {"step": 2, "loss": 0.25}) + other,
        other * 2000 + lines({"step": 4, "loss": 0.25}) + other * 60_000,
        other * 2000 + '{"step": 3, "a\0\0' + other + lines({"loss": 0.25}) + other * 2000,
        "acc,loss\n1,\n1,\n1,9\n1,\n1,\n1,0.25\n1,\n1,\n",
        "step,metric,value\n1,loss,9\n2,loss,0.25\n2,acc,1\n", "Metric,Value\nloss,0.25\nacc,1\n",
        lines({"name": "loss", "value": 0.25}) + lines({"name": "acc", "value": 1}) * 2000,
        lines(*({"name": f"image{n}", "value": 1} for n in range(5000)), {"loss": 0.25}),
        lines(*({f"image{n}": 1} for n in range(5000)), {"loss": 0.25}),
        other * 300 + ("warning\n" + other) * 150 + other * 300 + lines({"loss": 0.25}),
        "epoch,loss,acc\n1,9,\n1,,1\n2,0.25,\n2,,1\n",
        TRAINER_STATE, '# results\n{\n  "loss": 0.25\n}\n',
        event(1, "loss", 9) + event(2, "loss", 0.25) + event(3, "acc", 1) + event(4, "loss", 7)[:-3],
        event(1, "loss", 0.25, as_tensor=True)]
    table = compare(node, with_files(node, contents), *BY_LOSS)
    assert losses(table) == [0.25] * len(contents)
    assert b"skipped 1 invalid line" in node("compare", table["runs"][2]["id"], *BY_LOSS).stderr


def test_series_add_keys_and_change_none(node):
    job = with_files(node, [TRAINER_STATE, KERAS, "step,split,metric,value\n1,train,loss,1\n1,val,loss,2\n"])
    state, keras, long = (compare(node, f"{job}.{task}", "--metrics", "m")["runs"][0]["metrics"] for task in range(3))
    assert node("compare", f"{job}.0", "--metrics", "m").stderr == b""
    assert state == {"epoch": 2, "loss": 0.25, "step": 2, "eval_loss": 0.5, "train_runtime": 9}
    assert keras == {"loss": "[0.9, 0.5, 0.25]", "val_loss": "[1, 0.8, NaN]", "classes": '["cat"]', "loss.last": 0.25,
                     "val_loss.last": "NaN"}
    assert long == {"step": 1, "split": "val", "metric": "loss", "value": 2, "train/loss": 1, "val/loss": 2}
    job = with_files(node, ["model,metric,value\nours,loss,0.9\nbaseline,loss,0.1\n"])
    assert b"'loss' has several values" in node("compare", job, *BY_LOSS).stderr
    for contents in [KERAS, '{"val_loss": [5]}'], ['{"val_loss": {"0": 1, "1": null}}', '{"val_loss": {"0": 5}}']:
        runs = compare(node, with_files(node, contents), "--metrics", "m", "--sort", "val_loss")["runs"]
        assert [run["metrics"]["val_loss.last"] for run in runs] == [5, "NaN"]


def test_a_run_that_diverged_never_wins(node):
    diverged = [
        ",loss,acc\n0,0.1,1\n1,,\n", "loss,acc\n0.1,1\n,\n", 'loss\n0.1\n""\n', "loss,note\n0.1,\n,diverged\n",
        "acc,loss\n1,0.3\n1,\n1,0.2\n1,0.1\n1,\n", "acc,loss\n1,\n1,0.3\n1,\n1,0.2\n1,\n1,\n",
        "acc,loss\n" + "1,0.1\n" * 9000 + "1,\n" * 9000, "metric,value\nloss,0.1\nloss,\nacc,1\n",
        lines({"loss": 0.1}, {"loss": None, "norm": 7}), lines({"loss": 0.1}, {"loss": float("nan")}, {"acc": 1}),
        "epoch,loss\n1,\n2,0.1\n3,\n", "epoch,loss,acc\n1,0.3,\n2,0.1,\n3,,1\n",
        "step,loss,note\n1,0.1,\n2,,diverged\n",
        "epoch,step,loss\n0,9,0.1\n1,9,\n", "key,value,step\nloss,nan,1\nloss,0.1,0\n", "loss,acc\r\n0.1,1\r\n,\r\n",
        "metric,value\nloss,0.1\nloss,NA\n", "step,metric,value\n1,loss,0.1\n2,loss\n",
        lines({"acc": 1}) * 2000 + '{"loss": 0.1}\n{"loss": tensor(nan)}\n' + lines({"acc": 1}) * 300,
        event(1, "loss", 0.1) + event(2, "loss", float("nan"))]
    job = with_files(node, [*diverged, '{"loss": 5}'])
    for direction in [], ["--reverse"]:
        best, *others = losses(compare(node, job, *BY_LOSS, *direction, code=1))
        assert best == 5 and set(others) == {"NaN", "NA", None}
    first, *others = compare(node, job, "--metrics", "m", "--sort", "loss.min")["runs"]
    assert first["metrics"]["loss.min"] == 5 and all(run["diverged"] for run in others)


def test_the_best_value_sorts_but_an_earlier_validation_does_not_save_a_diverged_run(node):
    start = "step,loss,grad_norm,val\n1,1,1,\n"
    job = with_files(node, [start + "1,,,0.1\n2,nan,1,\n", start + "1,,,0.9\n2,0.0,nan,\n",
                            start + "1,,,0.4\n2,inf,1,\n3,1,1,\n3,,,0.5\n", start + "1,,,0.3\n2,1,1,\n2,,,0.8\n"])
    for sort, order in {"val": [2, 3], "val.min": [3, 2], "val.max --reverse": [3, 2]}.items():
        runs = compare(node, job, "--metrics", "m", "--sort", *sort.split())["runs"]
        assert [run["task"] for run in runs if not run["diverged"]] == [run["task"] for run in runs[:2]] == order
    assert [run["metrics"]["val.max"] for run in runs] == [0.8, 0.5, 0.9, 0.1]
    assert [run["details"]["diverged"] for run in runs] == [None, None, "grad_norm", "loss"]
    assert "diverged" in compare(node, f"{job}.0-1", "--metrics", "m", "--sort", "val", code=1)["problems"][0]


def test_a_file_without_metrics_is_reported_with_its_cause(node):
    rows = lines({"loss": 1}) * 2000
    causes = {"loss: 0.5\nacc: 0.9\n": "YAML", "loss: 0.5\n": "YAML", "loss=0.5\nacc=0.9\n": "YAML or a log",
              "# loss acc\n5e-01 9e-01\n4e-01 9e-01\n": "not spaces", "5e-01 9e-01\n4e-01 9e-01\n": "not spaces",
              rows + '{"loss": tensor(nan)}\n{"acc": 1}\n': "line 2001",
              event(1, "loss", 1) + event(2, "loss", 2).replace(b"loss", b"lost"): "is damaged"}
    runs = compare(node, with_files(node, list(causes)), "--metrics", "m", code=1)["runs"]
    assert [cause for run, cause in zip(runs, causes.values()) if cause not in (run["problem"] or "")] == []
    job = with_files(node, ["loss\n0.5\ntensor(0.1)\n0.3\n"])
    assert "'tensor(0.1)'" in compare(node, job, "--metrics", "m", "--sort", "loss.min", code=1)["runs"][0]["problem"]
    job = with_files(node, ['{"state": "done"}', checked(bytes(8)) + checked(b"")])
    assert b"none of its values is a number" in node("compare", f"{job}.0", "--metrics", "m", check=True).stderr
    assert b"event file has no scalars" in node("compare", f"{job}.1", "--metrics", "m").stderr


def test_the_event_files_of_a_run_are_found_and_joined(node):
    first, second = "Mar01_10-00-00_a/{}events.out.tfevents.1.a.1.0", "Mar02_09-00-00_b/{}events.out.tfevents.2.b.1.0"
    classes = {f"acc_top{n}/": event(2, "acc", n) for n in range(20)}
    whole = {"": event(1, "loss", 9) + event(2, "loss", 0.5) + event(3, "loss", 0.25), **classes}
    job = with_directories(
        node, {"config.json": '{"width": 8}', **{first.format(name): data for name, data in whole.items()}},
        {first.format(""): event(1, "loss", 9) + event(2, "loss", 0.125), first.format("acc_top1/"): event(2, "acc", 7),
         **{second.format(name): data.removeprefix(event(1, "loss", 9)) for name, data in whole.items()}})
    assert node("compare", job, text=True).stderr.endswith("use --metrics '**/*tfevents*'\n")
    assert [run["metrics"] for run in compare(node, job, "--sort", "loss.min")["runs"]] == 2 * [
        {"step": 2, "loss": 0.25, "loss.min": 0.25, **{f"acc_top{n}/acc": n for n in range(20)}}]
    assert [run["loss"] for run in curves(node, job, "**/*tfevents*")] == 2 * [("step", [[1, 9], [2, 0.5], [3, 0.25]])]


def test_versions_are_joined_and_the_newest_trainer_state_counts(node):
    job = with_directories(node, {"version_9/metrics.csv": "step,loss\n1,0.2\n2,0.1\n3,nan\n4,0.0",
                                  "version_10/metrics.csv": "step,acc,loss\n2,1,0.4\n3,1,0.3\n"},
                           {"fold0/metrics.csv": "loss\n1\n", "fold1/metrics.csv": "loss\n2\n"})
    resumed, = compare(node, f"{job}.0", "--sort", "loss.min")["runs"]
    assert (resumed["metrics"], resumed["diverged"]) == ({"step": 3, "loss": 0.3, "acc": 1, "loss.min": 0.2}, False)
    folds, = compare(node, f"{job}.1", "--metrics", "**/*.csv")["runs"]
    assert folds["metrics"] == {"fold0/loss": 1, "fold1/loss": 2}
    node.place.work = pathlib.Path(tempfile.mkdtemp(dir=node.place.base))
    job = with_directories(node, *({f"checkpoint-{step}/trainer_state.json": json.dumps(
        {"log_history": [{"step": step, "loss": 1 / step}]}) for step in steps} for steps in ([1, 2], [1, 2, 10])))
    assert losses(compare(node, job, "--sort", "loss")) == [0.1, 0.5]


def test_large_numbers_are_not_times_and_only_a_loss_diverges(node):
    job = with_directories(node, {"n_10000000/m.csv": "loss,best_loss\n1,inf\n", "n_20000000/m.csv": "loss\n2\n"},
                           {"n_10000000/m.csv": "loss,best_loss\n3,3\n", "n_20000000/m.csv": "loss\n4\n"})
    best = compare(node, job, "--metrics", "**/m.csv", "--sort", "n_10000000/loss")["runs"][0]
    assert (best["metrics"]["n_10000000/loss"], best["metrics"]["n_20000000/loss"]) == (1, 2)


def test_a_csv_log_is_preferred_to_a_history_that_a_resume_has_cut(node):
    job = with_directories(node, {"history.json": '{"loss": [0.4]}', "log.csv": "epoch,loss\n0,0.2\n1,0.4\n"})
    assert compare(node, job, "--sort", "loss.min")["runs"][0]["metrics"]["loss.min"] == 0.2


def test_a_terminal_shows_the_metrics_although_the_first_tasks_crashed(node):
    job = finish(node, "--grid", "kind=a,b,c,d,e,sgd,adam", "--", "sh", "-c",
                 """[ ${#0} != 1 ] && echo '{"score": '${#0}000} > result_$0.json""", "{kind}")
    text = node.place.bash(f"script -qec 'gpl compare {job}' /dev/null", check=True).stdout
    assert b"3000" in text and b"4000" in text and b"using --metrics '**/result_*.json'" in text


def test_named_numbers_are_read_from_the_log(node):
    logs = {"tokens per iteration will be: 16,384\nUsing 4 workers at 10:30:00\n"
            "step 0: train loss 4.2, val loss 0.5\niter 10: loss 3.1, time 20.5ms, mfu 1.2%\n"
            "step 100: train loss 2.59, val loss 2.60\n":
            {"step": 100, "train_loss": 2.59, "val_loss": 2.6, "iter": 10, "loss": 3.1, "time": 20.5, "mfu": 1.2},
            "\r 1/2 [00:01<00:01, 9.5it/s, loss=0.4]\r 2/2 [00:02<00:00, loss=0.3]": {"loss": 0.3},
            "{'loss': '2.5', 'epoch': '1'}\n{'eval_loss': 1e-05, 'epoch': 2.0}\n":
            {"loss": 2.5, "eval_loss": 1e-5, "epoch": 2},
            "Epoch 3/9\ntrain Loss: tensor(0.5) Acc: 0.75\n\x1b[1mval\x1b[0m Loss: nan Acc: 0.25\n" * 999:
            {"epoch": 3, "train_loss": 0.5, "train_acc": 0.75, "val_loss": "NaN", "val_acc": 0.25}}
    for task, log in enumerate(logs):
        (node.place.work / str(task)).write_text(log)
    job = finish(node, "--array", "0-3", "--on", "lab2", "--", "sh", "-c",
                 "cat $GPL_TASK_ID >&$((GPL_TASK_ID % 2 + 1))")
    runs = compare(node, job, "--metrics", "stdout")["runs"]
    assert [{name: value for name, value in run["metrics"].items() if value} for run in runs] == list(logs.values())
    assert compare(node, f"{job}.0", "--sort", "val_loss.min")["runs"][0]["metrics"]["val_loss.min"] == 0.5


def test_the_command_and_the_web_page_name_the_metrics_files(node):
    job = finish(node, "--grid", "n=1,2", "--on", "lab2", "--", "sh", "-c",
                 "mkdir -p logs/version_{n}; printf 'loss\n{n}\n' > logs/version_{n}/metrics.csv; echo x > log.csv")
    assert node("compare", job, text=True).stderr == (
        "gpl: for the metrics of these runs, use --metrics '**/metrics.csv'\n")
    assert "use --metrics '**/metrics.csv'" in node("compare", job, "--metrics", "metrics.csv", text=True).stderr
    assert node("compare", job, "--quiet").stderr == node("compare", job, "--json").stderr == b""
    assert losses(compare(node, job, "--metrics", "**/metrics.csv")) == [1, 2]
    with Web(node.place) as web:
        assert web.api("compare/files", jobs=job)["files"] == ["**/metrics.csv"]


def test_each_series_has_its_own_axis(node):
    expected = {
        TRAINER_STATE: {"loss": ("step", [[1, 3], [2, 0.25]]), "eval_loss": ("step", [[1, 4], [2, 0.5]]),
                        "train_runtime": ("step", [[2, 9]])},
        KERAS: {"loss": ("index", [[0, 0.9], [1, 0.5], [2, 0.25]]),
                "val_loss": ("index", [[0, 1], [1, 0.8], [2, None]])},
        "step,metric,value\n1,acc,1\n1,loss,9\n2,loss,8\n": {
            "loss": ("step", [[1, 9], [2, 8]]), "acc": ("step", [[1, 1]])},
        "step,global_step,loss\n0,0,9\n1,1,8\n0,2,7\n": {"loss": ("global_step", [[0, 9], [1, 8], [2, 7]])},
        "epoch,batch,loss\n0,0,9\n0,5,8\n1,0,7\n1,5,6\n": {"loss": ("epoch", [[0, 9], [0.5, 8], [1, 7], [1.5, 6]])},
        "Epoch,Loss\n1,9\n2,8\n3,1\n2,7\n": {"Loss": ("Epoch", [[1, 9], [2, 7]])},
        "epoch,loss\n0,9\n1,1\n0,8\n1,5\n": {"loss": ("index", [[0, 9], [1, 1], [2, 8], [3, 5]])},
        "epoch,split,loss\n1,train,9\n1,val,8\n": {"train/loss": ("epoch", [[1, 9]]), "val/loss": ("epoch", [[1, 8]])},
        event(90, "loss", 9) + event(1, "val", 2) + event(99, "loss", 8): {
            "loss": ("step", [[90, 9], [99, 8]]), "val": ("step", [[1, 2]])}}
    found = curves(node, with_files(node, list(expected)))
    job = with_files(node, [event(99, "loss", 8) + event(1, "val", 2)])
    assert compare(node, job, "--metrics", "m")["runs"][0]["metrics"]["step"] == 99
    assert [list(run.items()) for run in found] == [list(run.items()) for run in expected.values()]


def test_sampling_keeps_the_ends_and_the_extremes(node):
    special = {2503: 50, 777: -1, 4000: "nan"}
    job = with_files(node, ["step,loss\n" + "".join(f"{step},{special.get(step, 1)}\n" for step in range(70_000))])
    points = curves(node, job)[0]["loss"][1]
    assert len(points) <= 200
    assert all(each in points for each in ([0, 1], [777, -1], [2503, 50], [4000, None], [69_999, 1]))
    assert compare(node, job, "--metrics", "m", "--sort", "loss.max")["runs"][0]["metrics"]["loss.max"] == 50
