"""The public surface of a gpl binary, as a set of one-line entries, and the record of it.

    command peers                       flag run --memory VALUE
    exit wait-timeout 1                 json status .peers[].name string
    config forward_env                  value status .ended[].outcome.kind "exited"
    job-file time_limit                 variable array GPL_TASK_ID
    python gpulayer.run                 python gpulayer.run(command) 0 required

tests/cases/releases/COMMIT.txt holds what a released commit added, and unreleased.txt what has been added since.
To record new entries of build/gpl, or those of a released binary:

    /usr/bin/python3 tests/e2e/surface.py
    /usr/bin/python3 tests/e2e/surface.py BINARY COMMIT

A new JSON key or job variable is found only if `use` makes the binary produce it.
"""
import ctypes
import json
import pathlib
import re
import shutil
import sys
import tempfile

from conftest import CASES, PR_SET_CHILD_SUBREAPER, ROOT, Place, eventually, make_git
from pythons import Venv
from released_state import CONFIGURATION, LATER, RELEASES, await_output, end_keeper, start_worker, submit, succeed

RECORD_COMMAND = "/usr/bin/python3 tests/e2e/surface.py"
# Objects whose keys are data, and keys whose values are names that programs compare with.
MAPS = {"frameworks", "pseudo_frameworks", "labels", "env"}
ENUMERATIONS = {"schema", "state", "kind", "part", "verdict", "code", "fits", "on_loss", "end", "outcome"}
# Whether these have content depends on the machine's own devices and Python environments.
MACHINE_DEPENDENT = re.compile(r"(problems|warnings|partitions)\[]|environments\[]\.problems")
TYPES = {dict: "object", list: "array", str: "string", int: "number", float: "number", bool: "boolean",
         type(None): "null"}
INTERNAL = {"GPL_SUPERVISOR"}
SET_BY_SHELL = {"_", "PWD", "SHLVL"}
CARD = {"index": "0", "uuid": "GPU-5f1c0de5-0000-4000-8000-000000000000", "name": "NVIDIA A100", "compute_cap": "8.0",
        "memory.total": "40960", "memory.used": "0", "mig.mode.current": "Disabled", "pci.bus_id": "00000000:01:00.0"}

LIST_PYTHON_API = """
import importlib, inspect, pkgutil, gpulayer
def describe(name, value):
    print(name)
    if inspect.isclass(value):
        for base in value.__mro__[1:-1]:
            print(name, "is", base.__name__)
        for owner in value.__mro__:
            for member, content in vars(owner).items() if owner.__module__.startswith("gpulayer") else ():
                if not member.startswith("_") or member in ("__init__", "__call__", "__enter__"):
                    describe(f"{name}.{member}", content)
    elif inspect.isfunction(value):
        for position, each in enumerate(inspect.signature(value).parameters.values()):
            stars = {each.VAR_POSITIONAL: "*", each.VAR_KEYWORD: "**"}.get(each.kind)
            place = "keyword" if each.kind == each.KEYWORD_ONLY else position
            default = "required" if each.default is each.empty else f"= {each.default!r}"
            print(f"{name}({stars})" if stars else f"{name}({each.name}) {place} {default}")
for name in gpulayer.__all__:
    describe(f"gpulayer.{name}", getattr(gpulayer, name))
for found in pkgutil.iter_modules(gpulayer.__path__):
    if not found.name.startswith("_"):
        module = importlib.import_module(f"gpulayer.{found.name}")
        for name, value in vars(module).items():
            if not name.startswith("_") and getattr(value, "__module__", None) == module.__name__:
                describe(f"{module.__name__}.{name}", value)
"""


def recorded():
    lines = (line for path in RELEASES.glob("*.txt") for line in path.read_text().splitlines())
    return {line for line in lines if line and not line.startswith("#")}


def intended_differences():
    """The entries and examples that a line of the changelog ends with, as in <!-- changes: config some_key -->."""
    return set(re.findall(r"<!-- changes: (.+?) -->", (ROOT / "CHANGELOG.md").read_text()))


