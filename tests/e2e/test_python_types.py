"""The type declarations of gpulayer agree with the binary, the package and the documentation."""
import ast
import sys

import pytest
from conftest import ROOT
from test_docs import flags_in_help, with_option_lists
from test_functions import script, with_package
from type_checking import MYPY, check_types


SITE = ROOT / "src/python"
ALIASES = {"timeout", "frameworks", "labels", "secrets"}


def definitions(*stubs):
    return {node.name: node for stub in stubs for node in ast.parse(with_option_lists(SITE / "gpulayer" / stub)).body
            if hasattr(node, "name")}


def members(name):
    """The names that a class of the stubs declares or inherits."""
    node = definitions("__init__.pyi", "_options.pyi", "_signatures.pyi").get(name)
    if not node:
        return set()
    own = {each.target.id if isinstance(each, ast.AnnAssign) else each.name for each in node.body
           if not isinstance(each, ast.Expr)}
    return own.union(*(members(ast.unparse(base).partition("[")[0]) for base in node.bases))


def test_mypy_accepts_the_documented_examples_and_rejects_mistakes(run):
    check_types(run, sys.executable, *MYPY)


@pytest.mark.parametrize("options, command, added, omitted", [
    ("FunctionOptions", "call", {"coalesce", "stream"}, {"result", "dry_run", "json"}),
    ("ActorOptions", "call", {"replicas", "restarts", "concurrency"}, {"result", "dry_run", "json", "retries"}),
    ("RunOptions", "run", {"input", "capture_output", "text", "check"}, set()),
    ("ServeOptions", "serve", set(), {"name"})])
def test_the_keywords_are_the_flags_of_the_binary(run, options, command, added, omitted):
    flags = {flag[2:].replace("-", "_") for flag in flags_in_help(run(command, "--help", text=True).stdout)}
    assert members(options) == (flags - omitted - {"help"}) | added | ALIASES


def test_the_settings_of_the_installed_hydra_launcher_are_the_options_of_a_function(run):
    with open(with_package(run).env["PYTHONPATH"] + "/hydra_plugins/gpulayer_launcher.py") as file:
        settings, = (node.value.value for node in ast.parse(file.read()).body if isinstance(node, ast.Assign))
    assert set(settings.split()) == members("FunctionOptions") - {"coalesce", "stream"}


def test_the_stub_declares_every_public_name(run):
    stub = ast.parse((SITE / "gpulayer/__init__.pyi").read_text())
    names = {*definitions("__init__.pyi"), *(node.asname for node in ast.walk(stub) if getattr(node, "asname", None))}
    classes = {name: members(name) for name in ("Function", "ActorMethod", "Executor")}
    script(with_package(run), "def public(names): return {name for name in names if name[0] != '_'}", f"""
        assert not public({names}) ^ set(gpulayer.__all__), gpulayer.__all__
        for name, declared in {classes}.items():
            assert public(dir(getattr(gpulayer, name))) == public(declared), name""")


def test_the_typed_forms_work_at_run_time(run):
    script(with_package(run), """
        @gpulayer.actor(env={"UNIT": "m"})
        class Ruler(gpulayer.ActorBase):
            @gpulayer.method
            def measure(self, x): return f"{x}{os.environ.get('UNIT', '')}"
        def use(function: gpulayer.Function[str], method: gpulayer.ActorMethod): ...
        """, """
        with Ruler.remote() as ruler:
            assert (ruler.measure.remote(1), Ruler().measure(1)) == ("1m", "1")""")
