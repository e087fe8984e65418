"""What MkDocs cannot know about this project's pages. It calls the functions named `on_...`; see scripts/site."""

import json
import logging
import pathlib
import posixpath
import re
import textwrap

from mkdocs.structure.files import File, InclusionLevel

ROOT = pathlib.Path(__file__).resolve().parents[2]
INDEX = "Documentation/README.md"
OTHER_PAGES = ["*.md", ".github/*.md", "Datasets/**/*.md", "topologies/README.md"]
MENTIONING_FILES = ["Sources/**/*.swift", "Sources/**/*.py", "topologies/**/*.yaml", "scripts/packaging/*"]
GLOSSARY = "Documentation/glossary.md"
# What readers from the field search for.
SEARCH_TERMS = [
    "byzsgd.train",
    "client",
    "cross-silo",
    "DP-SGD",
    "FedAvg",
    "federated learning",
    "Krum",
    "model poisoning",
    "non-IID",
    "per-sample gradients",
    "secure aggregation",
    "straggler",
]

# With --strict, a warning of this logger fails the build.
log = logging.getLogger("mkdocs.hooks")

# Browsers do not start a worker for a page that was opened as a file. Search then runs in a frame, which the theme's
# search knows.
IFRAME_WORKER = """
if (location.protocol === "file:") {
  window.IFrameWorker = window.Worker = class extends EventTarget {
    constructor(url) {
      super();
      const frame = document.createElement("iframe");
      frame.hidden = true;
      document.body.append(frame);
      const inner = frame.contentWindow;
      // Otherwise Firefox replaces the document later.
      inner.document.open();
      inner.document.write("<body>");
      inner.document.close();
      inner.postMessage = data => this.dispatchEvent(new MessageEvent("message", { data }));
      const script = inner.document.createElement("script");
      script.src = new URL(url, location);
      this.inner = new Promise(resolve => script.onload = () => resolve(inner));
      inner.document.body.append(script);
    }

    postMessage(data) {
      this.inner.then(inner => inner.dispatchEvent(new inner.MessageEvent("message", { data })));
    }
  };
}
"""


def linked_paths(text, page):
    """The paths to which a page's relative links lead, from the project's root."""
    links = re.findall(r"\]\(([^)\s:#]+)[)#]", text)
    return [posixpath.normpath(posixpath.join(posixpath.dirname(page), link)) for link in links]


def on_config(config):
    """Makes the navigation from the index: a group for each heading, and an entry for each item of its list."""
    config.nav = [{"Start": [{"Overview": "README.md"}, {"All pages": INDEX}]}]
    for section in (ROOT / INDEX).read_text().split("\n## ")[1:]:
        items = re.findall(r"^- \[([^]]+)\](\([^)]+\.md\))", section, flags=re.M)
        entries = [{title: linked_paths(f"]{link}", INDEX)[0]} for title, link in items]
        config.nav.append({section.partition("\n")[0]: entries})
    return config


def on_files(files, config):
    """Adds the pages outside of Documentation, and the files to which pages link, such as examples."""

    def add(path, inclusion):
        if not path.startswith("../") and (ROOT / path).is_file() and not files.get_file_from_path(path):
            files.append(File(path, str(ROOT), config.site_dir, config.use_directory_urls, inclusion=inclusion))

    for pattern in OTHER_PAGES:
        for page in ROOT.glob(pattern):
            add(page.relative_to(ROOT).as_posix(), InclusionLevel.INCLUDED)
    for page in files.documentation_pages():
        for path in linked_paths(page.content_string, page.src_uri):
            add(path, InclusionLevel.NOT_IN_NAV)
    files.append(File.generated(config, "iframe-worker.js", content=IFRAME_WORKER))
    check_notebooks()
    check_mentions()
    return files


def check_notebooks():
    """MkDocs copies notebooks without reading them."""
    for notebook in ROOT.glob("Documentation/*.ipynb"):
        name = notebook.relative_to(ROOT).as_posix()
        cells = json.loads(notebook.read_text())["cells"]
        text = "".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
        for path in linked_paths(text, name):
            if not (ROOT / path).exists():
                log.warning("%s links to %s, which does not exist", name, path)


def check_mentions() -> None:
    """Checks the pages and headings that other files name, as error messages and comments do."""
    for source in (path for pattern in MENTIONING_FILES for path in ROOT.glob(pattern) if path.is_file()):
        for name, anchor in re.findall(r"(Documentation/[\w/-]+\.md)(?:#([\w-]+))?", source.read_text()):
            page = ROOT / name
            if not page.is_file() or (anchor and anchor not in anchors_in(page.read_text())):
                log.warning("%s names %s#%s, which does not exist", source.relative_to(ROOT), name, anchor)


def anchors_in(markdown: str) -> list[str]:
    headings = re.findall(r"^#+ (.*)", markdown, flags=re.M)
    return [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings]


def on_page_markdown(markdown, page, **_):
    """Translates the Markdown of code hosts, for which the pages are written."""
    markdown = indent_lists(unescape_tables(markdown))
    markdown = re.sub(r"^<details\b", '<details markdown="1"', markdown, flags=re.M)
    markdown = markdown.replace("<summary>", '<summary markdown="span">')
    return terms_as_headings(markdown) if page.file.src_uri == GLOSSARY else markdown


def unescape_tables(markdown):
    """Code in tables writes `|` as `\\|`, which code hosts undo and MkDocs does not."""

    def unescape(row):
        return re.sub(r"`[^`]*`", lambda code: code[0].replace(r"\|", "|"), row[0])

    return re.sub(r"^\|.*", unescape, markdown, flags=re.M)


def indent_lists(markdown):
    """Code hosts align the content of a list's item with its first word. MkDocs needs four spaces."""

    def indent(match):
        if not match["rest"]:
            return match[0]
        width = match["first"].index(" ") + 1
        rest = indent_lists(re.sub(rf"^ {{1,{width}}}", "", match["rest"], flags=re.M))
        # Without an empty line, the next item would continue this one's last paragraph.
        gap = "\n" if "\n\n" in match[0] else ""
        return match["first"] + textwrap.indent(rest, "    ") + gap

    code = r"^```(?s:.*?)^```"
    item = r"^(?P<first>(?:-|\d+\.) .*\n)(?P<rest>(?:\n*  .*\n)+)"
    return re.sub(f"{code}|{item}", indent, markdown, flags=re.M)


def terms_as_headings(glossary):
    """Gives each row of the glossary a heading, so that a search for the term leads to its definition."""

    def section(row):
        # Code hosts lack these anchors. With the prefix, a page that links to `#quorum` still fails the build.
        anchor = "term-" + re.sub(r"\W+", "-", row["term"].lower())
        return f"### {row['term']} {{#{anchor}}}\n\n{row['meaning']}\n"

    rows = glossary.replace("| term | meaning |\n| --- | --- |\n", "")
    return re.sub(r"^\| (?P<term>.+?) \| (?P<meaning>.+) \|$", section, rows, flags=re.M)


def on_post_build(config):
    """Checks the search's index. Any heading with one word of a term outranks a text that has the whole term."""
    index = json.loads(pathlib.Path(config.site_dir, "search/search_index.json").read_text())
    headings = "\n".join(entry["title"] for entry in index["docs"]).lower()
    for term in SEARCH_TERMS:
        if term.lower() not in headings:
            log.warning("The search will not find '%s': use it in a heading, or add it to the glossary", term)
