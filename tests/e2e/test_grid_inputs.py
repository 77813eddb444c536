"""The values and commands of a grid, as --dry-run lists them."""
import json

import pytest

CLEAN = [{"lr": "0.1", "opt": "adam"}, {"lr": "1.5E-03", "opt": "sgd"}]
TEXTS = ["a  b", "../..", "$(touch x)", "`touch x`", "'; touch x; '", '"; touch x; "', "=SUM(1)", "<b>&", "*", "",
         "{v}", "a\ntouch x", "end\\", "plain"]


def plan(run, *options, command=("true",), **extra):
    done = run("run", "--dry-run", "--json", *options, "--", *command, **extra)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["tasks"]


def rows_of(texts):
    return "".join(json.dumps({"v": text}) + "\n" for text in texts).encode()


@pytest.mark.parametrize("text, values", [
    ("0.10,1e-3,007", "0.10 1e-3 007"), ("0.1:0.3:0.1", "0.1 0.2 0.3"), ("1:-1:-1", "1 0 -1"), ("1:6:2,10", "1 3 5 10"),
    ("1e-3:2e-3:5e-4", "0.0010 0.0015 0.0020"), ("-.5:.5:.5", "-0.5 0.0 0.5"), ("08:10", "08 09 10"),
    (r"1\,2,16\:9,cuda:0,a\\,\d", r"1,2 16:9 cuda:0 a\ \d")])
def test_lists_are_text_and_ranges_are_exact(run, text, values):
    assert [task["values"]["v"] for task in plan(run, "--grid", f"v={text}")] == values.split()


def test_only_declared_names_are_replaced_and_the_last_varies_fastest(run):
    kept = ["${a}", "{port}", '{"a": {}}', "{C}"]
    tasks = plan(run, "--grid", "a=1,{b}", "--grid", "b=x,y", command=["echo", "{a}-{b}", *kept])
    assert [task["command"] for task in tasks] == [["echo", text, *kept] for text in ("1-x", "1-y", "{b}-x", "{b}-y")]
    assert b"echo 'a b'\n" in run("run", "--dry-run", "--grid", "v=a b", "--", "echo", "{v}").stdout


@pytest.mark.parametrize("options, message", [
    ("v", "has no values"), ("v=", "has no values"), ("3=1", "start with a letter"), ("v=16:9", "is empty"),
    ("v=1:2:0", "step of 0"), ("v=0.1:0.5", "needs a step"), ("v=1:1e30", "18 digits"), ("v=0,1:99999", "too long"),
    ("v=1 --grid v=2", "declared twice"), ("v=1 --grid V=2", "$GPL_GRID_V"), ("v=0,1:9999", "32768 bytes"),
    ("v=1:4294967296 --grid w=1:4294967296", "more than 10000000"), ("v=1,2 --array 2", "highest task number is 1"),
    ("v=1 --out {v}.pt", "Write *"), ("v=1 --checkpoint {v}", "fixed name"), ("v=1 --each-line x", "with a grid"),
    ("v=1 w=2", "unexpected 'w=2'")])
def test_a_wrong_grid_is_refused(run, options, message):
    done = run("run", "--grid", *options.split(), "--", "echo", "{v}")
    assert done.returncode == 2 and message in done.stderr.decode()


@pytest.mark.parametrize("shell", ["sh -c", "sh {o} -c", "env -i bash -euo pipefail -c"])
def test_values_stay_text_in_a_shell_script(run, shell):
    script = """# it's a comment\nE=; printf '%s|' {v} "{v}" '{v}' "$(printf %s {v})" "$E{v}" """
    tasks = plan(run, "--grid-file", "-", "--grid", "o=-u", command=[*shell.split(), script], input=rows_of(TEXTS))
    assert [run.command(*task["command"]).stdout.decode() for task in tasks] == [f"{text}|" * 5 for text in TEXTS]
    assert not (run.work / "x").exists()


@pytest.mark.parametrize("command", [
    ["sh", "-c", "eval echo {v}"], ["bash", "-c", "echo $(({v}))"], ["sh", "-c", "sh -c 'echo {v}'"],
    ["sh", "-c", "echo echo {v} | sh"], ["python3", "-c", "print({v})"], ["flock", "lock", "-c", "echo {v}"],
    ["Rscript", "-e", "library(x)", "-e", "f('{v}')"], ["julia", "-t", "4", "-e", 'f("{v}")'], ["node", "-p", "'{v}'"],
    ["watch", "echo", "{v}"], ["srun", "--pty", "watch", "echo {v}"]])
