"""Checks the README, docs/ and the man pages against each other and against the binary's --help."""
import functools
import re
import subprocess
from urllib.parse import unquote

import pytest
from conftest import ROOT

DOCS = ROOT / "docs"
README = ROOT / "README.md"
PAGES = [README, ROOT / "CONTRIBUTING.md", ROOT / "CHANGELOG.md", *sorted(DOCS.rglob("*.md"))]
RECIPES = ROOT / "scripts" / "recipes"

# The shell examples of these pages install software or need a build tree, so they are not recipes.
PAGES_WITHOUT_RECIPES = {"benchmarks.md", "installing.md"}
EXAMPLES = DOCS / "examples" / "README.md"
GUIDES = [README, EXAMPLES, *(page for page in sorted(DOCS.glob("*.md")) if page.name not in PAGES_WITHOUT_RECIPES)]
SETUP_COMMANDS = "scripts/build && build/gpl run -- echo hello\nscripts/test\n"  # .ci/run executes these

# These commands take the flags of another one, and their man pages may refer to its page.
SHARES_FLAGS_WITH = {"rerun": "run",
                     "dev": "run", "submit": "run", "call": "run", "map": "run", "coordinator": "worker"}
HELP_COLUMNS = 100

CODE_BLOCK = re.compile(r"^(?:<!-- (?P<comment>[^\n]*) -->\n)? *```(?P<language>\w*)\n(?P<code>.*?)^ *```$",
                        re.MULTILINE | re.DOTALL)
CODE_SPAN = re.compile(r"`([^`]+)`")


def name_of(page):
    return str(page.relative_to(ROOT))


def prose(page):
    return CODE_BLOCK.sub("", page.read_text())


@functools.cache
def with_option_lists(path):
    if "@options " not in (text := path.read_text()):
        return text
    return subprocess.check_output(["cmake", f"-DINPUT={path}", "-DOUTPUT=/dev/stdout", "-P",
                                    ROOT / "cmake/option_lists.cmake"], text=True)


def man(page):
    return with_option_lists(ROOT / "man" / f"{page}.scd")


@pytest.fixture(scope="module")
def helps(gpl):
    """Maps every command that `gpl --help` lists to its help text, and "" to that of gpl itself."""
    def help_of(*command):
        done = subprocess.run([gpl, *command, "--help"], env={}, capture_output=True, text=True, check=True)
        assert done.stderr == ""
        return done.stdout

    usage = help_of()
    commands = [name for name in re.findall(r"^  ([a-z]+) {2,}\w", usage, re.MULTILINE) if name != "gpl"]
    assert {"run", "worker", "wal"} <= set(commands)
    return {"": usage, **{command: help_of(command) for command in commands}}


def flags_in_help(text):
    return set(re.findall(r"^  (?:-\w, )?(--[a-z-]+)", text, re.MULTILINE))


def flags_in_man_page(command):
    """Returns the flags that have an entry: a line that starts with a flag, followed by an indented description."""
    entries = re.findall(r"^(\*-.*)\n\t", man(f"gpl-{command}.1"), re.MULTILINE)
    return set(re.findall(r"\*(--[a-z-]+)\*", "\n".join(entries)))


# Examples

def shown_parts(recipe):
    """Returns the code of each block. A page omits the ending with which a recipe records an expected failure."""
    parts = re.findall(r"^# >>> docs\n(.*?)^# <<< docs$", (RECIPES / recipe).read_text(), re.MULTILINE | re.DOTALL)
    assert parts, f"{recipe} has no lines between '# >>> docs' and '# <<< docs'"
    return [part.replace(" || code=$?\n", "\n") for part in parts]


def commands_in(block):
    """In a transcript, those are the lines with a prompt and their continuation lines."""
    if block["language"] == "sh":
        return block["code"]
    return "".join(re.findall(r"^\$ ((?:.*\\\n)*.*\n)", block["code"], re.MULTILINE))


def test_the_output_in_a_transcript_is_not_taken_for_commands():
    assert commands_in(CODE_BLOCK.match("```console\n$ a \\\n  b\noutput\n$ c\n```")) == "a \\\n  b\nc\n"


@pytest.mark.parametrize("page", GUIDES, ids=name_of)
def test_every_shell_example_is_a_recipe_or_says_why_it_is_not_run(page):
    for block in CODE_BLOCK.finditer(page.read_text()):
        kind, _, value = (block["comment"] or "").partition(": ")
        if kind == "recipe":
            assert commands_in(block) in shown_parts(value)
        elif block["language"] in ("", "sh", "bash", "shell", "console") and block["code"] != SETUP_COMMANDS:
            # tests/stacks runs the examples of the kind "stack".
            assert kind in ("not run", "stack"), \
                f"add <!-- recipe: NAME --> or <!-- not run: REASON --> above:\n{block['code']}"


