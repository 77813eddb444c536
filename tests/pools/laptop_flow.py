"""The workloads that must run on both engines, from a laptop that has only ssh."""
from conftest import eventually
from members import ok

TRAIN = """import os, helper
open("model.txt", "w").write(helper.transform(open("input.txt").read()))
print("trained on", len(os.environ["CUDA_VISIBLE_DEVICES"].split(",")), "GPU")
"""
ALL_REDUCE = """import socket, torch, torch.distributed as dist
dist.init_process_group("gloo")
total = torch.tensor([dist.get_rank() + 1])
dist.all_reduce(total)
print("sum", total.item(), socket.gethostname())
"""
TASKS = 10_000


def use_service(laptop):
    ok(laptop, "serve", "--name", "web", "--", "python3", "-m", "http.server", "{port}", timeout=120)
    forward = laptop.start("forward", "web", "8000")
    eventually(lambda: laptop.command("curl", "-s", "127.0.0.1:8000/input.txt").stdout == b"weights")
    forward.terminate()
    forward.communicate()
    ok(laptop, "cancel", "web")


def run_flow(site, *pool_options):
    """The options must give each worker a whole node."""
    laptop = site.laptop
    site.connect_laptop()
    for name, text in (("train.py", TRAIN), ("helper.py", "transform = str.upper\n"), ("input.txt", "weights"),
                       ("reduce.py", ALL_REDUCE)):
        (laptop.work / name).write_text(text)
    site.add_pool("--max", "3", *pool_options, idle="5s", client=laptop)
    assert not site.allocations()

    ok(laptop, "run", "--name", "train", "--gpus", "1", "--out", "model.txt", "--", "python3", "train.py")
    assert (laptop.work / "model.txt").read_text() == "WEIGHTS"
    array = ok(laptop, "submit", "--array", f"1-{TASKS}", "--", "printenv", "GPL_TASK_ID")
    eventually(lambda: site.pool()["up"] == 3, 60, "the pool's growth")
    ok(laptop, "wait", array, timeout=600)
    # On Python 3.11, Debian's torchrun crashes with the defaults of --redirects and --tee.
    ok(laptop, "run", "--name", "gang", "--nodes", "2", "--gpus", "1", "--",
       "torchrun", "--redirects=2", "--tee=2", "reduce.py", timeout=180)
    use_service(laptop)
    site.wait_until_empty()

    assert list(laptop.peers()) == ["login"] and site.pool()["last_error"] is None
    assert ok(laptop, "logs", "train") == "trained on 1 GPU"
    (laptop.work / "model.txt").unlink()
    ok(laptop, "get", "train", "model.txt")
    assert (laptop.work / "model.txt").read_text() == "WEIGHTS"
    printed = ok(laptop, "logs", array, timeout=300).splitlines()
    assert sorted(int(line.split()[-1]) for line in printed) == list(range(1, TASKS + 1))
    assert len({line.split()[-1] for line in ok(laptop, "logs", "gang").splitlines() if "sum 3" in line}) == 2
    assert b"GET /input.txt" in laptop("logs", "web").stderr
    assert "idle for" in ok(laptop, "pool", "logs", site.engine)
