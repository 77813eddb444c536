"""Classifies one shard of a data set with ONNX Runtime. Each task of the array takes another shard."""
import os
import pathlib

import numpy as np
import onnx
import onnxruntime


def build_model() -> bytes:
    """Returns a linear classifier. A real job would pass the path of its .onnx file to the session instead."""
    model = onnx.parser.parse_model("""
        <ir_version: 8, opset_import: ["": 17]>
        classifier (float[N, 16] x) => (int64[N] label) {
            scores = MatMul(x, weights)
            label = ArgMax<axis = 1, keepdims = 0>(scores)
        }""")
    model.graph.initializer.append(onnx.numpy_helper.from_array(np.eye(16, 4, dtype=np.float32), "weights"))
    return model.SerializeToString()


wanted = ["CUDAExecutionProvider", "MIGraphXExecutionProvider"] if os.environ.get("GPL_GPUS") else []
providers = [name for name in wanted if name in onnxruntime.get_available_providers()]
if "CUDAExecutionProvider" in providers and hasattr(onnxruntime, "preload_dlls"):
    onnxruntime.preload_dlls()  # finds the CUDA libraries that pip installed
session = onnxruntime.InferenceSession(build_model(), providers=[*providers, "CPUExecutionProvider"])

shard = int(os.environ.get("GPL_TASK_ID", "0"))
samples = np.random.default_rng(shard).normal(size=(1000, 16)).astype(np.float32)
labels = np.concatenate([session.run(None, {"x": batch})[0] for batch in np.array_split(samples, 10)])

pathlib.Path("labels").mkdir(exist_ok=True)
np.savetxt(f"labels/{shard}.txt", labels, fmt="%d")
print(f"shard {shard}: {len(labels)} labels with {session.get_providers()[0]}")
