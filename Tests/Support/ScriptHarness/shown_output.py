"""usage: shown_output.py PAGE LANGUAGE NUMBER < OUTPUT

Checks a command's output against the `text` block that directly follows that command's block in a page of the manual.
NUMBER counts the page's blocks of that language from 1. A command without such a block may print anything.

The shown lines must occur in their order. Words with a digit, paths, units and the width of columns may differ, and `…` stands for any text.
"""

import re
import sys
from pathlib import Path

UNIT = r"(?:B|bytes|[KMG]i?B|ms|s|min|h)[.,;]?"


def shown_lines(page: str, language: str, number: int) -> list[str]:
    parts = page.split("```")
    index = [index for index in range(1, len(parts), 2) if parts[index].startswith(language + "\n")][number - 1]
    if index + 2 >= len(parts) or parts[index + 1].strip() or not parts[index + 2].startswith("text\n"):
        return []
    return [line for line in parts[index + 2].splitlines()[1:] if re.search(r"\w", line)]


def word_pattern(word: str) -> str:
    if word == "…":
        return ".*"
    if re.fullmatch(UNIT, word):
        return UNIT
    return r"\S+" if re.search(r"[\d/]", word) else re.escape(word)


def main() -> None:
    page, language, number = sys.argv[1:]
    output = sys.stdin.read()
    remaining = iter(output.splitlines())
    for line in shown_lines(Path(page).read_text(), language, int(number)):
        pattern = r"\s*".join(word_pattern(word) for word in line.split())
        if not any(re.fullmatch(pattern, printed.strip()) for printed in remaining):
            sys.exit(f"{page} shows a line that block {number} did not print:\n{line}\nIt printed:\n{output}")


if __name__ == "__main__":
    main()
