"""The measurements of Cairn and MinIO, as a table and as a chart."""

from statistics import median

from turns import SETUPS, Case, Measurement

# Cairn's and MinIO's measurement in each round.
Rounds = list[tuple[Measurement, Measurement]]
Results = dict[Case, Rounds]


def cpu_ratio(rounds: Rounds) -> float:
    return median(cairn.cpu_ms / minio.cpu_ms for cairn, minio in rounds)


def medians(measurements: tuple[Measurement, ...]) -> Measurement:
    return Measurement(*map(median, zip(*measurements, strict=True)))


def table(results: Results) -> str:
    """The table of one setup. A ratio is the median of the rounds' ratios."""
    [setup] = {SETUPS[case.machines] for case in results}
    lines = [
        f"| {setup} | clients | CPU ms | MinIO | ratio | per second | MinIO | ratio | p99 ms | MinIO |",
        "|---" * 10 + "|",
    ]
    for case, rounds in sorted(results.items(), key=lambda row: row[0].kib):
        cairn, minio = map(medians, zip(*rounds, strict=True))
        rate_ratio = median(ours.per_second / theirs.per_second for ours, theirs in rounds)
        lines.append(
            f"| {case.request()} | {case.clients} | {cairn.cpu_ms:.2f} | {minio.cpu_ms:.2f} | {cpu_ratio(rounds):.2f} "
            f"| {cairn.per_second:.0f} | {minio.per_second:.0f} | {rate_ratio:.2f} "
            f"| {cairn.p99_ms:.1f} | {minio.p99_ms:.1f} |"
        )
    return "\n".join(lines)


def chart(results: Results) -> str:
    """An SVG image with a panel for each setup, and in it a bar for each request with eight clients."""
    colours, row_height, top, labels_width, panel_width = {"PUT": "#1f6f8b", "GET": "#5aa469"}, 18, 56, 96, 290
    ratios = {case: cpu_ratio(results[case]) for case in results if case.clients == 8 and case.operation in colours}
    setups = sorted({case.machines for case in ratios})
    requests = list(dict.fromkeys(case.request() for case in sorted(ratios, key=lambda case: case.operation != "PUT")))
    unit, bottom = (panel_width - 50) / max(1, *ratios.values()), top + row_height * len(requests)

    def text(x: float, y: float, words: str, anchor: str = "start") -> str:
        return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{words}</text>'

    shapes = [text(10, 20, "Cairn's CPU time per S3 request, relative to MinIO's. Eight clients; shorter is better.")]
    shapes += [text(labels_width - 8, top + row_height * row + 11, name, "end") for row, name in enumerate(requests)]
    for panel, machines in enumerate(setups):
        left = labels_width + panel * panel_width
        shapes += [text(left, top - 10, SETUPS[machines]), text(left + unit, top - 10, "MinIO", "middle")]
        shapes.append(f'<path d="M{left + unit:.0f} {top - 5}V{bottom}" stroke="#bbb"/>')
    for case, ratio in ratios.items():
        x = labels_width + setups.index(case.machines) * panel_width
        y = top + row_height * requests.index(case.request())
        shapes.append(f'<path d="M{x} {y}h{ratio * unit:.0f}v13H{x}z" fill="{colours[case.operation]}"/>')
        shapes.append(text(x + ratio * unit + 5, y + 11, f"{ratio:.2f}"))
    size = f'width="{labels_width + panel_width * len(SETUPS)}" height="{bottom + 8}"'
    opening = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12" fill="#222">'
    return "\n".join([opening, f'<rect {size} fill="#fff"/>', *shapes, "</svg>\n"])
