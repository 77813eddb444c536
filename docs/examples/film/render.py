"""render.py FIRST LAST: renders these frames of a zoom into the Mandelbrot set, as frames/NUMBER.pgm."""
import sys
from pathlib import Path

SIZE = 64


def shade(point: complex) -> int:
    z = 0j
    for step in range(32):
        z = z * z + point
        if abs(z) > 2:
            return 8 * step
    return 0


Path("frames").mkdir(exist_ok=True)
for frame in range(int(sys.argv[1]), int(sys.argv[2]) + 1):
    scale = 3 * 0.9 ** frame / SIZE
    pixels = bytes(shade(-0.75 + 0.1j + scale * complex(x - SIZE / 2, y - SIZE / 2))
                   for y in range(SIZE) for x in range(SIZE))
    Path(f"frames/{frame:04}.pgm").write_bytes(f"P5 {SIZE} {SIZE} 255\n".encode() + pixels)
