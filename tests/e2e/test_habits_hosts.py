"""The same habits where there are several machines, or several users."""
import json
import os
import random
import re
import shutil
import signal
import subprocess
import time

import pytest
from capabilities import needs
from conftest import CASES, Place, as_nobody, eventually
from machines import cluster, machines
from namespaces import needs_namespaces
from screens import screen_of
from test_habits import gate, job, runs, said
from test_needs import card

pytestmark = needs_namespaces


@pytest.fixture
def lab(gpl):
    with machines(gpl, 3) as three:
        cluster(*three)
        eventually(lambda: len(three[0].peers()) == 3)
        yield three


def test_checkpoints_outlive_an_attempt(lab):
    one, two, three = lab
    script = f"""[ $GPL_ATTEMPT = 1 ] || exec echo $GPL_ATTEMPT $(cat ckpt/step) $(sha256sum --check ckpt/sum)
        mkdir ckpt; head -c 9000000 /dev/urandom > ckpt/weights; sha256sum ckpt/weights > ckpt/sum; echo whole > ckpt/step
        {gate(one, 'on')}; exec > ckpt/step; echo half; sleep 600"""
    for other in (one, two):
        said(other, "peers", "drain")
    said(one, "submit", "--checkpoint", "ckpt", "--checkpoint-every", "1s", "--on-loss", "retry", "--", "sh", "-c", script)
    eventually(lambda: b"ago, on lab3 and lab" in two("status", "1").stdout, 30)
    (one.base / "on").touch()
    eventually(lambda: two("get", "1", "ckpt/step").returncode == 0 and (two.work / "ckpt/step").read_text() == "half\n")
    time.sleep(2.5)
    three.start("peers", "drain")
    eventually(lambda: one.peers()["lab3"]["state"] == "draining")
    for pid in three.command("ip", "netns", "pids", three.host.name).stdout.split():
        if b"gpl-keeper" in one.command("cat", f"/proc/{int(pid)}/cmdline").stdout:
            os.kill(int(pid), signal.SIGKILL)
    eventually(lambda: all(job(each, 1)["state"] == "queued" for each in (one, two)), 30)
    three.worker.kill()
    said(two, "get", "1")
    assert two.bash("cat ckpt/step; sha256sum --check ckpt/sum").stdout == b"whole\nckpt/weights: OK\n"
    eventually(lambda: one("peers", "forget", "lab3").returncode == 0, 30)
    said(two, "peers", "resume")
    said(one, "wait", "1")
    assert one("logs", "1").stdout == b"2 whole ckpt/weights: OK\n"
    assert [job(each, 1)["where"] for each in (one, two)] == [["lab2"]] * 2
    said(one, "get", "1")
    assert one.bash("sha256sum --check ckpt/sum").returncode == 0
    said(one, "forget", "1")
    assert not one.bash(f"find {one.state}/gpl/*/store {two.state}/gpl/*/store -size +1M").stdout


def test_a_checkpoint_on_one_machine_goes_to_a_second_when_there_is_one(gpl):
    with machines(gpl, 2) as (one, two):
        one.work_on()
        said(one, "submit", "--checkpoint", "c", "--checkpoint-every", "1s", "--", "sh", "-c", "mkdir c; echo > c/w; sleep 600")
        eventually(lambda: "ago, on lab1\n" in said(one, "status", "1"), 30)
        two.take_key(one)
        two.work_on("--join")
        eventually(lambda: "ago, on lab1 and lab2" in said(one, "status", "1"), 30)


def test_a_large_result_of_a_function_travels_once_though_its_worker_is_killed(lab):
    one, two, _ = lab
    (one.work / "f.py").write_text("import random\ndef f(): return random.Random(1).randbytes(40 << 20)")
    two.slow_down("200mbit")
    client = one.start("call", "--on", "lab2", "--result", "got", "f.py:f")
    eventually(lambda: two.sent_bytes() > 20 << 20, 30)
    two.worker.kill()
    two.worker.wait()
    two.work_on()
    assert client.wait(timeout=60) == 0 and (one.work / "got").read_bytes() == random.Random(1).randbytes(40 << 20)
    assert two.sent_bytes() < 50 << 20


@pytest.mark.parametrize("cut", [0, 2], ids=["leader", "follower"])
def test_ctrl_c_ends_a_job_that_is_queued_cut_off_or_not_acknowledged(lab, cut):
    own, other = lab[cut], lab[1]
    said(other, "submit", "--", "sh", "-c", gate(own, "end"))
    words = ["--", "sh", "-c", f"touch {own.base}/ran"]
    clients = [own.start("run", "--after", "1", *words)]
    eventually(lambda: all(each("status", "2").returncode == 0 for each in (own, other)))
    own.net.pull_cable(own.host)
    clients += [own.start(command, *words) for command in ("run", "submit")]
    for client in clients[1:]:
        assert re.search(b"the cluster has no leader|waiting for the cluster to accept", client.stderr.readline())
    for client in clients:
        client.send_signal(signal.SIGINT)
    for client in clients:
        assert re.search(b"will cancel .* when it responds again", client.communicate(timeout=20)[1])
    # gpl run exits with 130; gpl submit dies of the signal.
    assert [client.returncode for client in clients] == [130, 130, -signal.SIGINT]
    own.net.plug_cable(own.host)
    eventually(lambda: job(other, 2)["state"] == "ended", 60)
    (own.base / "end").touch()
    said(own, "run", "--", "true")
    own("wait", "all", "--everyone")
    assert not (own.base / "ran").exists()


