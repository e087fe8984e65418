"""Writes the entries of the reference of the Python package from its docstrings; see scripts/site.

An entry is all that lies between a heading such as `### byzsgd.train` and the next heading of level 2 or 3. The rest of
the page is written by hand. With --check, nothing is written, and the script fails if the page is out of date.
"""

import logging
import pathlib
import re
import sys
import textwrap

import griffe

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "Documentation/reference/python.md"
ENTRY = re.compile(r"^### (?P<name>[\w.]+)\n.*?(?=\n^###? |\Z)", re.M | re.S)
# Public, but not in `__all__`, since importing it would import PyTorch.
UNEXPORTED = ["JoinedRun"]
# Only the package makes objects of these classes, so the reference omits their constructors.
RECEIVED = ["EvaluationTask", "GradientTask", "JoinedRun", "Poison", "Server", "Worker"]
# A longer signature gets a line for each parameter.
SIGNATURE_COLUMNS_MAX = 88


class ExitOnWarning(logging.Handler):
    """Griffe only warns of a malformed docstring, or of one that explains a parameter that does not exist."""

    def emit(self, record):
        sys.exit(record.getMessage())


def main():
    logging.getLogger("griffe").addHandler(ExitOnWarning(logging.WARNING))
    # The sources are read, never imported, so this needs no PyTorch.
    package = griffe.load("byzsgd", search_paths=[ROOT / "Sources/Python"], allow_inspection=False)
    public = public_objects(package)
    page = (ROOT / PAGE).read_text()
    headings = set(ENTRY.findall(page))
    if missing := public.keys() - headings:
        sys.exit(f"{PAGE} needs a heading `### NAME` for {', '.join(sorted(missing))}")
    if unknown := headings - public.keys():
        sys.exit(f"{PAGE} has entries for names that are not public: {', '.join(sorted(unknown))}")
    updated = ENTRY.sub(lambda match: entry(match["name"], public[match["name"]]), page)
    if sys.argv[1:] != ["--check"]:
        (ROOT / PAGE).write_text(updated)
    elif updated != page:
        sys.exit(f"{PAGE} differs from the docstrings. To update it, run: scripts/site reference")


def public_objects(package):
    """What the package exports and what its public modules define, by the heading of its entry."""
    found = [package[name] for name in package.exports]
    for module in public_members(package):
        if module.is_module:
            found += public_members(module)
    return {each.path: each for each in found} | {name: package[name] for name in UNEXPORTED}


def public_members(parent):
    return [member for name, member in parent.members.items() if not name.startswith("_") and not member.is_alias]


def entry(name, item):
    # Only its framework calls the methods of an adapter.
    members = public_members(item.final_target if item.is_alias else item) if item.parent.is_package else []
    properties = [member for member in members if "property" in member.labels]
    source = item.filepath.relative_to(ROOT)
    blocks = [f"### {name}", signature(name, item), describe(item, properties)]
    blocks.append(f"Defined in [`{source.relative_to('Sources/Python')}`](../../{source}).")
    for method in members:
        if method.is_function:
            blocks += [f"#### {name}.{method.name}", signature(method.name, method), describe(method)]
    return add_links("\n\n".join(filter(None, blocks))) + "\n"


def parameters(item):
    """What a user passes to a function or a constructor."""
    if item.is_attribute or item.name in RECEIVED:
        return []
    return [each for each in item.parameters if each.name != "self"]


def signature(name, item):
    if item.is_attribute:
        return code("python", f"{name} = {item.value}")
    if item.is_class and not parameters(item):
        return None
    parts = []
    for each in parameters(item):
        if each.kind is griffe.ParameterKind.keyword_only and not any(part.startswith("*") for part in parts):
            parts.append("*")
        parts.append(declaration(each))
    result = f" -> {item.returns}" if item.is_function else ""
    text = f"{name}({', '.join(parts)}){result}"
    if len(text) > SIGNATURE_COLUMNS_MAX:
        text = "\n".join([f"{name}(", *(f"    {part}," for part in parts), f"){result}"])
    # Griffe writes strings with single quotes, unlike the sources.
    return code("python", text.replace("'", '"'))


def declaration(parameter):
    text = f"{parameter.name}: {parameter.annotation}"
    if parameter.kind is griffe.ParameterKind.var_positional:
        return f"*{text}"
    if parameter.kind is griffe.ParameterKind.var_keyword:
        return f"**{text}"
    return text if parameter.default is None else f"{text} = {parameter.default}"


def parse(item):
    """The sections of a docstring, which must exist and explain each parameter."""
    if not item.docstring:
        sys.exit(f"{item.path} needs a docstring")
    sections = item.docstring.parse("google", returns_multiple_items=False, returns_named_value=False)
    explained = {each.name.lstrip("*") for part in sections if part.kind == "parameters" for each in part.value}
    if missing := {each.name for each in parameters(item)} - explained:
        sys.exit(f"The docstring of {item.path} does not explain {', '.join(sorted(missing))}")
    return sections


def describe(item, properties=()):
    """A docstring as Markdown. Properties join the list of attributes, since a user reads both in the same way."""
    sections = parse(item)
    if properties:
        if not any(section.kind == "attributes" for section in sections):
            sections.append(griffe.DocstringSectionAttributes([]))
        attributes = next(section.value for section in sections if section.kind == "attributes")
        for each in properties:
            attribute = griffe.DocstringAttribute(each.name, annotation=each.annotation, description=describe(each))
            attributes.append(attribute)
    return "\n\n".join(block for section in sections for block in section_blocks(section, item))


def section_blocks(section, item):
    value = section.value
    if section.kind == "text":
        return [value]
    if section.kind == "parameters":
        return ["**Arguments**", bullets((f"`{each.name}`", each.description) for each in value)]
    if section.kind == "attributes":
        return ["**Attributes**", bullets((typed_name(each), each.description) for each in value)]
    if section.kind == "raises":
        return ["**Raises**", bullets((f"`{each.annotation}`", each.description) for each in value)]
    if section.kind in ("returns", "yields"):
        return [f"**{section.kind.value.title()}**", value[0].description]
    if section.kind == "examples":
        return ["**Example**", *(text if kind == "text" else code("pycon", text) for kind, text in value)]
    sys.exit(f"The reference cannot show the section '{section.kind.value}' in the docstring of {item.path}")


def typed_name(attribute):
    annotation = f" (`{attribute.annotation}`)" if attribute.annotation else ""
    return f"`{attribute.name}`{annotation}"


def bullets(items):
    return "\n".join(f"- {term}: {textwrap.indent(text, '  ').lstrip()}" for term, text in items)


def code(language, text):
    return f"```{language}\n{text}\n```"


def add_links(text):
    """Turns the paths of pages and names such as `byzsgd.train` into links, which MkDocs then checks."""
    text = re.sub(r"Documentation/([\w/-]+\.md)(#[\w-]+)?", link_to_page, text)
    return re.sub(r"`(byzsgd\.[\w.]+)`", link_to_entry, text)


def link_to_page(match):
    page = ROOT / "Documentation" / match[1]
    if not page.is_file():
        sys.exit(f"A docstring names {match[0]}, which does not exist")
    title = page.read_text().partition("\n")[0].removeprefix("# ")
    return f"[*{title}*](../{match[1]}{match[2] or ''})"


def link_to_entry(match):
    name = match[1]
    heading = name.removeprefix("byzsgd.") if name.split(".")[1] in UNEXPORTED else name
    return f"[`{name}`](#{heading.replace('.', '').lower()})"


if __name__ == "__main__":
    main()
