"""gpl doctor's driver check, gpl doctor --gpus and the probe for onnxruntime, with a stub libcuda and frameworks."""
import json
import signal
import socket
import subprocess

import pytest
import test_needs
from conftest import Peer, eventually
from pythons import Venv
from test_needs import card

machine = test_needs.machine

# The UUIDs are those of test_needs.card. With STUB_CARDS, it ignores the job's assignment.
LIBCUDA = r"""
#include <stdlib.h>
#include <string.h>
static int cards[8], count;
int cuInit(unsigned flags) {
  char* list = strdup(getenv(getenv("STUB_CARDS") ? "STUB_CARDS" : "CUDA_VISIBLE_DEVICES"));
  for (char* word = strtok(list, ","); word; word = strtok(0, ",")) cards[count++] = atoi(word + 4 * (*word == 'G'));
  return count ? 0 : 100;
}
int cuDeviceGetCount(int* result) { *result = count; return 0; }
int cuDeviceGet(int* device, int index) { *device = cards[index]; return 0; }
int cuDeviceGetUuid_v2(char* uuid, int device) {
  memcpy(uuid, "\0\0\0\0\x11\x11\x22\x22\x33\x33\x44\x44\x44\x44\x44\x44", 16);
  uuid[3] = device;
  return 0;
}
"""

# Each import is logged. STUB_CODE runs after it.
TORCH = """
import os, time, types
__version__ = "2.4.0"
version = backends = None
error = 0
class Tensor:
    def __init__(self, data): self.data = data
    def tolist(self): return self.data
    def __matmul__(self, other):
        return Tensor([[error + sum(a * b for a, b in zip(row, column)) for column in zip(*other.data)]
                       for row in self.data])
def tensor(rows, device): return Tensor(rows)
def full(shape, value, device): return Tensor([value])
class cuda:
    def is_available(): return True
    def device_count(): return len(os.environ["GPL_GPUS"].split(","))
    def get_device_properties(index): return types.SimpleNamespace(name="stub", total_memory=1)
    def set_device(index): pass
with open(os.environ["STUB_LOG"], "a") as log:
    print(os.environ["GPL_GPUS"], file=log)
exec(os.environ.get("STUB_CODE", ""))
"""
DISTRIBUTED = """
import os
def init_process_group(backend, **options): assert backend == "nccl"
def all_reduce(tensor): tensor.data = [float(os.environ.get("STUB_SUM", 3))]
def destroy_process_group(): pass
"""
ONNXRUNTIME = """
__version__ = "1.20.0"
def get_available_providers(): return ["CUDAExecutionProvider", "CPUExecutionProvider"]
class InferenceSession:
    def __init__(self, model, providers): self.wanted = providers[0]
    def get_providers(self):
        return [self.wanted[0]] if self.wanted[1]["device_id"] < 2 else ["CPUExecutionProvider"]
"""


@pytest.fixture(scope="module")
def stubs(tmp_path_factory):
    venv = Venv(tmp_path_factory.mktemp("stubs")).install("torch", "2.4.0", {
        "torch/__init__.py": TORCH, "torch/distributed.py": DISTRIBUTED, "torch/version.py": "cuda = '12.1'\n"})
    subprocess.run(["gcc", "-shared", "-fPIC", "-xc", "-", "-o", venv.root / "libcuda.so.1"], input=LIBCUDA, text=True,
                   check=True)
    return venv.root


@pytest.fixture
def lab(machine, stubs):
    machine.run.write_config('mdns = false\nlisten = "127.0.0.1:0"\nforward_env = ["LD_LIBRARY_PATH", "STUB_*"]\n')
    machine.log = machine.run.base / "imports"
    machine.log.touch()
    machine.run.env.update(LD_LIBRARY_PATH=str(stubs), STUB_LOG=str(machine.log))
    machine.check = ["doctor", "--gpus", "--environment", str(stubs)]
    return machine


@pytest.fixture
def start_worker(lab):
    peer = Peer(lab.run)

    def start(*options):
        peer.options = options
        peer.start(before=lab.inside)
        eventually(lambda: lab("run", "--gpus", "1", "--explain", "--", "true").returncode == 0)
    yield start
    peer.end()


def check(lab, *options, **variables):
    """Returns the exit code, and the status of each check by its name and cards."""
    done = lab(*lab.check, "--json", *options, env=variables, timeout=120)
    print(done.stdout.decode(), done.stderr.decode())
    return done.returncode, {(each["name"], ",".join(each["cards"])): each["status"]
                             for each in json.loads(done.stdout)["checks"]}


def passed(name, *cards):
    return {(name, each): "passed" for each in cards}


def test_doctor_without_a_worker_reports_a_broken_driver(machine):
    failure = {"stdout": "Failed to initialize NVML: Driver/library version mismatch\n", "exit": 18}
    (machine.run.base / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [], "fail": failure}))
    done = machine("doctor")
    assert done.returncode == 1 and b"version mismatch" in done.stdout and b"Reboot" in done.stdout


def test_doctor_warns_of_a_slow_driver(machine):
    (machine.run.bin / "nvidia-smi").write_text('#!/bin/sh\nmkdir "$HOME/once" && sleep 5\nexit 9\n')
    assert b"nvidia-persistenced" in machine("doctor").stdout