def test_a_terminal_through_a_second_peer(lab):
    one, two, three = lab
    (one.work / "text").write_text("".join(f"line {number} " + "x" * number + "\n" for number in range(120)))
    vim = f"{shutil.which('vim.tiny') or 'vim'} -u NONE -i NONE -nN --cmd 'set number laststatus=2' text"
    with screen_of(one, name="plain") as plain, screen_of(one) as far:
        def both(act, words):
            for screen in (plain, far):
                act(screen)
            plain.shows(words)
            eventually(lambda: far.text("-e") == plain.text("-e"), 40)
        both(lambda screen: screen.type(vim if screen is plain else f"gpl run -t --on lab2 --out text -- {vim}"), "line 20")
        assert "\x1b[" in far.text("-e")
        both(lambda screen: screen.resize(70, 40), "line 37")
        one.net.pull_cable(two.host)
        far.keys("G", "o", "typed in the dark", "Escape")
        time.sleep(5)
        assert "dark" not in far.text()
        one.net.plug_cable(two.host)
        plain.keys("G", "o", "typed in the dark", "Escape")
        far.shows("typed in the dark", 40)
        both(lambda screen: screen.keys("C-l"), "121 typed in the dark")
        far.keys("C-\\")
        far.shows("job 1 keeps running")
    with screen_of(three, 70, 40) as elsewhere:
        elsewhere.type("gpl attach 1")
        elsewhere.shows("typed in the dark")
        elsewhere.keys("o", "and elsewhere", "Escape", ":wq", "Enter")
        eventually((three.work / "text").exists, 20)
    assert (three.work / "text").read_text().endswith("x\ntyped in the dark\nand elsewhere\n")


def test_a_command_inside_a_job_reads_its_own_input_or_has_a_terminal(lab):
    one = lab[0]
    client = one.start("run", "--on", "lab2", "--stdin", "--", "cat", stdin=subprocess.PIPE)
    eventually(lambda: one("exec", "1", "true").returncode == 0, 20)
    much = os.urandom(6_000_000)
    for data in (b"", much):
        assert one("exec", "-i", "1", "cat", input=data).stdout == data
    assert one("exec", "-i", "1", "head", "-c", "5", input=much).stdout == much[:5]
    with screen_of(one) as screen:
        screen.type("TERM=vt220 gpl exec -it 1 env PS1=the're> ' bash --norc")
        screen.shows("there>")
        screen.resize(70, 40)
        screen.type("until [ \"$(stty size)\" = '40 70' ]; do sleep 0.1; done; echo $TERM on $(hostname); exit 7")
        assert "vt220 on lab2" in screen.shows("[7] here>")
        screen.type("gpl exec -t 1 sh -c 'echo beg\"\"un; sleep 600'")
        screen.shows("begun")
        screen.keys("C-\\")
        screen.shows("[131] here>")
    assert client.communicate(b"its own", timeout=30)[0] == b"its own"


@needs("other_users")
def test_two_users_one_machine(gpl):
    with machines(gpl, 1) as (ana,):
        ana.bash(f"mount -t tmpfs none /run/lock; install {CASES}/nvidia/fake_nvidia_smi.py {ana.bin}/nvidia-smi")
        ana.env["FAKE_SMI_CASE"] = str(ana.base / "case.json")
        (ana.base / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [card(0)]}))
        (ana.base / "bob").mkdir()
        his = Place(gpl, ana.base / "bob")
        ana.command("chown", "-R", "nobody", his.base)

        def bob(*words, **options):
            return ana.command(*as_nobody(), gpl, *words, env=his.env, cwd=his.work, **options)
        assert "also has a worker" not in said(ana, "worker", "--detach")
        assert "this machine also has a worker run by root" in said(bob, "worker", "--detach")
        lent = ana.peers()["lab1"]
        for number, need in enumerate((["--cpus", lent["cpus"]], ["--memory", lent["memory_bytes"] * 2 // 3]), 1):
            said(ana, "submit", "--gpus", "1", *need, "--", "sleep", "600")
            runs(ana, number)
            said(bob, "submit", *need, "--", "true")
            eventually(lambda: b"the workload of user root" in bob("run", "--explain", *need, "--", "true").stdout, 30)
            said(bob, "wait", "last", "--timeout", "500ms", code=1)
            assert re.search(rf"^lab1 cuda:0  .+  {number} sleep 600 \(root\)", said(ana, "top"), re.M)
            said(ana, "cancel", "last")
            said(bob, "wait", "last")
        assert "a job runs as the user who started the worker" in said(bob, "key", "--help")
