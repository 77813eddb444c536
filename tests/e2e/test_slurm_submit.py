"""`gpl slurm install`, sbatch, and srun outside a job. The stage `slurm` runs the real tools."""
import json
import os
import pathlib
import shutil
import signal

import pytest
from conftest import eventually
from ephemeral import coordinate
from machines import cluster, machines
from members import ok, refused
from screens import screen_of

NAMES = ["sacct", "sacctmgr", "sbatch", "scancel", "scontrol", "sinfo", "squeue", "srun"]


@pytest.fixture
def user(peer):
    ok(peer.place, "slurm", "install", peer.place.bin)
    return peer.place


def shell(place, line, code=0, **options):
    done = place.bash(line, text=True, **options)
    assert done.returncode == code, done.stderr
    return done.stdout


def job(place, number):
    return json.loads(ok(place, "status", "--json", number))["jobs"][0]


def write_program(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def test_install_is_repeatable_and_reports_the_search_order(run):
    links = run.work / "my links"
    write_program(run.bin / "sbatch", "true")
    for path, expected in [(f"{run.bin}", "is not on your PATH"), (f"{run.bin}:{links}", "comes earlier"),
                           (f"{links}:{run.bin}", f"the links hide {run.bin}/sbatch")]:
        done = run("slurm", "install", "my links", env={"PATH": path}, text=True)
        assert done.returncode == 0 and expected in done.stderr and f"gpl slurm uninstall '{links}'" in done.stderr
        assert sorted(os.listdir(links)) == NAMES


def test_install_and_uninstall_leave_other_programs_alone(run):
    ok(run, "slurm", "install", ".")
    (run.work / "sinfo").unlink()
    (run.work / "sinfo").symlink_to("/bin/true")
    ok(run, "slurm", "uninstall", ".")
    assert "sinfo exists and is not a link to gpl" in refused(run, "slurm", "install", ".", code=1)
    assert os.listdir(run.work) == ["sinfo"]
    assert "install DIR" in refused(run, "slurm", "install", code=2)
    assert "gpl slurm install" in refused(run, "squeue", code=2)


def test_the_links_survive_an_upgrade_into_another_directory(run):
    (run.work / "old").mkdir()
    shutil.copy(run.gpl, run.work / "old/gpl")
    assert shell(run, """ln -s old current && current/gpl slurm install links && mv old new && ln -sfn new current &&
                         links/sbatch --version""").startswith("slurm ")


def test_a_pool_skips_the_links_and_finds_slurm_behind_them(gpl):
    add = ("pool", "add", "slurm", "--cpus", "1", "--max", "1")
    with machines(gpl, 1) as (login,):
        ok(login, "slurm", "install", login.work)
        login.env.update(PATH=f"{login.work}:{login.env['PATH']}", FAKE_SLURM=str(login.tmp))
        write_program(login.bin / "sbatch", f'exec {login.work}/sbatch --test-only')
        coordinate(login)
        assert "a pool needs a real Slurm" in refused(login, *add, code=1)
        (login.bin / "sbatch").unlink()
        for name in ("sbatch", "squeue", "scancel"):
            (login.bin / name).symlink_to(pathlib.Path(__file__).with_name("fake_slurm.py"))
        ok(login, *add)


def test_a_worker_does_not_take_a_job_from_srun_for_a_slurm_allocation(user):
    worker = "gpl worker --ephemeral --detach --ticket-file missing 2>&1; true"
    assert "Slurm job" not in shell(user, f"srun {worker}")
    assert "Slurm job" in shell(user, f"srun env SLURM_JOB_ID=777 {worker}")


def test_sbatch_runs_a_file_stdin_or_a_command_in_place(user):
    write_program(user.work / "job", 'echo "$SLURM_JOB_NAME $PWD $*"')
    (user.work / ".gpl.toml").write_text("gpus = 8\n")
    forms = [("job --wait 'a  b'", "job", "--wait a  b"), ("< job", "sbatch", ""), ("/dev/stdin x < job", "stdin", "x"),
             ("--wrap './job y'", "wrap", "y")]
    for number, (words, name, arguments) in enumerate(forms, 1):
        done = user.bash(f"sbatch -W {words}", text=True)
        assert (done.returncode, done.stdout, done.stderr) == (0, f"Submitted batch job {number}\n", "")
        assert (user.work / f"slurm-{number}.out").read_text() == f"{name} {user.work} {arguments}\n"
    assert shell(user, "mkdir d && sbatch -QW -D d -o o --wrap 'echo $PWD $SLURM_SUBMIT_DIR' && cat d/o") == \
        f"{user.work}/d {user.work}\n"


def test_options_override_variables_which_override_directives(user):
    write_program(user.work / "job", "#SBATCH -J directive --hold --parsable\ntrue")
    numbers = shell(user, "sbatch job; export SBATCH_JOB_NAME=variable; sbatch job; sbatch -J option job").split()
    assert [(job(user, n)["name"], job(user, n)["state"]) for n in numbers] == \
        [("directive", "held"), ("variable", "held"), ("option", "held")]


def test_an_option_overrides_a_directive_that_sets_the_same_amount(user):
    for directives, options, expected in [
            ("--gres=gpu:1", "--gpus=2", "gres:gpu:2 1 0"), ("-G4", "--gres=gpu:1", "gres:gpu:1 1 0"),
            ("-G1 --cpus-per-gpu=8", "-c2", "gres:gpu:1 2 0"), ("-G1 -c8", "--cpus-per-gpu=2", "gres:gpu:1 2 0"),
            ("-n2 --gpus-per-task=1", "--ntasks-per-gpu=2", "gres:gpu:1 2 0"),
            ("--mem=8G", "--mem-per-cpu=1G", "N/A 1 1G")]:
        write_program(user.work / "job", f"#SBATCH -H --parsable {directives}\ntrue")
        assert shell(user, f"squeue -h -o '%b %C %m' -j $(sbatch --allow-pending {options} job)").strip() == expected
    assert "GPU options disagree" in shell(user, "sbatch -H --allow-pending -G2 --gres=gpu:1 --wrap true 2>&1 >id")


def test_wait_returns_the_highest_exit_code_and_1_for_a_signal(user):
    shell(user, "sbatch -W -a 0,3,5 --wrap 'exit $SLURM_ARRAY_TASK_ID'", 5)
    shell(user, "sbatch -W --wrap 'kill -9 $$'", 1)


def test_invalid_and_tested_jobs_are_not_submitted(user):
    for line, code, message in [
            ("sbatch", 1, "sbatch: error: Batch script is empty!"),
            ("sbatch missing", 1, "Unable to open file missing"),
            ("sbatch .", 1, "Unable to read"),
            ("sbatch /dev/zero", 1, "smaller than 4"),
            ("echo true | sbatch", 1, "#!"),
            (r"printf '#!/bin/sh\r\n' | sbatch", 1, "DOS line breaks"),
            ("sbatch --wrap true x", 1, "not permitted"),
            ("sbatch --bogus", 255, "--bogus"),
            ("sbatch --uid 1 --wrap true", 255, "--uid"),
            ("sbatch -t soon --wrap true", 255, "--time"),
            ("sbatch -a 1000000 --wrap true", 1, "999999"),
            ("sbatch -D missing --wrap true", 1, "cannot enter missing"),
            ("sbatch -c 9999 --wrap true", 1, "Batch job submission failed"),
            ("export V{1..11}=$(printf %0100000d 0); sbatch --wrap true", 1, "exceed 1"),
            ("sbatch --test-only -c 9999 --wrap true", 1, "allocation failure"),
            ("sbatch --test-only --wrap true", 0, "using 1 processors"),
            ("srun", 1, "No command"),
            ("srun -a 1-2 true", 255, "--array"),
            ("srun --jobid 1 true", 1, "gpl exec")]:
        done = user.bash(line, text=True)
        assert (done.returncode, done.stdout) == (code, "") and message in done.stderr, (line, done.stderr)
    assert shell(user, "sbatch -H --parsable -c 9999 --allow-pending --mail-type END --wrap true 2>&1") == "1\n"


def test_a_queued_job_gets_all_variables_after_a_restart_and_they_stay_secret(peer, user):
    passed = {"odd.name-1": "a\nb=c", "EMPTY": "", "PRIVATE": "only-for-the-job", "OMP_NUM_THREADS": "5",
              **{f"LARGE{n}": "x" * 100_000 for n in range(5)}}
    stale = dict.fromkeys(["CUDA_VISIBLE_DEVICES", "SLURM_JOB_ID", "SLURM_ARRAY_TASK_ID", "GPL_TASK_ID"], "77")
    (user.work / "job").write_text("#!/bin/bash\nmodule load && env -0 > seen\n")
    shell(user, "module() { true; }; export -f module; PATH=$PATH:/mine sbatch -H job", env=passed | stale)
    peer.restart()
    assert "PRIVATE" not in json.dumps(job(user, 1))
    shell(user, f"grep -rs only-for-the-job {user.state} | grep .", 1)
    shell(user, "gpl release 1 && gpl wait 1")
    seen = dict(entry.split("=", 1) for entry in (user.work / "seen").read_text().split("\0")[:-1])
    assert passed.items() <= seen.items() and not stale.items() & seen.items() and seen["PATH"].endswith(":/mine")
    assert "again with sbatch" in refused(user, "rerun", "1", code=1)


def test_export_selects_variables(user):
    for value, expected in [("NONE", "//"), ("A,C=3", "1//3"), ('ALL,A=4,C="x,y"', '4/2/"x,y"')]:
        output = shell(user, f"A=1 B=2 sbatch -QW -o o --export='{value}' --wrap 'echo $A/$B/$C'; cat o")
        assert output == expected + "\n"


def test_a_job_submits_another_that_has_its_own_identity(user):
    write_program(user.work / "next", 'echo "$A $SLURM_JOB_ID $SLURM_ARRAY_TASK_ID"; srun test -d "$TMPDIR"')
    shell(user, "A=1 sbatch -W -a 4 --wrap 'sbatch -d afterok:1 next' && gpl wait 2")
    assert (user.work / "slurm-2.out").read_text() == "1 2 \n"


def test_jobs_span_machines_and_are_requeued_while_the_submitting_one_is_off(gpl):
    with machines(gpl, 3) as (one, two, three):
        cluster(one, two, three)
        ok(three, "slurm", "install", three.bin)
        assert sorted(shell(three, "A=a srun -N3 sh -c 'echo $A $(hostname)'").splitlines()) == \
            ["a lab1", "a lab2", "a lab3"]
        assert shell(three, "srun -N2 head -c 3000000 /dev/zero") == "\0" * 6_000_000
        shell(three, "srun -N2 cat <<< data", 1)
        write_program(three.work / "job", """echo "$A" >> seen
                      [ "$SLURM_RESTART_COUNT" ] || { scontrol requeue $SLURM_JOB_ID && sleep 60; }""")
        number = shell(three, "A=a sbatch -H --parsable -x lab3 job").strip()
        three.worker.kill()
        shell(one, f"gpl release {number} && gpl wait {number}")
        assert (three.work / "seen").read_text() == "a\na\n"


def test_srun_passes_its_streams_and_exit_code_and_writes_no_file(user):
    done = user.bash("echo in | srun sh -c 'cat; echo $PWD $SLURM_NTASKS $SLURM_JOB_NAME; echo err >&2; exit 3'",
                     text=True)
    assert (done.returncode, done.stdout) == (3, f"in\n{user.work} 1 sh\n") and done.stderr.startswith("err\n")
    assert sorted(shell(user, "srun -O -n2 -l printenv SLURM_PROCID").splitlines()) == ["0: 0", "1: 1"]
    assert os.listdir(user.work) == []
    assert shell(user, "srun -o 'a $b.%t' echo text > /dev/null; cat 'a $b.0'") == "text\n"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGHUP])
