"""The formats of metrics files, and how gpl compare finds them."""
import json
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
    assert state.pop("log_history").startswith("[\n")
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


def test_a_file_without_metrics_is_reported_with_its_cause(node):
    rows = lines({"loss": 1}) * 2000
    causes = {"loss: 0.5\nacc: 0.9\n": "YAML", "loss: 0.5\n": "YAML", "loss=0.5\nacc=0.9\n": "YAML or a log",
              "# loss acc\n5e-01 9e-01\n4e-01 9e-01\n": "not spaces", "5e-01 9e-01\n4e-01 9e-01\n": "not spaces",
              rows + '{"loss": tensor(nan)}\n{"acc": 1}\n': "line 2001",
              event(1, "loss", 1) + event(2, "loss", 2).replace(b"loss", b"lost"): "is damaged"}
    runs = compare(node, with_files(node, list(causes)), "--metrics", "m", code=1)["runs"]
    assert [cause for run, cause in zip(runs, causes.values()) if cause not in (run["problem"] or "")] == []
    job = with_files(node, ['{"state": "done"}', checked(bytes(8)) + checked(b"")])
    assert b"none of its values is a number" in node("compare", f"{job}.0", "--metrics", "m", check=True).stderr
    assert b"event file has no scalars" in node("compare", f"{job}.1", "--metrics", "m").stderr


def test_the_event_files_of_a_run_are_found_and_combined(node):
    files = {"train/events.out.tfevents.1.a": event(1, "loss", 9) + event(1, "lr", 1),
             "train/version_1/events.out.tfevents.2.a": event(2, "loss", 0.25),
             "val/events.out.tfevents.1.a": event(2, "loss", 0.5), "config.json": b'{"width": 8}'}
    for name, content in files.items():
        (node.place.work / "in" / name).parent.mkdir(parents=True, exist_ok=True)
        (node.place.work / "in" / name).write_bytes(content)
    job = finish(node, "--on", "lab2", "--", "sh", "-c", "cp -r in tb; touch -d '1 hour ago' tb/train/*.1.a")
    assert node("compare", job, text=True).stderr.endswith("use --metrics '**/*tfevents*'\n")
    assert compare(node, job, "--metrics", "**/*tfevents*")["runs"][0]["metrics"] == {
        "step": 2, "train/loss": 0.25, "train/lr": 1, "val/loss": 0.5}
    assert b"'train/loss' is in several directories" in node("compare", job, "--metrics", "**/*tfevents*").stderr
    with Web(node.place) as web:
        run, = web.api("compare/curves", jobs=job, metrics="**/*tfevents*")["runs"]
    assert [dict(record)["train/loss"] for record in run["records"] if "train/loss" in dict(record)] == [9, 0.25]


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


def test_histories_and_the_long_form_have_curves(node):
    job = with_files(node, [TRAINER_STATE, KERAS, "step,metric,value\n1,loss,9\n1,acc,1\n2,loss,0.25\n"])
    with Web(node.place) as web:
        runs = web.api("compare/curves", jobs=job, metrics="m")["runs"]
    curves = [[dict(record)["loss"] for record in run["records"] if "loss" in dict(record)] for run in runs]
    assert curves == [[3, 0.25], [0.9, 0.5, 0.25], [9, 0.25]]
    assert not any("value" in dict(record) for record in runs[2]["records"])


def test_a_file_beyond_the_budget_is_searched_at_its_end_with_a_warning(node):
    (node.place.work / "rows").write_text(lines({"rare": 1}) + lines({"loss": 0.5}) * 100_000)
    job = finish(node, "--array", "0-63", "--on", "lab1", "--", "sh", "-c",
                 "if [ $GPL_TASK_ID = 0 ]; then cp rows m; else tail -1 rows > m; fi")
    table = compare(node, job, "--metrics", "m")
    assert table["runs"][0]["metrics"] == {"loss": 0.5} and "were not searched for" in table["warnings"][0]
    assert compare(node, f"{job}.0", "--metrics", "m")["runs"][0]["metrics"] == {"rare": 1, "loss": 0.5}
