"""usage: diagrams.py PERFORMANCE_PAGE DIRECTORY

Draws the diagrams of the manual as SVG files. The chart takes its values from the page's section "Throughput".
"""

import sys
from dataclasses import dataclass
from html import escape
from pathlib import Path

INK, GREY, BLUE, ORANGE, RED = "#1f2328", "#6e7781", "#1f6fb2", "#c76b00", "#cf222e"
FILLS = {GREY: "#f6f8fa", BLUE: "#e3effa", ORANGE: "#fdf0dc", RED: "#ffebe9"}


class Drawing:
    def __init__(self, width: int, height: int) -> None:
        tips = "".join(
            f'<marker id="tip{color[1:]}" viewBox="0 0 10 10" refX="9" refY="5" markerWidth="6" markerHeight="6" orient="auto">'
            f'<path d="M0 0L10 5L0 10z" fill="{color}"/></marker>' for color in FILLS)
        self.elements = [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
            'font-family="Helvetica, Arial, sans-serif" font-size="14">',
            f"<defs>{tips}</defs>", f'<rect width="{width}" height="{height}" fill="#fff"/>']

    def text(self, x: float, y: float, text: str, anchor: str = "middle", color: str = INK, weight: str = "normal") -> None:
        self.elements.append(f'<text x="{x:g}" y="{y:g}" text-anchor="{anchor}" fill="{color}" font-weight="{weight}">{escape(text)}</text>')

    def bar(self, x: float, y: float, width: float, height: float, color: str) -> None:
        self.elements.append(f'<rect x="{x:g}" y="{y:g}" width="{width:g}" height="{height:g}" fill="{color}"/>')

    def box(self, x: float, y: float, width: float, height: float, color: str, label: str = "") -> None:
        self.elements.append(f'<rect x="{x:g}" y="{y:g}" width="{width:g}" height="{height:g}" rx="6" fill="{FILLS[color]}" stroke="{color}"/>')
        if label:
            self.text(x + width / 2, y + height / 2 + 5, label)

    def line(self, *points: tuple[float, float], color: str = GREY, has_tip: bool = False, is_dashed: bool = False) -> None:
        style = (f' marker-end="url(#tip{color[1:]})"' if has_tip else "") + (' stroke-dasharray="5 4"' if is_dashed else "")
        path = " ".join(f"{x:g},{y:g}" for x, y in points)
        self.elements.append(f'<polyline points="{path}" fill="none" stroke="{color}" stroke-width="1.5"{style}/>')

    def svg(self) -> str:
        return "\n".join([*self.elements, "</svg>", ""])


@dataclass
class Step:
    """A message between two columns of a sequence diagram, or a note on one column."""

    source: int
    target: int
    label: str
    color: str = BLUE


def sequence(columns: list[str], steps: list[Step]) -> Drawing:
    spacing, row = 190, 38
    height = 80 + row * len(steps)
    drawing = Drawing(spacing * len(columns) + 30, height)
    centers = [15 + spacing * (index + 0.5) for index in range(len(columns))]
    for x, name in zip(centers, columns, strict=True):
        drawing.line((x, 46), (x, height - 10), color="#d8dee4")
        drawing.box(x - 78, 12, 156, 34, GREY, name)
    for index, step in enumerate(steps):
        start, end, y = centers[step.source], centers[step.target], 84 + row * index
        if start == end:
            drawing.box(start - 100, y - 20, 200, 28, step.color, step.label)
        else:
            drawing.line((start, y), (end, y), color=step.color, has_tip=True)
            # The label stands beside the sender, so that no other column's line crosses it.
            drawing.text(start + (8 if end > start else -8), y - 7, step.label, "start" if end > start else "end")
    return drawing


def commit() -> Drawing:
    return sequence(["application", "gateway", "master", "nearer slave", "other slave"], [
        Step(0, 1, "COMMIT"), Step(1, 2, "COMMIT, with an ID"), Step(2, 3, "the changed rows", ORANGE), Step(2, 4, "the changed rows", ORANGE),
        Step(2, 2, "syncs them to its binlog", ORANGE), Step(3, 3, "syncs them to its journal", ORANGE), Step(3, 2, "stored", ORANGE),
        Step(2, 2, "makes the commit visible"), Step(2, 1, "OK"), Step(1, 0, "OK"),
        Step(2, 3, "committed", ORANGE), Step(3, 3, "applies the rows", ORANGE)])


