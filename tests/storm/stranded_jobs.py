"""Recognizes known/leave-strands-queued-job, and cancels such jobs, which would block the rest of the storm."""
import time

from history import from_wall_clock, now

STUCK_SECONDS = 60


def _can_be_stranded(lab, row):
    """Whether a machine that has left can have had the only copy of the job's input or checkpoint."""
    submitted = from_wall_clock(row["submitted_ms"])
    attempts = lab.history.attempts()[row["name"]][0]
    if row["checkpoint_state"] == "saved" and attempts and all(attempts[-1].host != host.name for host in lab.peers):
        return lab.history.had(["leave"], since=attempts[-1].start)
    # Only a client without its own peer submits through a guest. The guest logs its failure to make a second copy.
    return row["uid"] is None and any(
        peer.is_peer and peer.started < submitted and peer.poll() == 0 and b"to a second peer" in peer.error_output
        and lab.history.had(["leave"], [peer.host_name], submitted) for peer in lab.guest.processes)


def watch(lab):
    starting_since = {}
    while not lab.is_calm:
        rows = [row for row in lab.status(lab.peers[0])["active"] if row["state"] == "starting"]
        starting_since = {row["job"]: starting_since.get(row["job"], now()) for row in rows}
        for row in rows:
            if now() - starting_since[row["job"]] > STUCK_SECONDS and _can_be_stranded(lab, row):
                lab.report.defect("guest", "known/leave-strands-queued-job", f"job {row['job']} at {row['where']}")
                lab.cancelled.add(row["job"])
                lab.peers[0].run("cancel", row["job"])
        time.sleep(10)
