"""Under the system worker, each owner's jobs run under an account of their own."""
import json
import shlex

import pytest
from capabilities import needs
from conftest import ROOT
from container import poll
from locked_projects import FAKE_UV, PROJECT
from system_worker import private_system


@pytest.fixture(scope="module")
def system(gpl, tmp_path_factory):
    with private_system(tmp_path_factory.mktemp("system"), gpl) as system:
        system.output("install payload /usr/bin/gpl\n"
                      "useradd --system --user-group --groups video --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        system.add_user("bob")
        system.start_worker()
        yield system


@pytest.fixture(autouse=True)
def clean(system):
    yield
    system.run("rm -f /etc/gpl-accounts; gpl cancel --wait 1-1000")


def in_project(script):
    return f"cd $(mktemp -d -p ~); {script}"


def job(script, options="", verb="run"):
    return f"gpl {verb} {options} -- sh -c {shlex.quote(script)}"


def output(system, script, user="ana"):
    return system.output(in_project(script), user)


def start(system, script, options=""):
    """Submits a job of ana that keeps running. Returns its number and what `script` printed."""
    number = output(system, "TOKEN=s3cret " + job(script + "; exec sleep 600", options, "submit")).strip()
    poll(lambda: system.job(number)["state"] == "running", "the record of the job's start")
    return number, poll(lambda: system.run(f"gpl logs {number}", "ana")[1], "the job's output")


def restart(system, **options):
    system.output("gpl worker stop", "gpl")
    system.start_worker(**options)


def test_an_isolated_job_requeues_itself_but_another_user_cannot_requeue_it(system):
    body = '[ "$SLURM_RESTART_COUNT" ] || exec scontrol requeue $SLURM_JOB_ID; echo again; exec sleep 600'
    number = output(system, f"echo {shlex.quote(body)} > a.sbatch; gpl submit --quiet a.sbatch").strip()
    poll(lambda: "again" in system.run(f"gpl logs {number}", "ana")[1], "the second run")
    assert "another user" in output(system, f"gpl slurm install .; ! ./scontrol requeue {number} 2>&1", "bob")


def test_a_job_from_srun_has_the_variables_of_its_caller_but_the_home_of_its_account(system):
    script = """gpl slurm install .
                A=1 ./srun -D /usr sh -c 'test -w "$HOME" && echo $A $(squeue -h -o %T)' < /dev/null"""
    assert output(system, script).endswith("1 RUNNING\n")


def test_worker_data_must_be_readable_by_the_account_of_the_job(system):
    system.output("install -d -o gpl -m 700 /tmp/of-the-worker")
    output(system, job("test -f link/passwd", "--worker-data /etc=link"))
    assert "Permission denied" in output(system, job("true", "--worker-data /tmp/of-the-worker") + " 2>&1 || true")


def test_a_job_has_a_name_a_home_and_device_groups_but_no_capabilities(system):
    script = """id -un; ls ~; touch ~/kept $TMPDIR/file; id -Gn > /dev/stdout
                grep -E '^(Cap[IPEA]|NoNewPrivs)' /proc/$$/status"""
    name, groups, *status = output(system, job(script)).splitlines()
    assert name.startswith("gpl-") and "video" in groups.split()
    assert [int(line.split()[1], 16) for line in status] == [0, 0, 0, 0, 1]
    assert output(system, job("id -un; ls ~")).split() == [name, "kept"]
    [other] = output(system, job("id -un; ls ~"), "bob").split()
    assert other != name
    poll(lambda: system.run("find /tmp -name file")[:2] == (0, ""), "the removal of TMPDIR")


def test_a_cache_outlives_jobs_and_belongs_to_one_owner(system):
    tool = output(system, job("install -D /bin/echo $TRITON_CACHE_DIR/echo; echo $TRITON_CACHE_DIR/echo")).strip()
    assert output(system, job(f"{tool} kept", "--array 1-3")).count("kept") == 3
    assert output(system, job(f"ls -A $GPL_CACHE_DIR/; test ! -e {tool}"), "bob") == ""
    poll(lambda: system.run(f"gpl data prune && test ! -e {tool}", "gpl")[0] == 0, "the cache to be pruned")


def test_each_owner_builds_a_locked_environment_under_its_own_account(system):
    pixi = """#!/bin/sh
              mkdir -p .pixi/envs/default/conda-meta .pixi/envs/default/etc/conda/activate.d
              echo export BUILDER=$(id -un) > .pixi/envs/default/etc/conda/activate.d/builder.sh"""
    files = {**PROJECT, "uv": FAKE_UV, "pixi": pixi, "pixi.toml": "", "pixi.lock": ""}
    project = "mkdir src; " + "".join(f"echo {shlex.quote(text)} > {name}; " for name, text in files.items())
    for user in ("ana", "bob"):
        account = output(system, project + job("install -Dt ~/.local/bin uv pixi; id -un"), user).strip()
        for lock, show in [("uv.lock", "python -c 'import project; print(project.thing.built)'"),
                           ("pixi.lock", "echo $BUILDER")]:
            assert output(system, project + job(show, f"--quiet --environment {lock}"), user).split()[0] == account


def test_a_job_cannot_read_the_key_the_state_or_another_owners_job(system):
    number, paths = start(system, "touch made ~/.made $TMPDIR/made; "
                          "echo $PWD/made ~/.made $TMPDIR/made /proc/$$/environ /proc/$$/cwd/made", "--secret TOKEN")
    state = system.output("ls -d /etc/gpl/cluster.key /var/lib/gpl/*/peer/* /var/lib/gpl/*/*.sock "
                          "/var/lib/gpl/*/attempts/*/stdout")
    readable = f"for path in {shlex.join((paths + state).split())}; do [ ! -r $path ] || echo $path; done"
    assert output(system, job(readable), "bob") == ""
    assert output(system, job(readable, number, "exec")).split() == paths.split()


def test_a_job_has_only_its_owners_rights_at_the_socket(system):
    number, _ = start(system, "echo private")
    script = f"gpl logs {number}; echo $?; gpl peers drain; echo $?; gpl cancel {number} >&2; echo $?"
    assert output(system, job(script), "bob").split() == ["125", "1", "1"]
    assert output(system, job(script)).split() == ["private", "0", "1", "0"]


def test_a_members_job_acts_as_that_member_until_the_revocation(system):
    system.add_user("carol")
    system.output(f"echo {system.output('gpl invite carol').strip()} | gpl join", "carol")
    script = "cat /etc/gpl/cluster.key; gpl members; while gpl status > /dev/null; do sleep 0.1; done"
    number = output(system, job(script, verb="submit"), "carol").strip()
    poll(lambda: "You are carol" in system.run(f"gpl logs {number}")[1], "the job's output")
    system.output("gpl revoke carol")
    log = system.output(f"timeout 20 gpl wait {number}; gpl logs {number} 2>&1")
    assert "no longer has access" in log and "Permission denied" in log


def test_a_nested_job_counts_for_the_owner_of_a_client_key(system):
    system.add_user("dan")
    system.output(f"echo {system.output('gpl key derive client', 'gpl').strip()} | gpl key set", "dan")
    address = json.loads(system.output("gpl peers --json"))["peers"][0]["address"]
    number = output(system, job("gpl submit -- true", f"--peers {address}"), "dan").strip()
    assert json.loads(system.output(f"gpl status --json {number}"))["jobs"][0]["user"].startswith("dan@")


def test_the_worker_does_not_follow_links_in_results(system):
    script = job("ln -s /etc/gpl/cluster.key soft; ln /etc/gpl/cluster.key hard; ln -s /etc/gpl dir", "--out '*'")
    assert output(system, script + " || true; find . -type f") == ""


def test_only_the_owner_compares_the_metrics_of_a_running_job(system):
    number, _ = start(system, "umask 77; mkdir logs; printf 'loss\n0.4242\n' > logs/m; ln -s logs/m link; echo up")
    assert "0.4242" in output(system, f"gpl compare {number} --metrics logs/m")
    assert "symbolic link" in output(system, f"! gpl compare {number} --metrics link 2>&1")
    assert "permission denied" in output(system, f"! gpl compare {number} --metrics logs/m 2>&1", "bob")


def test_a_checkpoint_is_restored_unless_it_links_outside_the_job(system):
    options = "--checkpoint saved --retries 1"
    script = "[ $GPL_ATTEMPT = 2 ] || {{ {}; exit 1; }}; cat saved/cluster.key; true"
    assert output(system, job(script.format("mkdir -p saved; echo own > saved/cluster.key"), options)) == "own\n"
    assert output(system, job(script.format("rm -rf saved; ln -s /etc/gpl saved"), options)) == ""


@pytest.mark.parametrize("files", [3, 300], ids=["copy", "overlay"])
def test_a_change_to_a_staged_file_reaches_only_its_owner(system, files):
    system.output(f"mkdir /tmp/{files}; cd /tmp/{files}; for i in $(seq {files}); do echo old > $i; done")
    for user in ("ana", "bob"):
        script = f"cp -p /tmp/{files}/* .; " + job(f"echo {user} >> 1 && rm 2 && cp 1 out", "--out out") + "; cat out"
        assert output(system, script, user) == f"old\n{user}\n"


def test_terminals_gangs_arrays_and_batch_scripts_run_under_the_account(system):
    script = r"""gpl run -- id -un; gpl run --tty -- id -un; gpl run --nodes 1 -- id -un
                 echo -un > lines; gpl run --each-line lines -- id
                 printf '#!/bin/sh\n#SBATCH --output=log\nsrun id -un\n' > batch.sh
                 gpl submit batch.sh >&2; gpl wait last; gpl get -q last; cat log"""
    names = output(system, script)
    assert names.count(names.split()[0]) == 5, names


def test_an_interpreter_stays_warm_for_one_owner_only(system):
    program = """import gpulayer, os
call = gpulayer.function(eval).remote
for size in (0, 100000, 200000):
    print(call("open('made', 'w').close() or __import__('os').getpid()" + " " * size))
    gpulayer.job("last").wait()  # The value arrives before the interpreter is free again."""
    script = f"gpl python --install >&2; python3 -c {shlex.quote(program)}"
    ana, bob = (set(output(system, script, user).split()) for user in ("ana", "bob"))
    assert len(ana) == len(bob) == 1 and ana != bob


def test_conda_activation_runs_under_the_jobs_account(system):
    script = """python3 -m venv --without-pip /tmp/conda; mkdir -p /tmp/conda/conda-meta /tmp/conda/etc/conda/activate.d
                echo 'export WHO=$(id -un; cat /etc/gpl/cluster.key)' > /tmp/conda/etc/conda/activate.d/who.sh
                . /tmp/conda/bin/activate; gpl run -- python -c 'import os; os.system("echo $WHO; id -un")'"""
    activated, ran = output(system, script).split()
    assert activated == ran


def test_only_the_owners_jobs_reach_a_service_address_also_after_a_restart(system):
    output(system, "echo hello > page; gpl serve --name web -- python3 -m http.server --bind 127.0.0.1 {port}")
    number, address = start(system, "echo $GPL_SERVICE_WEB", "--service web")
    fetch = f"""python3 -c 'import urllib.request as r; print(r.urlopen("http://{address.strip()}/page").read())'"""
    assert "hello" in output(system, f"gpl exec {number} -- {fetch}")
    assert system.run(fetch, "bob")[0] == 1
    restart(system)
    poll(lambda: "hello" in system.run(f"gpl exec {number} -- {fetch}", "ana")[1], "the service address")


def test_the_table_runs_jobs_as_the_submitter(system):
    system.output("echo local:ana ana > /etc/gpl-accounts")
    assert output(system, job("id -un > who; echo ~", "--no-stage") + "; cat who") == "/home/ana\nana\n"
    assert output(system, job("id -un > who", "--out who") + "; cat who") == "ana\n"


def test_a_private_directory_is_refused_with_the_name_of_the_account(system):
    code, _, err = system.run(in_project("gpl run --no-stage -- true"), "ana")
    assert code == 125 and "runs under the account gpl-" in err


@pytest.mark.parametrize("line, owner, message", [
    ("local:ana gpl", "root", "cannot run jobs"), ("local:ana bob", "gpl", "only root can write"),
    ("ana ana", "root", "gpl-accounts:1:"),
])
def test_a_job_waits_while_the_table_is_unusable(system, line, owner, message):
    system.output(f"echo {line} > /etc/gpl-accounts; chown {owner} /etc/gpl-accounts")
    number = output(system, job("id -un", verb="submit")).strip()
    poll(lambda: message in system.output(f"gpl status {number}", "ana"), "the reason")
    system.output("rm /etc/gpl-accounts")
    assert output(system, f"gpl wait {number}; gpl logs {number}").startswith("gpl-")


def test_the_helper_gives_a_hostile_worker_nothing(system):
    listing = "find /srv/victim -printf '%p %u %m %C@\\n'"
    before = system.output(f"mount -t tmpfs none /srv; mkdir -p /srv/victim/inner; chmod 700 /srv/victim; {listing}")
    script = (ROOT / "tests/cases/helper/hostile_worker.py").read_text()
    system.output(f"python3 -c {shlex.quote(script)}", "gpl")
    assert system.output(listing) == before


def test_a_killed_guard_leaves_no_process_and_the_job_cannot_kill_it(system):
    number, guard = start(system, "setsid sleep 601 & kill -KILL $PPID; echo $PPID")
    assert system.job(number)["state"] == "running"
    system.output(f"kill -KILL {guard}")
    assert system.run(f"gpl wait {number}", "ana")[0] == 125
    assert system.run("pgrep -f '^sleep 60[01]'")[0] == 1


def test_a_deleted_home_returns_for_new_jobs(system):
    start(system, "echo started")
    system.output("rm -r /var/lib/gpl/accounts/*/home")
    output(system, job("touch ~/new"))


def test_a_killed_namespace_process_leaves_no_temporary_directory(system):
    number, directory = start(system, "touch $TMPDIR/left; echo $TMPDIR")
    system.output(f"pkill -KILL -x gpl-namespace; gpl cancel --wait {number}")
    poll(lambda: system.run(f"test -e {directory}")[0] == 1, "the removal of TMPDIR")


def test_a_keeper_that_has_lost_its_helper_gives_way_to_the_installed_binary(system):
    system.output("cp /usr/bin/gpl /usr/bin/new; echo >> /usr/bin/new; mv /usr/bin/new /usr/bin/gpl\n"
                  "pkill -KILL -x gpl-helper")
    system.output("gpl worker restart", "gpl")
    assert output(system, job("echo fine")) == "fine\n"


def test_a_command_larger_than_a_packet_runs(system):
    assert output(system, "gpl run -- sh -c 'echo $#' sh $(seq 30000)") == "30000\n"


def test_sigterm_for_the_helper_stops_each_job_once(system):
    number, guard = start(system, "trap 'echo SIGTERM; sleep 0.3; exit 0' TERM; echo $PPID; sleep 600 & wait; exit")
    system.output(f"p={int(guard)}; until [ $(ps -o comm= $p) = gpl-helper ]; do p=$(ps -o ppid= $p); done; kill $p")
    assert system.run(f"gpl wait {number}", "ana")[0] == 125
    assert output(system, f"gpl logs {number}").split()[1:] == ["SIGTERM"]
    assert output(system, job("echo again")) == "again\n"


def test_memory_is_enforced_by_default(system):
    script = "gpl run --memory 20Mi -- python3 -c 'import time; data = b\"x\" * (80 << 20); time.sleep(60)'"
    code, _, err = system.run(in_project(script), "ana")
    assert code == 137 and "out of memory" in err


def test_jobs_wait_while_the_worker_has_no_helper(system):
    assert "separate account" in system.output("gpl doctor", "ana")
    restart(system, helper=False)
    number = output(system, job("id -un", verb="submit")).strip()
    poll(lambda: "gpl-helper.socket" in system.run(f"gpl explain {number}", "ana")[1].split("\n")[0], "the reason")
    code, out, _ = system.run("gpl doctor", "ana")
    assert code == 1 and "cannot connect to the root helper" in out
    system.start_helper()
    assert output(system, f"gpl wait {number}; gpl logs {number}").startswith("gpl-")


@needs("ptrace")
def test_an_old_kernel_is_given_as_the_reason_why_jobs_cannot_be_isolated(system):
    system.stop_helper()
    system.start_helper("/usr/bin/strace -Df -o /dev/null -e trace=openat2 -e inject=openat2:error=ENOSYS")
    try:
        restart(system)
        poll(lambda: "Linux 5.12" in system.run("gpl doctor", "ana")[1], "the reason")
        assert "Function not implemented" in " ".join(system.run("gpl doctor", "ana")[1].split())
    finally:
        system.stop_helper()
        restart(system)


def test_a_keeper_without_isolation_keeps_its_job_and_isolates_new_ones(system):
    system.output("gpl worker stop; echo 'isolate_jobs = false' | cat /etc/gpl/gpl.toml - > ~/new; "
                  "mv -f ~/new /etc/gpl/gpl.toml; flock ~/*/keeper.lock true", "gpl")
    system.start_worker()
    old, account = start(system, "id -un")
    system.configure_worker()
    restart(system)
    new = output(system, job("id -un", verb="submit")).strip()
    assert account == "gpl\n" and system.job(old)["state"] == "running"
    assert output(system, f"gpl cancel --wait {old} >&2; gpl wait {new}; gpl logs {new}").startswith("gpl-")


def test_a_unit_that_grants_capabilities_is_refused_with_the_upgrade_step(system):
    system.output("gpl worker stop", "gpl")
    try:
        with pytest.raises(AssertionError, match=r"(?s)exit code 2\n.*systemctl revert gpl-worker"):
            system.start_worker(helper=False, capabilities=True)
    finally:
        system.start_worker()


def test_the_files_of_an_isolated_call_are_visible_and_survive_a_killed_keeper(system):
    program = """import gpulayer, os
call = gpulayer.function(os.system).spawn
call("touch earlier").result()
print(call("echo weights > model.pt; sleep 600").id)"""
    number = output(system, f"gpl python --install >&2; python3 -c {shlex.quote(program)}").strip()
    poll(lambda: "model.pt" in system.run(f"gpl ls {number}", "ana")[1], "the call's file")
    poll(lambda: system.run(f"gpl exec {number} -- test -s model.pt", "ana")[0] == 0, "the file's contents")
    assert output(system, f"gpl exec {number} ls").split() == ["model.pt"]
    fetch = f"gpl get --quiet {number}; cat model.pt"
    assert output(system, fetch) == "weights\n"
    system.output("kill -9 $(pgrep -o -u gpl -x gpl-keeper)")
    system.run(f"gpl wait {number}", "ana")
    assert output(system, fetch) == "weights\n"
