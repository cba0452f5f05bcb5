"""Writes a manual page for ddbnode and for each of its subcommands, from the program's own help.

usage: manpages.py BINARY DIRECTORY
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

Command = dict[str, Any]


def escaped(text: str) -> str:
    lines = text.replace("\\", "\\e").replace("-", "\\-").splitlines()
    return "\n".join("\\&" + line if line.startswith((".", "'")) else line for line in lines)


def prose(text: str) -> str:
    """A line in capitals is a heading, and indented lines keep their layout."""
    output = []
    for paragraph in text.split("\n\n"):
        first, _, rest = paragraph.partition("\n")
        if first.isupper() and first.endswith(":"):
            output.append(f'.SH "{first[:-1]}"\n.nf\n{escaped(rest)}\n.fi')
        else:
            output.append(f".PP\n{escaped(paragraph)}")
    return "\n".join(output)


def label(argument: Command) -> str:
    value = f"\\fI{escaped(argument.get('valueName', ''))}\\fR"
    if argument["kind"] == "positional":
        return value
    names = [("--" if name["kind"] == "long" else "-") + name["name"] for name in argument["names"]]
    return ", ".join(f"\\fB{escaped(name)}\\fR" for name in names) + (f" {value}" if argument["kind"] == "option" else "")


def write_pages(binary: str, command: Command, path: list[str], directory: Path, version: str) -> None:
    name = "-".join(path)
    help_text = subprocess.run([binary, *path[1:], "--help"], check=True, capture_output=True, text=True).stdout
    usage = help_text.partition("USAGE: ")[2].partition("\n\n")[0]
    children = [child for child in command.get("subcommands", []) if child["commandName"] != "help"]
    parts = [
        f'.TH "{name.upper()}" 1 "" "ddbnode {version}" "ddbnode manual"',
        f".SH NAME\n{escaped(name)} \\- {escaped(command['abstract'].rstrip('.'))}",
        ".SH SYNOPSIS\n.ad l\n.nh\n" + "\n.br\n".join(escaped(line.strip()) for line in usage.splitlines()),
        ".SH DESCRIPTION\n" + prose((command["abstract"] + "\n\n" + command.get("discussion", "")).strip()),
        ".SH OPTIONS",
    ]
    for argument in command.get("arguments", []):
        default = argument.get("defaultValue") if argument["kind"] == "option" else None
        parts.append(f".TP\n{label(argument)}\n{escaped(argument.get('abstract', '') + (f' The default is {default}.' if default else ''))}")
    if children:
        parts.append(".SH SUBCOMMANDS")
    for child in children:
        parts.append(f".TP\n.BR {escaped(name + '-' + child['commandName'])} (1)\n{escaped(child['abstract'])}")
        write_pages(binary, child, [*path, child["commandName"]], directory, version)
    parts.append('.SH "SEE ALSO"\n' + (".BR ddbnode (1)" if len(path) > 1 else "The manual is in share/doc/ddbnode of the installation."))
    (directory / f"{name}.1").write_text("\n".join(parts) + "\n")


def main() -> None:
    binary, directory = sys.argv[1], Path(sys.argv[2])
    dump = subprocess.run([binary, "--experimental-dump-help"], check=True, capture_output=True, text=True).stdout
    version = subprocess.run([binary, "--version"], check=True, capture_output=True, text=True).stdout.split()[1]
    write_pages(binary, json.loads(dump)["command"], ["ddbnode"], directory, version)


if __name__ == "__main__":
    main()
