"""Generates a project, a working directory and a command from a seed."""
import os
import random
from shlex import quote

LAYOUTS = ["git", "submodule", "project file", "git", "plain"]
DIRECTORIES = ["exp", "exp/deep/er", "data", "my runs", "größe", "_", "work"]
NAMES = ["a.txt", "config.yaml", "two words", "-dash", "it's", "ü", ".hidden", "x[1]", "$v"]
VARIABLES = ["SEED", "learning_rate", "WANDB_MODE", "MY_TOOL_OPTIONS", "_X1"]
VALUES = ["3", "", "two words", "it's $5", "größe", "a=b,c", "one\ntwo"]
READERS = ["cat", "cksum", 'read -r line || true; echo "$line"', "dd bs=1 count=5 status=none", "true"]
GIT_COMMANDS = ["status --porcelain", "status -s .", "diff", "diff --stat -- .", "describe --always --dirty",
                "rev-parse HEAD --show-prefix --show-cdup", "ls-files", "log -1 --format=%s", "submodule status"]


class Case:
    """`setup` fills the empty directory `top`. `script` runs in its subdirectory `directory`.

    On the submitting machine, the absolute path of the project leads to the project itself, and not to a job's copy.
    """

    def __init__(self, seed, top, names_the_project=True):
        self.random, self.top = random.Random(seed), top
        self.layout = LAYOUTS[seed % len(LAYOUTS)]
        self.has_git = self.layout in ("git", "submodule")
        self.directories = [".", *self.random.sample(DIRECTORIES, 3)]
        self.directory = "." if self.layout == "plain" else self.random.choice(self.directories)
        self.uses_absolute_paths = names_the_project and seed % 3 == 0
        self.files, self.links, self.count = [], [], 0
        self.movable = ["movable"] if seed % 2 else []
        self.setup = "\n".join(self._setup())
        operations = [self._operation() for _ in range(12)]
        code = self.random.choice([0, 0, 3]) if seed % 4 else 0
        # The second of two commands sees what the first has left.
        first = self.random.choice([0, 6])
        self._first = "\n".join(["exec 2>&1", *operations[:first]]) if first else None
        self._last = "\n".join(["exec 2>&1", *operations[first:], *self._state(seed % 4 == 0), f"exit {code}"])

    def _state(self, has_background_work):
        """Operations that use the caller's variables and input, or continue after the command."""
        choice = self.random.choice
        names = self.random.sample(VARIABLES, 3)
        settings = " ".join(f"{name}={quote(choice(VALUES))}" for name in names)
        data = choice(["seq 3", "seq 40000", "printf 'no newline'", "true"])
        source = choice([f"{data} | {{ RUN; }}", f'f=$(mktemp); {data} > "$f"; {{ rm "$f"; RUN; }} < "$f"'])
        self._caller = source.replace("RUN", f"{settings} COMMAND || code=$?; cksum; exit $code")
        # The names are assembled, so that reading the command does not reveal them.
        yield from (f"printenv {name[0]}''{name[1:]} || echo unset" for name in self.random.sample(VARIABLES, 4))
        yield choice(READERS)
        if has_background_work:
            yield f"(timeout 1.1 yes >/dev/null || echo late > {self._spell(self._new_name())}) &"

    def script(self, wrap):
        """Shell code that runs each command as `wrap` spells it, and shows the input that is left."""
        first = f"{wrap(self._first)} </dev/null || exit\n" if self._first else ""
        return first + "echo last command >&2\n" + self._caller.replace("COMMAND", wrap(self._last))

    def last_started(self, stderr):
        return self._last if "last command" in stderr else self._first

    @staticmethod
    def may_be_withheld(path):
        return path.endswith(".bin") or "/ignored/" in path

    def _new_name(self, directory=None):
        self.count += 1
        return f"./{directory or self.random.choice(self.directories)}/{self.random.choice(NAMES)}{self.count}"

    def _add_file(self, directory=None, suffix=""):
        self.files.append(self._new_name(directory) + suffix)
        return f"put {quote(self.files[-1])} text{self.count}"

    @staticmethod
    def _link_text(target, link):
        return quote(os.path.relpath(f"/{target}", os.path.dirname(f"/{link}")))

    def _setup(self):
        yield "printf '*.bin\\nignored/\\n' > .gitignore"
        yield "put shared/values.py 'value = 7'; put movable/inner/file moved"
        yield from map(self._add_file, self.directories * 2)
        target, link = self.random.choice(self.files), self._new_name()
        text = quote(os.path.normpath(f"{self.top}/{target}"))
        yield f"ln -s -- {text if self.uses_absolute_paths else self._link_text(target, link)} {quote(link)}"
        linked_directory = self._new_name()
        yield f"ln -s -- {self._link_text('shared', linked_directory)} {quote(linked_directory)}"
        self.links = [link, f"{linked_directory}/values.py"]
        if self.random.random() < 0.2:  # Enough files for an overlay.
            yield f"(cd {quote(self.directory)}; mkdir many; cd many; touch $(seq 210))"
        if self.layout == "project file":
            yield "touch .gpl.toml"
        if self.layout == "submodule":
            yield self._add_file("vendor")
            yield "(cd vendor; commit); git init -qb main; git submodule -q add ./vendor vendor"
            yield "git submodule -q absorbgitdirs"
        if self.has_git:
            yield f"commit; echo modified >> {quote(self.random.choice(self.files))}"
        for suffix in self.random.sample(["", "", ".bin", ".bin"], self.random.randrange(4)):
            yield self._add_file(suffix=suffix)
        if self.random.random() < 0.5:
            yield self._add_file("ignored")
            self.directories.append("ignored")
        if self.random.random() < 0.5:  # A link to another disk.
            link = self._new_name(self.random.choice(self.directories[:4]))
            yield f"put ../disk/shard outside; ln -s -- {quote(os.path.dirname(self.top))}/disk {quote(link)}"
            self.links.append(f"{link}/shard")
            if self.has_git:  # git would list its placeholder as a directory. See GIT in gpl-run(1).
                yield f"echo '*{self.count}' >> .git/info/exclude"
        yield "mkdir empty"
        self.directories.append("empty")

    def _spell(self, path):
        """One of the ways in which a command can name a path of the project."""
        absolute, chance = os.path.normpath(f"{self.top}/{path}"), self.random.random()
        if self.uses_absolute_paths and chance < 0.3:
            return quote(absolute)
        if self.has_git and chance > 0.9:
            return '"$(git rev-parse --show-toplevel)"/' + quote(path)
        relative = os.path.relpath(absolute, f"{self.top}/{self.directory}")
        return ('"$PWD"/' if chance > 0.8 else "./") + quote(relative)

    def _operation(self):
        old, new, spell = self.random.choice(self.files), self._new_name(), self._spell
        operations = {
            "read": f"cat {spell(old)}",
            "read if present": f"cat {spell(self.random.choice(self.files[-3:]))} 2>/dev/null || echo default",
            "read a link": f"cat {spell(self.random.choice(self.links))} 2>/dev/null || echo dangling",
            "list": f"LC_ALL=C ls {spell(self.random.choice(self.directories))}",
            "create": f"echo new > {spell(new)}",
            "write": f"echo written > {spell(old)}",
            "append": f"echo more >> {spell(old)}",
            "rename": f"mv {spell(old)} {spell(new)}",
            "delete": f"rm {spell(old)}",
            "mkdir": f"mkdir -p {spell(new)}/inner; echo inner > {spell(new)}/inner/file",
            "link": f"ln -s -- {self._link_text(old, new)} {spell(new)}; cat {spell(new)}",
            "chmod": f"chmod 750 {spell(old)}; stat -c %a {spell(old)}",
            "import": f"PYTHONPATH={spell('.')} /usr/bin/python3 -BSc 'from shared.values import *; print(value)'",
        }
        kind = self.random.choice([*operations, *["git"] * 3 * self.has_git])
        if kind == "mkdir" and self.movable:
            return f"mv {spell(self.movable.pop())} {spell(new)}"
        if kind in ("rename", "delete"):
            self.files.remove(old)
        if kind in ("rename", "create"):
            self.files.append(new)
        return f"git {self.random.choice(GIT_COMMANDS)}" if kind == "git" else operations[kind]
