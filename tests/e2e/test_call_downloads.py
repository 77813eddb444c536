"""Python calls whose output files cannot be downloaded."""
from namespaces import needs_namespaces
from test_functions import caller, laptop, pair, script  # noqa: F401

pytestmark = needs_namespaces


def test_a_failed_download_fails_every_kind_of_call(caller):  # noqa: F811
    # This file is not uploaded, and blocks the directory that the jobs create.
    (caller.work / "blocked").touch()
    (caller.work / ".gplignore").write_text("blocked\n")
    script(caller, """
        def save(n):
            os.makedirs("blocked", exist_ok=True)
            open(f"blocked/{n}", "w").close()
            return 1 / n
        def generate(): yield save(1)
        class Saver:
            def __init__(self): save(1)
        """, """
        saves, items = (gpulayer.function(each, out="blocked") for each in (save, generate))
        for call in (lambda: saves.remote(1), lambda: saves.submit(1).result(), lambda: list(saves.map([1, 2])),
                     lambda: list(items.stream()), lambda: gpulayer.actor(Saver, out="blocked").remote().close()):
            error = error_of(call)
            assert isinstance(error, gpulayer.Error) and "were not downloaded" in str(error), error
        assert type(error_of(saves.remote, 0)) is ZeroDivisionError""")
    done = caller("call", "--out", "blocked", "main.py:save", "2", text=True)
    assert (done.returncode, done.stdout) == (125, "0.5\n"), done.stderr
