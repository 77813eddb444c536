"""One worker for a whole module, and the files in its user's directory."""
import shutil

import pytest
from cluster import Cluster


@pytest.fixture(scope="module")
def shared_node(gpl, tmp_path_factory):
    with Cluster(gpl, tmp_path_factory.mktemp("node"), 1, ["cpus = 2"]) as cluster:
        yield cluster.nodes[0]


@pytest.fixture
def node(shared_node):
    for path in shared_node.place.work.iterdir():
        shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink()
    return shared_node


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
