"""Python environments for tests, without a package index."""
import os
import pathlib
import subprocess
import sys

MINOR = "%d.%d" % sys.version_info[:2]


def installed_pythons():
    """One interpreter for each minor version from 3.8 to 3.15: this one, GPL_TEST_PYTHONS, Debian's and pyenv's."""
    found = {MINOR: sys.executable}
    pyenv = pathlib.Path(os.environ.get("PYENV_ROOT", pathlib.Path.home() / ".pyenv"))
    for minor in (f"3.{number}" for number in range(8, 16)):
        paths = [*map(pathlib.Path, os.environ.get("GPL_TEST_PYTHONS", "").split()), pathlib.Path(f"/usr/bin/python{minor}"),
                 *pyenv.glob(f"versions/{minor}.*/bin/python{minor}")]
        for path in paths:
            if path.resolve().name == f"python{minor}" and path.exists():
                found.setdefault(minor, str(path))
    return list(found.values())


class Venv:
    def __init__(self, root, python=sys.executable, *options):
        self.root = pathlib.Path(root)
        subprocess.run([python, "-m", "venv", "--without-pip", *options, root], check=True)
        [self.site] = self.root.glob("lib/python*/site-packages")

    def install(self, name, version, files=None, tag="py3-none-any"):
        """As pip leaves a wheel; another version goes."""
        for old in self.site.glob(f"{name}-*.dist-info"):
            subprocess.run(["rm", "-r", old], check=True)
        info = f"{name}-{version}.dist-info"
        files = {f"{name}/__init__.py": f"version = {version!r}\n"} if files is None else files
        files = {f"{info}/METADATA": f"Name: {name}\nVersion: {version}\n", f"{info}/WHEEL": f"Tag: {tag}\n", **files}
        for path, text in files.items():
            (self.site / path).parent.mkdir(parents=True, exist_ok=True)
            (self.site / path).write_text(text)
        return self

    def install_editable(self, name, source, files):
        url = '{"url": "file://%s", "dir_info": {"editable": true}}' % source
        return self.install(name, "1", {f"{name}-1.dist-info/direct_url.json": url, **files})

    def install_torch(self, cuda=None):
        version = {None: "2.4.0+cpu", "12.1": "2.4.0+cu121", "13.0": "2.11.0+cu130"}[cuda]
        return self.install("torch", version, {
            "torch/__init__.py": "from .version import __version__\n",
            "torch/version.py": f"__version__ = {version!r}\ncuda = {cuda!r}\nhip = None\n"})

    def active(self, place):
        """The variables of a shell in which it was activated."""
        return {"VIRTUAL_ENV": str(self.root), "PATH": f"{self.root}/bin:{place.env['PATH']}"}
