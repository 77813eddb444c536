"""Tests of gangs and sessions in an image that has /marker, for both stand-in and real runtimes.

The fixture `lab` is a machine of the cluster, and `lab.image` has the option for the image.
"""
from conftest import TIME_SCALE, eventually
from members import ok
from sessions import Session, sh


class GangCases:
    def test_ranks_and_remote_shells_run_in_the_image(self, lab):
        script = "echo $(cat /marker) $(gpl rsh $((1 - NODE_RANK)) 'cat /marker; echo $GPL_NODE_RANK') > rank$RANK"
        ok(lab, "run", *lab.image, "--nodes", "2", "--ranks-per-node", "2", "--out", "rank*", "--", "sh", "-c", script)
        assert sh(lab, "cat rank?").splitlines() == ["inside inside 1"] * 2 + ["inside inside 0"] * 2

    def test_a_rerun_with_another_option_keeps_the_image(self, lab):
        job = ok(lab, "submit", *lab.image, "--nodes", "2", "--", "sh", "-c", "echo $WORD $(cat /marker)")
        ok(lab, "wait", job)
        job = ok(lab, "rerun", job, "--env", "WORD=again")
        ok(lab, "wait", job)
        assert ok(lab, "logs", job).count("again inside") == 2

    def test_a_failed_rank_ends_the_job(self, lab):
        done = lab("run", *lab.image, "--nodes", "2", "--", "sh", "-c", "[ $RANK = 0 ] || exit 3; sleep 600")
        assert done.returncode == 3, done.stderr

    def test_each_rank_gets_one_warning(self, lab):
        script = "trap 'echo warned' USR1; sleep 600 & until wait $!; do [ -e /proc/$! ] || exit 9; done"
        done = lab("run", *lab.image, "--nodes", "2", "--time-limit", f"{4 * TIME_SCALE}s",
                   "--signal", f"USR1@{TIME_SCALE}s", "--", "sh", "-c", script)
        assert (done.returncode, done.stdout.count(b"warned")) == (124, 2), done.stderr


class SessionCases:
    def test_commands_shells_files_and_edits_share_one_container(self, lab):
        with Session(lab, *lab.image) as session:
            assert session("cat /marker -", input=b"typed") == "inside\ntyped"
            assert session.ssh("exit 3").returncode == 3
            screen = session("-tt", input=b"tty; cat /marker; exit\n")
            assert "/dev/pts/" in screen and "inside" in screen
            assert sh(lab, f"scp -F {session.config} {session.host}:/marker copy; cat copy") == "inside"
            namespace = "readlink /proc/self/ns/mnt"
            assert ok(lab, "exec", session.job, *namespace.split()) == session(namespace)
            assert lab("exec", session.job, "missing").returncode == 127
            with session.syncing():
                sh(lab, "echo new > edited")
                eventually(lambda: session.ssh("cat edited").stdout == b"new\n")

    def test_a_session_from_a_job_has_its_image_and_lets_programs_save_at_its_end(self, lab):
        job = ok(lab, "submit", *lab.image, "--", "true")
        ok(lab, "wait", job)
        with Session(lab, "--from", job) as session:
            session("(trap 'sleep 0.5; cp /marker saved; exit' TERM; exec >&- 2>&-; while :; do sleep 1; done) &")
        ok(lab, "get", session.job, "saved")
        assert sh(lab, "cat saved") == "inside"