def not_in(entries, others):
    """The `entries` that `others` lacks. A JSON null matches any type, and a key that is only ever null too."""
    types = {}
    for entry in others:
        key, kind = entry.rsplit(" ", 1)
        types.setdefault(key, set()).add(kind)

    def matches(entry):
        key, kind = entry.rsplit(" ", 1)
        return entry.startswith("json ") and key in types and (kind == "null" or types[key] == {"null"})
    return sorted(entry for entry in entries - others if not matches(entry))


def json_entries(label, value, path="", key=None):
    if MACHINE_DEPENDENT.search(path):
        return
    yield f"json {label} {path or '.'} {TYPES[type(value)]}"
    if isinstance(value, dict):
        for name, member in value.items():
            yield from json_entries(label, member, f"{path}.{'*' if key in MAPS else name}", name)
    elif isinstance(value, list):
        for member in value:
            yield from json_entries(label, member, f"{path}[]")
    elif key in ENUMERATIONS and value is not None:
        yield f"value {label} {path} {json.dumps(value)}"


class Survey:
    """Collects the entries of the binary of `place`."""

    def __init__(self, place):
        self.place, self.entries = place, set()

    def has(self, command, flag=None):
        """An older release lacks some of what `use` tries."""
        prefix = f"flag {command} {flag}" if flag else f"command {command}"
        return any(entry == prefix or entry.startswith(prefix + " ") for entry in self.entries)

    def commands_and_flags(self, known):
        """What the help lists or the record has, if the parser accepts it."""
        listed = re.findall(r"^  ([a-z]+)  ", succeed(self.place, "--help").split("Commands:")[1], re.M)
        for command in {*listed, *(entry.split()[1] for entry in known if entry.startswith("command "))}:
            shown = self.place(command, "--help")
            if shown.returncode != 0:
                continue
            self.entries.add(f"command {command}")
            flags = {entry.split(" ", 2)[2] for entry in known if entry.startswith(f"flag {command} ")}
            unwrapped = re.sub(r"\n {4,}", " ", shown.stdout.decode())
            for flag, value, text in re.findall(r"^  (--[a-z-]+)(\[=| \S)?(.*)", unwrapped, re.M):
                flags |= {flag, flag + "=VALUE"} if value == "[=" else {flag + (" VALUE" if value else "")}
                flags |= {short + (" VALUE" if value else "") for short in re.findall(r"\((-[a-z])\)", text)}
            self.entries |= {f"flag {command} {flag}" for flag in flags if self.accepts(command, flag)}

    def accepts(self, command, flag):
        """A flag that takes a value must also refuse to go without, or VALUE may have passed as an argument."""
        name, *value = flag.split()
        return (self.place(command, name, *value, "--help").returncode == 0
                and not (value and self.place(command, "--help", name).returncode == 0))

    def keys(self, kind, manual, path, command, known):
        """The words of a manual page and of the record that are keys. No key takes a date, so nothing runs."""
        candidates = set(re.findall(r"\*([a-z_]+)\*", (ROOT / "man" / manual).read_text()))
        candidates |= {entry.split()[1] for entry in known if entry.startswith(kind + " ")}
        if kind in ("job-file", "service-file"):
            candidates |= {entry.split()[2][2:].replace("-", "_") for entry in self.entries
                           if entry.startswith(f"flag {command[0]} --")}
        for key in candidates:
            path.write_text(f"{key} = 2000-01-01\n")
            message = self.place(*command).stderr.decode()
            assert path.name in message, (key, message)
            if "unknown key" not in message and "no longer exists" not in message:
                self.entries.add(f"{kind} {key}")
        path.unlink()

    def call(self, label, *words, **options):
        """Records the exit code, and the JSON if it was asked for."""
        done = self.place(*words, **options)
        self.entries.add(f"exit {label} {done.returncode}")
        if "--json" in words:
            for line in done.stdout.decode().splitlines():
                self.entries.update(json_entries(words[0], json.loads(line)))
        return done

    def variables(self, label, *options, command=("env",)):
        names = re.findall(r"^(?:\[?\d+\]?:? )?([A-Za-z_0-9]+)=", succeed(self.place, "run", *options, "--", *command),
                           re.M)
        inherited = {"DOCKER_HOST", "XDG_CONFIG_HOME", "XDG_STATE_HOME"}  # from the test
        self.entries |= {f"variable {label} {name}" for name in names
                         if name not in SET_BY_SHELL | INTERNAL | inherited and not name.startswith("_GPL_")}

    def python(self):
        path = succeed(self.place, "python", "--path").strip()
        listed = self.place.command(sys.executable, "-B", "-c", LIST_PYTHON_API, env={"PYTHONPATH": path})
        assert listed.returncode == 0, listed.stderr.decode()
        self.entries |= {f"python {line}" for line in listed.stdout.decode().splitlines()}


