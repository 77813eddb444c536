gpl.toml(5)

# NAME

gpl.toml - configuration file of gpl

# SYNOPSIS

_~/.config/gpl/gpl.toml_

_/etc/gpl/gpl.toml_, for the system worker (see *gpl*(1))

# DESCRIPTION

The file uses TOML 1.0. It is optional, and every key has a default. If *XDG_CONFIG_HOME*
is an absolute path, it replaces _~/.config_.

An unknown key or a value of the wrong type is an error. The message gives the file, the
line and the closest known key. For size limits, see LIMITS in *gpl*(1).

# KEYS

## General

*notify* = "_COMMAND_"
	The default of *--notify* for *gpl run*, *gpl submit* and *gpl serve*. It does not apply
	to function calls or to plain runs. Default: none.

*same_path* = *true*|*false*, *no_project_files* = *true*|*false*
	The defaults of *--same-path* and *--no-project-files*, except in a home or root
	directory. *--no-default* turns them off. Default: false.

*forward_env* = [_GLOB_, ...]
	Variables to copy to every job as with *--env*, even if it would not inherit them. \* matches any
	characters, ? matches one, [a-z] one of a set, and a glob must match the whole name. SLURM\_\*, OMPI\_\*
	and PMI\_\* are never forwarded, because a launcher in the job would mistake them for
	its own batch system's. Use *--env* to set those. A worker also passes its own matching
	variables to every job that it runs, in place of inherited values. Default: none.

*environments* = [_DIR_, ...]
	Python environments to use in addition to those found automatically. Default: none.

*overlay* = *true*|*false*
	Whether this worker may mount large job directories as overlays. See STAGING in
	*gpl-run*(1). Default: true.

*container_runtimes* = [_NAME_, ...]
	The runtimes that *--image* may use on this machine, the preferred one first: "apptainer",
	"singularity", "podman" or "docker". By default, the private queue may use all four in that
	order, and a worker the first three. The system worker never uses Docker. See CONTAINERS
	in *gpl-run*(1).

*sample_gpus* = *true*|*false*
	Whether the worker measures the load of its GPUs. For NVIDIA cards, this keeps one
	nvidia-smi running unless the machine is drained. If false, the worker checks its GPUs
	every 30 seconds, and after a GPU task has failed. Default: true.

*busy_gpus* = *"auto"*|*"wait"*|*"use"*
	Whether a job that needs whole GPUs takes one of this worker's on which programs outside
	*gpl* hold more than half of the memory. With "auto", it does so only if no other GPU
	will become free; see RESOURCES in *gpl-run*(1). With "wait" it never does, and with
	"use" it does whenever no other is free. Default: "auto".

*gpu_idle_after* = "_DUR_"
	How long a held GPU must stay at 2% utilization or less to be flagged as idle.
	Default: "1m".

*gpu_idle_limit* = "_DUR_"
	Applies *--gpu-idle-limit* of *gpl-run*(1) to all jobs on this worker except services. A
	job can only shorten it. It needs *sample_gpus*, and reaches a multi-node job only if all
	of its workers have a limit. Default: none.

*hide_other_gpus* = *true*|*false*
	Whether this worker's jobs are kept from opening the device nodes of GPUs that they
	were not given. A job's own GPUs are then numbered from 0. This needs a mount
	namespace; without one, the worker logs a warning and jobs run unrestricted. It does
	not apply to MIG slices or shared GPUs. A change takes effect when the
	keeper next starts. See GPUS in *gpl-worker*(1). Default: true for the system worker,
	and otherwise false.

*limits* = *"warn"*|*"enforce"*
	Whether a job that exceeds its *--memory* or *max_processes* gets a warning or is
	killed. See LIMITS in *gpl-worker*(1). Default: "enforce" for the system worker, and
	otherwise "warn".

*max_processes* = _N_
	The number of processes and threads that one task may have, at most 4194304. 0 means no
	limit. Default: 16384.

*max_grace* = "_DUR_"
	The longest grace period on this worker. It also limits the whole time that a preempted job
	may take to stop, including its *--signal*. An ephemeral worker allows at most half of
	the time that it reserves for handing back, which is 10 to 300 seconds. Default: "1h".

