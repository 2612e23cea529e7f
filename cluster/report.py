#!/usr/bin/env python3
"""Writes the client matrix into docs/reference/s3.md and the acceptance cases into docs/reports/s3.md.

    pytest cluster/clients --junitxml=results.xml
    cluster/report.py results.xml           fails unless the page matches the results
    cluster/report.py                       fails unless the page matches the names and docstrings of the tests
    cluster/report.py results.xml --write   writes the page
    cluster/report.py results.xml --only clients    only one of the sections, cases and clients

Skipped tests (of missing clients) and other versions of clients do not count as differences.
"""

import argparse
import ast
import re
import sys
from pathlib import Path
from xml.etree import ElementTree

from lib.pages import REPOSITORY, RESULTS, Section

CASES = REPOSITORY / "cluster/clients/cases"
MATRIX = REPOSITORY / "cluster/clients/matrix"
LAST_CASE = 110
SKIPPED = "skipped"


def outcome(case):
    """The result of a JUnit element."""
    for child in case:
        if child.tag in ("failure", "error"):
            return "fails"
        if child.tag == "skipped":
            if child.get("type") == "pytest.xfail":
                return f"expected to fail: {child.get('message')}"
            return SKIPPED
    return "passes"


def outcomes(files):
    """Results by test name; for a test with parameters the worst one.

    Later files override earlier ones: they have repeated tests.
    """
    worst = {}
    for file in files:
        found = {}
        for case in ElementTree.parse(file).iter("testcase"):
            found.setdefault(case.get("name").split("[")[0], set()).add(outcome(case))
        worst |= {name: min(results, key=severity) for name, results in found.items()}
    return worst


def severity(result):
    order = ["fails", "expected", "passes", SKIPPED]
    return order.index(result.split()[0])


def described():
    """Files of the acceptance cases with their titles and tests."""
    for file in sorted(CASES.glob("test_cases_*.py"), key=first_case):
        tree = ast.parse(file.read_text())
        yield file, ast.get_docstring(tree).splitlines()[0], tests_in(tree)


def tests_in(tree):
    """Names and docstrings of the tests in a module."""
    return [
        (function.name, ast.get_docstring(function))
        for function in tree.body
        if isinstance(function, ast.FunctionDef) and function.name.startswith("test_")
    ]


def first_case(file):
    return re.search(r"def test_(\d+)", file.read_text())[1]


def table(results, committed):
    lines, numbers = [], set()
    for file, title, tests in described():
        link = f"[{file.name}](../../{file.relative_to(REPOSITORY)})"
        lines += [f"**{title.rstrip('.')}** ({link})", ""]
        lines += ["| case | behaviour | test | result |", "|---|---|---|---|"]
        for name, text in sorted(tests):
            number = int(name.split("_")[1])
            numbers.add(number)
            # A test that mounts runs in another tier, and keeps the result that the page has.
            mounts = f"@pytest.mark.system\ndef {name}(" in file.read_text()
            result = results.get(name, SKIPPED if mounts else None)
            if result is None:
                sys.exit(f"{name}: no result")
            if result == SKIPPED:
                result = committed.get(name, SKIPPED)
            lines.append(f"| {number} | {' '.join(text.split())} | `{name}` | {result} |")
        lines.append("")
    missing = sorted(set(range(1, LAST_CASE + 1)) - numbers)
    if missing:
        sys.exit(f"cases without a test: {missing}")
    return "\n" + "\n".join(lines)


class ClientRow:
    """Results of one client in one test, over HTTP and HTTPS."""

    def __init__(self):
        self.versions, self.schemes, self.results = set(), set(), set()

    def add(self, version, scheme, result):
        self.versions.add(version)
        self.schemes.add(scheme)
        self.results.add(result)

    def cells(self):
        return (
            ", ".join(sorted(self.versions)),
            ", ".join(sorted(self.schemes)),
            min(self.results, key=severity),
        )


def client_rows(files):
    """Results by client and test name."""
    rows = {}
    for file in files:
        found = {}
        for case in ElementTree.parse(file).iter("testcase"):
            noted = {item.get("name"): item.get("value") for item in case.iter("property")}
            if "client" in noted:
                name = noted["client"], case.get("name").split("[")[0]
                row = found.setdefault(name, ClientRow())
                row.add(noted["version"], noted["over"], outcome(case))
        rows |= {name: row.cells() for name, row in found.items()}
    return rows


def client_table(section, files, is_writing):
    pattern = r"^\| ([^|]+) \| ([^|]+) \| ([^|]+) \| .* \| \[`(\w+)`\].* \| ([^|]+) \|$"
    committed = {
        (client, test): (version, schemes, result)
        for client, version, schemes, test, result in re.findall(pattern, section.text, re.MULTILINE)
    }
    found = {name: cells for name, cells in client_rows(files).items() if cells[-1] != SKIPPED or name not in committed}
    if not is_writing:
        # Other versions of a client are no error.
        found = {
            name: (committed[name][0], *cells[1:]) if name in committed else cells for name, cells in found.items()
        }
    tests = {
        name: (file, " ".join((text or "").split()))
        for file in sorted(MATRIX.glob("test_*.py"))
        if file.name != "test_copies.py"  # It has a table of its own.
        for name, text in tests_in(ast.parse(file.read_text()))
    }
    missing = set(tests) - {test for _, test in committed | found}
    if missing:
        sys.exit(f"clients without a result: {sorted(missing)}")
    lines = ["", "| client | version | over | what it does | test | result |"]
    lines.append("|---|---|---|---|---|---|")
    for (client, test), cells in sorted((committed | found).items(), key=lambda item: item[0][0].lower()):
        if test not in tests:
            continue
        file, text = tests[test]
        version, schemes, result = cells
        link = f"[`{test}`](../../{file.relative_to(REPOSITORY)})"
        lines.append(f"| {client} | {version} | {schemes} | {text} | {link} | {result} |")
    return "\n".join(lines) + "\n\n"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("results", type=Path, nargs="*")
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--only", choices=["cases", "clients"])
    arguments = parser.parse_args()
    if arguments.only != "clients":
        section = Section("cases", RESULTS)
        committed = dict(re.findall(r"\| `(\w+)` \| (.*) \|$", section.text, re.MULTILINE))
        results = outcomes(arguments.results) if arguments.results else committed
        section.update(table(results, committed), arguments.write)
    if arguments.only != "cases":
        section = Section("clients")
        text = client_table(section, arguments.results, arguments.write)
        section.update(text, arguments.write)


if __name__ == "__main__":
    main()