def test_a_value_that_cannot_be_quoted_is_refused(run, command):
    assert len(plan(run, "--grid", "v=1,a/b", command=command)) == 2
    done = run("run", "--dry-run", "--grid", "v=1,$(touch x)", "--", *command)
    assert done.returncode == 2 and b"could be run as code" in done.stderr


@pytest.mark.parametrize("content", [
    b"lr,opt\n0.1,adam\n1.5E-03,sgd",
    b"\xef\xbb\xbfSweep, March;;\r\n;;\r\nlr;opt;\r\n0,1;adam;\r\n;;\r\n1,5E-03;sgd;\r\n",
    b'"lr","opt"\r"0,1","adam"\r"1,5E-03","sgd"\r',
    b"sep=;\nlr;opt\n0,1;adam\n1,5E-03;sgd\n",
    b"Sweep\nof\nthis\nweek\nlr, opt\n0.1, adam\n\n1.5E-03, sgd\n",
    b"Sweep, March\n\nlr,opt\n0.1,adam\nlr,opt\n1.5E-03,sgd\n",
    b"Sweep; March\nlr,opt\n0.1,adam\n1.5E-03,sgd\n",
    b",lr,opt\n0,0.1,adam\n1,1.5E-03,sgd\n",
    b"# lr,opt\n0.1,adam\n1.5E-03,sgd\n",
    "lr\topt\r\n0,1\tadam\r\n1,5E-03\tsgd\r\n".encode("utf-16"),
    b'\xef\xbb\xbfSweep\r\n{"lr": 0.1, "opt": "adam"}\r\n\r\n{"opt": "\\u0073gd", "lr": 1.5E-03}',
    b'[{"lr": 0.1,\n "opt": "adam"},\n {"lr": 1.5E-03, "opt": "sgd"},\n]\n'], ids=range(12))
def test_a_file_gives_the_same_tasks_however_it_was_saved(run, content):
    assert [task["values"] for task in plan(run, "--grid-file", "-", input=content)] == CLEAN


@pytest.mark.parametrize("content, values", [
    (b"v\n0,1\n0,01\n", ["0.1", "0.01"]), (b"v\nauto\n1\n", ["auto", "1"]), (b"Title\n\nv\n1\n2\n", ["1", "2"]),
    (b'v,lr\n"0,1",0.1\n', ["0,1"]), (b'v,n\n"64,128",.1\n', ["64,128"]), (b'v;n\n"6,3";.1\n', ["6,3"]),
    (b"v;n\n0,5;1\n", ["0.5"]), (b"v;n\n0,05;1.2\n", ["0.05"]), ("v\n\xa01\n".encode(), ["1"]),
    (b"v,n\nsum,1\nmean,2\n", ["sum", "mean"]), (b'[{"v": [1, 2]}]', ["[1, 2]"]),
    (b'{"v": "0,1"}\n{"v": "$HOME"}\n{"v": "Total"}', ["0,1", "$HOME", "Total"]),
    (b"v;n\n1.234,5;1\nNaN;2\n", ["1234.5", "NaN"]), (b"v\nred, green\nhot, cold\n", ["red, green", "hot, cold"]),
    (b'v,n\n" a ""b""\nc",1\n,2\n', [' a "b"\nc', ""]), (b"v,n\na;b,1\nc;d,2\n", ["a;b", "c;d"]),
    (b"v,n\na;b,x\nc;d,y\n", ["a;b", "c;d"]), (b"v\n1\n2\n3\na;b\n", ["1", "2", "3", "a;b"]),
    (b"v,n\n1,a\n#2,b\n# slow\n3,c\n", ["1", "3"]), (b"v,n\n#1,a\n#2,b\n", ["#1", "#2"]),
    (b'{"v": NaN}\n{"v": {"a": [1.0]}}\n{"v": null}', ["NaN", '{"a": [1.0]}', "null"])])
def test_unusual_cells_keep_their_meaning(run, content, values):
    assert [task["values"]["v"] for task in plan(run, "--grid-file", "-", input=content)] == values


