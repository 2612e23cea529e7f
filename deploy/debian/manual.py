#!/usr/bin/env python3
"""Writes the man page triolet(1) from the help of the program.

manual.py PROGRAM > triolet.1
"""

import json
import re
import subprocess
import sys


def escaped(text):
    """Text of a man page: no line begins with a control character."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return "\n".join("\\&" + line if line[:1] in ".'" else line for line in text.split("\n"))


def label(argument):
    """'--nodes NUMBER', 'ADDRESS'."""
    value = argument.get("valueName", "").upper()
    if argument["kind"] == "positional":
        return value
    names = ", ".join(("--" if name["kind"] == "long" else "-") + name["name"] for name in argument["names"])
    return names if argument["kind"] == "flag" else f"{names} {value}"


def commands(command, parents=()):
    """Lines about a command and those below it."""
    names = (*parents, command["commandName"])
    shown = [part for part in command.get("subcommands", []) if part.get("shouldDisplay", True)]
    arguments = [
        argument
        for argument in command.get("arguments", [])
        if argument.get("shouldDisplay", True) and argument.get("valueName") not in ("help", "version")
    ]
    if parents and (not shown or arguments):
        yield f".SS {escaped(' '.join(names))}"
        yield escaped(command.get("abstract", ""))
        for argument in arguments:
            default = argument.get("defaultValue")
            yield f".TP\n.B {escaped(label(argument))}"
            yield escaped(argument.get("abstract", "") + (f" Default: {default}." if default else ""))
    for part in shown:
        if part["commandName"] != "help":
            yield from commands(part, names)


def settings(program):
    """Lines about each setting, from the table of `triolet config settings`."""
    table = subprocess.check_output([program, "config", "settings"], text=True)
    for line in table.splitlines():
        cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
        if len(cells) == 4 and cells[0].startswith("`"):
            name, values, default, text = cells
            yield f".TP\n.B {escaped(name.strip('`'))}"
            yield escaped(f"{text} Values: {values}. Default: {default}.")


def main(program):
    dump = subprocess.check_output([program, "--experimental-dump-help"], text=True)
    version = subprocess.check_output([program, "version"], text=True).split()[-1]
    root = json.loads(dump)["command"]
    print(f'.TH TRIOLET 1 "" "Triolet {version}" "User Commands"')
    print(".SH NAME\ntriolet \\- S3\\-compatible replicated object store")
    print(".SH SYNOPSIS\n.B triolet\n.I command\n[options]")
    print(".SH DESCRIPTION\n" + escaped(root["abstract"]))
    print("One program for nodes, local clusters and administration.")
    print(".SH COMMANDS")
    print("\n".join(commands(root)))
    print(".SH SETTINGS")
    print(
        escaped(
            "Settings of a node: keys of the YAML file, here with a dot between section and name;"
            " flags (--peer-seeds); or environment variables (TRIOLET_PEER_SEEDS)."
        )
    )
    print("\n".join(settings(program)))
    print(".SH EXIT STATUS\n0: done. 1: failed. 2: invalid arguments or settings.")
    print("3: the node or cluster is not ready, or replicas are missing. 4: no such object.")
    print(".SH FILES")
    print(".TP\n.I /etc/triolet/triolet.yaml\nSettings of the node that the service runs.")
    print(".TP\n.I /var/lib/triolet\nIts data.")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
