"""Computes y = a * x + y with CuPy, or with NumPy if the job has no GPU."""
import importlib
import os

# GPL_GPUS lists the job's devices, such as "cuda:0".
xp = importlib.import_module("cupy" if os.environ.get("GPL_GPUS") else "numpy")

x = xp.ones(1 << 20, dtype=xp.float32)
y = 3 * x + 2
print(f"mean {float(y.mean()):g} with {xp.__name__}")