@pytest.mark.parametrize("recipe", sorted(path.name for path in RECIPES.iterdir()))
def test_one_page_shows_all_parts_of_a_recipe_in_order(recipe):
    shown = [[commands_in(block) for block in CODE_BLOCK.finditer(page.read_text())
              if block["comment"] == f"recipe: {recipe}"] for page in GUIDES]
    assert shown_parts(recipe) in shown


def test_every_example_program_is_linked_and_has_a_command_that_the_stacks_stage_runs():
    blocks = {block["comment"].removeprefix("stack: "): block["code"]
              for block in CODE_BLOCK.finditer(EXAMPLES.read_text())}
    tests = (ROOT / "tests" / "stacks" / "test_examples.py").read_text()
    assert [name for name in blocks if f'"{name}"' not in tests] == []
    for program in EXAMPLES.parent.glob("*.*"):
        if program != EXAMPLES:
            assert program in dict(links(EXAMPLES))
            assert program.name in "".join(blocks.values())


def test_ci_runs_the_setup_commands_of_the_readme():
    expression = re.search(r"sed -n '([^']+)' README.md", (ROOT / ".ci" / "run").read_text())[1]
    taken = subprocess.run(["sed", "-n", expression, "README.md"], cwd=ROOT, capture_output=True, text=True, check=True)
    assert taken.stdout.splitlines()[1:] == SETUP_COMMANDS.splitlines()


def unknown_commands_and_flags(code, helps):
    """Checks each gpl command line up to its `--` or `python`, or up to the next shell operator or comment."""
    unknown = []
    code = re.sub(r"(^|\s)#.*", "", code.replace("\\\n", " "))
    # "-u gpl" and "-aG gpl" name the system user and its group.
    pattern = r"(?<![\w/.-])(?<!-u )(?<!G )(?:build/)?gpl ([a-z]+)\b((?:(?! -- | python3? |\$\()[^\n|;&)])*)"
    for command, arguments in re.findall(pattern, code):
        if command not in helps:
            unknown.append(f"gpl {command}")
            continue
        known = flags_in_help(helps[command]) | set(re.findall(r"(?<![\w-])-[a-zA-Z]\b", helps[command]))
        unknown += [f"gpl {command} {flag}" for flag in re.findall(r"(?<= )--?[a-zA-Z][\w-]*", arguments)
                    if flag not in known]
    return unknown


def test_a_wrong_command_or_flag_in_an_example_is_found(helps):
    code = "gpl run --gpus 1 --gups 2 -- ls --all | ssh lab2 gpl sumbit  # gpl prints"
    assert unknown_commands_and_flags(code, helps) == ["gpl run --gups", "gpl sumbit"]


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_examples_use_only_commands_and_flags_that_exist(helps, page):
    examples = [span for span in CODE_SPAN.findall(prose(page)) if span.startswith("gpl ") and page in GUIDES]
    examples += map(commands_in, CODE_BLOCK.finditer(page.read_text()))
    assert unknown_commands_and_flags("\n".join(examples), helps) == []


# Links

def links(page):
    """Returns (path, anchor) for each relative link and image."""
    text = CODE_SPAN.sub("", prose(page))
    targets = re.findall(r"\]\(([^)\s]+)[^)]*\)", text) + re.findall(r"^\[[^\]]+\]: +(\S+)", text, re.MULTILINE)
    relative = [unquote(target).partition("#") for target in targets if not re.match(r"[a-z]+:", target)]
    return [((page.parent / path).resolve() if path else page, anchor) for path, _, anchor in relative]


def anchors(page):
    """Returns the anchors that GitHub generates for the headings of a page, and the website for a man page."""
    found = set()
    for heading in re.findall(r"^#+ +(.*)", prose(page), re.MULTILINE):
        title = re.sub(r"\]\([^)]*\)", "", heading).strip().lower()
        anchor = base = re.sub(r"[^\w -]", "", title).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{base}-{repeats}"
        found.add(anchor)
    return found


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_links_and_anchors_exist(page):
    broken = [f"{path}#{anchor}" for path, anchor in links(page)
              if not path.exists() or (anchor and path.suffix in (".md", ".scd") and anchor not in anchors(path))]
    assert broken == []


def test_the_pages_that_the_man_pages_name_exist():
    text = "".join(page.read_text() for page in (ROOT / "man").glob("*.scd"))
    named = re.findall(r"docs/[\w/-]+\.md", text)
    assert named and [path for path in named if not (ROOT / path).exists()] == []


def test_every_page_is_linked_from_the_readme_or_the_index_of_its_directory():
    def index_of(page):
        return README if page.parent == DOCS or page.name == "README.md" else page.parent / "README.md"

    assert [name_of(page) for page in DOCS.rglob("*.md") if page not in dict(links(index_of(page)))] == []


