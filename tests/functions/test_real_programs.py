"""gpulayer with real programs from conda-forge. tests/functions/run installs them."""
import os
import pathlib
import re

import pytest
from conftest import ROOT
from machines import cluster, machines
from pythons import installed_pythons
from test_functions import check_all_pairs, pair, script, with_package  # noqa: F401


PYTHON = pathlib.Path(os.environ["GPL_FUNCTIONS_ENV"]) / "bin/python"

MODEL = """
    import collections, signal, subprocess, torch
    def network(): return torch.nn.Sequential(torch.nn.Conv2d(3, 8, 3), torch.nn.ReLU(), torch.nn.Flatten(),
                                              torch.nn.Linear(8 * 30 * 30, 10))
    @gpulayer.actor(cpus=os.cpu_count(), replicas=2)
    class Model:
        def __init__(self, path):
            self.network = network().eval()
            self.network.load_state_dict(torch.load(path))
            print("loaded on", os.environ["GPL_PEER"])
        def predict(self, batch):
            time.sleep(0.02)
            with torch.no_grad(): return self.network(batch), os.environ["GPL_PEER"], os.getpid()
    def infer(interrupt):
        reference, batches = network().eval(), torch.rand(200 * 16, 3, 32, 32).split(16)
        torch.save(reference.state_dict(), "weights.pt")
        with Model.remote("weights.pt") as model:
            pids = {}
            while len(pids) < 2:
                pids.update(each[1:] for each in model.predict.map(batches[:8]))
            hosts = []
            for batch, (scores, host, _) in zip(batches, model.predict.map(batches)):
                assert torch.allclose(scores, reference(batch), atol=1e-5)
                hosts.append(host)
                if len(hosts) == 40: interrupt(pids)
            assert len(hosts) == 200 and set(hosts[:40]) == {"one", "two"} and set(hosts[-20:]) == {"one"}, hosts
    """


@pytest.fixture
def lab(gpl):
    with machines(gpl, 3, names=["laptop", "one", "two"]) as (laptop, one, two):
        for worker in (one, two):
            worker.hide(laptop)
            worker.bash("mount -t tmpfs none /run/lock", check=True)
            worker.env["CONDA_PREFIX"] = str(PYTHON.parents[1])  # It need not be transferred.
        cluster(laptop, one, two, join=f"--join={laptop.host.v4}")
        laptop("peers", "drain", check=True)
        yield with_package(laptop), one, two


def test_batch_inference_loads_once_for_each_replica_and_survives_a_killed_one(lab):
    said = script(lab[0], MODEL, """
        infer(lambda pids: os.kill(pids["two"], signal.SIGKILL))""", PYTHON)
    assert sorted(re.findall(r"loaded on (\w+)", said)) == ["one", "two"]


def test_batch_inference_survives_a_replica_whose_cable_is_pulled(lab):
    cut = ["nsenter", "-t", str(lab[2].holder.pid), "-n", "ip", "link", "set", "eth0", "down"]
    said = script(lab[0], MODEL, f"""
        infer(lambda _: subprocess.check_call({cut}))""", PYTHON)
    assert said.count("loaded on") == 2


def test_a_tensor_that_is_changed_through_its_data_is_sent(lab):
    script(lab[0], """
        import torch
        WEIGHTS = torch.ones(2, requires_grad=True)
        @gpulayer.function
        def total(): return WEIGHTS.sum().item()
        """, """
        assert total.remote() == 2
        WEIGHTS.data.mul_(2)
        assert total.remote() == 4""", PYTHON)


def test_python_3_12_finishes_its_calls_at_exit_although_the_actor_restarts(lab):
    assert "second call" in script(lab[0], """
        @gpulayer.actor(restarts=1)
        class Fragile:
            def die(self): time.sleep(0.5); os._exit(1)
            def say(self): print("second call")
        """, """
        fragile = Fragile.remote()
        fragile.die.submit(), fragile.say.submit()""", PYTHON)


