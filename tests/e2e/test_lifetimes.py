"""Regression tests for faults in object lifetimes."""
from machines import cluster, machines
from namespaces import needs_namespaces


@needs_namespaces
def test_the_unfinished_line_of_a_killed_rank_is_printed_once(gpl):
    with machines(gpl, 1) as (machine,):
        cluster(machine)
        (machine.work / "launcher.toml").write_text('rank_variable = "GPL_NODE_RANK"')
        # Both lines are one write, so the node has the second when the first is printed.
        (machine.work / "rank.sh").write_text(
            "printf 'whole\\nunfinished'\n"
            f"until [ -e {machine.work}/seen ]; do sleep 0.05; done\n"
            "kill -9 $PPID\n")
        running = machine.start("run", "--nodes", "1", "--launcher", "launcher.toml", "--time-limit", "30s",
                                "--", "sh", "-c", "gpl-rank sh rank.sh; true", text=True)
        assert running.stdout.readline() == "[0] whole\n"
        (machine.work / "seen").touch()
        output, _ = running.communicate(timeout=30)
        assert (running.returncode, output) == (137, "[0] unfinished\n")
