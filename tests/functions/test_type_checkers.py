"""Current versions of mypy and pyright. tests/e2e/test_python_types.py runs Debian's mypy."""
import os
import pathlib

import pytest
from type_checking import MYPY, check_types


TOOLS = pathlib.Path(os.environ["GPL_FUNCTIONS_ENV"] + "-types")


def test_mypy_accepts_the_documented_examples_and_rejects_mistakes(run):
    check_types(run, TOOLS / "bin/python", *MYPY)


@pytest.mark.parametrize("version", ["3.8", "3.13"])
def test_pyright_accepts_the_documented_examples_and_rejects_mistakes(run, version):
    # The `pyright` command is a wrapper that looks for updates on the internet.
    check_types(run, TOOLS / "bin/node", TOOLS / "lib/python3.12/site-packages/pyright/dist/index.js",
                "--pythonpath", TOOLS / "bin/python", "--pythonversion", version)
