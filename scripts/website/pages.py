"""MkDocs hooks that turn the repository's Markdown files and man pages into the pages of the site.

The site has the layout of the repository. GitHub's parser renders the Markdown, because MkDocs's own parser has other
rules for lists and anchors.
"""
from __future__ import annotations

import logging
import re
import subprocess
import warnings
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import cmarkgfm
import pygments
from bs4 import BeautifulSoup
from markdown.extensions.toc import nest_toc_tokens  # type: ignore[import]
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Navigation
from mkdocs.structure.pages import Page
from mkdocs.structure.toc import get_toc
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name
from pygments.util import ClassNotFound

ROOT = Path(__file__).resolve().parents[2]
MAN_SECTIONS = {"1": "Commands", "3": "Python API", "5": "File formats", "7": "Other topics"}
MAN_REFERENCE = re.compile(r"(?:\b(?P<title>[A-Z]{2,}(?:\s+[A-Z]+\b)*)\s+(?:in|of)\s+)?"
                           r"(?P<page><b>(?P<name>gpl[\w.-]*|gpulayer)</b>\((?P<section>\d)\))")
log = logging.getLogger("mkdocs.site")


def man_pages(section: str = "?") -> list[Path]:
    """Lists the man pages in alphabetical order, with gpl(1) first."""
    return sorted(ROOT.glob(f"man/*.{section}.scd"), key=lambda path: path.name.rsplit(".", 2)[0])


def man_title(source: Path) -> str:
    name, section = source.stem.rsplit(".", 1)
    return f"{name}({section})"


def page_name(source: Path) -> str:
    """Returns MkDocs's name for a page, which must end in .md."""
    return str(source.relative_to(ROOT).with_suffix(".md"))


def on_config(config: MkDocsConfig) -> None:
    # Debian's version of the theme causes this warning.
    warnings.filterwarnings("ignore", "invalid escape sequence")
    # The 404 page and the sitemap need the address of the site.
    config.theme.static_templates.clear()
    for entry in config.nav or []:
        if "Man pages" in entry:
            entry["Man pages"] = [
                {title: [{man_title(path): page_name(path)} for path in man_pages(section)]}
                for section, title in MAN_SECTIONS.items() if man_pages(section)]


def on_files(files: Files, config: MkDocsConfig) -> Files:
    files = Files([file for file in files if not Path(file.abs_src_path).is_relative_to(config.docs_dir)])
    for source in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *man_pages()]:
        file = File(page_name(source), str(ROOT), config.site_dir, use_directory_urls=False)
        file.abs_src_path = str(source)
        files.append(file)
    return files


def on_nav(nav: Navigation, files: Files, **_: Any) -> None:
    listed = {page.file.src_uri for page in nav.pages}
    for file in files.documentation_pages():
        if file.src_uri not in listed:
            log.error(f"{file.src_uri} is missing from the navigation. Add it to scripts/website/mkdocs.yml")


def on_page_markdown(markdown: str, **_: Any) -> str:
    """Gives MkDocs's parser nothing to do. on_page_content renders the page."""
    return ""


def on_page_content(html: str, page: Page, files: Files, config: MkDocsConfig) -> str:
    source = Path(page.file.abs_src_path)
    soup = render_man_page(source) if source.suffix == ".scd" else render_markdown(source)
    page.toc = get_toc(nest_toc_tokens(add_anchors(soup, sections_first=source.suffix == ".scd")))
    for attribute in ("href", "src"):
        for tag in soup.select(f"[{attribute}]"):
            tag[attribute] = site_url(tag[attribute], page, files, config)
    return str(soup)


def render_markdown(source: Path) -> BeautifulSoup:
    text = re.sub(r"(?s)\A---\n.*?\n---\n", "", source.read_text())  # without the front matter
    html = cmarkgfm.github_flavored_markdown_to_html(text, cmarkgfm.Options.CMARK_OPT_UNSAFE)
    soup = BeautifulSoup(html, "html.parser")
    for block in soup.select("pre[lang]"):
        try:
            lexer = get_lexer_by_name(block["lang"])
        except ClassNotFound:
            continue
        html = pygments.highlight(block.get_text(), lexer, HtmlFormatter(wrapcode=True))
        block.replace_with(BeautifulSoup(html, "html.parser"))
    return soup


