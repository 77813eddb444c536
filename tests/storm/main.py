"""Runs workloads on a cluster under seeded faults, and checks their results."""
import argparse
import itertools
import os
import pathlib
import random
import shlex
import shutil
import sys
import tempfile

import actors
import checks
import faults
import irreplaceable
import membership
import sandbox
import serving
import workloads
from capabilities import missing
from lab import Lab
from report import Report, read_expected

# Name: (function that runs one round, mean pause between rounds in seconds).
WORKLOADS = {
    "submit": (workloads.submit, 1.5),
    "run": (workloads.run, 2.5),
    "killed-client": (workloads.killed_client, 10),
    "array": (workloads.array, 8),
    "pipeline": (workloads.pipeline, 10),
    "checkpoint": (workloads.checkpoint, 8),
    "service": (serving.service, 1),
    "actor": (actors.actor, 2),
    "unfetched": (irreplaceable.unfetched, 8),
    "follow": (irreplaceable.follow, 2),
    "member": (membership.member, 12),
    "guest": (membership.guest, 2),
    "ephemeral": (membership.ephemeral, 2),
    "burst": (irreplaceable.burst, 25),
}


def parse_options():
    parser = argparse.ArgumentParser(prog="tests/storm/run", description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=os.environ.get("STORM_SEED") or 1, help="default: $STORM_SEED, or 1")
    add("--minutes", type=float, default=os.environ.get("STORM_MINUTES") or 3,
        help="duration of the faults; default: $STORM_MINUTES, or 3")
    add("--peers", type=int, default=5, help="number of permanent peers; default: 5")
    add("--rate", type=float, default=1, help="factor for the frequency of the workloads' rounds; default: 1")
    for flag, names in (("--faults", list(faults.KINDS)), ("--workloads", list(WORKLOADS))):
        add(flag, nargs="*", choices=names, default=names, metavar="NAME", help=f"default: {' '.join(names)}")
    add("--strict", action="store_true", help="also fail on the defects in expected.txt")
    add("--keep", action="store_true", help="keep the logs even if the storm passes")
    options = parser.parse_args()
    if options.peers < 3 or options.rate <= 0 or options.minutes <= 0 or not options.workloads:
        parser.error("a storm needs at least three peers, a workload, and a positive rate and duration")
    return options


def run_round(lab, seed, name, subject, key):
    with lab.reporting(subject):
        WORKLOADS[name][0](workloads.Round(lab, subject, key, random.Random(f"{seed}/{key}")))


def repeat_rounds(lab, options, name):
    rng = random.Random(f"{options.seed}/{name}")
    for number in itertools.count(1):
        run_round(lab, options.seed, name, name, f"{name}{number}")
        if lab.ending.wait(rng.uniform(0, 2) * WORKLOADS[name][1] / options.rate):
            return


def judge(lab):
    with lab.reporting("cluster"):
        lab.await_health()
        checks.await_idle(lab)
        checks.check_agreement(lab)
    checks.check_jobs(lab)


def check_completion(lab, subjects):
    for subject in subjects:
        if not lab.report.completed[subject]:
            lab.report.defect(subject, "never-completed", "no round of this workload ran to its end")


def run_storm(lab, options):
    if "clock" in options.faults and not lab.clock_library:
        lab.report.skip("the storm's clock fault", "needs a dynamically linked gpl")
    threads = [lab.spawn(name, repeat_rounds, lab, options, name) for name in options.workloads]
    threads += faults.inject(lab, options.seed, options.faults, options.minutes * 60)
    lab.ending.set()
    lab.report.log("storm: waiting for the remaining work, and checking the results", show=True)
    for thread in threads:
        thread.join()
    judge(lab)


def run_calm(lab, options):
    """After the storm, one round of each workload must succeed."""
    lab.report.log("storm: running each workload again without faults", show=True)
    lab.is_calm = True
    subjects = [f"{name} afterwards" for name in options.workloads]
    for name, subject in zip(options.workloads, subjects):
        run_round(lab, options.seed, name, subject, f"{name}0")
        checks.await_idle(lab)
    judge(lab)
    checks.check_items(lab)
    check_completion(lab, [*options.workloads, *subjects])


def main():
    options = parse_options()
    expected = set() if options.strict else read_expected()
    if reason := missing("pid_namespace", "network_namespace", "mount_namespace", "uts_namespace", "nftables"):
        print(f"SKIPPED: the storm: {reason}\n0 passed, 0 failed, 1 skipped")
        return 0
    sandbox.enter()
    root = pathlib.Path(tempfile.mkdtemp(prefix="gpl-storm-"))
    crash_log = root / "crashes"
    crash_log.touch()
    crash_log.chmod(0o666)
    sandbox.reap_orphans(crash_log)

    # A copy, because a build may replace the binary during the storm.
    (root / "bin").mkdir()
    gpl = shutil.copy(os.environ["GPL_BINARY"], root / "bin" / "gpl")
    report = Report(root / "storm.log", expected)
    report.log(f"storm: seed {options.seed}, {options.minutes:g} minutes, logs in {root}", show=True)
    # Only the bursts of calls may exceed it.
    history_limit = max(1000, int(300 * options.minutes * options.rate))
    lab = Lab(root, gpl, crash_log, report, options.peers, history_limit)
    with lab.reporting("cluster"):
        lab.create_cluster()
        run_storm(lab, options)
        if "cluster" not in report.failed():
            run_calm(lab, options)
        checks.stop_peers(lab)
    checks.check_processes(lab)

    for host in lab.hosts:
        host.kill_everything()
        host.unmount()
    if report.failed():
        print(f"storm: the logs stay in {root}. To repeat: STORM_SEED={options.seed} "
              f"STORM_MINUTES={options.minutes:g} {shlex.join(['tests/storm/run', *sys.argv[1:]])}")
    elif not options.keep:
        shutil.rmtree(root)
    report.summarize()
    return 1 if report.failed() else 0


if __name__ == "__main__":
    sys.exit(main())
