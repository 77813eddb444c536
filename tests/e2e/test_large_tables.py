"""Under a memory limit, a large table gives a result or a message."""
import pytest
from members import ok


def limited(run, *words):
    return run.command("prlimit", f"--as={150 << 20}", run.gpl, *words)


@pytest.mark.parametrize("head, row, count, message", [
    (",".join(f"p{i}" for i in range(785)) + "\n", "0," * 784 + "0\n", 5000, b"128 columns"),
    (",".join(f"p{i}" for i in range(100)) + "\n", "0" + "," * 99 + "\n", 50_000, b"not enough memory"),
    ("{", '"":1,', 2_200_000, b"incomplete"),
], ids=["wide", "long", "json"])
def test_a_grid_file_is_refused(run, head, row, count, message):
    (run.base / "table").write_text(head + row * count)
    done = limited(run, "run", "--dry-run", "--grid-file", run.base / "table", "--", "true")
    assert done.returncode == 2 and message in done.stderr


@pytest.mark.parametrize("words", [["submit", "--each-line", "-", "--", "true"], ["map", "builtins:len"]])
def test_a_list_with_too_many_lines_is_refused(run, words):
    done = run.command("prlimit", f"--as={150 << 20}", run.gpl, *words, input=b"7\n" * 10_000_001)
    assert done.returncode == 2 and b"more than 10000000 lines" in done.stderr


@pytest.mark.parametrize("head, row, end", [('a\n"x\ny"\n', "1\n", "42\n"), ("[", '{"a":1},', '{"a":42}]')],
                         ids=["csv", "json"])
def test_metrics_keep_only_the_needed_records(run, head, row, end):
    (run.base / "table").write_text(head + row * 1_300_000 + end)
    ok(run, "run", "--", "cp", run.base / "table", ".")
    done = limited(run, "compare", "L1", "--metrics", "table", "--csv")
    assert done.returncode == 0 and b",42" in done.stdout, done.stderr