def render_man_page(source: Path) -> BeautifulSoup:
    if b"@options " in (text := source.read_bytes()):
        text = subprocess.check_output(["cmake", f"-DINPUT={source}", "-DOUTPUT=/dev/stdout", "-P",
                                        ROOT / "cmake/option_lists.cmake"])
    roff = subprocess.check_output(["scdoc"], input=text)
    # scdoc writes each list item in two forms. The one for terminals loses its indentation in HTML.
    roff = roff.replace(b"\n.ie n ", b"\n.ie t ")
    html = subprocess.check_output(["mandoc", "-T", "html", "-O", "fragment"], input=roff).decode()
    html = MAN_REFERENCE.sub(link_to_man_page, html)
    html = re.sub(r"<i>(docs/[\w/-]+\.md)</i>", r'<a href="../\1">\1</a>', html)
    soup = BeautifulSoup(f"<h1>{man_title(source)}</h1>{html}", "html.parser")
    for header_or_footer in soup.select("table.head, table.foot"):
        header_or_footer.decompose()
    for link in soup.select("a.permalink"):
        link.unwrap()
    for heading in soup.select(".Sh:is(h1), .Ss:is(h2)"):
        heading.name = "h2" if heading.name == "h1" else "h3"
    # The theme styles only tables without a class, and only code blocks with a code element.
    for table in soup.select("table"):
        table.attrs = {}
    for block in soup.select("pre"):
        block.wrap(soup.new_tag("pre"))
        block.name = "code"
    return soup


def anchor_of(title: str) -> str:
    return re.sub(r"[^\w -]", "", " ".join(title.lower().split())).replace(" ", "-")


def link_to_man_page(reference: re.Match[str]) -> str:
    """Links to the section if the reference names one that exists, as in "STAGING in gpl-run(1)"."""
    title, name = " ".join((reference["title"] or "").split()), f"{reference['name']}.{reference['section']}.scd"
    source = ROOT / "man" / name
    if title and source.exists() and f"\n# {title}\n" in source.read_text():
        return f'<a href="{name}#{anchor_of(title)}">{reference[0]}</a>'
    return reference[0].replace(reference["page"], f'<a href="{name}">{reference["page"]}</a>')


def add_anchors(soup: BeautifulSoup, sections_first: bool) -> list[dict[str, Any]]:
    """Gives the headings the anchors that they have on GitHub. Returns the entries of the table of contents.

    With sections_first, the section OUTPUT FILES keeps its anchor although a subsection "Output files" precedes it.
    """
    headings = soup.select("h1, h2, h3, h4, h5, h6")
    used: set[str] = set()
    for heading in sorted(headings, key=lambda heading: heading.name if sections_first else ""):
        anchor = base = anchor_of(heading.get_text())
        repeats = 0
        while anchor in used:
            repeats += 1
            anchor = f"{base}-{repeats}"
        heading["id"] = anchor
        used.add(anchor)
    return [{"level": int(heading.name[1]), "id": heading["id"], "name": heading.decode_contents()}
            for heading in headings]


def site_url(url: str, page: Page, files: Files, config: MkDocsConfig) -> str:
    """Translates a link within the repository, and adds its target to the site if that is not a page.

    Other links stay unchanged, including broken ones, which links.py reports.
    """
    parts = urlsplit(url)
    if parts.scheme or parts.netloc or not parts.path:
        return url
    target = (Path(page.file.abs_src_path).parent / unquote(parts.path)).resolve()
    if target.is_dir():
        target /= "gpl.1.scd" if target == ROOT / "man" else "README.md"
    if not target.is_file() or not target.is_relative_to(ROOT):
        return url
    file = files.get_file_from_path(page_name(target)) if target.suffix in (".md", ".scd") else None
    if file is None:
        # With the suffix .txt, a browser shows a source file instead of downloading it.
        suffix = "" if target.suffix in (".png", ".svg", ".jpg", ".gif") else ".txt"
        file = File(f"{target.relative_to(ROOT)}{suffix}", str(ROOT), config.site_dir, use_directory_urls=False)
        file.abs_src_path = str(target)
        file.copy_file()
    return parts._replace(path=file.url_relative_to(page.file)).geturl()