@pytest.mark.parametrize("content, message", [
    (b"", "no rows"), (b"a,b\n", "no rows"), (b"1,2\n3,4\n", "header row"), (b"a,a\n1,2\n", "declared twice"),
    (b"a,b\n1,2\n3", "line 3 is incomplete"), (b"a,b\n1\n3,4\n", "line 2 has no value for 'b'"),
    (b"a,b\n0,1,2\n0,2,3\n", "line 2 has 3 cells"), (b'a,b\n1,"x\n2,y\n', "line 2 has a quote"),
    (b'{"a": 1}\n{"a": 0.', "line 2 is incomplete"), (b'{"a": 1\n{"a": 2}', "line 1 is not a valid JSON"),
    (b'{"a": 1, "a": 2}', "'a' twice"), (b'{"a": "\\u0000"}', "NUL"), (b'{"a": ' + b"[" * 99, "nested"),
    (b"PK\x03\x04\x00", "Save it as CSV"), (b"a,b\n1,2\na,b,c\n3,4,5\n", "line 3 is a second header"),
    (b"a;b\n0.1;64,32\n", "as 64.32"), (b'a,b\n1,"0,1"\n', "line 2: '0,1' in column 'b' may be a number or a list"),
    (b'a;b\n1;"0,1"\n', "JSON Lines"), (b"a;b\n0,1;10.000\n", "thousands"), (b'a,b\n0.1,"1,280"\n', "thousands"),
    ("a\n1\xa0280\n".encode(), "thousands"), ("a\n１２\n".encode(), "full-width"), (b"a\ncaf\xe9\n", "not UTF-8"),
    (b"a\n~/data\n", "not expanded"), (b"a,b\nx,1\ny,2\nTotal,3\n", "line 4 seems to have totals"),
    (b"a,b\n,ms\nx,1\n", "line 2 seems to have units"), (b'{"a": [1, 2]}', "[{...}]")])
def test_a_damaged_or_ambiguous_file_is_refused_with_the_cause(run, content, message):
    done = run("run", "--dry-run", "--grid-file", "-", "--", "true", input=content)
    assert done.returncode == 2 and message in done.stderr.decode()


@pytest.mark.parametrize("key", ['grid = ["a=1,2", "b=x"]', '[grid]\na = "1,2"\nb = "x"'])
def test_a_flag_replaces_one_parameter_of_a_job_file(run, key):
    (run.work / "job.toml").write_text('command = ["echo", "{a}{b}{bb}"]\n' + key)
    tasks = plan(run, "--grid", "b:=y", "--grid", "bb=z", "job.toml", command=[])
    assert [task["command"][1] for task in tasks] == ["1yz", "2yz"]


def test_a_subscript_that_bash_would_evaluate_is_refused(run):
    done = run("run", "--dry-run", "--grid", "v=a (b),a[$(touch x)]", "--", "bash", "-c", "test -v {v}")
    assert done.returncode == 2 and b"could be run as code" in done.stderr


def test_a_value_cannot_extend_a_sed_script(run):
    for arguments in ["s/a/{v}/"], ["-e", "p", "file", "-ne", "s/a/{v}/"], ["--expression=s/a/{v}/"]:
        done = run("run", "--dry-run", "--grid", "v=1,b/e", "--", "sed", *arguments)
        assert done.returncode == 2 and b"could be run as code" in done.stderr
    assert plan(run, "--grid", "v=b/e", "--grid", "f=a (1)", command=["sed", "s|a|{v}|", "{f}"])


def test_a_title_that_looks_like_the_header_is_named(run):
    done = run("run", "--dry-run", "--grid-file", "-", "--", "echo", "{lr}", input=b"Sweep\nlr\n0.1\n")
    assert done.returncode == 2 and b"'Sweep' seems to be a title" in done.stderr


def test_the_arguments_of_a_script_are_not_code(run):
    for command in ["julia", "-t", "4", "train.jl", "-e", "{v}"], ["perl", "-e", "1", "--", "-e", "{v}"]:
        assert plan(run, "--grid", "v=$(x)", command=command)[0]["command"][-1] == "$(x)"


@pytest.mark.parametrize("script", ["echo {n}>out; cat out", "echo $(({n}>0))", "sh -c 'echo $(({n}>0))'"])
def test_a_number_does_not_become_part_of_a_redirection(run, script):
    task, = plan(run, "--grid", "n=1", command=["sh", "-c", script])
    assert run.command(*task["command"]).stdout == b"1\n"


@pytest.mark.parametrize("content", [b"Text\nred, green\nhot, cold\nup, down\n", b"Text,by\na, b,c\nd, e,f\ng, h,i\n"])
def test_a_header_that_looks_like_a_title_is_named(run, content):
    done = run("run", "--dry-run", "--grid-file", "-", "--", "echo", "{Text}", input=content)
    assert done.returncode == 2 and b"Quote values" in done.stderr


@pytest.mark.parametrize("content, others", [
    (b",,\n,#,v\n,1,a\n", {}), (b"x,x,v,y,Y\n1,2,a,b,c\n", {}), (b'v,x,y\na,"0,1",1\n', {"x": "0,1", "y": "1"}),
    (b"v,w,x\na,1\n", {"w": "1", "x": ""}), (b'{"v": "a", "x": "\\u0000"}', {"x": ""}),
    (b"v" + b"".join(b",p%d" % i for i in range(200)) + b"\na" + b",0" * 200, {})], ids=range(6))