*queue_idle_time* = "_DUR_"
	The time without a client or an unfinished job after which the private queue's peer
	exits; see *gpl*(1). Default: "5m".

*evict_inputs* = *true*|*false*
	Whether a full disk may cost the last copy of an ended job's inputs. The job can then be
	rerun only with your current files. See *gpl-data*(1). Default: *false*.

*prefetch* = *true*|*false*
	Whether this worker fetches the files and environments of the GPU jobs that it will
	probably run next, while its GPUs are busy. A machine with the role worker fetches only for
	jobs that are assigned to it.
	Default: *true*.

*max_cache_size* = "_SIZE_"
	The size to which the job caches of all owners together are reduced every hour. See
	*gpl-data*(1). Default: a tenth of the disk, but at least 20 GiB.

*isolate_jobs* = *true*|*false*
	Whether each owner's jobs run under a separate account. Only the system worker can do
	this, and does so by default. See ISOLATION in *gpl-worker*(1). A change needs
	*systemctl restart gpl-worker*.

*vote* = *true*|*false*
	Whether this peer may be a voter. Set it to false on a machine that sleeps, and restart
	the worker. The peer still votes while no other can take over. Default: true.

## Network

Except for ssh:// entries, these settings take effect only with a key; see *gpl-key*(1).

*peers* = ["_HOST_[:_PORT_]", ...]
	Peers to contact first. Commands use them if no peer runs on this machine, and *gpl
	worker* joins through them. A few are enough, because they know the others. _HOST_ is
	a name or an address. Put an IPv6 address in brackets if a port follows. The default
	port is 7457. *--peers* and *GPL_PEERS* override this key. Default: none.

	An entry may also be ssh://[_USER_@]_HOST_[:_PORT_]; see *--peers* in *gpl-run*(1).
	*gpl worker* ignores such entries, and so do all commands if you have a peer on this
	machine.

*listen* = "_ADDR_:_PORT_"
	The numeric address and port on which *gpl worker* accepts connections. *--listen*
	overrides this key. Default: "[::]:7457", which is every IPv4 and IPv6 address.

*mdns* = *true*|*false*
	Whether to discover peers on the local network by multicast DNS, and to announce this
	machine's worker there. Default: true.

## Resources

These keys restrict what *gpl worker* offers to jobs. If they name missing devices or
exceed the machine's resources, the worker fails to start and prints what is available.
While NVIDIA's driver fails, the worker starts and waits for the cards instead.

*devices* = [_DEVICE_, ...]
	Devices to offer, by ID ("cuda:0") or by kind ("rocm"). An empty list or ["none"]
	offers none, and ["all"] offers all. *--offer* overrides this key. Default: all, or
	of the NVIDIA cards those in an inherited, non-empty *CUDA_VISIBLE_DEVICES*.

*cpus* = _N_
	The number of CPUs to offer, out of those that the worker may use. *--cpus* overrides
	this key. Default: all.

*memory* = "_SIZE_"
	The main memory to offer, such as "24Gi", "16G" or a number of bytes. If the machine's
	memory cannot be detected because _/proc_ is missing, jobs that request memory run
	there only if this is set. *--memory* overrides this key. Default: all.

*hours* = "_HH:MM-HH:MM_"
	The local times at which new jobs may start. Separate several periods with commas. A
	period may span midnight, as in "20:00-08:00,12:00-13:00". Running jobs continue when
	a period ends. Default: always.

*labels* = {_KEY_ = "_VALUE_", ...}
	Labels that jobs can require with *--label*. Default: none.

# EXAMPLE

```
forward_env = ["HF_HOME", "WANDB_*"]
environments = ["/opt/llm"]

devices = ["cuda:1"]
cpus = 6
memory = "24Gi"
hours = "20:00-08:00"
labels = {site = "attic"}

peers = ["lab1", "10.0.0.7:7457"]
```

# SEE ALSO

*gpl*(1), *gpl-run*(1), *gpl-worker*(1)
