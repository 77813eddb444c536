// The Python programs that ask a framework or a vendor's runtime what it sees.
#include <array>

#include "gpl/probe/framework_check.h"

namespace gpl::probe {
namespace {

// The current folder is taken off sys.path: a file torch.py in it is not the framework.
constexpr std::string_view before_look = R"(import json, os, sys
sys.path = [p for p in sys.path if p]
def look():
)";

// The products and sums of these small integers are exact even in half precision.
constexpr std::string_view after_square = R"(
def verify(devices):
    size = range(32)
    rows = [[float((i * i + 3 * j + i * j) % 5 - 2) for j in size] for i in size]
    expected = [[sum(rows[i][k] * rows[k][j] for k in size) for j in size] for i in size]
    for index, kind in [(i, d[0]) for i, d in enumerate(devices)] or [(None, None)]:
        if square(rows, kind, index) != expected:
            place = "the CPU" if index is None else "device %d" % index
            raise ArithmeticError("wrong matrix product on " + place)
    return True
)";

constexpr std::string_view without_square = R"(
def verify(devices):
    return False
)";

constexpr std::string_view after_verify = R"(
def describe(kind, name, memory, uuid="", pci=""):
    memory = None if memory is None else int(memory)
    return {"kind": kind, "name": name, "memory_bytes": memory, "uuid": uuid, "pci": pci}
answer = {"version": "", "devices": [], "error": ""}
try:
    version, devices = look()
    answer["version"] = str(version)
    answer["devices"] = [describe(*d) for d in devices]
    answer["computed"] = verify(devices)
except BaseException as e:
    answer["error"] = (type(e).__name__ + ": " + str(e))[:2000]
sys.stdout.write("\n" + "gpl-framework-probe " + json.dumps(answer) + "\n")
sys.stdout.flush()
os._exit(0)
)";

