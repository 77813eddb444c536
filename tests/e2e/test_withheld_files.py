"""Each path of a project is sent, absent or withheld, and reading a withheld one stops the job."""
import json

import pytest
from conftest import IS_PORTABLE
from project_lab import Shell, job, project_lab

pytestmark = pytest.mark.skipif(IS_PORTABLE, reason="it cannot observe reads")

PROJECT = r"""printf 'data/\n*.log\nout/\n' > .gitignore; put train.sh 'echo trained'; commit
put data/train.csv MADE-UP-ROWS; put run.log 'old line'"""
AWAY = "--on user"
PYTHON = "/usr/bin/python3 -c"


@pytest.fixture(scope="module")
def lab(gpl):
    with project_lab(gpl, "user") as machines:
        yield machines


@pytest.fixture
def sh(lab):
    return Shell(lab["laptop"].execute).create(PROJECT, ".")


def is_on_worker(lab, text):
    return lab["user"].execute(f"grep -rqs {text} {lab['user'].base}")[0] == 0


def fates(sh, options=""):
    listing = json.loads(sh(f"gpl run --dry-run --json {options} -- true"))
    return {each["path"]: each["fate"] for each in listing["left_out"]}


@pytest.mark.parametrize("command", [
    "cat data/train.csv || echo default",
    "grep -r ROWS data || echo default",
    "mv data/train.csv moved",
    "ln data/train.csv linked",
    "chmod 700 data/train.csv",
    "echo row >> data/train.csv; cat data/train.csv >/dev/null",
    f"{PYTHON} 'import mmap; f = open(\"data/train.csv\", \"r+\"); print(mmap.mmap(f.fileno(), 0)[:3])'",
])
def test_reading_stops_the_job_without_a_retry_and_the_remedy_works(sh, command):
    done = sh.run(job(command, f"{AWAY} --retries 2"), check=False)
    assert done.returncode == 125 and done.stderr.count("To send it, pass --data data.") == 1, done.stderr
    assert sh("ls; cat data/train.csv") == "data\nrun.log\ntrain.sh\nMADE-UP-ROWS"
    assert "default" not in sh(job(command, f"{AWAY} --data data"))


@pytest.mark.parametrize("reader", [
    "cat run.log; cp run.log copy",
    "tr -d '\\000' < run.log | tee copy | cat > run.log.new; mv run.log.new run.log",
    f"{PYTHON} 'text = open(\"run.log\", \"rb\").read(); open(\"run.log\", \"wb\").write(text[2:])'",
    f"{PYTHON} 'import mmap; f = open(\"run.log\"); text = mmap.mmap(f.fileno(), 0, prot=1)[:]; del f; print(text)'",
])
def test_a_read_after_an_append_leaves_no_byte_of_the_placeholder(lab, sh, reader):
    sh("seq 100 > run.log")
    # The keeper is stopped, so that the reader finishes before it is noticed.
    command = f"""echo early | tee early; sleep 0.2; echo row >> run.log
        keeper=$$; until grep -qx gpl-keeper /proc/$keeper/comm; do keeper=$(($(ps -o ppid= $keeper))); done
        trap "kill -CONT $keeper" EXIT; kill -STOP $keeper; {reader}"""
    done = sh.run(job(command, AWAY), check=False)
    assert (done.returncode, done.stdout) == (125, "early\n") and "read 'run.log'" in done.stderr
    sh.run("gpl get last", check=False)
    assert sh("ls; seq 100 | cmp - run.log") == "data\nearly\nrun.log\ntrain.sh"


def test_a_job_may_read_and_extend_what_it_has_written_over_its_append(sh):
    command = """echo row >> run.log; seq 100 > run.log; sleep 1
        for i in $(seq 50); do read first < run.log; echo $first >> run.log; done; wc -l < run.log"""
    assert sh(job(command, AWAY)) == sh("wc -l < run.log") == "150"


