"""Fills the reference of the Python package with its docstrings, and checks that nothing is missing.

MkDocs calls `on_page_markdown`. Griffe, which reads the sources for mkdocstrings, calls `Links`.
"""

import json
import logging
import pathlib
import re

import griffe

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "Documentation/reference/python.md"
# An entry of the page, as a code host shows it.
ENTRY = re.compile(r"^### (?P<name>[\w.]+)\n\nSee the docstring in \[.+\]\(\.\./\.\./(?P<source>.+)\)\.$", re.M)
# Public, but not in `__all__`, since importing it would import PyTorch.
UNEXPORTED = ["JoinedRun"]
# Only the package makes objects of these classes, so the reference omits their constructors.
RECEIVED = ["EvaluationTask", "GradientTask", "JoinedRun", "Poison", "Server", "Worker"]

# With --strict, a warning of this logger fails the build.
log = logging.getLogger("mkdocs.hooks")


def on_page_markdown(markdown, page, **_):
    if page.file.src_uri != PAGE:
        return markdown
    package = griffe.load("byzsgd", search_paths=[ROOT / "Sources/Python"], allow_inspection=False)
    public = public_objects(package)
    for name in sorted(public.keys() - {entry["name"] for entry in ENTRY.finditer(markdown)}):
        log.warning("%s needs an entry for %s", PAGE, name)
    return ENTRY.sub(lambda entry: directive(entry["name"], entry["source"], public), markdown)


def public_objects(package):
    """What the package exports and what its public modules define, by the heading of its entry."""
    found = [package[name] for name in package.exports]
    for module in public_members(package):
        if module.is_module:
            found += public_members(module)
    return {each.path: each for each in found} | {name: package[name] for name in UNEXPORTED}


def public_members(parent):
    return [member for name, member in parent.members.items() if not name.startswith("_") and not member.is_alias]


def directive(name, source, public):
    """Checks an entry, and returns the text that makes mkdocstrings render it."""
    if name not in public:
        log.warning("%s has an entry for %s, which is not public", PAGE, name)
        return ""
    item = public[name]
    if item.filepath != ROOT / source:
        log.warning("%s must link %s to %s", PAGE, name, item.filepath.relative_to(ROOT))
    options = {"heading": name, "toc_label": name.removeprefix("byzsgd.")}
    options["merge_init_into_class"] = item.name not in RECEIVED
    check_docstring(item)
    if item.parent.is_package:
        for member in public_members(item.final_target if item.is_alias else item):
            if member.is_function or "property" in member.labels:
                check_docstring(member)
    else:
        # Only its framework calls the methods of an adapter.
        options["members"] = False
    # Other pages link to the anchor that the heading has on a code host.
    anchor = name.replace(".", "").lower()
    return f'<div id="{anchor}"></div>\n\n::: {item.path}\n    options: {json.dumps(options)}'


def check_docstring(item):
    """Warns unless there is a docstring that explains each parameter. Griffe warns of those that do not exist."""
    if not item.docstring:
        log.warning("%s needs a docstring", item.path)
        return
    if item.is_attribute or item.name in RECEIVED:
        return
    sections = [each for each in item.docstring.parse("google", warnings=False) if each.kind == "parameters"]
    explained = {parameter.name.lstrip("*") for section in sections for parameter in section.value}
    for name in sorted({parameter.name for parameter in item.parameters} - explained - {"self"}):
        log.warning("The docstring of %s does not explain the parameter %s", item.path, name)


class Links(griffe.Extension):
    """Turns the paths of pages and the public names in docstrings into links, which MkDocs then checks."""

    def on_instance(self, *, obj, **_):
        if obj.docstring:
            text = re.sub(r"Documentation/([\w/-]+\.md)(#[\w-]+)?", link_to_page, obj.docstring.value)
            obj.docstring.value = re.sub(r"`(byzsgd\.[\w.]+)`", r"[`\1`][\1]", text)


def link_to_page(match):
    page = ROOT / "Documentation" / match[1]
    if not page.is_file():
        log.warning("A docstring names %s, which does not exist", match[0])
        return match[0]
    title = page.read_text().partition("\n")[0].removeprefix("# ")
    return f"[*{title}*](../{match[1]}{match[2] or ''})"