constexpr auto probes = std::to_array<FrameworkProbe>({
    {"torch", R"(    import torch
    found = []
    if torch.cuda.is_available():
        kind = "rocm" if getattr(torch.version, "hip", None) else "cuda"
        for i in range(torch.cuda.device_count()):
            p = torch.cuda.get_device_properties(i)
            found.append((kind, p.name, p.total_memory))
    xpu = getattr(torch, "xpu", None)
    if xpu is not None and xpu.is_available():
        for i in range(xpu.device_count()):
            p = xpu.get_device_properties(i)
            found.append(("xpu", p.name, p.total_memory))
    mps = getattr(torch.backends, "mps", None)
    if mps is not None and mps.is_available():
        found.append(("mps", "Apple", None))
    return torch.__version__, found
)",
     R"(    import torch
    device = {"rocm": "cuda", None: "cpu"}.get(kind, kind)
    x = torch.tensor(rows, device=device if index is None else "%s:%d" % (device, index))
    return (x @ x).tolist()
)"},
    {"jax", R"(    os.environ["XLA_PYTHON_CLIENT_PREALLOCATE"] = "false"
    import jax
    found = []
    for d in jax.local_devices():
        if d.platform == "cpu":
            continue
        said = (d.platform + " " + str(getattr(d.client, "platform_version", ""))).lower()
        kind = "rocm" if "rocm" in said else "mps" if "metal" in said else "cuda"
        stats = d.memory_stats() if hasattr(d, "memory_stats") else None
        found.append((kind, d.device_kind, (stats or {}).get("bytes_limit")))
    return jax.__version__, found
)",
     R"(    import jax
    import numpy
    x = jax.device_put(numpy.array(rows, "float32"), jax.local_devices()[index or 0])
    return (x @ x).tolist()
)"},
    {"cupy", R"(    import cupy
    runtime = cupy.cuda.runtime
    found = []
    for i in range(runtime.getDeviceCount()):
        p = runtime.getDeviceProperties(i)
        name = p["name"].decode() if isinstance(p["name"], bytes) else p["name"]
        found.append(("rocm" if runtime.is_hip else "cuda", name, p["totalGlobalMem"]))
    return cupy.__version__, found
)",
     R"(    import cupy
    with cupy.cuda.Device(index or 0):
        x = cupy.array(rows, "float32")
        return (x @ x).tolist()
)"},
    {"tensorflow", R"(    os.environ["TF_FORCE_GPU_ALLOW_GROWTH"] = "true"
    import tensorflow as tf
    kind = "cuda" if tf.test.is_built_with_cuda() else "mps"
    if tf.test.is_built_with_rocm():
        kind = "rocm"
    found = []
    for d in tf.config.list_physical_devices("GPU"):
        details = tf.config.experimental.get_device_details(d)
        found.append((kind, details.get("device_name", d.name), None))
    return tf.__version__, found
)",
     R"(    import tensorflow as tf
    tf.config.set_soft_device_placement(False)
    with tf.device("/CPU:0" if index is None else "/GPU:%d" % index):
        x = tf.constant(rows)
        return tf.matmul(x, x).numpy().tolist()
)"},
    {"mlx", R"(    import mlx.core as mx
    from importlib.metadata import version
    found = []
    if mx.metal.is_available():
        found.append(("mps", "Apple", mx.metal.device_info().get("memory_size")))
    elif hasattr(mx, "cuda") and mx.cuda.is_available():
        found.append(("cuda", "NVIDIA", None))
    return version("mlx"), found
)",
     R"(    import mlx.core as mx
    x = mx.array(rows)
    return mx.matmul(x, x, stream=mx.cpu if index is None else mx.gpu).tolist()
)"},
    {"onnxruntime", R"(    import onnxruntime
    if hasattr(onnxruntime, "preload_dlls"):
        onnxruntime.preload_dlls()
    def field(number, *parts):
        data = b"".join(parts)
        return bytes([number << 3 | 2, len(data)]) + data
    def tensor(number, name):
        return field(number, field(1, name), field(2, field(1, b"\x08\x01")))
    # The protobuf encoding of y = MatMul(x, x), so that the onnx package is not needed.
    node = field(1, field(1, b"x"), field(1, b"x"), field(2, b"y"), field(4, b"MatMul"))
    graph = field(7, node, field(2, b"square"), tensor(11, b"x"), tensor(12, b"y"))
    model = b"\x08\x07" + graph + field(8, b"\x10\x0d")
    global sessions
    sessions = {None: onnxruntime.InferenceSession(model, providers=["CPUExecutionProvider"])}
    found = []
    for name, kind in ("CUDA", "cuda"), ("MIGraphX", "rocm"), ("ROCM", "rocm"):
        provider = name + "ExecutionProvider"
        if found or provider not in onnxruntime.get_available_providers():
            continue
        # Devices cannot be listed. For one that is missing, a session fails or takes the CPU.
        for i in range(64):
            try:
                session = onnxruntime.InferenceSession(
                    model, providers=[(provider, {"device_id": i})])
            except Exception:
                if i == 0:
                    raise
                break
            if provider not in session.get_providers():
                break
            sessions[i] = session
            found.append((kind, provider, None))
    return onnxruntime.__version__, found
)",
     R"(    import numpy
    sessions[index].disable_fallback()
    return sessions[index].run(None, {"x": numpy.array(rows, "float32")})[0].tolist()
)"},
});

