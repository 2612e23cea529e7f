"""Sections of the documentation that scripts generate."""

import sys
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
PAGE = REPOSITORY / "docs/reference/s3.md"
RESULTS = REPOSITORY / "docs/reports/s3.md"


class Section:
    """A generated section of the page, between two markers."""

    def __init__(self, name, page=PAGE):
        self.page = page
        self.begin, self.end = f"<!-- {name}: generated -->\n", f"<!-- {name}: end -->\n"
        text = page.read_text()
        if text.count(self.begin) != 1 or text.count(self.end) != 1:
            sys.exit(f"{page}: markers of section {name} are missing")
        self.before, rest = text.split(self.begin)
        self.text, self.after = rest.split(self.end)

    def update(self, text, is_writing):
        """Writes the section, or fails if it differs."""
        if text == self.text:
            print(f"{self.page.parent.name}/{self.page.name}: the section matches the results")
        elif is_writing:
            self.page.write_text(self.before + self.begin + text + self.end + self.after)
            print(f"{self.page.name}: written")
        else:
            old = set(self.text.splitlines())
            for line in text.splitlines():
                if line not in old:
                    print(f"not on the page: {line}", file=sys.stderr)
            sys.exit(f"{self.page.name}: differs from the results (update it with --write)")
