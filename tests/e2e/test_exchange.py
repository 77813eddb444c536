"""Files between machines: what travels, from whom, and what happens on the way.

GPL_TEST_FAULTS: how many transfers are disturbed (default 6).
"""
import hashlib
import os
import pty
import random
import re
import signal
import time

import pytest
from capabilities import needs
from conftest import eventually
from machines import cluster, machines
from namespaces import needs_namespaces

pytestmark = needs_namespaces
MIB = 1 << 20


def write_noise(path, mebibytes):
    data = os.urandom(mebibytes * MIB)
    path.write_bytes(data)
    return hashlib.md5(data).hexdigest().encode()


def small_disk(machine, size):
    machine.command("mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "none", machine.state, check=True)


def test_data_stay_for_the_next_run_draw_it_there_and_can_be_pinned_and_removed(gpl):
    with machines(gpl, 3) as (home, one, two):
        home.write_config("cpus = 0\n")
        cluster(home, one, two)
        for worker in (one, two):
            write_noise(home.home / worker.name, 9)
            data = ["--data", f"{home.home / worker.name}=set"]
            assert home("run", "--on", worker.name, *data, "--", "test", "-s", "set").returncode == 0
            (home.work / "code").write_text(worker.name)
            eventually(lambda: f"fits: {worker.name} (preferred: already has {home.home}" in
                       home("run", "--explain", *data, "--", "true").stdout.decode())
            before = worker.received_bytes()
            assert home("run", *data, "--", "hostname").stdout.decode().strip() == worker.name
            assert worker.received_bytes() - before < MIB / 4

        def listed():
            return [(row["peers"], row["pinned"]) for row in two.told("data")["data"] if row["kind"] == "data"]
        assert one("data", "pin", "lab2").returncode == 0
        assert listed() == [(["lab1", "lab2"], True), (["lab1", "lab3"], False)]
        job = home("submit", *data, "--", "sleep", "60").stdout.decode().strip()
        refused = home("data", "rm", "lab3")
        assert refused.returncode == 1 and f"job {job} needs" in refused.stderr.decode()
        home("cancel", job)
        eventually(lambda: all(each.told("status", job)["jobs"][0]["state"] == "ended" for each in (home, two)))
        assert home("data", "rm", home.home / "lab3").returncode == 0
        assert listed() == [(["lab1", "lab2"], True)]
        assert int(two.bash(f"du -cm {two.state}/gpl/*/{{store,unpacked}} | tail -1").stdout.split()[0]) <= 1
        assert home("data", "rm", "lab3").returncode == 1


def test_peers_feed_each_other_and_a_terminal_sees_how_far_it_is(gpl):
    with machines(gpl, 4) as (home, *workers):
        home.write_config("cpus = 0\n")
        for worker in workers:
            worker.write_config("cpus = 1\n")
        cluster(home, *workers)
        home.slow_down("100mbit")
        digest = write_noise(home.work / "big", 64)
        screen, terminal = pty.openpty()
        before = home.sent_bytes()
        job = home.start("run", "--array", "0-2", "--", "md5sum", "big", stderr=terminal)
        assert job.communicate(timeout=90)[0].count(digest) == 3
        assert home.sent_bytes() - before < 2 * 64 * MIB
        os.close(terminal)
        assert re.search(rb"work to lab\d .*\[=+> *\] \d+ % .*/s .* left", os.read(screen, 65536))
        os.close(screen)
        assert all(peer["state"] == "up" for each in (home, *workers) for peer in each.peers().values())


@pytest.mark.parametrize("trouble, words", [("small", "does not have enough space for"),
                                            ("read-only", "Read-only file system")])
def test_a_worker_that_cannot_take_the_files_says_why_and_keeps_nothing(gpl, trouble, words):
    with machines(gpl, 2) as (home, worker):
        small_disk(worker, "16m" if trouble == "small" else "100m")
        cluster(home, worker)
        [state] = worker.bash(f"echo {worker.state}/gpl/*").stdout.decode().split()
        if trouble == "read-only":
            worker.bash(f"mkdir {state}/unpacked && mount -t tmpfs -o ro none {state}/unpacked", check=True)
        write_noise(home.work / "big", 20)
        done = home("run", "--on", "lab2", "--", "true")
        assert done.returncode == 125 and words in done.stderr.decode() and "lab2" in done.stderr.decode()
        assert worker.bash(f"find {state} -name '*.part' -o -name '.staged*' -o -path '*/intakes/*'").stdout == b""
        (home.work / "big").write_text("small")
        assert home("run", "--on", "lab2", "--", "cat", "big").stdout == b"small"


def test_a_job_whose_worker_fills_up_while_its_files_come_goes_to_another(gpl):
    with machines(gpl, 2) as (home, worker):
        small_disk(worker, "100m")
        cluster(home, worker)
        home("peers", "drain")
        eventually(lambda: home("run", "--", "hostname").stdout == b"lab2\n", 20)
        write_noise(home.work / "big", 30)
        # The submission's second copy of the files must not arrive before the disk is full.
        worker.slow_down("20mbit")
        keeper = worker.bash("pgrep --ns $$ --nslist net -f ^gpl-keeper").stdout.split()
        worker.command("kill", "-STOP", *map(int, keeper))
        job = home.start("run", "--", "hostname")
        eventually(lambda: b"starting" in worker("status").stdout, 30)
        worker.bash(f"cd {worker.state}; cat /dev/zero > full; truncate -s -2M full", check=True)
        worker.command("kill", "-CONT", *map(int, keeper))
        home("peers", "resume")
        assert job.communicate(timeout=60)[0] == b"lab1\n"


def test_a_result_comes_whole_though_either_peer_is_started_again_meanwhile(gpl):
    with machines(gpl, 3) as (home, worker, third):
        cluster(home, worker, third)
        worker.slow_down("100mbit")
        job = home.start("run", "--on", "lab2", "--out", "made", "--", "sh", "-c", "head -c 30M /dev/urandom | tee made | md5sum")
        for mebibytes, machine in ((3, worker), (15, home)):
            eventually(lambda: home.received_bytes() > mebibytes * MIB, 40)
            machine.worker.kill()
            machine.worker.wait()
            machine.work_on(wait=False)
        out, err = job.communicate(timeout=60)
        assert out == home.bash("md5sum < made").stdout, err


# Only a large upload is announced.
@pytest.mark.parametrize("size, message", [(100, b"not have enough space"), (30, b"is full|No space")])
def test_a_peer_whose_disk_an_upload_fills_refuses_it_and_has_room_again(gpl, size, message):
    with machines(gpl, 1) as (home,):
        small_disk(home, f"{size * 4 // 5}m")
        home.work_on()
        write_noise(home.work / "big", size)
        done = home("run", "--", "true")
        assert done.returncode == 125 and re.search(message, done.stderr)
        digest = write_noise(home.work / "big", size // 10)
        eventually(lambda: home("run", "--", "md5sum", "big").stdout.startswith(digest), 30)


def test_whatever_breaks_a_transfer_no_file_is_wrong_and_it_goes_on_where_it_was(gpl):
    size = 48
    with machines(gpl, 3) as (laptop, home, worker):
        small_disk(worker, "400m")
        cluster(home, worker)
        laptop.take_key(home)
        laptop.env["GPL_PEERS"] = home.host.v4
        for sender in (laptop, home):
            sender.slow_down("500mbit")

        def restart(machine):
            machine.worker.kill()
            machine.worker.wait()
            machine.work_on(wait=False)

        def cut():
            worker.net.pull_cable(worker.host)
            worker.command("ss", "-K", "dst", home.host.v4)
            time.sleep(0.3)
            worker.net.plug_cable(worker.host)
        # Who receives when it happens, and what happens.
        faults = [(home, lambda: job.kill()), (home, lambda: restart(home)), (worker, lambda: restart(home)),
                  (worker, lambda: restart(worker)), (worker, cut),
                  (worker, lambda: worker.bash(f"cd {worker.state}; cat /dev/zero > full; sleep 0.5; rm full"))]
        for number in range(int(os.environ.get("GPL_TEST_FAULTS", len(faults)))):
            receiver, fault = faults[number % len(faults)]
            digest = write_noise(laptop.work / "big", size)
            words = ["run", "--on", "lab3", "--", "md5sum", "big"]
            before, at = receiver.received_bytes(), random.Random(number).uniform(0.05, 0.95) * size * MIB
            job = laptop.start(*words)
            eventually(lambda: receiver.received_bytes() - before > at, 60)
            fault()
            out, err = job.communicate(timeout=120)
            if job.returncode == -9:
                out, err = laptop.start(*words).communicate(timeout=120)
            assert out.startswith(digest), (number, err)
            # What was on its way, or not yet on disk, comes twice.
            assert receiver.received_bytes() - before < (size + 40) * MIB, number
            eventually(lambda: laptop("data", "rm", ".").returncode == 0 or not laptop.told("data")["data"], 20)


def test_ctrl_c_ends_a_job_whose_files_are_on_their_way(gpl):
    with machines(gpl, 2) as (home, worker):
        cluster(home, worker)
        home.slow_down("10mbit")
        write_noise(home.work / "big", 60)
        job = home.start("run", "--on", "lab2", "--", "true")
        eventually(lambda: worker.received_bytes() > MIB, 20)
        job.send_signal(signal.SIGINT)
        job.communicate(timeout=30)
        assert job.returncode == 130 and home("wait", "1", timeout=30).returncode == 130


def test_what_a_workers_disk_has_damaged_is_fetched_again(gpl):
    with machines(gpl, 2) as (home, worker):
        cluster(home, worker)
        digest = write_noise(home.work / "big", 12)
        for code in ("one", "two"):
            (home.work / "code").write_text(code)
            assert home("run", "--on", "lab2", "--", "md5sum", "big").stdout.startswith(digest)
            worker.bash(f"find {worker.state}/gpl/*/{{store,unpacked}} -size +1M -exec shred -s 9 {{}} +")


@needs("overlay")
def test_a_large_file_is_written_once_on_each_machine_and_jobs_cannot_change_it(gpl):
    with machines(gpl, 2) as (home, worker):
        cluster(home, worker)
        digest = write_noise(home.work / "big", 21)
        for machine in (home, worker):
            for _ in range(2):
                done = home("run", "--on", machine.name, "--out", "",
                            "--", "sh", "-c", "md5sum big; echo x 1<>big; rm big")
                assert done.stdout.startswith(digest)
            used = machine.bash(f"du -cm {machine.state}/gpl/*/{{store,unpacked}} | tail -1").stdout
            assert int(used.split()[0]) == 22
