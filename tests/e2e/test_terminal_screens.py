"""The tables and `gpl top` on a real terminal."""
import json
import re

import pytest
from conftest import Peer, eventually
from screens import screen_of


@pytest.fixture
def worker(run):
    peer = Peer(run, "--cpus", "1").start()
    yield peer
    peer.end()


def colours(screen):
    return set(re.findall(r"\x1b\[(3[1-7])m", screen.text("-e")))


def test_status_keeps_the_arguments_that_differ_and_honours_no_color(run, worker):
    for rate in "0.1", "0.2":
        run("run", "--", "false", "--data", "d" * 60, "--lr", rate, "--out", "o" * 60)
    piped = run("status").stdout.decode()
    assert "\x1b" not in piped and " MEMORY " in piped and f"--lr 0.2 --out {'o' * 60}\n" in piped
    with screen_of(run, 80) as screen:
        screen.type("gpl status")
        assert "false … --lr 0.1 …" in screen.shows("false … --lr 0.2 …")
        assert colours(screen) == {"31", "32"}
        for number, setting in enumerate(["NO_COLOR=1", "TERM=dumb"]):
            screen.type(f"clear; {setting} gpl status; echo done $(({number}))")
            assert "failed (1)" in screen.shows(f"done {number}")
            assert not colours(screen)


def test_compare_hides_equal_columns_and_continues_the_others_below(run, worker):
    for loss in 0.25, 12.5:
        metrics = {"seed": 1, **{f"validation_metric_{i}": loss + i for i in range(6)}, "loss": loss}
        (run.work / "in.json").write_text(json.dumps(metrics))
        run("run", "--", "cp", "in.json", "m.json", check=True)
    command = "gpl compare 1 2 --metrics m.json --sort loss"
    assert len(run(*command.split()[1:]).stdout.splitlines()) == 3
    with screen_of(run, 80) as screen:
        screen.type(command)
        text = screen.shows("equal in all runs")
        assert re.search(r"^job +loss .*\n1     0\.25 .*\n2    12\.5 ", text, re.M)
        assert "seed" not in text and all(f"validation_metric_{i}" in text for i in range(6))
        assert max(map(len, screen.text("-J").splitlines())) <= 80


def test_top_scrolls_and_follows_a_log_and_restores_the_terminal(run, worker):
    script = r"seq 100000; printf '\033[31mred\033]0;title\a\377\n1%%\r50%%'; until [ -e $0 ]; do sleep 0.05; done"
    run("submit", "--", "sh", "-c", script + "; echo; echo finished; exec sleep 600", run.base / "go", check=True)
    run.bash("for i in $(seq 20); do gpl submit -- true; done")
    with screen_of(run, 80, 16) as screen:
        screen.type("stty -g > before; gpl top; stty -g | cmp - before && echo restored $?")
        assert "\n  21 " not in screen.shows("\n> 1 ")
        screen.keys("End")
        assert "\n  1 " not in screen.shows("\n> 21 ")
        screen.keys("Enter")
        screen.shows("Job 21: no output yet")
        screen.keys("q", "Home", "Enter")
        assert "100000\nred\\u001b]0;title\\u0007?\n50%" in screen.shows("50%")
        (run.base / "go").touch()
        screen.shows("finished")
        screen.keys("PPage")
        assert "finished" not in screen.shows("paused")
        screen.resize(5, 2)
        screen.keys("q", "j")
        eventually(lambda: screen.text().startswith("> 2"))
        screen.resize(80, 16)
        screen.keys("Tab")
        assert "RESERVED MEM" in screen.shows("q back")
        screen.keys("C-c")
        screen.shows("restored 0")
    run("cancel", "all")


def test_get_prints_a_few_lines_for_many_files(run, worker):
    script = "for i in $(seq 30); do echo job > a-rather-long-name-of-a-checkpoint-file-$i; done"
    run("run", "--out", "", "--", "sh", "-c", script, check=True)
    line = run("get", "1").stderr.decode()
    assert line.endswith(" more (see gpl ls 1)\n") and len(line) < 300
    for path in run.work.glob("a-rather-*"):
        path.write_text("edited")
    with screen_of(run, 200) as screen:
        screen.type("gpl get 1")
        assert screen.shows("27 more files were not overwritten").count("changed locally") == 3
