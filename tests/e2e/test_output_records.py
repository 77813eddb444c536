"""Small output is a record in a segment, on its worker and on the holder of its copy."""
import contextlib

from capabilities import needs
from cluster import Cluster
from conftest import eventually, walk
from test_log_copies import check_copies, destroy, finish, logs

pytestmark = needs("uts_namespace")


def files_with(node, text):
    found = []
    for path in walk(node.state()):
        if path.relative_to(node.state()).parts[0] in ("attempts", "mirrors"):
            with contextlib.suppress(OSError):
                if path.is_file() and text in path.read_bytes():
                    found.append(path)
    return found


def segments_with(node, text):
    return [path for path in files_with(node, text) if path.parent.name == "records"]


def test_small_output_needs_no_directory_and_is_erased_when_forgotten(run, gpl):
    with Cluster(gpl, run.base, 2) as two:
        home, worker = two.nodes
        array = finish(home, "--on", worker.name, "--array", "0-9", "--", "echo", "task")
        slow = finish(home, "--on", worker.name, "--", "sh", "-c", "echo one; sleep 0.2; echo two")
        secret = finish(home, "--on", worker.name, "--", "printf", "top%s", "secret")
        check_copies(two, home, array, slow, secret)
        eventually(lambda: all(segments_with(node, b"topsecret") for node in two.nodes))
        eventually(lambda: not [*worker.state().glob("attempts/[0-9]*"), *home.state().glob("mirrors/[0-9]*")])

        assert home("forget", "--everything", str(secret)).returncode == 0
        eventually(lambda: not any(files_with(node, b"topsecret") for node in two.nodes))
        destroy(worker)
        assert logs(home, array) == [f"[{task}] task" for task in range(10)]
        assert logs(home, slow) == ["one", "two"]
        assert logs(home, "--tail", "1", slow) == ["two"]


def test_a_damaged_record_is_reported_and_the_next_one_survives_a_restart(run, gpl):
    with Cluster(gpl, run.base, 1) as one:
        [node] = one.nodes
        damaged, intact, other = (finish(node, "--", "echo", word) for word in ("first", "second", "third"))
        [segment] = eventually(lambda: segments_with(node, b"third"))
        with segment.open("r+b") as file:
            file.seek(file.read().index(b"first"))
            file.write(b"w")
        eventually(lambda: node("logs", str(damaged)).returncode == 125)
        assert node("forget", "--everything", str(other)).returncode == 0  # This rewrites the journal.
        eventually(lambda: not files_with(node, b"first\n"))
        assert node.stop() == 0
        node.start()
        assert logs(node, intact) == ["second"]
        done = node("logs", str(damaged))
        assert (done.returncode, done.stdout) == (125, b"") and b"damaged" in done.stderr