def test_every_free_card_is_tested_and_the_others_are_left_alone(lab):
    lab.have(card(0), card(1, **{"memory.used": "20000"}), card(2), card(3))
    holder = lab.hold("--gpus", "1")
    result = check(lab)
    holder.communicate(timeout=60)
    assert result == (0, {
        ("job", "cuda:0"): "skipped", ("job", "cuda:1"): "skipped", **passed("torch", "cuda:2", "cuda:3"),
        **passed("identity", "cuda:2", "cuda:3", "cuda:2,cuda:3"), **passed("all-reduce", "cuda:2,cuda:3")})
    assert set(lab.log.read_text().replace(",", " ").split()) == {"cuda:2", "cuda:3"}


def test_without_a_worker_only_the_visible_cards_are_tested(lab):
    lab.have(card(0), card(1))
    assert check(lab, CUDA_VISIBLE_DEVICES="1") == (0, {**passed("identity", "cuda:1"), **passed("torch", "cuda:1")})


def test_a_worker_with_fewer_cpus_than_cards_tests_them_all(lab, start_worker):
    lab.have(card(0), card(1), card(2))
    start_worker("--cpus", "2")
    code, checks = check(lab)
    assert (code, set(checks.values())) == (0, {"passed"})
    assert {("torch", "cuda:0"), ("torch", "cuda:1"), ("torch", "cuda:0,cuda:1,cuda:2")} <= set(checks)
    assert b"gpl-doctor" in lab("status").stdout


def test_a_job_that_sees_the_wrong_card_fails_and_computes_nothing(lab):
    code, checks = check(lab, STUB_CARDS="0")
    assert (code, checks["identity", "cuda:0"], checks["identity", "cuda:1"]) == (1, "passed", "failed")
    assert lab.log.read_text() == "cuda:0\n"


def test_a_wrong_product_and_a_wrong_sum_fail(lab):
    code, checks = check(lab, STUB_CODE="error = os.environ['GPL_GPUS'] == 'cuda:1'", STUB_SUM="2")
    assert code == 1
    assert {key for key in checks if checks[key] != "passed"} == {("torch", "cuda:1"), ("all-reduce", "cuda:0,cuda:1")}


def test_a_gpu_build_that_falls_back_to_the_cpu_fails_with_its_own_warning(lab):
    lab.have(card(0))
    done = lab(*lab.check, env={"STUB_CODE": "print('the driver is too old'); cuda.is_available = lambda: False"})
    assert done.returncode == 1 and b"the framework sees 0: the driver is too old" in done.stdout


def test_a_card_about_which_nothing_can_be_learned_is_not_a_success(lab):
    lab.have(card(0))
    (lab.run.bin / "libcuda.so.1").write_text("not a library")
    lab.check[-1] = Venv(lab.run.base / "empty").root
    assert check(lab, LD_LIBRARY_PATH=str(lab.run.bin)) == (1, {("identity", "cuda:0"): "not_checked"})


def test_a_machine_without_a_free_card_fails(lab):
    lab.have(card(0, **{"memory.used": "20000"}))
    assert check(lab) == (1, {("job", "cuda:0"): "skipped"})


def test_a_framework_that_hangs_is_stopped(lab):
    lab.have(card(0))
    code, checks = check(lab, "--timeout", "2s", STUB_CODE="time.sleep(600)")
    assert code == 1 and "failed" in checks.values()


@pytest.mark.parametrize("has_worker", [False, True])
def test_an_interrupt_leaves_no_job_behind(lab, start_worker, has_worker):
    if has_worker:
        start_worker("--cpus", "2")
    lab.run.env["STUB_CODE"] = "time.sleep(600)"
    doctor = lab.start(*lab.check)
    eventually(lambda: len(lab.log.read_text().split()) == 2)
    doctor.send_signal(signal.SIGINT)
    doctor.communicate(timeout=60)
    assert doctor.returncode == 130
    if has_worker:  # The cards are free only once the ends of the jobs are in the log.
        lab("wait", "all", "--timeout", "20s")
    assert lab("run", "--gpus", "2", "--explain", "--", "true").returncode == 0


def test_the_report_is_named_and_has_nothing_private(lab, stubs):
    lab.have(card(0))
    private = ["open sesame", str(lab.run.home), "192.0.2.7", socket.gethostname()]
    done = lab(*lab.check, env={"STUB_TOKEN": private[0], "STUB_CODE": f"raise OSError({private})"})
    path = lab.run.work / "gpl-gpu-report.json"
    assert done.returncode == 1 and str(path) in done.stdout.decode()
    report = json.loads(path.read_text())
    assert report["checks"][-1]["detail"] == "OSError: ['<hidden>', '<path>', '<hidden>', '<hidden>']"
    assert report["cards"][0]["driver"] == "550.54" and report["fine"] is False
    assert str(stubs) not in path.read_text() and str(lab.run.base) not in path.read_text()


@pytest.mark.parametrize("words", [["--timeout=1m"], ["--gpus", "--timeout=0s"], ["--gpus", "--environment=no"]])
def test_a_wrong_option_is_a_usage_error(run, words):
    assert run("doctor", *words).returncode == 2


def test_the_probe_for_onnxruntime_counts_the_devices_that_take_a_session(machine):
    venv = Venv(machine.run.base / "onnx").install("onnxruntime", "1.20.0", {
        "onnxruntime/__init__.py": ONNXRUNTIME, "onnxruntime/capi/libonnxruntime_providers_cuda.so": ""})
    report = json.loads(machine("devices", "--json", "--environment", venv.root, "--probe", "onnxruntime").stdout)
    answer = report["environments"][0]["frameworks"]["onnxruntime"]["probe"]
    assert ([device["kind"] for device in answer["devices"]], answer["disagreements"]) == (["cuda", "cuda"], [])
