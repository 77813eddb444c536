"""podman under a worker of an ordinary user."""
from conftest import NOBODY, Peer, as_nobody
from processes import alive
from test_real_runtimes import PODMAN_SETTINGS, make_root


def test_rootless_podman_runs_a_large_tree_and_keeps_its_pause_process(run):
    make_root(run.base / "root")
    (run.config / "containers").mkdir()
    (run.config / "containers" / "containers.conf").write_text(PODMAN_SETTINGS.format(base=run.home))
    (run.config / "containers" / "storage.conf").write_text('[storage]\ndriver = "vfs"\n')
    run.env["XDG_RUNTIME_DIR"] = str(run.home)
    run.bash("truncate -s 257M large", check=True)  # enough for an overlay
    (run.work / "file7").write_text("7\n")
    run.command("chown", "-R", f"{NOBODY}:{NOBODY}", run.base, check=True)
    run.command(*as_nobody(), "sh", "-c", "tar --owner=0 --group=0 -C ../root -c . | podman import - localhost/tools"
                " && podman system migrate", check=True)
    worker = Peer(run).start(before=as_nobody())
    try:
        done = run.command(*as_nobody(), "gpl", "run", "--quiet", "--image", "localhost/tools", "--",
                           "sh", "-c", "cat /marker; head -n 1 file7")
        assert (done.returncode, done.stdout) == (0, b"inside\n7\n"), done.stderr
        assert b"gpl:" not in done.stderr
        assert {"catatonit", "podman pause", "podman"} & {process.name for process in alive()}
    finally:
        worker.end()
        run.command(*as_nobody(), "podman", "system", "migrate")