def test_ending_srun_cancels_its_job(user, number):
    script = "exec srun sh -c 'trap \"\" INT; echo up; sleep 600'"
    srun = user.start(command=["sh", "-c", script])
    assert srun.stdout.readline() == b"up\n"
    srun.send_signal(number)
    srun.communicate(timeout=60)
    assert srun.returncode == 128 + number
    assert user("wait", "1").returncode == 130


def test_srun_pty_gives_an_interactive_shell(user):
    with screen_of(user) as screen:
        screen.type("srun --pty env PS1='job$SLURM_JOB_ID>' bash --norc; echo code $?")
        screen.shows("job1>")
        screen.type("test -t 1 && sh -c 'echo size $(stty size); exec sleep 600'")
        screen.shows(" 100")
        screen.keys("C-c")
        eventually(lambda: screen.text().count("job1>") > 1)
        screen.type("exit 4")
        screen.shows("code 4")


def test_the_calls_of_nextflow(user):
    (user.work / ".command.run").write_text(f"""#!/bin/bash
#SBATCH -J nf-align_(1)
#SBATCH -o {user.work}/.command.log
#SBATCH --no-requeue
#SBATCH --signal B:USR2@30
#SBATCH -c 1
#SBATCH -t 01:00:00
#SBATCH --mem 100M
#SBATCH -p long
#SBATCH -A lab
echo started
until [ -e go ]; do sleep 0.05; done
printf 0 > .exitcode
""")

    def await_states(*expected):
        line = "squeue --noheader -o '%i %t' -t all -p long -u $(id -un) 2>&1"
        eventually(lambda: sorted(shell(user, line).splitlines()) == list(expected))
    assert shell(user, "sbatch .command.run 2>&1") == "Submitted batch job 1\n"
    await_states("1 R")
    shell(user, "scancel 1 && gpl wait 1; touch go; sbatch --array 0-1 .command.run")
    await_states("1 CA", "2_0 CD", "2_1 CD")
    assert (user.work / ".exitcode").read_text() == "0" and "started" in (user.work / ".command.log").read_text()


