"""Render the demo's plot as SVG."""

from __future__ import annotations

from collections.abc import Sequence
from xml.sax.saxutils import escape

from rehearsal.demos.plot import Curve, Moment

WIDTH, HEIGHT = 760, 340
LEFT, RIGHT, TOP, BOTTOM = 56, 16, 116, 44  # margins; the event labels are above the curve
LINE = 20  # line height

# An opaque background keeps it legible on any page. Events are told apart by label, not by colour.
STYLE = """\
text { font: 14px system-ui, sans-serif; fill: #1f2328 }
.title { font-weight: 600 }
.back { fill: #ffffff }
.writes { fill: #4a7fb5 }
.axis { stroke: #6e7781; fill: none }
.mark { stroke: #1f2328; stroke-dasharray: 4 3 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 }
  .back { fill: #0d1117 }
  .writes { fill: #6ea8dc }
  .axis { stroke: #8b949e }
  .mark { stroke: #e6edf3 }
}"""


def as_svg(shown: Curve, moments: Sequence[Moment], title: str) -> str:
    """Return a standalone SVG document, with a title and a description for screen readers."""
    told = ". ".join(["Acknowledged writes per second over time", *(moment.words for moment in moments)])
    bottom = HEIGHT - BOTTOM
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}"'
        f' width="{WIDTH}" height="{HEIGHT}" role="img" aria-labelledby="title description">',
        f'<title id="title">{escape(title)}</title>',
        f'<desc id="description">{escape(told)}.</desc>',
        f"<style>{STYLE}</style>",
        f'<rect class="back" width="{WIDTH}" height="{HEIGHT}"/>',
        f'<text class="title" x="{LEFT}" y="26">{escape(title)}</text>',
        f'<text x="16" y="{TOP - 14}">acknowledged writes per second</text>',
        f'<path class="writes" d="{_area(shown)}"/>',
        f'<path class="axis" d="M{LEFT} {TOP}V{bottom}H{WIDTH - RIGHT}"/>',
    ]
    for rate in (0, shown.top / 2, shown.top):
        lines.append(f'<text x="{LEFT - 8}" y="{_y(shown, rate) + 5:g}" text-anchor="end">{rate:g}</text>')
    for second in shown.ticks_s():
        x = _x(shown, second)
        lines.append(f'<path class="axis" d="M{x} {bottom}v5"/>')
        lines.append(f'<text x="{x}" y="{bottom + 20}" text-anchor="middle">{second}</text>')
    lines.append(f'<text x="{WIDTH - RIGHT}" y="{HEIGHT - 6}" text-anchor="end">seconds</text>')
    for number, moment in enumerate(moments):
        x, y = _x(shown, moment.at_s), 26 + LINE * (number + 1)
        lines.append(f'<path class="mark" d="M{x} {y - 12}V{bottom}"/>')
        lines.append(f'<text x="{x + 6:g}" y="{y}">{escape(moment.words)}</text>')
    return "\n".join([*lines, "</svg>", ""])


def _area(shown: Curve) -> str:
    """Return the curve's path as steps, because writes stop and resume abruptly."""
    steps = (
        f"V{_y(shown, rate)}H{_x(shown, shown.begins_s + shown.step_s * (column + 1))}"
        for column, rate in enumerate(shown.rates)
    )
    return f"M{LEFT} {HEIGHT - BOTTOM}{''.join(steps)}V{HEIGHT - BOTTOM}Z"


def _x(shown: Curve, at_s: float) -> float:
    part = (at_s - shown.begins_s) / (shown.ends_s - shown.begins_s)
    return round(LEFT + part * (WIDTH - LEFT - RIGHT), 1)


def _y(shown: Curve, rate: float) -> float:
    return round(HEIGHT - BOTTOM - rate / shown.top * (HEIGHT - TOP - BOTTOM), 1)