def equip(place):
    """A GPU and a framework, so that the lists in JSON are not empty on any machine."""
    (place.bin / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [CARD]}))
    shutil.copy(CASES / "nvidia" / "fake_nvidia_smi.py", place.bin / "nvidia-smi")
    (place.bin / "nvidia-smi").chmod(0o755)
    (place.bin / "apptainer").touch(0o755)
    venv = Venv(place.base / "venv").install_torch(cuda="12.1")
    place.write_config(CONFIGURATION + f'environments = ["{venv.root}"]\nlabels = {{ room = "a" }}\n')
    (place.work / "lines").write_text("one\n")
    (place.work / "functions.py").write_text("def double(x):\n    return 2 * x\n")
    git = make_git(place.work)
    git("add", ".")
    git("commit", "-m", "Add files")


def delete_private_queue(place):
    """Its jobs would otherwise count in the next part of the survey."""
    if any(place.state.glob("gpl/*/peer/private")):
        place("leave", "--force", check=True)


def use_without_cluster(survey):
    call = survey.call
    call("unknown-command", "no-such-command")
    call("unknown-flag", "run", "--no-such-flag", "--", "true")
    call("version", "--version")
    call("devices", "devices", "--json")
    call("match", "match", ">=1", "--version", "2", "--json")
    call("mismatch", "match", ">=3", "--version", "2", "--json")
    for shell in ("bash", "zsh", "fish"):
        call(f"completion-{shell}", "completion", shell)
    call("status-without-cluster", "status")
    call("local", "run", "--json", "--out", "a", "--", "sh", "-c", "touch a b; exit 3")
    call("local-signal", "run", "--json", "--", "sh", "-c", "kill -TERM $$")
    call("local-time-limit", "run", "--json", "--time-limit", "50ms", "--", "sleep", "60")
    call("local-not-found", "run", "--json", "--", "no-such-program")
    call("local-explain", "run", "--json", "--explain", "--gpus", "1", "--framework", "torch", "--", "true")
    call("local-explain-never", "run", "--json", "--explain", "--gpus", "9", "--", "true")
    call("history", "history", "--json")
    call("get-local", "get", "--json", "1")
    survey.variables("local")
    survey.variables("gpu", "--gpus", "1", "--cpus", "1")


def use_cluster(survey):
    call, place = survey.call, survey.place
    call("run", "run", "--json", "--out", "c", "--", "sh", "-c", "touch c d")
    call("submit", "submit", "--json", "--out", "", "--", "sh", "-c", "touch e; exit 3")
    call("wait-failed", "wait", "--json", "2")
    call("attach", "attach", "--json", "2")
    call("logs", "logs", "2")
    queued = submit(place, "queued", "true", *LATER, "--env", "A=b", "--time-limit", "1h", "--framework", "torch>=2")
    held = submit(place, "held", "true", "--after", queued)
    call("hold", "hold", held)
    running = submit(place, "running", "echo started; sleep 60", "--gpus", "1")
    await_output(place, running, b"started")
    eventually(lambda: b'"state":"running"' in place("status", "--json", running).stdout, 30, "that the job runs")
    if survey.has("metrics"):
        eventually(lambda: b'"current":{' in place("status", "--json", running).stdout, 30, "that the job is sampled")
    call("status", "status", "--json")
    call("status-jobs", "status", "--json", f"2-{running}")
    call("status-all", "status", "--json", "--all")
    call("status-unknown-job", "status", "999")
    call("explain", "explain", "--json", queued)
    call("peers", "peers", "--json")
    call("wait-timeout", "wait", "--timeout", "10ms", queued)
    call("exec", "exec", running, "--", "sh", "-c", "exit 7")
    call("get", "get", "--json", "2", "--into", "fetched")
    call("release", "release", held)
    if survey.has("modify"):
        call("modify", "modify", "--priority", "1", queued)
    call("cancel", "cancel", f"{queued},{running}")
    call("wait-cancelled", "wait", "--json", running)
    call("rerun", "rerun", "--json", "2")
    call("wait-last", "wait", "last")
    call("drain", "peers", "drain")
    call("peers-draining", "peers", "--json")
    call("resume", "peers", "resume")
    if b"restart" in place("worker", "--help").stdout:
        call("worker-restart", "worker", "restart")
    call("key-show", "key", "show")
    call("key-derive-client", "key", "derive", "client")
    call("key-derive-observer", "key", "derive", "observer")
    # Its exit code and its findings depend on the machine.
    survey.entries.update(json_entries("doctor", json.loads(place("doctor", "--json").stdout)))
    survey.variables("cluster")


