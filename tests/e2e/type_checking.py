"""Runs a type checker on the Python examples of the documentation and on tests/cases/typing/usage.py."""
import re
import textwrap

from conftest import CASES, ROOT
from test_docs import CODE_BLOCK, PAGES

HERE_DOCUMENT = re.compile(r"\.py <<'EOF'\n(.*?)^EOF$", re.MULTILINE | re.DOTALL)
MYPY = ["-m", "mypy", "--config-file=", "--cache-dir=/dev/null", "--check-untyped-defs", "."]
# The examples import these, but their types are not under test, and are slow to load.
LIBRARIES = ["dask_jobqueue", "distributed", "numpy", "optuna", "parsl", "submitit", "torch"]


def examples():
    """Yields a file name and the code of each."""
    for page in [*PAGES, ROOT / "man/gpulayer.3.scd"]:
        text = page.read_text()
        for block in CODE_BLOCK.finditer(text):
            is_python = block["language"] == "python" or page.suffix == ".scd"
            line = text.count("\n", 0, block.start()) + 1
            for index, code in enumerate([block["code"]] if is_python else HERE_DOCUMENT.findall(block["code"])):
                name = re.sub(r"\W", "_", f"{page.relative_to(ROOT)}_{line}_{index}")
                yield name + ".py", "import gpulayer\n" + textwrap.dedent(code)


def check_types(place, *checker):
    """The checker must report the lines that end with `# wrong`, and no others."""
    files = dict(examples())
    assert sum("@gpulayer." in code for code in files.values()) >= 4
    files["usage.py"] = (CASES / "typing/usage.py").read_text()
    files.update({f"{name}.pyi": "import typing\ndef __getattr__(name: str) -> typing.Any: ...\n"
                  for name in LIBRARIES})
    for name, code in files.items():
        (place.work / name).write_text(code)
    site = place("python", "--path", text=True).stdout.strip()
    done = place.command(*checker, env={"PYTHONPATH": site}, text=True, timeout=300)
    reported = set(re.findall(r"(\w+\.pyi?:\d+):(?:\d+ -)? error:", done.stdout))
    wrong = {f"usage.py:{number}" for number, line in enumerate(files["usage.py"].splitlines(), 1)
             if line.endswith("# wrong")}
    unexpected = [line for line in done.stdout.splitlines() if any(each + ":" in line for each in reported - wrong)]
    assert reported == wrong, "\n".join([*unexpected, done.stderr])