def test_the_repository_paths_in_the_internals_exist():
    top = "src|include|cmd|tests|scripts|man|docs|cmake|share|\\.ci"
    paths = [span for page in (DOCS / "internals").glob("*.md") for span in CODE_SPAN.findall(prose(page))
             if re.fullmatch(rf"(?:{top})/[\w./*-]*", span) and not re.search(r"/[A-Z]+(/|$)", span)]  # not src/LAYER
    assert len(paths) > 30
    endings = ("", ".h", ".cc")
    assert [path for path in paths if not any(any(ROOT.glob(path.rstrip("/") + end)) for end in endings)] == []


# The man pages

def test_every_command_has_a_man_page_and_an_entry_in_gpl_1(helps):
    commands = set(helps) - {""}
    assert {path.name[4:-6] for path in (ROOT / "man").glob("gpl-*.1.scd")} == commands
    page = man("gpl.1")
    assert [command for command in commands if f"*gpl-{command}*(1)" not in page] == []
    assert [command for command in commands if not re.search(rf"^\*(gpl-)?{command}\*.*\n\t", page, re.MULTILINE)] == []


def test_the_man_pages_describe_exactly_the_flags_of_help(helps):
    undocumented, obsolete = [], []
    for command in set(helps) - {""}:
        listed, described = flags_in_help(helps[command]), flags_in_man_page(command)
        assert "--help" in listed
        obsolete += [f"gpl {command} {flag}" for flag in described - listed]
        if other := SHARES_FLAGS_WITH.get(command):
            assert f"*gpl-{other}*(1)" in man(f"gpl-{command}.1")
            described |= flags_in_man_page(other)
        undocumented += [f"gpl {command} {flag}" for flag in listed - described]
    assert (undocumented, obsolete) == ([], [])


def test_the_job_file_page_has_every_key(helps):
    # A job file has a key for every flag outside the group that contains --local.
    groups = re.split(r"^\S.*:$", helps["run"], flags=re.MULTILINE)
    flags = {flag for group in map(flags_in_help, groups) if "--local" not in group for flag in group} - {"--help"}
    keys = {"command"} | {flag[2:].replace("-", "_") for flag in flags}
    assert {"env", "time_limit", "no_stage", "out"} <= keys
    assert set(re.findall(r"^\*([a-z_]+)\* = ", man("gpl-job.5"), re.MULTILINE)) == keys


def test_the_exit_codes_of_the_guide_are_in_gpl_1():
    table = (DOCS / "jobs.md").read_text().split("## Exit codes")[1].split("## ")[0]
    codes = re.findall(r"\d+(?:\+N)?", " ".join(re.findall(r"^\|([^|]*)\|", table, re.MULTILINE)))
    assert "125" in codes
    assert [code for code in codes if f"\n*{code}*\n" not in man("gpl.1")] == []


def test_help_fits_the_width_of_a_terminal(helps):
    assert [line for text in helps.values() for line in text.splitlines() if len(line) > HELP_COLUMNS] == []


def source_of(name, *functions):
    """Returns the source file of that name below cmd, or else below src, or only the named functions in it."""
    [path] = list((ROOT / "cmd").rglob(name)) or (ROOT / "src").rglob(name)
    text = path.read_text()
    return "".join(re.search(rf"^\w[^\n]* {re.escape(function)}\b[^;\n]*\n.*?^\}}", text, re.MULTILINE | re.DOTALL)[0]
                   for function in functions) if functions else text


JSON_SOURCES = {
    "compare": ["comparison_output.cc", "comparison_json"],
    "members": ["members.cc"],
    "run": ["run.cc", "format_run_report"], "submit": ["run.cc", "submit(Call"],
    "status": ["views/json.cc", "add_description", "job_json", "hold_json", "device_json", "peer_json", "cluster_json",
               "jobs_json", "service_json", "replica_json"],
    "serve": ["serve.cc"], "forward": ["forward.cc"], "usage": ["usage_json.cc"], "quota": ["quota.cc"],
    "get": ["get.cc"], "history": ["history.cc"], "match": ["match.cc"], "rerun": ["rerun.cc"],
    "doctor": ["doctor.cc"], "wait": ["wait.cc"], "pool": ["pools_json.cc"]}


def test_the_keys_of_the_gpu_report_are_documented():
    keys = set(re.findall(r'\{"([a-z_]+)",\s', source_of("gpu_check_report.cc")))
    assert "checks" in keys
    assert [key for key in keys if f"*{key}*" not in man("gpl-doctor.1")] == []


@pytest.mark.parametrize("command", JSON_SOURCES)
def test_json_keys_are_documented(command):
    source = source_of(*JSON_SOURCES[command])
    keys = set(re.findall(r'\{"([a-z_]+)", ', source))
    keys -= set(re.findall(r'\{"([a-z_-]+)", (?:\w+::)*Kind::', source))
    page = man(f"gpl-{command}.1")
    assert "schema" in keys
    for key in keys:
        assert re.search(rf"\b{key}\b", page), f"{key} is not in gpl-{command}(1)"
