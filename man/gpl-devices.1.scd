gpl-devices(1)

# NAME

gpl-devices - show this machine's GPUs and Python environments

# SYNOPSIS

*gpl devices* [_OPTIONS_]

# DESCRIPTION

*gpl devices* shows the machine, its accelerators, its Python environments with their
frameworks, and any detection problems. It does not start Python or import a framework
unless you pass *--probe*.

An accelerator is usable if its driver works. Accelerators are detected as follows:

- NVIDIA GPUs are queried with *nvidia-smi*. *gpl* uses the program named by
  *GPL_NVIDIA_SMI*, or else the one on PATH, or else that of WSL. A faulty GPU does not
  hide the others. A GPU in MIG mode is listed with its slices.
- AMD GPUs are read from the KFD and DRM directories in _/sys_.
- For Intel's discrete GPUs, only presence and name are detected.

The STATE column shows *free*, the jobs that hold the device, or *unusable* with the
reason. "busy" means that more than half of its memory is in use.
"used outside gpl" is the memory that the driver reports as used beyond what jobs
have reserved. A value that cannot be detected is shown as *unknown*, never as 0. A tool
that hangs is killed at the timeout and reported as a problem.

Python environments are searched in this order: *--environment*, *environments* in
*gpl.toml*(5), *VIRTUAL_ENV*, *CONDA_PREFIX*, python3 on PATH (resolving pyenv shims),
_/usr/bin/python3_, and the roots of conda and pyenv.

Frameworks are read from package metadata. The device kinds that a build supports are read
from its files and shown in parentheses. A CPU-only build has none.

# FRAMEWORK BUILDS

A job gets only GPUs that its framework's build supports; see RESOURCES in *gpl-run*(1). Machine
code for compute capability X.Y runs on X.Y and later cards of the same major version. PTX runs on
all later cards. An installation's own list of architectures takes precedence over these tables.

These are the oldest supported drivers and cards, from NVIDIA's release notes and its guide to CUDA
compatibility:

