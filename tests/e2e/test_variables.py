"""What a job takes from its caller: variables, their secrecy, and the settings of launchers."""
import json

import pytest
from conftest import worker_cpus
from members import admit, ok, refused
from pythons import Venv
from test_members import lab, start

SHOW = ["--", "sh", "-c", 'echo "${SEED-none} ${HF_HOME-none} ${HF_TOKEN-none}"']
CALLER = {"SEED": "3", "HF_HOME": "/laptop/hf", "HF_TOKEN": "made-up"}


@pytest.fixture(params=["private", "cluster"])
def either(request, run):
    if request.param == "cluster":
        request.getfixturevalue("peer")
    return run


def result_of(machine, *words, **options):
    job = ok(machine, *words, **options)
    ok(machine, "wait", job)
    return ok(machine, "logs", job)


def test_a_job_of_the_private_queue_and_its_rerun_have_all_variables(run):
    assert ok(run, "run", *SHOW, env=CALLER) == "3 /laptop/hf made-up"
    run.stop_private_queue()
    for options in ([], ["--as-it-was"], ["--as-it-was", "--name", "other"]):
        assert result_of(run, "rerun", *options, "1", env={"SEED": "4"}) == "3 /laptop/hf made-up"


def test_a_rerun_lacks_credentials_once_the_queue_has_become_a_cluster(run):
    ok(run, "run", *SHOW, env=CALLER)
    ok(run, "worker", "--detach")
    try:
        for options in ([], ["--as-it-was"]):
            assert result_of(run, "rerun", *options, "1") == "3 none none"
    finally:
        ok(run, "worker", "stop")


def test_a_cluster_job_lacks_credentials_and_names_them_if_it_fails(peer, run):
    done = run("run", *SHOW, env=CALLER, text=True)
    assert (done.stdout, done.stderr) == ("3 none none\n", "")
    assert "HF_TOKEN" in run("run", "--", "false", env=CALLER, text=True).stderr
    assert "Withheld: HF_TOKEN" in ok(run, "run", "--dry-run", "--", "true", env=CALLER)
    assert ok(run, "run", "--env", "HF_TOKEN", "--env", "HF_HOME", *SHOW, env=CALLER) == "3 /laptop/hf made-up"
    assert "made-up" not in ok(run, "status", "last") + ok(run, "status", "--json", "last")


def test_only_the_forward_env_of_a_worker_wins(run, request):
    run.write_config('mdns = false\nlisten = "127.0.0.1:0"\nforward_env = ["SITE"]\n')
    run.env.update(SITE="worker", NCCL_DEBUG="worker")
    request.getfixturevalue("peer")
    run.write_config("mdns = false\n")
    shown = ok(run, "run", "--", "printenv", "SITE", "NCCL_DEBUG", env={"SITE": "caller", "NCCL_DEBUG": "caller"})
    assert shown.split() == ["worker", "caller"]


def test_status_and_compare_show_only_given_and_differing_variables(either):
    for seed in "12":
        ok(either, "run", "--env", "GIVEN=yes", "--", "true", env={"SEED": seed, "SAME": "x"})
    status, compared = ok(either, "status", "1"), ok(either, "compare", "--json", "1", "2")
    assert "GIVEN=yes" in status and "SEED" not in status
    assert "SEED" in compared and "SAME" not in compared


def test_variables_are_deleted_with_the_source(either):
    ok(either, "run", "--env", "GIVEN=first", "--", "true")
    ok(either, "forget", "--everything", "1")
    assert "first" not in ok(either, "status", "--json", "1")
    assert "no longer stored" in either("rerun", "1", text=True).stderr


def test_tokens_are_on_no_disk_and_hidden_from_other_members(gpl):
    tokens = [f"made-up-{number}-9046" for number in range(3)]
    with lab(gpl, 2, "w1", "ann", "eve") as (one, two, worker, ann, eve):
        for machine, role in ((worker, "worker"), (ann, "user"), (eve, "user")):
            admit(one, machine, machine.name, role)
        start(worker)
        (ann.home / "vars").write_text(f"FILED={tokens[2]}\n")
        options = ["--env", f"GIVEN={tokens[1]}", "--env-file", ann.home / "vars"]
        check = ["--", "sh", "-c", "printenv MISSED GIVEN FILED | rev"]
        for machine in (two, worker):
            shown = ok(ann, "run", "--on", machine.name, *options, *check, env={"MISSED": tokens[0]})
            assert [line[::-1] for line in shown.split()] == tokens
        assert result_of(ann, "rerun", "--as-it-was", "last") == shown
        assert tokens[1] in ok(ann, "status", "last")
        for other in (eve, one):
            for words in (["status", "1"], ["status", "--json", "1"], ["compare", "--json", "1", "2"]):
                done = other(*words, text=True)
                assert "made-up" not in done.stdout + done.stderr
        refused(eve, "rerun", "1")
        for machine in (one, two, worker, ann):
            assert machine.command("grep", "-rla", "-D", "skip", "made-up-", machine.state, machine.tmp).stdout == b""


def test_the_private_queue_stores_no_token_even_while_its_job_runs(run):
    search = f"grep -rla -D skip made-u[p] {run.state} {run.tmp}; true"
    assert ok(run, "run", "--env", "GIVEN=made-up", "--", "sh", "-c", search, env=CALLER) == ""
    assert run.bash(search).stdout == b""


def test_tasks_share_the_cpus_unless_the_caller_has_chosen(peer, run):
    cpus, show = worker_cpus(), ["--", "sh", "-c", "echo ${OMP_NUM_THREADS-unset}"]
    assert ok(run, "run", "-q", "--array", f"0-{cpus}", *show).split()[-1] == ("1" if cpus > 1 else "unset")
    assert ok(run, "run", "-q", "--array", "0-1%1", *show).split()[-1] == "unset"
    assert ok(run, "run", "--cpus", "1", *show, env={"OMP_NUM_THREADS": "5"}) == "5"


def test_a_path_into_the_environment_names_the_workers_copy(gpl):
    with lab(gpl, 2) as (laptop, worker):
        Venv(laptop.work / ".venv").install("thing", "1")
        worker.stop()
        worker.hide(laptop)
        start(worker)
        root = laptop.work / ".venv"
        env = {"VIRTUAL_ENV": str(root), "LD_LIBRARY_PATH": f"/laptop/lib:{root}/lib", "TOOLS": f"-I{root}/bin"}
        shown = ok(laptop, "run", "--on", worker.name, "--", "printenv", *env, env=env).split()
        assert shown[0] != str(root) and shown[1:] == [f"{shown[0]}/lib", f"-I{shown[0]}/bin"]


@pytest.mark.parametrize("text", ["mixed_precision: bf16\nnum_machines: 4\n",
                                  json.dumps({"mixed_precision": "bf16", "num_machines": 4}, indent=2)])
def test_accelerate_gets_the_callers_settings_but_not_its_machines(run, request, text):
    request.getfixturevalue("peer")
    (run.home / "hf/accelerate").mkdir(parents=True)
    (run.home / "hf/accelerate/default_config.yaml").write_text(text)
    (run.bin / "accelerate").write_text('#!/bin/sh\ntr -d \\" < "${2#--config_file=}"\n')
    (run.bin / "accelerate").chmod(0o755)
    for command in (["sh", "-c", "accelerate launch x.py"], [run.bin / "accelerate", "launch", "x.py"]):
        shown = ok(run, "run", "--", *command, env={"HF_HOME": str(run.home / "hf")})
        assert shown.splitlines() == ["num_machines: 1", "machine_rank: 0", "mixed_precision: bf16"]
