"""The checks of the whole cluster, once the faults have ended."""
import collections
import json
import random
import signal

from irreplaceable import check_item
from job_checks import check_job
from lab import wait_until


def await_idle(lab):
    """Every job must end, and every client must return."""
    def running_clients():
        return [str(job.client) for job in lab.jobs if job.client.poll() is None]
    wait_until(lambda: not running_clients() and not lab.status(lab.peers[0])["active"],
               lambda: f"clients {running_clients()}\n{lab.peers[0].run('status').output.decode()}")


def _listing(lab, host):
    return lab.status(host, "--all", "--everyone")["jobs"]


def check_agreement(lab):
    def differences():
        views = [{(row["job"], row["name"], row["state"], json.dumps(row["outcome"])) for row in _listing(lab, host)}
                 for host in lab.peers]
        return list(set.union(*views) - set.intersection(*views))
    wait_until(lambda: not differences(), lambda: f"the peers disagree about {differences()[:6]}")
    lab.report.complete("cluster")


def _rows_by_name(lab):
    rows = collections.defaultdict(list)
    for row in _listing(lab, lab.peers[0]):
        rows[row["name"]].append(row)
    return rows


def check_items(lab):
    """Fetches the irreplaceable items for the first time."""
    rows = _rows_by_name(lab)
    for item in lab.items:
        with lab.reporting(item.subject):
            check_item(lab, item, rows)


def check_jobs(lab):
    """Checks the jobs that were submitted since the last call."""
    rows = _rows_by_name(lab)
    (lab.root / "jobs.json").write_text(json.dumps(rows, indent=1))
    ledger = lab.history.attempts()
    jobs, lab.jobs = lab.jobs, []
    for job in jobs:
        with lab.reporting(job.subject):
            check_job(lab, job, rows, ledger, random.Random(job.key).choice(lab.peers))


def stop_peers(lab):
    """An orderly exit runs destructors, in which a sanitizer can find errors."""
    for host in lab.peers:
        host.peer.terminate()
        host.peer.finish()


def _is_unexplained_peer_exit(process):
    if not process.is_peer or process.returncode is None or process.returncode < 0:
        return False
    if process.returncode == 0:
        return signal.SIGTERM not in process.sent
    return b"listening on" in process.error_output or b"No space left" not in process.error_output


def check_processes(lab):
    """No process may die of a signal that the storm did not send, and no permanent peer may exit by itself."""
    if reports := lab.crash_log.read_text(errors="replace"):
        lab.report.defect("processes", "crash", f"{lab.crash_log}:\n{reports[:8000]}")
    for host in lab.hosts:
        for process in host.processes:
            if (process.poll() or 0) < 0 and -process.returncode not in process.sent:
                lab.report.defect("processes", "crash", process)
            elif host in lab.peers and _is_unexplained_peer_exit(process):
                lab.report.defect("processes", "peer-exited", process)
            else:
                lab.report.complete("processes")
