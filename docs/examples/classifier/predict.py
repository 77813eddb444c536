"""predict.py POINTS LABELS: classifies each point of a CSV file with model.json, and writes one label on each line."""
import json
import sys
from pathlib import Path

a, b, c = json.loads(Path("model.json").read_text())
points = [line.split(",") for line in Path(sys.argv[1]).read_text().splitlines()]
Path(sys.argv[2]).write_text("".join(f"{int(a * float(x) + b * float(y) + c > 0)}\n" for x, y, *_ in points))