def test_an_unused_column_cannot_invalidate_a_table(run, content, others):
    task, = plan(run, "--grid-file", "-", command=["sh", "-c", "echo $GPL_GRID_V"], input=content)
    assert task["values"] == {"v": "a", **others}


@pytest.mark.parametrize("axis, command, advice", [
    ("v=[64,64],[128,128]", "{v}", r"write 'v=[64\,64],[128\,128]'"), ("v=range(1,4)", "{v}", r"'v=range(1\,4)'"),
    ('v="a,b",c', "{v}", r'"a\,b",c'), ("v=[1,2", "{v}", "v:=VALUES"), ("v=1e-5:1e-2:10", "{v}", "has only one value"),
    ("v=a, b", "{v}", "with a space"), ("v=$HOME/a", "{v}", "not expanded"), ("v=a,~/b", "{v}", "not expanded"),
    ("LR=1", "--lr={lr}", "Did you mean {LR}?"), ("seed=1", "{seed} {sede}", "--grid 'text:={sede}'"),
    ("lr=1", "{rate}", "Did you mean {lr}?"), ("v=1", "{v} out_{v:.3f}", "has no format"),
    ("v=1", "--{v}={seed}", "add --grid seed=VALUES")])
def test_a_grid_that_is_probably_a_mistake_is_refused_with_the_right_spelling(run, axis, command, advice):
    done = run("run", "--dry-run", "--grid", axis, "--", "echo", command, text=True)
    assert done.returncode == 2 and advice in done.stderr


def test_refused_text_has_a_literal_spelling(run):
    tasks = plan(run, "--grid", "v:=[a, $HOME]", "--grid", "text:={v:.3f}", command=["echo", "{v}", "{text}"])
    assert [task["command"][1:] for task in tasks] == [["[a", "{v:.3f}"], [" $HOME]", "{v:.3f}"]]


@pytest.mark.parametrize("axis, command, advice", [
    ("v=--amp,", "{v}", "write {v?}"), ("v=a,", "--x={v?}", "argument of its own"),
    ("v=1", "{v}/{epoch}.pt", "no parameter for {epoch}")])
def test_text_that_is_passed_as_written_may_get_a_warning(run, axis, command, advice):
    done = run("run", "--dry-run", "--grid", axis, "--", "echo", command, text=True)
    assert done.returncode == 0 and advice in done.stderr


@pytest.mark.parametrize("axis, command", [
    (r"v=[1\,2],[3]", "{v}"), ("v=1:1", "{v}"), ("v=--amp,", "{v?}"), ("v=1", "{v} ${HOME} {1..3} {} {print}"),
    ("v=1", "print(f'{x} {v:.3f}', {v})"), ("v=${model.dim}", "a={v:{v}} b={v:0.1}")])
def test_a_grid_that_means_what_it_says_gets_no_warning(run, axis, command):
    assert run("run", "--dry-run", "--grid", axis, "--", "echo", command, text=True).stderr == ""


def test_an_optional_placeholder_leaves_out_an_empty_argument(run):
    tasks = plan(run, "--grid", "v=a b,", command=["echo", "{v?}", "x{v?}", "{v}", "{w?}"])
    assert [task["command"][1:] for task in tasks] == [["a b", "xa b", "a b", "{w?}"], ["x", "", "{w?}"]]
    tasks = plan(run, "--grid", "v=a b,", command=["sh", "-c", """printf '%s|' {v?} "{v?}" '{v?}' end"""])
    assert [run.command(*task["command"]).stdout for task in tasks] == [b"a b|a b|a b|end|", b"||end|"]
    done = run("run", "--dry-run", "--grid", "v=true,", "--", "{v?}")
    assert done.returncode == 2 and b"command is empty" in done.stderr


@pytest.mark.parametrize("content, values, warning", [
    (b'v\n""\nmixup\n', ["", "mixup"], "write {v?}"), (b",v\n0,\n1,mixup\n", ["", "mixup"], "write {v?}"),
    (b"v,n\na,1\n,\nb,2\n", ["a", "b"], 'line 3 has only empty cells. Such rows were skipped. To keep one, write ""'),
    (b"v\na\n\nb\n", ["a", "b"], "line 3 is blank")])
def test_no_row_of_a_file_is_dropped_silently(run, content, values, warning):
    done = run("run", "--dry-run", "--json", "--grid-file", "-", "--", "echo", "{v}", input=content, check=True)
    assert [task["values"]["v"] for task in json.loads(done.stdout)["tasks"]] == values
    assert warning in done.stderr.decode()
