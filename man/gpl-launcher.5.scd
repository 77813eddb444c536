gpl-launcher(5)

# NAME

gpl-launcher - multi-node jobs and launcher definitions

# DESCRIPTION

*gpl run --nodes* _N_ runs one job on _N_ peers at once. It waits until all are available.
While it is first in the queue, peers are reserved for it. Each node has a private copy of
the files.

The command starts only when all nodes have their files and have connected to a free port
on node 0. TCP ports 20000 to 29999 must be open on that machine. If another process takes
the port before the job binds it, all nodes restart with a different port. If the nodes
are not ready within *--start-timeout*, the job fails with exit code 125 and lists the
missing ones. This wait counts towards the time limit.

Output is printed in whole lines, prefixed with [_RANK_]. The launcher's own output is
prefixed with [node0], [node1] and so on.
*--output-dir* writes each to its own file, and *gpl logs --rank*
prints one rank.

If a rank or a launcher fails, all processes receive SIGTERM, and SIGKILL after
*--grace*, or without it after 10 seconds or more.
Ranks that torchrun restarts under --max-restarts are an exception. The job reports
the rank that failed first and takes its outcome, regardless of the launcher's exit code.

*--retries* and *--on-loss* apply to all nodes together. Ctrl-C cancels the job. SIGUSR1
and SIGUSR2 are forwarded to the command on every node. In *gpl get* and *gpl exec*,
_JOB_._N_ selects node _N_.

In an array or a grid, *12.3* selects all nodes of task 3, and *12.3.1* only its node 1. *gpl exec* and
*gpl forward* use node 0 unless you name another, *gpl compare* reads node 0, and *--data* takes whole
tasks. *--array %N* and *--max-failures* count tasks, not nodes. A project's default for *nodes* does
not apply to arrays and grids.

# ENVIRONMENT

Every node receives these variables. Values set with *--env* take precedence. A command
started with *gpl exec* does not receive them.

MASTER_ADDR, MASTER_PORT
	The address and port of node 0.

GPL_NODE_RANK, GPL_NUM_NODES
	The number of this node, from 0, and the number of nodes.

GPL_NODES, GPL_HOSTFILE
	The comma-separated addresses of all nodes, and the path of a host file.

GLOO_SOCKET_IFNAME, NCCL_SOCKET_IFNAME, UCX_NET_DEVICES
	The network interface between the nodes. UCX_NET_DEVICES is set only without
	InfiniBand. NCCL_SOCKET_IFNAME starts with "=" if the name is a prefix of another
	interface's. It is not set if the worker's environment or one of NCCL's configuration
	files sets it: /etc/nccl.conf, and $NCCL_CONF_FILE or else ~/.nccl.conf.

If a proxy is configured, the nodes are added to no_proxy.

NCCL opens every card of a machine, so one faulty card can break a job on the healthy
ones. A job with several GPUs or nodes gets a warning if it starts beside a faulty card
that is not hidden; see *hide_other_gpus* in *gpl.toml*(5).

# BUILT-IN LAUNCHERS

The launcher is detected from the name of the command's program. If a script calls a
launcher other than torchrun, name it with *--launcher*. The output and failures of individual ranks are then
left to the launcher and the script. The same applies to a launcher that is run through
env, time, nice, timeout, stdbuf, numactl or uv.

*gpl* samples the first node's processes of a torchrun job, and of a plain job without *--launcher*. The
job fails with exit code 125 if the nodes form separate worlds:

- A launcher has started all its ranks on that node, or torchrun has --standalone.
- On Linux, a process loads MPI without a launcher, or JAX without its variables.
- Lightning logs the end of training, but no distributed start.

A short-lived process can escape this. For independent nodes, pass *--launcher plain*.