def use_later_features(survey):
    """What 78f5371 does not have."""
    call = survey.call
    survey.variables("array", "--array", "0-1")
    survey.variables("each-line", "--each-line", "lines", command=("sh", "-c", "env"))
    survey.variables("gang", "--nodes", "1")
    survey.variables("checkpoint", "--checkpoint", "saved")
    call("array", "run", "--json", "--array", "0-1", "--", "sh", "-c", "exit $GPL_TASK_ID")
    call("status-array", "status", "--json", "last")
    call("dry-run", "run", "--json", "--dry-run", "--", "true")
    call("call", "call", "functions.py:double", "2")
    call("map", "map", "functions.py:double", input=b"1\n")
    call("data", "run", "--data", "lines=data", "--", "true")
    call("data-ls", "data", "ls", "--json")
    call("forget", "forget", "1")
    survey.python()


def use_services(survey):
    call = survey.call
    listener = "import socket, time; s = socket.create_server(('127.0.0.1', {port})); time.sleep(600)"
    call("serve", "serve", "--json", "--name", "web", "--", sys.executable, "-c", listener)
    call("status-service", "status", "--json", "web")
    call("forward", "forward", "--json", "--until-eof", "web", "0", input=b"")
    survey.variables("service", "--service", "web")
    survey.variables("forward", "--forward", "0")
    call("serve-rolled-back", "serve", "--name", "web", "--", "false")
    call("cancel-service", "cancel", "--wait", "web")
    call("forward-ended", "forward", "web", "0")


def use(place, known):
    """All entries of the binary of `place`. `known` adds candidates that its help may no longer list."""
    survey = Survey(place)
    survey.commands_and_flags(known)
    survey.keys("job-file", "gpl-job.5.scd", place.base / "job.toml", ["run", place.base / "job.toml"], known)
    if survey.has("serve"):
        survey.keys("service-file", "gpl-job.5.scd", place.base / "job.toml", ["serve", place.base / "job.toml"], known)
    survey.keys("config", "gpl.toml.5.scd", place.write_config(""), ["run", "--", "true"], known)
    equip(place)
    delete_private_queue(place)
    use_without_cluster(survey)
    delete_private_queue(place)
    worker = start_worker(place)
    try:
        use_cluster(survey)
        if survey.has("run", "--array"):
            use_later_features(survey)
        if survey.has("serve"):
            use_services(survey)
    finally:
        worker.stop()
        end_keeper(worker)
    # A log that is being written can look torn.
    log = worker.state() / "peer" / "log"
    survey.call("wal-check", "wal", "check", log)
    survey.call("wal-dump", "wal", "dump", "--json", log)
    return survey.entries


def record(binary, name):
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    known = recorded()
    with tempfile.TemporaryDirectory(prefix="gpl-surface-") as base:
        new = not_in(use(Place(str(pathlib.Path(binary).resolve()), pathlib.Path(base)), known), known)
    with open(RELEASES / f"{name}.txt", "a", encoding="utf-8") as file:
        file.writelines(entry + "\n" for entry in new)
    print(f"added {len(new)} entries to {file.name}")


if __name__ == "__main__":
    if len(sys.argv) not in (1, 3):
        sys.exit(__doc__)
    record(*sys.argv[1:] or (ROOT / "build" / "gpl", "unreleased"))
