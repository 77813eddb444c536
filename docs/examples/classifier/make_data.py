"""Writes data/train.csv, with 1,000 points of two overlapping classes. It stands in for downloading a data set."""
import random
from pathlib import Path

random.seed(1)
Path("data").mkdir(exist_ok=True)
with open("data/train.csv", "w") as file:
    for label in [0, 1] * 500:
        print(f"{random.gauss(2 * label, 1):.3f},{random.gauss(-label, 1):.3f},{label}", file=file)
