gpl-launcher(5)

# NAME

gpl-launcher - one job across machines, and how its launcher is told

# DESCRIPTION

*gpl run --nodes* _N_ gets _N_ peers at once, or waits; while it is first in the queue they are kept for it. Each has a
private copy of the files. Nothing begins before all have theirs, and have reached a free port of node 0: TCP ports
20000 to 29999 must be open there. After *--start-timeout* the job fails with 125, and says who was missing. A time
limit counts that wait. If the port is taken before the job has it, all begin once more with another.

Output comes in whole lines (of up to 60,000 bytes)
behind *[*_RANK_*]*, a launcher's own behind *[node*_N_*]*. *--output-dir* makes a file of
each; *gpl logs --rank* shows one. When a rank fails (but for torchrun --max-restarts) or a launcher,
all processes get SIGTERM, and SIGKILL after 10 s. The job ends
as the rank did that failed first, whatever the launcher returns, and a line names it. *--retries* and *--on-loss* are
about the whole gang. Ctrl-C cancels it; SIGUSR1 and SIGUSR2 go to the command on every node. _JOB_._N_ is node _N_ to
*gpl get*, and to *gpl exec*, whose command does not have the variables below.

All get MASTER_ADDR, MASTER_PORT, GPL_NODE_RANK, GPL_NUM_NODES, GPL_NODES (addresses, with commas), GPL_HOSTFILE,
GLOO_SOCKET_IFNAME, NCCL_SOCKET_IFNAME and, without InfiniBand, UCX_NET_DEVICES;
where a proxy is set, the nodes are added to no_proxy. What *--env* sets stays.

# LAUNCHERS

One is known by the command's program. For a script that calls it, *--launcher* names it; then output and failure of
ranks are left to the launcher and the script. So it is behind env, time, nice, timeout, stdbuf, numactl and uv.

*plain*
	Any other program: run once on each node, or *--ranks-per-node* times, with RANK, WORLD_SIZE, LOCAL_RANK,
	LOCAL_WORLD_SIZE and NODE_RANK. A job with *--framework jax* also gets what jax.distributed.initialize() reads.
	Between CPUs, JAX exchanges arrays at the address of each machine's own name, and no variable changes that:
	/etc/hosts must not give 127.0.1.1 for it.

*torchrun*
	Also python -m torch.distributed.run. Run on each node, with a rank for each GPU; it needs no arguments.

*openmpi*, *mpich*
	mpirun and mpiexec, whichever of the two they are. Run on node 0, with a slot for each GPU, or else for each of
	*--cpus*, or one; *gpl-rsh*(1) is their ssh. Name programs by relative paths: the copy has another path on each node.
	Variables that a script sets reach other nodes by -x or -genv. MPICH must be at the same path on all.

# A LAUNCHER OF ONE'S OWN

_~/.config/gpl/launchers/NAME.toml_ where the job is submitted, for the program _NAME_ or *--launcher* _NAME_; or
*--launcher* _FILE.toml_.

```
runs = "each node"
args = ["launch", "--num_machines", "{nodes}",
        "--machine_rank", "{node}"]
env = {MAIN = "{address}:{port}"}
```

*runs* = "each node" | "each rank" | "first node"
	Where the command is run; the first unless said.

*args* = [...]
	Words to put behind the program's name.

*env* = {...}
	Variables; those that come out empty are not set.

*rank_variable* = "_NAME_"
	Where the launcher puts each process's rank, if it is told to run {wrapper} in front of it, or {python_wrapper} for
	its Python.

Filled in are {nodes}, {node}, {ranks}, {ranks_per_node}, {rank}, {local_rank}, {devices} (that rank's, from 0),
{address}, {port}, {endpoint} (both), {hosts}, {hostfile} ("HOST slots=N"), {machinefile} ("HOST:N"), {interface},
{network} (the interface of all nodes, or their subnets) and {restarted} ("1" from the second try on).

# SEE ALSO

*gpl-run*(1), *gpl-rsh*(1), *gpl-logs*(1)