*plain*
	Any other program. It runs once on each node, or *--ranks-per-node* times, with RANK,
	WORLD_SIZE, LOCAL_RANK, LOCAL_WORLD_SIZE and NODE_RANK set. Unless *--launcher plain* is
	given, it also gets the PET\_ variables with which a torchrun that it starts joins all
	nodes, with one rank per GPU.

	Lightning logs the size of its world before it waits for the other ranks. If the
	command is Python itself and *--ranks-per-node* is not given, *gpl* then starts the
	missing ranks. RANK and WORLD_SIZE keep their earlier values in each node's first
	process, so use the Trainer's. Otherwise *gpl* names the option after 5 seconds.

	A job whose code imports JAX, or that has *--framework jax*, also gets the variables
	that jax.distributed.initialize() reads. On CPUs, JAX exchanges arrays at the address
	of each machine's host name. If _/etc/hosts_ maps that name to another address, such
	as 127.0.1.1, a job without GPUs gets a private copy of the file. That needs a mount
	namespace; without one, *gpl* warns.

*torchrun*
	Also python -m torch.distributed.run. It runs on each node, with one rank per GPU, and
	needs no launcher arguments.

*accelerate*
	*gpl* adds options to accelerate launch for the machines, the processes and the
	rendezvous. Your own options take precedence over them, and both over a configuration
	file. It adds --multi_gpu, or --cpu in a job without GPUs, unless the options or the
	file choose a kind of distribution. With GPUs it runs on each node, with one rank per
	GPU. Without GPUs it runs once per rank. GPL_NUM_RANKS is the number of ranks.

*deepspeed*
	*gpl* starts one rank per GPU in place of DeepSpeed's launcher. Each runs the job's
	python3 with --local_rank, and has the variables of *plain*, CROSS_RANK, CROSS_SIZE,
	LOCAL_SIZE and those in _.deepspeed_env_. --module, --no_python and --no_local_rank
	apply. Options for hosts, ssh and the rendezvous are ignored, --num_gpus must equal
	the ranks per node. Options for core binding, log files and PID files are ignored too,
	and others are rejected. A script that calls deepspeed runs once per rank.

	This launcher and *accelerate* are detected only in jobs with several nodes. A script
	must call them by name alone; otherwise an exit code of 0 becomes 125.

*openmpi*, *mpich*
	mpirun and mpiexec; the implementation is detected, and Intel MPI counts as *mpich*.
	They run on node 0 and use
	*gpl-rsh*(1) instead of ssh. Each node has one slot per GPU. Without GPUs it has
	*--cpus* slots, or one.

	Refer to programs by relative paths, because the copy has a different path on each
	node. Pass variables set by a script to other nodes with -x or -genv. MPICH must be
	installed at the same path on all nodes.

# CUSTOM LAUNCHERS

Define a launcher in _~/.config/gpl/launchers/NAME.toml_ on the submitting machine. It is
used for the program _NAME_ and for *--launcher* _NAME_, and takes precedence over a
built-in launcher. You can also pass a path as *--launcher* _FILE.toml_.

```
runs = "each node"
args = ["launch", "--num_machines", "{nodes}",
        "--machine_rank", "{node}"]
env = {MAIN = "{address}:{port}"}
```

## Keys

*runs* = "each node" | "each rank" | "first node"
	Where the command runs. Default: "each node".

*args* = [...]
	Arguments to insert after the program name.

*env* = {...}
	Environment variables to set. A variable that expands to an empty string is not set.

*rank_variable* = "_NAME_"
	The variable in which the launcher stores each process's rank. It is used if the
	launcher is configured to run {wrapper} before each process, or {python_wrapper} as
	its Python.

## Placeholders

{nodes}, {node}
	The number of nodes, and the number of this node.

{ranks}, {ranks_per_node}
	The number of ranks in total and on each node.

{rank}, {local_rank}
	The rank of this process in the job and on its node.

{devices}
	The devices of this rank, numbered from 0.

{address}, {port}, {endpoint}
	The address of node 0, its port, and both together.

{hosts}
	The addresses of all nodes.

{hostfile}, {machinefile}
	The path of a file with "HOST slots=N" lines, or with "HOST:N" lines.

{interface}
	This node's network interface.

{network}
	The interface that all nodes have in common, or else their subnets.

{restarted}
	"1" from the second attempt on.

# SEE ALSO

*gpl-run*(1), *gpl-rsh*(1), *gpl-logs*(1)