// Only cuDeviceGetUuid_v2 tells the MIG slices of a card apart. Error 100 is CUDA_ERROR_NO_DEVICE.
constexpr FrameworkProbe cuda_runtime = {"CUDA", R"(    import ctypes, uuid
    try:
        cuda = ctypes.CDLL("libcuda.so.1")
    except OSError:
        return "", []
    def call(name, *arguments):
        status = getattr(cuda, name)(*arguments)
        if status != 0 and (name, status) != ("cuInit", 100):
            raise RuntimeError("%s returned CUDA error %d" % (name, status))
        return status == 0
    version, count, device = ctypes.c_int(), ctypes.c_int(), ctypes.c_int()
    if call("cuInit", 0):
        call("cuDeviceGetCount", ctypes.byref(count))
    if hasattr(cuda, "cuDriverGetVersion"):
        call("cuDriverGetVersion", ctypes.byref(version))
    get_uuid = "cuDeviceGetUuid_v2" if hasattr(cuda, "cuDeviceGetUuid_v2") else "cuDeviceGetUuid"
    found = []
    for i in range(count.value):
        data = ctypes.create_string_buffer(16)
        call("cuDeviceGet", ctypes.byref(device), i)
        call(get_uuid, data, device)
        found.append(("cuda", "", None, str(uuid.UUID(bytes=data.raw))))
    return "%d.%d" % (version.value // 1000, version.value % 1000 // 10), found
)"};

// HIP's UUID is the text of ROCr's, or "XX" for a card without one. Error 100 is hipErrorNoDevice.
constexpr FrameworkProbe hip_runtime = {"HIP", R"(    import ctypes, importlib.util
    paths = ["libamdhip64.so" + ending for ending in ("", ".7", ".6", ".5")]
    paths.append("/opt/rocm/lib/libamdhip64.so")
    torch = importlib.util.find_spec("torch")
    if torch and torch.origin:
        paths.append(os.path.join(os.path.dirname(torch.origin), "lib", "libamdhip64.so"))
    for path in paths:
        try:
            hip = ctypes.CDLL(path)
            break
        except OSError:
            pass
    else:
        return "", []
    version, count = ctypes.c_int(), ctypes.c_int()
    status = hip.hipGetDeviceCount(ctypes.byref(count))
    if status not in (0, 100):
        raise RuntimeError("hipGetDeviceCount returned HIP error %d" % status)
    hip.hipRuntimeGetVersion(ctypes.byref(version))
    found = []
    for i in range(count.value):
        uuid, pci = ctypes.create_string_buffer(17), ctypes.create_string_buffer(64)
        if hasattr(hip, "hipDeviceGetUuid"):
            hip.hipDeviceGetUuid(uuid, i)
        hip.hipDeviceGetPCIBusId(pci, 63, i)
        uuid = uuid.value.decode("latin-1") if len(uuid.value) == 16 else ""
        found.append(("rocm", "", None, uuid, pci.value.decode("latin-1")))
    return "%d.%d" % (version.value // 10000000, version.value // 100000 % 100), found
)"};

// The ranks are forked before torch is imported. When one fails, the other would wait for it.
constexpr FrameworkProbe all_reduce = {"all-reduce", R"(    import signal, tempfile
    directory = tempfile.mkdtemp()
    def run(rank):
        import torch
        import torch.distributed as dist
        torch.cuda.set_device(rank)
        store = "file://" + os.path.join(directory, "store")
        dist.init_process_group("nccl", init_method=store, rank=rank, world_size=2)
        x = torch.full((1 << 18,), rank + 1.0, device="cuda:%d" % rank)
        dist.all_reduce(x)
        if set(x.tolist()) != {3.0}:
            raise ArithmeticError("wrong sum")
        dist.destroy_process_group()
    ranks = {}
    for rank in range(2):
        pid = os.fork()
        if pid == 0:
            status = 1
            try:
                run(rank)
                status = 0
            except BaseException as e:
                with open(os.path.join(directory, str(rank)), "w", errors="replace") as file:
                    file.write(type(e).__name__ + ": " + str(e))
            finally:
                os._exit(status)
        ranks[pid] = rank
    while ranks:
        pid, status = os.wait()
        rank = ranks.pop(pid)
        if status != 0:
            for other in ranks:
                os.kill(other, signal.SIGKILL)
            path = os.path.join(directory, str(rank))
            reason = open(path).read() if os.path.exists(path) else "wait status %d" % status
            raise RuntimeError("rank %d: %s" % (rank, reason))
    return "", []
)"};

}  // namespace

std::span<const FrameworkProbe> framework_probes() { return probes; }

const FrameworkProbe* framework_probe(std::string_view name) {
  for (const FrameworkProbe& probe : probes) {
    if (probe.name == name) return &probe;
  }
  return nullptr;
}

const FrameworkProbe* runtime_probe(AcceleratorKind kind) {
  if (kind == AcceleratorKind::cuda) return &cuda_runtime;
  return kind == AcceleratorKind::rocm ? &hip_runtime : nullptr;
}

const FrameworkProbe& all_reduce_probe() { return all_reduce; }

std::string framework_probe_program(const FrameworkProbe& probe, bool computes) {
  std::string program = std::string(before_look).append(probe.look);
  if (computes && !probe.square.empty())
    program.append("def square(rows, kind, index):\n").append(probe.square).append(after_square);
  else
    program.append(without_square);
  return program.append(after_verify);
}

}  // namespace gpl::probe
