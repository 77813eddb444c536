"""The modules of the gpulayer package import each other without a cycle, and moved classes keep their pickled names."""
import ast
import graphlib
import pathlib
import subprocess
import sys

import pytest

PACKAGE = pathlib.Path(__file__).resolve().parents[2] / "src" / "python" / "gpulayer"


def imported_names(node):
    """Yields the absolute names of all imports that can run, including those inside functions."""
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        parent = ".".join(filter(None, [PACKAGE.name if node.level else "", node.module]))
        yield from (f"{parent}.{alias.name}" for alias in node.names)
    is_for_types = isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"
    for child in node.orelse if is_for_types else ast.iter_child_nodes(node):
        yield from imported_names(child)


def find_cycle(sources):
    """Returns modules of which each imports the next, or []. `sources` maps a module's name to its text."""
    graph = graphlib.TopologicalSorter()
    for module, text in sorted(sources.items()):
        for name in imported_names(ast.parse(text)):
            package, member, *_ = *name.split("."), ""
            if package == PACKAGE.name and member != module:  # _runner, started as a script, imports itself.
                graph.add(member if member in sources else "__init__", module)
    try:
        graph.prepare()
    except graphlib.CycleError as error:
        return error.args[1]
    return []


def test_the_package_has_no_import_cycle():
    sources = {path.stem: path.read_text() for path in PACKAGE.glob("*.py")}
    assert "__init__" in sources
    cycle = find_cycle(sources)
    assert not cycle, " imports ".join(cycle)


@pytest.mark.parametrize("text, cycle", [
    ("from . import a", {"a", "b"}),
    ("def f():\n    from .a import x", {"a", "b"}),
    ("import gpulayer.a", {"a", "b"}),
    ("from gpulayer import x", {"__init__", "a", "b"}),
    ("import a", set()),
    ("if TYPE_CHECKING:\n    from . import a", set()),
])
def test_a_cycle_is_found_in_every_form_of_import(text, cycle):
    assert set(find_cycle({"__init__": "from .a import x", "a": "from . import b", "b": text})) == cycle


def test_a_pickled_job_names_the_classes_of_the_released_package():
    code = "import gpulayer, pickle; print(pickle.dumps(gpulayer.Job(7), 0).decode())"
    pickled = subprocess.check_output([sys.executable, "-Bc", code], cwd=PACKAGE.parent, text=True)
    assert "gpulayer._commands\nJob\n" in pickled and "gpulayer._commands\nCluster\n" in pickled
