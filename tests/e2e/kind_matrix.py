"""The kind table of include/gpl/core/job_kind.h, and the options that give a job each of its traits."""
import collections
import re

from conftest import ROOT
from locked_projects import write_files

Rule = collections.namedtuple("Rule", "effect trait others instead unless")

_HEADER = (ROOT / "include/gpl/core/job_kind.h").read_text()
TRAITS = set(re.findall(r"^  (\w+),", _HEADER.split("enum class JobTrait")[1].split("};")[0], re.MULTILINE))
RULES = [Rule(effect, trait, set(others.split(", ")), instead, set(unless.split(", ")))
         for effect, trait, others, instead, unless
         in re.findall(r'^    \{(\w+), (\w+), \{(.*?)\}(?:, "(.*?)")?(?:, \w+, \{(.*?)\})?', _HEADER, re.MULTILINE)]

# As Python keywords. They need the files of `write_inputs`, a job `maker` with the output `made`, and a service `used`.
OPTIONS = {
    "array": {"array": "0-1"},
    "grid": {"grid": "x=a,b"},
    "each_line": {"each_line": "lines"},
    "nodes": {"nodes": 2},
    "tty": {"tty": True},
    "input": {"stdin": True},
    "forward": {"forward": 0},
    "image": {"image": "tools.sif"},
    "environment": {"environment": "system"},
    "no_stage": {"no_stage": True},
    "stage": {"stage": "ignored"},
    "job_data": {"data": "maker:made"},
    "worker_link": {"worker_data": "/etc/passwd=linked"},
    "checkpoint": {"checkpoint": "saved"},
    "retries": {"retries": 1},
    "on_loss": {"on_loss": "restart"},
    "max_failures": {"max_failures": 1},
    "preemptible": {"preemptible": True},
    "gpu_idle_limit": {"gpu_idle_limit": "1h"},
    "uses_service": {"service": "used"},
    "assign_ahead": {"assign_ahead": True},
}
_IMPLIED = {"grid": "array", "each_line": "array", "tty": "input", "actor": "call", "stream": "call",
            "map": "call", "spawn": "call"}


def write_inputs(directory):
    write_files(directory, {"lines": "a\nb\n", "tools.sif": "image", "ignored": "x", ".gplignore": "ignored\n",
                            "job.sbatch": "#!/bin/sh\n#SBATCH --time=10\npython3 probe.py\n"})


def keywords(*traits):
    return {key: value for trait in traits for key, value in OPTIONS.get(trait, {}).items()}


def flags(options):
    return ["--" + key.replace("_", "-") + ("" if value is True else f"={value}") for key, value in options.items()]


def refusals(*traits):
    """The rules that keep a user from combining these traits."""
    kind = {*traits, *(_IMPLIED.get(trait) for trait in traits)}
    return [rule for rule in RULES
            if rule.effect in ("refused", "no_option") and rule.trait in kind and rule.others & kind
            and not rule.unless & kind]
