"""A cluster of one worker, and the files in its user's directory."""
import contextlib

from cluster import Cluster
from members import ok


def one_worker(gpl, tmp_path_factory):
    with Cluster(gpl, tmp_path_factory.mktemp("node"), 1, ["cpus = 2"]) as cluster:
        yield cluster.nodes[0]


def blocker(node):
    """Returns a job that stays queued. One with --after JOB:any waits until it is cancelled."""
    return ok(node, "submit", "--allow-pending", "--no-stage", "--label", "absent=1", "--", "true")


@contextlib.contextmanager
def without_copies(*nodes):
    """A file in place of the directory of second copies stands for a disk without room."""
    paths = [node.state() / "copies" for node in nodes]
    for path in paths:
        path.mkdir(exist_ok=True)
        path.rename(path.with_suffix(".aside"))
        path.write_text("")
    try:
        yield
    finally:
        for path in paths:
            path.unlink()
            path.with_suffix(".aside").rename(path)


def shell(script):
    return "--", "sh", "-c", script


def write(node, files):
    for name, text in files.items():
        path = getattr(node, "place", node).work / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text if isinstance(text, bytes) else text.encode())


def contents(node, directory):
    top = getattr(node, "place", node).work / directory
    return {str(path.relative_to(top)): path.read_text() for path in top.rglob("*") if path.is_file()}