def test_a_jupyter_kernel_keeps_a_warm_function_and_an_actor_while_the_notebook_is_saved(lab):
    cells = ["""
import functools, gpulayer, os, time
@functools.lru_cache
def load(): return os.urandom(8)
@gpulayer.function(on="one")
def predict(): return load()
@gpulayer.actor
class Counter:
    count = 0
    def add(self): self.count += 1; return self.count
counter, models = Counter.remote(), set()
def call():
    future = predict.submit()
    gpulayer.job(future.job).wait()
    models.add(future.result())
""", *(f"call(); time.sleep(0.3); assert counter.add.remote() == {n} and len(models) == 1" for n in range(1, 9))]
    script(lab[0], """
        import json, jupyter_client.manager, threading
        def autosave():
            os.makedirs(".ipynb_checkpoints")
            while True:
                for path in ("Untitled.ipynb", ".ipynb_checkpoints/Untitled-checkpoint.ipynb"):
                    with open(path, "w") as file: json.dump({"saved": time.time()}, file)
                time.sleep(0.2)
        """, f"""
        threading.Thread(target=autosave, daemon=True).start()
        kernel, client = jupyter_client.manager.start_new_kernel(kernel_name="python3")
        for cell in {cells!r}:
            reply = client.execute_interactive(cell, timeout=50)["content"]
            assert reply["status"] == "ok", reply
        kernel.shutdown_kernel()""", PYTHON)
    assert lab[0]("wait", "1").returncode in (0, 130)


def test_the_optuna_recipe_records_parameters_and_a_copied_trial_fails(lab):
    [recipe] = re.findall(r"<!-- stack: optuna -->\n```python\n(.*?)```", (ROOT / "docs/python.md").read_text(), re.S)
    (lab[0].work / "tune.py").write_text(recipe)
    done = lab[0].command(PYTHON, "tune.py", text=True)
    assert done.returncode == 0 and "'lr':" in done.stdout and "would not see" not in done.stderr, done.stderr
    for storage in ("None", "'sqlite:///study.db'"):
        assert "study would not see" in script(lab[0], """
            import optuna
            @gpulayer.function
            def objective(trial): return trial.suggest_float("x", 0, 1)
            """, f"""
            optuna.create_study(storage={storage}).optimize(objective.remote, n_trials=1, catch=Exception)""", PYTHON)


def test_calls_from_the_workers_of_joblib_dask_and_a_data_loader(lab):
    script(lab[0], """
        import dataclasses
        @dataclasses.dataclass
        class Point: x: int
        @gpulayer.function
        def moved(point): return Point(point.x + 1), "GPL_JOB_ID" in os.environ
        def work(n): return moved.remote(Point(n))[0].x
        class Data:
            def __len__(self): return 3
            def __getitem__(self, n): return work(n)
        """, """
        import distributed, joblib, torch
        expected = [(Point(n + 1), True) for n in range(3)]
        assert joblib.Parallel(2)(joblib.delayed(moved.remote)(Point(n)) for n in range(3)) == expected
        assert joblib.Parallel(2)(joblib.delayed(work)(n) for n in range(3)) == [1, 2, 3]
        assert [int(each) for each in torch.utils.data.DataLoader(Data(), num_workers=1)] == [1, 2, 3]
        with distributed.Client(n_workers=1, dashboard_address=None, host="127.0.0.1") as client:
            assert client.gather(client.map(work, range(3))) == [1, 2, 3]""", PYTHON)


def test_a_tensor_that_the_program_has_changed_in_place_is_sent_and_an_unchanged_model_is_not(lab):
    script(lab[0], """
        import torch
        SCALE, MODEL = torch.ones(2), torch.nn.Linear(2, 1)
        MODEL.pid = os.getpid()
        @gpulayer.function
        def look(): return MODEL(SCALE).shape, SCALE.tolist(), MODEL.pid == os.getpid()
        """, """
        look()
        SCALE *= 3
        assert look.remote() == ((1,), [3, 3], True)""", PYTHON)


def test_all_pairs_of_python_versions(pair):  # noqa: F811
    pythons = installed_pythons()
    assert len(pythons) == 8, f"needs Python 3.8 to 3.15, and found only {pythons}"
    check_all_pairs(pair, pythons)
