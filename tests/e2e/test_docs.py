"""The documents against the program: README's examples, the man pages, --help."""
import re
import subprocess

import pytest
from conftest import ROOT

README = (ROOT / "README.md").read_text()
RECIPES = sorted((ROOT / "scripts" / "recipes").iterdir())
COMMANDS = ["run", "submit", "call", "map", "status", "top", "explain", "wait", "logs", "attach", "cancel", "hold", "release",
            "modify", "exec", "rsh", "rerun", "get", "forget", "history", "data", "worker", "coordinator", "peers", "leave", "key", "doctor", "devices", "match",
            "python", "completion", "wal"]

# Examples of README that take a second machine: what they begin with.
OF_TWO_MACHINES = {"gpl worker --detach", "gpl key show | ssh HOST gpl key set", "gpl status"}

# A terminal of 24 lines shows a page of help at once; run has more options than that.
HELP_COLUMNS = 100
HELP_LINES = {"": 40, "run": 64, "submit": 60, "call": 50, "map": 50}
HELP_LINES_OTHERWISE = 24


def blocks(text):
    """The code blocks of a Markdown text."""
    return re.findall(r"^```\w*\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def shown_part(recipe):
    part = re.search(r"^# >>> README\n(.*?)^# <<< README$", recipe.read_text(), re.MULTILINE | re.DOTALL)
    assert part, f"{recipe.name} has no part between '# >>> README' and '# <<< README'"
    return part[1]


def man(page):
    return (ROOT / "man" / f"{page}.scd").read_text()


def options_in_help(run, command):
    """The options that --help lists, with what stands for their values."""
    text = run(command, "--help", text=True).stdout
    return set(re.findall(r"^  (?:-h, )?(--[a-z-]+)", text, re.MULTILINE))


@pytest.mark.parametrize("recipe", RECIPES, ids=lambda path: path.name)
def test_readme_shows_the_recipe_as_it_is(recipe):
    marker = f"# scripts/recipes/{recipe.name}\n"
    shown = [block.removeprefix(marker) for block in blocks(README) if block.startswith(marker)]
    assert shown == [shown_part(recipe)]


def test_every_example_in_readme_is_a_recipe():
    names = {recipe.name for recipe in RECIPES}
    for block in blocks(README):
        first = block.split("\n")[0]
        if first == "scripts/build && build/gpl run -- echo hello" or first in OF_TWO_MACHINES:
            continue
        assert first.removeprefix("# scripts/recipes/") in names, f"no recipe: {first}"


def test_ci_runs_the_first_commands_of_readme():
    expression = re.search(r"sed -n '([^']+)' README.md", (ROOT / ".ci" / "run").read_text())[1]
    taken = subprocess.run(["sed", "-n", expression, "README.md"], cwd=ROOT, capture_output=True, text=True, check=True)
    assert taken.stdout.splitlines()[1:] == ["scripts/build && build/gpl run -- echo hello", "scripts/test"]


def test_the_sources_that_the_architecture_names_are_there():
    layers = "|".join(path.name for path in (ROOT / "src").iterdir())
    named = re.findall(rf"\b_((?:{layers})/[a-z_/]*[a-z])_\b", man("gpl-architecture.7"))
    assert len(named) > 30
    missing = [name for name in named if not any(
        (ROOT / folder / f"{name}{end}").exists() for folder in ("src", "include/gpl") for end in ("", ".h", ".cc"))]
    assert not missing


@pytest.mark.parametrize("command", COMMANDS)
def test_the_man_page_has_every_option(run, command):
    listed = options_in_help(run, command)
    assert "--help" in listed
    described = set(re.findall(r"^(?:\*-h\*, )?\*(--[a-z-]+)\*.*\n\t", man(f"gpl-{command}.1"), re.MULTILINE))
    if command in ("call", "map"):  # whose pages refer to that of run
        listed -= options_in_help(run, "run") - {"--help"}
    assert described == listed


def test_the_job_file_page_has_every_key():
    table = (ROOT / "cmd" / "gpl" / "job_request.cc").read_text()
    options = re.findall(r'\{"([a-z-]+)", Kind::\w+, "[^"]*",\s*"(?:The job|Many tasks|Files|What it needs):"', table)
    keys = {"command"} | {option.replace("-", "_") for option in options}
    assert {"command", "env", "time_limit", "no_stage", "out"} <= keys
    described = set(re.findall(r"^\*([a-z_]+)\* = ", man("gpl-job.5"), re.MULTILINE))
    assert described == keys


def test_every_command_is_in_the_usage_and_in_gpl_1(run):
    usage = run("--help", text=True).stdout
    listed = re.findall(r"^  ([a-z]+) {2,}\w", usage, re.MULTILINE)
    assert [name for name in listed if name != "gpl"] == COMMANDS
    page = man("gpl.1")
    for command in COMMANDS:
        assert f"\n*{command}*\n\t" in page
        assert f"*gpl-{command}*(1)" in page


def test_the_exit_codes_of_readme_are_in_gpl_1():
    table = README.split("## Exit codes")[1].split("## ")[0]
    page = man("gpl.1").split("# STREAMS")[0]
    for code in re.findall(r"\b\d{1,3}\b(?!\+)", "".join(row.split("|")[1] for row in table.split("\n") if "|" in row)):
        assert f"\n*{code}*\n" in page, f"{code} is not in gpl(1)"


@pytest.mark.parametrize("command", ["", *COMMANDS])
def test_help_fits_the_screen(run, command):
    done = run(*[command] if command else [], "--help", text=True)
    assert (done.returncode, done.stderr) == (0, "")
    lines = done.stdout.splitlines()
    assert max(map(len, lines)) <= HELP_COLUMNS
    assert len(lines) <= HELP_LINES.get(command, HELP_LINES_OTHERWISE)


def source_of(name, *functions):
    """A source of the commands, or those of its functions."""
    text = (ROOT / "cmd" / "gpl" / name).read_text()
    return "".join(re.search(rf"^\w[^\n]* {re.escape(function)}\b[^;\n]*\n.*?^\}}", text, re.MULTILINE | re.DOTALL)[0]
                   for function in functions) if functions else text


@pytest.mark.parametrize("command", COMMANDS)
def test_json_keys_are_documented(command):
    sources = {"run": ["run.cc", "format_run_report"], "submit": ["run.cc", "submit(Call"],
               "status": ["json.cc", "add_description", "job_json", "hold_json", "device_json", "peer_json",
                          "cluster_json", "jobs_json"],
               "get": ["get.cc"], "history": ["history.cc"], "match": ["match.cc"], "rerun": ["rerun.cc"],
               "doctor": ["doctor.cc"], "wait": ["wait.cc"]}
    if command not in sources:
        return
    source = source_of(*sources[command])
    keys = set(re.findall(r'\{"([a-z_]+)", ', source))
    keys -= {row for row in re.findall(r'\{"([a-z_-]+)", (?:\w+::)*Kind::', source)}
    page = man(f"gpl-{command}.1")
    assert "schema" in keys
    for key in keys:
        assert re.search(rf"\b{key}\b", page), f"{key} is not in gpl-{command}(1)"