[[ *CUDA*
:< *Driver*
:< *Compute capability*
|  10.0, 10.1, 10.2
:  410, 418, 440
:  3.0
|  11
:  450
:  3.5
|  12
:  525
:  5.0
|  13
:  580
:  7.5

The official wheels for x86-64 support these cards. The rows for torch come from _build_cuda.sh_ in
the repositories pytorch/builder and pytorch/pytorch, and from numbers 160269, 164471, 175253 and
182250 in PyTorch's issue tracker. Those for JAX come from its installation guide.

[[ *Build*
:< *Compute capability*
|  torch 1.13 to 2.0, cu117
:  3.7 to 8.x
|  torch 2.0 to 2.7, cu118
:  3.7 to 9.x
|  torch 2.1 to 2.14, cu121, cu124 and cu126
:  5.0 to 9.x
|  torch 2.7, cu128
:  7.5 or newer
|  torch 2.8 to 2.10, cu128
:  7.0 to 10.x, and 12.x
|  torch 2.8, cu129
:  7.0 or newer
|  torch 2.11, cu128
:  7.5 to 10.x, and 12.x
|  torch 2.9 to 2.14, cu130 and cu132
:  7.5 to 10.x, and 12.x
|  JAX for CUDA 12
:  5.2 or newer
|  JAX for CUDA 13
:  7.5 or newer

Jetson GPUs (5.3, 6.2, 7.2, 8.7 and 10.1) are an exception. Before CUDA 13.2, machine code for other
cards of the same major version may fail on them with "no kernel image". Such a job starts with a
warning, unless it has *--no-build-check*.

The last table comes from AMD's user and kernel-space support matrix. It applies only to AMD's own
kernel module, because the one that ships with Linux reports no version.

[[ *ROCm*
:< *Oldest amdgpu*
|  6.1
:  6.2.4, from ROCm 5.7
|  6.2
:  6.3.6, from ROCm 6.0
|  6.3 and 6.4
:  6.7.0, from ROCm 6.1
|  7
:  6.8.5, from ROCm 6.2

# TESTED SOFTWARE

No real accelerator has been used. The support for each vendor is based on the following:

NVIDIA
	Captured *nvidia-smi* output for detection, faults, processes and topology. Documentation
	for compute modes, indexes beside a MIG or faulty card, and CUDA's numbering when nodes
	are hidden. The hiding itself is tested on stand-in nodes.

AMD
	Captured KFD values for detection and memory. The sources of ROCr, HIP and Ray for the
	variables and hidden nodes.

Intel
	Intel's documentation for detection and the variables.

Apple
	Captured *system_profiler* output and PyTorch metadata of several Macs, for detection and
	the matching of MLX and torch.mps jobs. The *sysctl* output and MLX metadata are
	reconstructed from published values.

*scripts/test stacks* runs the following programs on CPUs, in network namespaces of one
machine. Support for the parts that have not run follows their documentation and source.

PyTorch 1.13 and 2.10
	torchrun and plain DDP on several nodes, with gloo. Not run: NCCL, GPU builds and
	torch.compile.

Lightning 2.6
	DDP on two nodes, with one and two processes each. Not run: the GPU, FSDP and DeepSpeed
	strategies.

accelerate 1.13
	Its CPU and multi-GPU launchers on two nodes. Not run: FSDP and DeepSpeed configurations.

JAX 0.10
	Collectives on two nodes. Not run: GPU plugins, and Open MPI 5 as its launcher.

Open MPI 4, MPICH 4, Intel MPI 2021
	Jobs on several nodes. Not run: Open MPI 5. Intel MPI has only placed its ranks.

uv 0.12, pixi 0.69, micromamba
	Transferred environments. Not run: environments that conda itself created.

Hydra, huggingface_hub, TensorFlow, MLX, onnxruntime
	The recipes and examples of the manual. Not run: GPU builds.

DeepSpeed has not run. Its ranks get the variables and arguments that the launcher of
version 0.14.0 gives them. For CuPy, TensorRT, vLLM and Ray, only package metadata and
variables are handled, and none of them has run. CUDA C has only been compiled.

# OPTIONS

*--on* _PEER_
	Show the resources and environments that a machine of the cluster offers, as of its
	latest report. _PEER_ is a name or an ID. *gpl run --environment* accepts the listed
	names. *--environment*, *--probe* and *--timeout* cannot be used with it.

*--peers* _HOST_[:_PORT_],...
	Query the cluster of these peers, or of *ssh://*_HOST_. Without *--on*, show all its
	machines; *--json* and *--quiet* need a single one. Without either option, this
	machine is shown, even if *GPL_PEERS* is set.

*--environment* _DIR_
	Also inspect the environment in _DIR_, which need not contain an interpreter. May be
	repeated.

*--probe* _NAME_
	Import the framework _NAME_ in each environment that has it, and report the devices
	that it detects. _NAME_ is torch, jax, cupy, tensorflow, mlx or onnxruntime. Each probe
	is limited to two minutes and 8 GiB of memory. The result is saved, and later reports
	show it with its age and any disagreement with the metadata. May be repeated.

	ONNX Runtime cannot list devices, so its probe opens a session on each one, and shows
	the execution provider as the device's name. *gpl doctor --gpus* runs the same probes
	inside jobs, and also computes with each framework.

*--timeout* _DUR_
	Limit each run of a vendor tool to _DUR_. Default: 10s.

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only the IDs of usable devices, one per line. MIG slices are printed by UUID.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

Unknown values are null.

*schema*
	Always 1.

*host*
	An object with *name*, *os*, *arch*, *kernel*, *cpus* (the number that this process
	may use), *memory_bytes* and *container_runtimes*, a list.

*accelerators*
	A list of objects with *id* (such as "cuda:0"), *kind* (cuda, rocm, mps or xpu),
	*vendor*, *name*, *index*, *uuid*, *memory_bytes*, *unified_memory*,
	*compute_capability* (such as "9.0"), *driver*, *pci*, *mig_mode*, *partitions*,
	*usable*, *problems* (a list of messages), *memory_used_bytes* (by all processes),
	*holds*, *architecture* (of an AMD GPU, such as "gfx1100"), *integrated* and
	*exclusive* (NVIDIA's compute mode allows one process at a time).

	Each element of *partitions* has *uuid*, *profile*, *memory_bytes* and *gpu_instance*.
	Each element of *holds* has *holder*, *slice*, *since_ms* and *shared_memory_bytes*.

*environments*
	A list of objects with *name*, *root*, *python*, *python_version* and *frameworks*.

	*frameworks* maps each name to *version*, *dist*, *dists*, *editable*, *backends*,
	*backend_version*, *warnings* and *architectures* (such as "sm_86"; empty if the build
	does not record them). After *--probe* there is also *probe*, with
	*age_ms*, *version*, *devices*, *error* and *disagreements*. An entry such as
	"torch.cuda" has only *version*. It is present if the build supports that kind of
	device and such a device is usable.

*problems*
	A list of objects with *source*, *exit* and *message*. *exit* is null if the tool was
	killed or the source is not a program.

# EXIT STATUS

*0*
	The report was printed, even if it lists problems.

*2*
	Usage error, or an unknown _PEER_.

*125*
	The cluster is unreachable.

*141*
	The output pipe was closed.

# SEE ALSO

*gpl-run*(1), *gpl.toml*(5)