def test_names_and_sizes_are_there_and_no_content_leaves(lab, sh):
    sh("put .env KEY=SECRET-ONE; put deploy.pem '-----BEGIN PRIVATE KEY-----SECRET-TWO'; put data/x SECRET-THREE")
    show = "ls -A data; stat -c '%n %s %Y' .env deploy.pem data/x"
    assert sh(job(show, AWAY)) == sh(show)
    assert fates(sh) == dict.fromkeys([".env", "data", "deploy.pem", "run.log"], "withheld")
    assert not is_on_worker(lab, "SECRET-") and is_on_worker(lab, "trained")
    assert sh(job("cat .env", f"{AWAY} --data .env")) == "KEY=SECRET-ONE"


def test_replacing_deleting_and_appending_just_work(sh):
    sh("put a.log one; put b.log two; put c.log three")
    command = "echo new line >> run.log; : >> c.log; echo other > a.log; cat a.log; echo x > t; mv t b.log; rm -r data"
    assert sh(job(command, AWAY)) == "other"
    for _ in range(2):
        assert sh("cat run.log a.log b.log c.log data/train.csv").split() == \
            "old line new line other x three MADE-UP-ROWS".split()
        sh.run("gpl get last", check=False)


def test_gplignore_hides_and_sends_and_an_argument_sends(sh):
    assert sh(f"gpl run {AWAY} -- cat data/train.csv") == "MADE-UP-ROWS"
    sh(r"printf '/run.log\n!/data\n' > .gplignore")
    assert sh(job("cat data/train.csv; ls", AWAY)) == "MADE-UP-ROWS\ndata\ntrain.sh"
    assert fates(sh) == {"run.log": "absent"}


def test_a_link_in_data_stays_if_the_job_has_its_target(sh):
    sh("ln -s ../train.sh data/script")
    assert sh(job("echo new > data/script; cat train.sh", f"{AWAY} --data data")) == "new"


def test_the_private_queue_sends_small_ignored_files_to_a_single_job(sh):
    assert sh(job("cat data/train.csv", "--local")) == "MADE-UP-ROWS"
    assert sh.run(job("cat data/train.csv", "--local --array 0-1"), check=False).returncode == 125


def test_results_go_to_the_next_job_but_a_sweep_starts_fresh(sh):
    sh("put train.sh 'ls out/last 2>/dev/null || echo fresh; mkdir -p out/last; echo $1 > out/last/model'")
    assert [sh(f"gpl run {AWAY} -- sh train.sh --lr=1") for _ in range(2)] == ["fresh", "model"]
    assert sh(f"gpl run {AWAY} --grid lr=2,3 --out out -- sh train.sh --lr={{lr}}").count("fresh") == 2
    assert fates(sh)["0_lr=2"] == "withheld"
    assert sh(f"gpl run {AWAY} --grid lr=4 -- sh train.sh --lr={{lr}}").endswith("fresh")


def test_a_sweep_gets_the_users_files_that_a_job_has_changed(sh):
    sh("put a.in one; put z.in kept")
    sh("put edit.sh 'if [ $1 = --edit ]; then echo more >> a.in; chmod 600 z.in; else cat a.in z.in; fi'")
    sh(f"gpl run {AWAY} -- sh edit.sh --edit")
    output = sh(f"gpl run {AWAY} --array 0-1 -- sh edit.sh --read")
    assert output.count("more") == 2 and output.count("kept") == 2


@pytest.mark.parametrize("command, output", [("sh -u ./train.sh", "fresh"), ("env A=1 sh train.sh model=a", "fresh"),
                                             ("sh -u evaluate.sh", "model")])
def test_a_sweep_recognizes_its_program_by_the_script(sh, command, output):
    sh("put train.sh 'ls out 2>/dev/null || echo fresh; mkdir -p out; echo 1 > out/model'; put evaluate.sh 'ls out'")
    sh(f"gpl run {AWAY} -- sh -e train.sh")
    assert sh(f"gpl run {AWAY} --grid lr=2,3 -- {command} lr={{lr}}").count(output) == 2


def test_a_large_directory_is_sampled_and_listing_it_is_a_read(sh):
    sh("cd data; for i in $(seq 400); do echo $i > $i.png; done")
    assert sh(job("ls; test -d data", AWAY)) == "data\nrun.log\ntrain.sh"
    done = sh.run(job("ls data | wc -l", AWAY), check=False)
    assert done.returncode == 125 and "listed 'data'" in done.stderr
    waits = sh("gpl submit " + AWAY + " -- sh -c 'echo > data/new; echo ready; sleep 2'")
    sh(f"until gpl logs {waits} | grep -q ready; do sleep 0.05; done; gpl ls {waits}; gpl wait {waits}")


