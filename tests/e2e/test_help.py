"""-h, and the messages that lead to the right option."""
import re

import pytest
from conftest import eventually
from members import ok


def test_every_short_help_fits_one_screen(run):
    names = re.findall(r"^  (\w+) {2,}\w", run("--help", text=True).stdout, re.MULTILINE)
    assert len(names) > 40
    for words in [[], *([name] for name in names)]:
        page = run(*words, "-h", text=True).stdout
        assert "Usage: gpl" in page and page.count("\n") <= 23 and max(map(len, page.splitlines())) <= 80, page


def test_the_short_help_shows_sweeps_and_checkpoints(run):
    assert {"compare", "rerun", "dev"} <= set(re.findall(r"^  (\w+)  ", ok(run, "-h"), re.MULTILINE))
    assert {"--grid", "--checkpoint"} <= set(ok(run, "run", "-h").split())


@pytest.mark.parametrize("flag", ["-h", "--help"])
def test_the_options_of_run_start_with_gpus(run, flag):
    assert re.search(r"^  (--[\w-]+)", run("run", flag, text=True).stdout, re.MULTILINE)[1] == "--gpus"


@pytest.mark.parametrize("words, hint", [(["--gpu", "A100"], "--gpu-model '*A100*'"), (["--gpu", "2"], "--gpus 2"),
                                         (["--gpus", "0.25"], "--gpu-share")])
def test_a_wrong_gpu_option_names_the_right_one(run, words, hint):
    done = run("run", *words, "--", "true", text=True)
    assert done.returncode == 2 and hint in done.stderr


def test_top_lists_running_jobs_first_and_can_select_them(run, peer):
    ok(run, "run", "--name", "ended", "--", "true")
    ok(run, "wait", "1")  # gpl run can return before the end is in the log.
    job = ok(run, "submit", "--name", "active", "--", "sleep", "600")
    eventually(lambda: "running" in ok(run, "top"))
    assert re.findall(r"^(\d+) ", ok(run, "top"), re.MULTILINE) == [job, "1"]
    assert re.findall(r"^(\d+) ", ok(run, "top", "ended"), re.MULTILINE) == ["1"]
    assert run("top", "99").returncode == 1
    ok(run, "cancel", job)
