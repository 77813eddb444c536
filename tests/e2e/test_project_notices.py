"""Job files and labels need no permission, but are announced."""
from locked_projects import succeeds

DRY_RUN = ("run", "--dry-run", "--", "true")


def test_a_job_file_says_once_what_it_takes_from_outside(run):
    (run.home / "notes").write_text("MARKER")
    text = "command = ['cat', 'notes']\ndata = ['~/notes']\nsecret = ['TOK']\nenv = ['A', 'B=1']\n"
    (run.work / "train.toml").write_text(text)
    run.env.update(TOK="hidden", A="hidden")
    assert succeeds(run, "run", "--quiet", "train.toml").stderr == ""
    first = succeeds(run, "run", "train.toml")
    assert first.stdout == "MARKER"
    assert [line.split()[-1] for line in first.stderr.splitlines()] == [str(run.home / "notes"), "A", "TOK"]
    assert succeeds(run, "run", "train.toml").stderr == ""
    (run.work / "train.toml").write_text(text.replace("B=1", "B"))
    assert "your variable B" in succeeds(run, "run", "train.toml").stderr


def test_a_projects_label_is_announced_once(run):
    (run.work / ".gpl.toml").write_text("label = ['site=far']")
    assert succeeds(run, "run", "--label", "site=near", *DRY_RUN[1:]).stderr == ""
    assert "site=far" in succeeds(run, *DRY_RUN).stderr
    assert succeeds(run, *DRY_RUN).stderr == ""
