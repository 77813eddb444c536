"""scripts/site, on a repository with one guide and two man pages."""
import pathlib
import re
import shutil
import subprocess

import pytest


@pytest.fixture
def build(tmp_path):
    shutil.copytree(pathlib.Path(__file__).resolve().parents[2] / "scripts", tmp_path / "scripts")
    config = tmp_path / "scripts/website/mkdocs.yml"
    config.write_text(config.read_text().split("\nnav:")[0] + "\nnav: [README.md, docs/guide.md, Man pages: man]\n")

    def run(files):
        files = {"README.md": "# Home\n", "docs/guide.md": "# Guide\n\n## The `--out` flag\n", "LICENSE": "Terms\n",
                 "man/gpl.1.scd": "gpl(1)\n\n# SEE ALSO\n\n*gpl-run*(1)\n",
                 "man/gpl-run.1.scd": "gpl-run(1)\n\n# NAME\n\ngpl-run - run a job\n", **files}
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(text)
        return subprocess.run([tmp_path / "scripts/site"], capture_output=True, text=True)
    return run


def test_links_to_pages_man_pages_and_other_files_work(build, tmp_path):
    done = build({"README.md": "[a](docs/guide.md#the---out-flag) [b](man) [c](LICENSE) [d](https://example.invalid)"})
    assert done.returncode == 0, done.stderr
    site = tmp_path / "build/site"
    assert (site / "LICENSE.txt").read_text() == "Terms\n"
    assert '<a href="gpl-run.1.html"><b>gpl-run</b>(1)</a>' in (site / "man/gpl.1.html").read_text()
    assert "run a job" in (site / "search/search_index.json").read_text()


def test_links_reach_the_section_of_a_man_page_instead_of_a_subsection_with_its_name(build, tmp_path):
    done = build({"README.md": "[a](man/gpl-run.1.scd#output-files)",
                  "man/gpl.1.scd": "gpl(1)\n\n# NAME\n\nSee OUTPUT\nFILES in *gpl-run*(1), and JSON in *gpl-run*(1).\n",
                  "man/gpl-run.1.scd": "gpl-run(1)\n\n# GRIDS\n\n## Output files\n\na\n\n# OUTPUT FILES\n\nb\n"})
    assert done.returncode == 0, done.stderr
    site = tmp_path / "build/site"
    assert 'href="man/gpl-run.1.html#output-files"' in (site / "index.html").read_text()
    assert re.search(r'<h2[^>]* id="output-files"', (site / "man/gpl-run.1.html").read_text())
    page = (site / "man/gpl.1.html").read_text()
    assert '<a href="gpl-run.1.html#output-files">OUTPUT' in page and "#json" not in page


@pytest.mark.parametrize("name, text, message", [
    ("README.md", "[a](man/gpl-run.1.scd#gone)", "index.html links to a missing anchor: man/gpl-run.1.html#gone"),
    ("README.md", "[a](docs/gone.md)", "index.html has a broken link: docs/gone.md"),
    ("README.md", "[a](docs/guide.md#gone)", "index.html links to a missing anchor: docs/guide.html#gone"),
    ("man/gpl.1.scd", "gpl(1)\n\n*gpl-gone*(1)\n", "man/gpl.1.html has a broken link: gpl-gone.1.scd"),
    ("README.md", "![a](https://example.invalid/a.png)", "loads https://example.invalid/a.png from another host"),
    ("scripts/website/theme/a.css", "@import '//example.invalid/b.css';", "a.css loads //example.invalid/b.css"),
    ("docs/new.md", "# New\n", "docs/new.md is missing from the navigation")])
def test_a_fault_fails_the_build(build, name, text, message):
    done = build({name: text})
    assert done.returncode == 1 and message in done.stderr
