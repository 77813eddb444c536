"""The commands accept and refuse what the kind table says. matrix_campaigns.py runs the accepted jobs."""
import itertools
import json

import pytest
from kind_matrix import OPTIONS, TRAITS, flags, keywords, refusals, write_inputs
from test_habits import said


# The arguments before and after the options.
COMMANDS = {"command": ("run --dry-run", "-- true"), "script": ("run --dry-run", "job.sbatch"),
            "call": ("call --dry-run", "os:getpid"), "session": ("dev --dry-run", ""),
            "map": ("map --dry-run", "os:getpid"),
            "service": ("serve --detach --allow-pending --name web", "-- true")}


def test_the_matrix_has_every_trait_that_an_option_or_a_command_gives():
    assert TRAITS - {*OPTIONS, *COMMANDS} == {"sbatch", "exclusive", "actor", "stream", "notification", "submit",
                                              "spawn", "generator", "sync", "rerun", "new_command", "new_nodes"}


@pytest.mark.parametrize("kind", COMMANDS)
def test_each_cell_is_accepted_or_refused_with_an_alternative(peer, run, kind):
    write_inputs(run.work)
    said(run, "run", "--name", "maker", "--", "touch", "made")
    said(run, "peers", "drain")
    said(run, "serve", "--detach", "--allow-pending", "--name", "used", "--", "true")
    before, after = map(str.split, COMMANDS[kind])
    wrong = []
    for traits in itertools.combinations(OPTIONS, 2 if kind == "command" else 1):
        done = run(*before, *flags(keywords(*traits)), *after, text=True)
        if traits == ("no_stage", "job_data"):  # The client leaves the data out of the job.
            assert "--data has no effect" in done.stderr
            continue
        rules = refusals(kind, *traits)
        has_alternative = any(rule.instead and rule.instead in done.stderr for rule in rules)
        if (done.returncode, has_alternative) != ((2, True) if rules else (0, False)):
            wrong.append(f"{traits}: exit code {done.returncode}: {done.stderr}")
    assert not wrong, "\n".join(wrong)


def test_a_dry_run_names_the_skipped_defaults(peer, run):
    def skipped(*words):
        return [each["key"] for each in json.loads(run(*words).stdout)["skipped_defaults"]]
    (run.work / ".gpl.toml").write_text('image = "debian"\ncheckpoint = "saved"\nretries = 1\n')
    for command in ("call", "map"):
        text = said(run, command, "--dry-run", "os:getpid")
        assert "image (.gpl.toml:1) is skipped" in text and "checkpoint (.gpl.toml:2) is skipped" in text
    assert "is skipped by gpl call and map" in said(run, "run", "--dry-run", "--", "true")
    assert skipped("run", "--dry-run", "--json", "--", "true") == []
    assert skipped("run", "--dry-run", "--json", "--local", "--", "true") == []
    assert "retries" in skipped("dev", "--dry-run", "--json")
    said(run, "call", "os:getpid")
    assert [job["checkpoint"] for job in json.loads(run("status", "--json", "1").stdout)["jobs"]] == [None]
    assert said(run, "status", "-q", "--all") == "1\n"


def test_data_can_come_from_a_plain_run(run):
    run("run", "--", "sh", "-c", "echo m > model.pt", check=True)
    assert run("run", "--data", "L1:model.pt", "--", "cat", "model.pt").stdout == b"m\n"


@pytest.mark.parametrize("words, advice", [("map --array 0-1 os:getpid", "use 'gpl run' for an array"),
                                           ("dev --sync --no-stage", "Omit --sync")])
def test_the_advice_fits_the_command(run, words, advice):
    done = run(*words.split(), text=True)
    assert done.returncode == 2 and advice in done.stderr
