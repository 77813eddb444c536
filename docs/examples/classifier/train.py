"""Fits a logistic regression to data/train.csv. Writes metrics.csv, checkpoint.json and model.json into out/."""
import argparse
import json
import math
import time
from pathlib import Path

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--lr", type=float, default=0.01, help="the learning rate")
parser.add_argument("--epochs", type=int, default=3)
args = parser.parse_args()

with open("data/train.csv") as file:
    points = [[float(cell) for cell in line.split(",")] for line in file]

out = Path("out")
out.mkdir(exist_ok=True)
checkpoint = out / "checkpoint.json"
if checkpoint.exists():
    done, (a, b, c) = json.loads(checkpoint.read_text())
    print("resuming after epoch", done)
else:
    done, (a, b, c) = 0, (0.0, 0.0, 0.0)
    (out / "metrics.csv").write_text("epoch,loss,accuracy\n")

for epoch in range(done + 1, args.epochs + 1):
    loss = accuracy = 0.0
    for x, y, label in points:
        score = a * x + b * y + c
        error = (1 + math.tanh(score / 2)) / 2 - label
        a, b, c = a - args.lr * error * x, b - args.lr * error * y, c - args.lr * error
        loss -= math.log(max(1 - abs(error), 1e-9)) / len(points)
        accuracy += (abs(error) < 0.5) / len(points)
    time.sleep(0.1)  # A real epoch takes longer.

    with open(out / "metrics.csv", "a") as metrics:
        print(f"{epoch},{loss:.4f},{accuracy:.3f}", file=metrics)
    # The rename leaves a whole checkpoint, even if the program is killed while it saves.
    (out / "checkpoint.tmp").write_text(json.dumps([epoch, [a, b, c]]))
    (out / "checkpoint.tmp").replace(checkpoint)
    print(f"epoch {epoch}: loss {loss:.4f}")

(out / "model.json").write_text(json.dumps([a, b, c]))