def failover() -> Drawing:
    return sequence(["application", "gateway", "node 1", "node 2", "node 3"], [
        Step(0, 1, "BEGIN; UPDATE"), Step(1, 2, "BEGIN; UPDATE"), Step(2, 2, "is master, and fails", RED), Step(0, 1, "COMMIT, which waits"),
        Step(3, 4, "asks for a vote", ORANGE), Step(4, 3, "votes for it", ORANGE), Step(3, 3, "applies its log, and is master", ORANGE),
        Step(1, 3, "BEGIN; UPDATE again"), Step(1, 1, "finds the replies equal"), Step(1, 3, "COMMIT"), Step(3, 1, "OK"), Step(1, 0, "OK"),
        Step(2, 2, "returns as a slave", GREY)])


def deployment() -> Drawing:
    drawing = Drawing(900, 330)
    drawing.box(10, 80, 190, 170, GREY)
    drawing.text(105, 102, "your application's machine", color=GREY)
    drawing.box(30, 114, 150, 36, GREY, "application")
    drawing.line((60, 150), (60, 196), color=BLUE, has_tip=True)
    drawing.text(68, 178, "localhost:3306", "start")
    drawing.box(30, 196, 150, 36, BLUE, "ddbnode gateway")
    for y, machine, role in ((10, "db2", "slave"), (120, "db1", "master"), (230, "db3", "slave")):
        drawing.box(330, y, 370, 90, GREY)
        drawing.text(690, y + 20, machine, "end", GREY)
        drawing.box(350, y + 30, 160, 40, BLUE, f"ddbnode {role}")
        drawing.line((510, y + 50), (550, y + 50), has_tip=True)
        drawing.box(550, y + 30, 130, 40, GREY, "stock MariaDB")
    drawing.line((180, 214), (215, 214), (215, 170), (350, 170), color=BLUE, has_tip=True)
    drawing.text(268, 144, "follows", color=BLUE)
    drawing.text(268, 161, "the master", color=BLUE)
    for start, end in ((150, 80), (190, 260)):
        drawing.line((380, start), (380, end), color=ORANGE, has_tip=True)
    for y in (140, 250):
        drawing.text(390, y, "commits", "start", ORANGE)
    drawing.line((700, 165), (750, 165), has_tip=True, is_dashed=True)
    drawing.box(750, 135, 140, 60, GREY)
    drawing.text(820, 160, "backups, in S3")
    drawing.text(820, 179, "or a directory")
    return drawing


def throughput(page: str) -> Drawing:
    lines = page.partition("## Throughput")[2].splitlines()
    start = next(index for index, line in enumerate(lines) if line.startswith("| sysbench workload |"))
    header, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in lines[start:lines.index("", start)])
    left, scale, pitch = 230, 400, 52
    bottom = 64 + pitch * len(rows)
    drawing = Drawing(760, bottom + 30)
    drawing.text(12, 24, "Throughput of ddbnode, relative to Galera behind HAProxy", "start", weight="bold")
    for tick in (0, 0.25, 0.5, 0.75, 1, 1.25):
        drawing.line((left + scale * tick, 60), (left + scale * tick, bottom), color=INK if tick == 1 else "#d8dee4")
        drawing.text(left + scale * tick, bottom + 18, "equal" if tick == 1 else f"{tick:g}")
    for place, (name, color) in enumerate(zip(header[2:], (BLUE, GREY, ORANGE), strict=True)):
        drawing.bar(left + 170 * place, 38, 12, 12, color)
        drawing.text(left + 170 * place + 18, 49, name, "start")
        for index, row in enumerate(rows):
            drawing.bar(left, 66 + pitch * index + 14 * place, scale * float(row[2 + place]), 13, color)
    for index, row in enumerate(rows):
        drawing.text(left - 10, 91 + pitch * index, row[0], "end")
    return drawing


def main() -> None:
    page, directory = map(Path, sys.argv[1:])
    drawings = {"deployment": deployment(), "commit": commit(), "failover": failover(), "throughput": throughput(page.read_text())}
    for name, drawing in drawings.items():
        (directory / f"{name}.svg").write_text(drawing.svg())


if __name__ == "__main__":
    main()