def test_the_calls_of_the_slurm_plugin_of_snakemake(user):
    [partition] = [name[:-1] for name in shell(user, "sinfo -o %P").split() if name.endswith("*")]
    assert "MinJobAge" in shell(user, "scontrol show config")
    submit = (f"sbatch --parsable --job-name 5f0c --output '{user.work}/%j.log' --export=ALL --comment rule_a "
              f"-p {partition} -t 5 --mem 100 --ntasks=1 --cpus-per-task=1 --exclude gone -D {user.work}")
    assert shell(user, submit + ' --wrap="srun -n1 --cpu-bind=q echo done" 2>&1') == "1\n"
    assert shell(user, submit + " /dev/stdin 2>&1", input="#!/bin/sh\nexit 1\n") == "2\n"
    shell(user, "gpl wait 1 2", 1)
    for status in ("sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State "
                   "--starttime 2020-01-01T00:00 --endtime now --name 5f0c",
                   "squeue '--format=%i|%T' --states=all --noheader --name 5f0c"):
        assert sorted(shell(user, status).split()) == ["1|COMPLETED", "2|FAILED"]
    assert shell(user, "sacct -nu $(id -un) -o Account%256").split() == []
    assert len(shell(user, "sacct -j 2 -n -X -o nodelist%-256").split()) == 1
    assert (user.work / "1.log").read_text() == "done\n"


def test_the_variables_of_a_nested_job_reach_the_peer_that_counts_as_their_holder(gpl):
    with machines(gpl, 3) as (leader, home, other):
        cluster(leader, home, other)
        ok(home, "slurm", "install", home.bin)
        shell(home, "sbatch -W --export=NONE -w lab3 --wrap 'A=a sbatch -H -o out --wrap \"printenv A\"'")
        eventually(lambda: list(home.base.glob("state/gpl/*/secrets/*")))
        ok(home, "release", 2)
        ok(home, "wait", 2)
        assert (home.work / "out").read_text() == "a\n" and "not in the store" not in home.said()