@pytest.mark.parametrize("count", [2000, 20000])
def test_a_sample_has_the_files_that_stand_out_among_numbered_ones(sh, count):
    names = "labels.csv meta.json skip.txt train.txt background.png"
    sh(f"cd data; seq -f %g.png {count} | xargs touch; seq -f %g.txt 99 | xargs touch; echo 1 | tee {names}")
    done = sh.run(job(f"cd data; for name in {names}; do test -s $name || exit; done; cat skip.txt", AWAY), check=False)
    assert done.returncode == 125 and "read 'data/skip.txt'" in done.stderr


def test_a_large_directory_is_watched_until_all_of_it_is_sent(sh):
    sh("cd data; mkdir sub; for i in $(seq 400); do echo $i > $i.png; echo $i > sub/$i; done")
    part = f"{AWAY} --data data/sub"
    assert sh(job("ls data/sub | wc -l", part)) == "400"
    assert "listed 'data'" in sh.run(job("ls data", part), check=False).stderr
    sh(job("for i in $(seq 400); do mkdir -p out/$i; echo $i > out/$i/loss; done", AWAY))
    assert sh(job("cat out/*/loss | wc -l; ls -R out >/dev/null", AWAY)) == "400"


def test_a_failed_job_is_told_that_a_directory_has_too_many_ignored_files(sh):
    sh("mkdir logs; cd logs; for i in $(seq 1100); do echo $i > $i.log; done")
    assert "some of the names in 'logs'" in sh.run(job("false", AWAY), check=False).stderr


def test_a_directory_that_only_git_knows_to_ignore_is_withheld(sh):
    sh("echo local/ >> .git/info/exclude; put local/rate 0.5")
    assert sh(job("ls local; git status -s", AWAY)) == "rate"


def test_a_withheld_program_and_a_read_in_an_overlay_stop_the_job(sh):
    sh("put data/tool true; chmod +x data/tool")
    assert "read 'data/tool'" in sh.run(f"timeout 30 gpl run {AWAY} --env PATH=data -- tool", check=False).stderr
    assert "read 'run.log'" in sh.run("touch $(seq 210); " + job("cat run.log", AWAY), check=False).stderr


def test_tasks_share_the_placeholders_and_each_read_is_seen(sh):
    sh.run(job("case $GPL_TASK_ID in 5) cat run.log;; 7) rm run.log;; *) test -s run.log;; esac",
               f"{AWAY} --array 0-19%1 --out ''"), check=False)
    assert sh("gpl status -q --failed last").endswith(".5")


def test_the_target_of_a_link_is_withheld_unless_the_worker_has_it(lab, sh):
    shared = lab["laptop"].shared
    sh(f"put ../disk/shard private; ln -s ../disk own; put {shared}/set/shard common; ln -s {shared}/set common")
    assert sh(job("ls own; cat common/shard", AWAY)) == "shard\ncommon"
    done = sh.run(job("cat own/*", AWAY), check=False)
    assert done.returncode == 125 and "--data own." in done.stderr
    assert sh(job("cat own/*", f"{AWAY} --data own")) == sh(job("cat own/*", "--local")) == "private"


def test_a_home_directory_shows_only_its_top_level(sh):
    done = sh.run("cd; put notes.txt private; " + job("ls notes.txt; cat notes.txt", "--local"), check=False)
    assert (done.returncode, done.stdout) == (125, "notes.txt\n")


def test_a_terminal_job_is_only_told(sh):
    done = sh.run(job("cat run.log; echo went on", f"{AWAY} -t"))
    assert "read 'run.log'" in done.stdout + done.stderr and "went on" in done.stdout


def test_a_terminal_job_that_reads_its_appended_text_keeps_it(sh):
    done = sh.run(job("echo row >> run.log; tail -c 4 run.log; sleep 0.3; echo more >> run.log", f"{AWAY} -t"))
    assert (done.stdout + done.stderr).count("read 'run.log'") == 1
    assert sh("cat run.log") == "old line\nrow\nmore"
