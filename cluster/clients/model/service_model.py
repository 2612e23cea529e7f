#!/usr/bin/env python3
"""Compares the S3 operations and parameters of botocore's service model with docs/reference/operations.md.

    cluster/clients/model/service_model.py WHEEL      prints what the page is missing of a release of botocore

`test_operations.py` compares the page with the release that is installed.
"""

import gzip
import json
import re
import sys
import zipfile
from pathlib import Path
from typing import NamedTuple

PAGE = Path(__file__).resolve().parents[3] / "docs/reference/operations.md"
# Prefix of many names.
MORE = "…"


class ServiceModel:
    """The service model: operations and their parameters."""

    def __init__(self, packages):
        """Reads the model below a directory of packages, or in a wheel."""
        folder = packages / "botocore" / "data" / "s3" / "2006-03-01"
        packed, plain = folder / "service-2.json.gz", folder / "service-2.json"
        text = gzip.decompress(packed.read_bytes()) if packed.exists() else plain.read_bytes()
        document = json.loads(text)
        self.operations = document["operations"]
        self.shapes = document["shapes"]

    @classmethod
    def installed(cls):
        import botocore

        return cls(Path(botocore.__file__).parents[1])

    def members(self, operation):
        """The input of an operation: its members by their names in Python."""
        shape = self.operations[operation].get("input", {}).get("shape")
        return self.shapes[shape]["members"] if shape else {}

    def required(self, operation):
        shape = self.operations[operation].get("input", {}).get("shape")
        return self.shapes[shape].get("required", []) if shape else []

    def parameters(self, operation):
        """Headers and query parameters of an operation by the names of its members."""
        return {
            name: member["locationName"]
            for name, member in self.members(operation).items()
            if member.get("location") in ("header", "headers", "querystring")
        }

    def all_parameters(self):
        return {name for operation in self.operations for name in self.parameters(operation).values()}

    def outputs(self, operation):
        """The paths of all members of an operation's response, such as ListObjects.Contents.Owner.ID."""

        def paths(path, name):
            shape = self.shapes[name]
            if shape["type"] == "list":
                yield from paths(path, shape["member"]["shape"])
            for member, definition in shape.get("members", {}).items():
                yield f"{path}.{member}"
                yield from paths(f"{path}.{member}", definition["shape"])

        output = self.operations[operation].get("output")
        return set(paths(operation, output["shape"])) if output else set()

    def subresource(self, operation):
        """The query parameter that selects the operation; None if there is none."""
        query = self.operations[operation]["http"]["requestUri"].partition("?")[2]
        return re.split("[=&]", query)[0] or None


class Row(NamedTuple):
    """Names by support: "same", "differs", "501", or "absent" for a part of a response."""

    names: list
    answer: str
    difference: str

    def covers(self, name):
        return any(name.startswith(own[:-1]) if own.endswith(MORE) else name == own for own in self.names)


def read_table(title, page=PAGE):
    """Rows of all tables in a section of the page."""
    section = re.search(rf"^## {title}\n(.*?)(?=^## |\Z)", page.read_text(), re.DOTALL | re.MULTILINE)[1]
    rows = []
    for line in section.splitlines():
        cells = [cell.strip() for cell in line.strip("|").split("|")]
        if len(cells) == 3 and cells[1] in ("same", "differs", "501", "absent"):
            rows.append(Row(re.findall(rf"[\w.-]+{MORE}?", cells[0]), *cells[1:]))
    return rows


def differences(rows, names):
    """Names missing in a table, and unknown names in it."""
    lacking = [name for name in sorted(names) if not any(row.covers(name) for row in rows)]
    unknown = [
        own for row in rows for own in row.names if not any(row._replace(names=[own]).covers(name) for name in names)
    ]
    return lacking, unknown


def main():
    wheel = Path(sys.argv[1])
    model = ServiceModel(zipfile.Path(wheel))
    release = "-".join(wheel.name.split("-")[:2])
    for title, names in (("Operations", model.operations), ("Parameters", model.all_parameters())):
        lacking, _ = differences(read_table(title), names)
        print(f"{PAGE.name}: {title.lower()} of {release} that it lacks: {', '.join(lacking) or 'none'}")


if __name__ == "__main__":
    main()
