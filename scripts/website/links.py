"""An MkDocs hook that fails the build if the site has a broken link or loads a resource from another host."""
from __future__ import annotations

import logging
import re
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from mkdocs.config.defaults import MkDocsConfig

CSS_URL = re.compile(r"""(?:url\(\s*["']?|@import\s*["'])([^"')]+)""")
log = logging.getLogger("mkdocs.site")


class Document(HTMLParser):
    """The anchors of an HTML, SVG or CSS file, the URLs that it links to, and those that it loads."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.resources: set[str] = set()
        text = path.read_text()
        self.feed(f"<style>{text}</style>" if path.suffix == ".css" else text)

    def handle_starttag(self, tag: str, attributes: list[tuple[str, str | None]]) -> None:
        for name, value in attributes:
            if not value:
                continue
            if name == "id":
                self.anchors.add(value)
            elif name in ("href", "xlink:href", "src", "data", "poster"):
                (self.links if tag == "a" else self.resources).add(value)
            elif name == "srcset":
                self.resources.update(re.findall(r"(?:^|,)\s*([^\s,]+)", value))
            elif name == "style":
                self.resources.update(CSS_URL.findall(value))

    def handle_data(self, data: str) -> None:
        if self.lasttag == "style":
            self.resources.update(CSS_URL.findall(data))


def on_post_build(config: MkDocsConfig) -> None:
    site = Path(config.site_dir).resolve()
    files = {path for path in site.rglob("*") if path.is_file() and not path.is_symlink()}
    documents = {path: Document(path) for path in sorted(files) if path.suffix in (".html", ".svg", ".css")}
    for path, document in documents.items():
        name = path.relative_to(site)
        for url in sorted(document.links | document.resources):
            parts = urlsplit(url)
            if parts.scheme or parts.netloc:
                if url in document.resources and parts.scheme != "data":
                    log.error(f"{name} loads {url} from another host. Add the file to the repository")
                continue
            target = (path.parent / unquote(parts.path)).resolve() if parts.path else path
            if target.is_dir():
                target /= "index.html"
            if target not in files:
                log.error(f"{name} has a broken link: {url}")
            elif parts.fragment and target in documents and unquote(parts.fragment) not in documents[target].anchors:
                log.error(f"{name} links to a missing anchor: {url}")
