"""The picture of the README: time of a copy by size, both axes logarithmic."""

import math

SIZES = {"1MiB": 1, "64MiB": 64, "1GiB": 1_024, "5GiB": 5_120}
TIMES = {"0.1 ms": 0.1, "1 ms": 1, "10 ms": 10, "100 ms": 100, "1 s": 1e3, "10 s": 1e4, "100 s": 1e5}
COLORS = ["#1d4ed8", "#b91c1c", "#047857", "#b45309"]


def x(size):
    return round(90 + 400 * math.log(SIZES[size], max(SIZES.values())))


def y(milliseconds):
    return round(230 - 36 * math.log10(milliseconds))


def copies(series):
    """SVG of `series`: for the name of each store, milliseconds by size."""
    parts = [
        '<svg xmlns="http://www.w3.org/2000/svg" width="680" height="300" font-family="sans-serif" font-size="13">',
        '<rect width="680" height="300" fill="white"/>',
        '<text x="70" y="26" font-weight="bold">Time of CopyObject by size (median, three replicas)</text>',
    ]
    for label, time in TIMES.items():
        parts.append(f'<path d="M70 {y(time)}H495" stroke="#e5e7eb"/>')
        parts.append(f'<text x="62" y="{y(time) + 4}" text-anchor="end">{label}</text>')
    parts += [f'<text x="{x(size)}" y="288" text-anchor="middle">{size[:-3]} {size[-3:]}</text>' for size in SIZES]
    for row, (color, (name, times)) in enumerate(zip(COLORS, series.items())):
        points = [(x(size), y(time)) for size, time in times.items()]
        line = " ".join(f"{left},{top}" for left, top in points)
        parts.append(f'<polyline points="{line}" fill="none" stroke="{color}" stroke-width="2"/>')
        parts += [f'<circle cx="{left}" cy="{top}" r="4" fill="{color}"/>' for left, top in points]
        parts.append(f'<text x="515" y="{70 + 20 * row}" fill="{color}">{name}</text>')
    return "\n".join(parts + ["</svg>", ""])
