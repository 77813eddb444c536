#!/usr/bin/python3
"""isolation.py GPL [TASKS]: the rate of short array tasks under the system worker and under a rootless one.

Requires root. Both workers run in private namespaces, with their state on the same disk.
"""
import pathlib
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from container import CONFIGURATION  # noqa: E402
from system_worker import private_system  # noqa: E402

gpl = pathlib.Path(sys.argv[1]).resolve()
tasks = int(sys.argv[2]) if len(sys.argv) > 2 else 5000
with tempfile.TemporaryDirectory() as directory, private_system(directory, gpl) as system:
    system.output("install payload /usr/bin/gpl; useradd --system --user-group --home-dir /var/lib/gpl gpl")
    system.configure_worker()
    system.add_user("ana")
    system.add_user("bob", member=False)
    system.start_worker()
    system.output("mkdir /var/lib/gpl/.bob; chown bob /var/lib/gpl/.bob; mount --bind /var/lib/gpl/.bob /home/bob")
    system.output(f"mkdir -p .config/gpl; printf %s '{CONFIGURATION}' > .config/gpl/gpl.toml", "bob")
    system.output("gpl worker --detach", "bob")
    rates = {"ana": [], "bob": []}
    for _ in range(5):
        for user, measured in rates.items():
            started = time.monotonic()
            system.output(f"cd $(mktemp -d); gpl run --quiet --array 1-{tasks} -- /bin/true", user)
            measured.append(tasks / (time.monotonic() - started))
isolated, rootless = map(statistics.median, rates.values())
print(f"isolated {isolated:.0f} tasks/s, rootless {rootless:.0f} tasks/s, ratio {isolated / rootless:.2f}")
