gpl-pool(1)

# NAME

gpl-pool - start workers on Slurm or Kubernetes while jobs need them

# SYNOPSIS

*gpl pool add slurm* [_OPTIONS_] [-- _SBATCH-OPTION_...]++
*gpl pool add kubernetes* [_OPTIONS_]++
*gpl pool* [*list*] [*--json*]++
*gpl pool logs*|*pause*|*resume*|*remove* [_NAME_]

# DESCRIPTION

A pool requests allocations for queued jobs from its _engine_, Slurm or Kubernetes, and
starts an ephemeral worker in each; see *gpl-worker*(1). The workers have the label
*pool*=_NAME_. See _docs/pools.md_.

The peer that receives *gpl pool add* drives the pool: it runs *sbatch* or *kubectl* with
its own account and environment. The pool is deleted if that peer leaves the cluster.

Anyone can list pools. The other actions need an administrator. _NAME_ can be omitted if
there is only one pool.

*add*
	Check the options with a dry run, and add the pool.

*list*, *ls*
	Show the workers and the last event of each pool, and the error of a failed start.

*logs*
	Print the last 64 KiB of standard error of the five latest workers.

*pause*
	Cancel the pending allocations, and request no more. Running workers stay until they
	are idle. Jobs that only this pool can run stay queued.

*resume*
	Request allocations again. The pool forgets its failed starts and the resources of its
	last worker.

*remove*, *rm*
	End all allocations and delete the pool. The command waits up to a minute, and the
	removal continues without it. It is refused while jobs run in the pool.

# SCALING

A pool requests enough allocations for the queued tasks that no free worker can take, and
all nodes of a distributed job at once. It cancels a pending allocation that has not been
needed for 10 seconds. A worker leaves after *--idle-timeout*, unless it is among the
first *--min* or a queued job needs it, such as one that waits for its other nodes.

Until its first worker starts, a pool accepts every job that its options do not rule out.
Afterwards, it assumes that the next worker will have the GPUs and Python environments of
the last one. *resume* drops that assumption.

A pool waits one poll interval after a failed start, and four intervals after a second
failure. A third failure in a row pauses it.

# VARIABLES

The worker of a pool passes its own environment on to its jobs, such as *HF_HOME* and
*NCCL\_\** from a pod template or from the site's modules. With Slurm, that includes the
variables that sbatch copies from the coordinator's environment. A job's own and
inherited variables take precedence. These variables are withheld:

- Those of gpl, Slurm and Kubernetes, and those that describe the worker's shell session
  or Python, such as *PYTHONPATH*.
- Names that suggest a credential, such as *HF_TOKEN* and *AWS_SECRET_ACCESS_KEY*, and
  URLs or connection strings with a login. Pass these with *--secret*, or list them under
  *forward_env* in the worker's *gpl.toml*(5).
- The directories of *LD_LIBRARY_PATH* that do not hold a GPU driver.
- Any that exceed a total of 64 KiB.

A job with *--image* gets only the settings of GPU drivers and NCCL, and the variables of
*forward_env*.

# THE END OF AN ALLOCATION

A worker hands back its jobs before its time limit; see EPHEMERAL WORKERS in
*gpl-worker*(1). They are requeued without using a retry. Two kinds of task time out
instead, with exit code 124. One has *--stdin* or *--tty*. The other has no checkpoint, is
in its fifth attempt or a later one, and has used at least half of the allocation. A
service's replica restarts on the next worker, and is unavailable until then.

Time limit, *scancel*, eviction or preemption
	Its tasks are handed back, if the engine's grace period is long enough.

The worker is killed, and the engine confirms the end
	Its tasks are lost, or run again with *--on-loss restart* or *retry*.

The node fails, or the allocation vanishes
	Its tasks may still be running, so *--on-loss* decides. By default they are lost about 10
	minutes after the allocation's time limit, or after *gpl peers forget*.

The engine's controller is down
	Tasks continue. The pool neither grows nor cancels.

The coordinator is down
	Tasks continue, and their results wait on the worker. If the allocation ends first, they
	are lost.

An array is assigned in batches of about two seconds of work, and a killed worker takes
its current batches with it. Slurm sends SIGTERM to the jobs as well as to the worker, so
a task that ends by itself at that moment may be taken for interrupted and run again.

# KUBERNETES

A worker's pod has these defaults:

CPUs
	Request and limit from *--cpus*. The default is one for each GPU, and at least one.

Memory
	Request and limit from *--memory*. A pod without a request offers the memory of its node.
	Since Kubernetes 1.28 with cgroup v2, reaching the limit kills the whole container. The
	worker therefore kills its largest task with SIGKILL when less than 5% of the limit, and
	less than 512 MiB, is left. It checks every 50 ms, so a faster task can still end the pod.

GPUs
	*--gpus* of *nvidia.com/gpu*, or of *--gpu-resource*, and a toleration for the taint of
	that name.

_/dev/shm_
	A volume in memory, which counts towards the memory limit.

Ticket
	A Secret that is deleted with the Job.

Service account token
	Not mounted.

Annotations
	*karpenter.sh/do-not-disrupt* is "true", and
	*cluster-autoscaler.kubernetes.io/safe-to-evict* is "false". Autoscalers then do not evict
	the worker to consolidate nodes.

Grace period
	10 minutes, in which an evicted worker hands back its jobs.

The worker runs in the container named *worker*, or else in the first one. The template
overrides the defaults above, and options override the template. gpl always sets the
command and the restart policy, so the image's entrypoint does not run. With a read-only
root file system, mount a volume and name it with *--scratch-dir*. The template is stored
in the cluster's log, so refer to Secrets instead of writing their values into it.

Only a container that the kubelet reports as terminated proves that its tasks have ended.
After a pod has vanished, *--on-loss* decides about the tasks that its worker did not hand
back. *gpl pool logs* has no log of a pod that was deleted before the pool saw it end,
which is usual after an eviction.

# OPTIONS

*--name* _NAME_
	1 to 24 lowercase letters, digits and inner hyphens. Default: the engine's name.

*--min* _N_
	Keep this many workers even without jobs. Default: 0.

*--max* _N_
	Have at most this many allocations, including pending ones. From 1 to 500. Default: 1,
	or *--min*.

*--time* _DUR_
	The time limit of each allocation, from 10s to 365d. Default: the engine's.

*--idle-timeout* _DUR_
	End an allocation after this long without jobs, from 1s to 365d. Default: 5m.

*--gpus* _N_
	The GPUs in each allocation, at most 1024.

*--cpus* _N_
	The CPUs in each allocation, at most 65536.

*--memory* _SIZE_
	The memory in each allocation, from 64MiB to 1024TiB.

*--address* _HOST_[:_PORT_]
	The address at which workers reach the pool's peer, up to 255 bytes. Default: the
	first six addresses of that machine.

*--gpl-path* _PATH_
	The absolute path of *gpl* in an allocation. Default: for Slurm, a copy in the peer's
	state directory; for Kubernetes, the image's *PATH*.

*--scratch-dir* _DIR_
	An absolute, node-local directory for the workers' files. See *gpl-worker*(1).

*--poll-interval* _DUR_
	The time between queries to the engine, from 1s to 1h. Default: 30s. One query covers
	all allocations. After a submission or the end of a worker, the next one may come after
	5 seconds. A pool without allocations stops querying.

*--image* _IMAGE_
	Kubernetes: the image in which jobs run.

*--gpl-image* _IMAGE_
	Kubernetes: copy *gpl* from this image with an init container.

*--namespace* _NAME_
	Kubernetes: the namespace. Default: that of the context.

*--context* _NAME_
	Kubernetes: the *kubectl* context. Default: the current one when the pool is added.

*--pod-template* _FILE_
	Kubernetes: a Pod manifest in YAML or JSON from which each worker's pod is made.

*--gpu-resource* _NAME_
	Kubernetes: the resource that *--gpus* requests. Default: nvidia.com/gpu.

*--force*
	With *remove*, stop and requeue the running jobs. If the pool is already being removed
	and its engine does not respond, delete it without cancelling its allocations.

*--json*
	With *logs*, print the string *text*.
	With *list*, print an object with *schema* and the list *pools*. A pool has *name*,
	*engine*, *state* (active, paused or removing), *peer*, *min*, *max*, *time_limit_ms*,
	*idle_timeout_ms*, the counts *up*, *queued* and *failures*, the messages *last_event*,
	*last_error* and *engine_problem*, and the list *allocations*. An allocation has
	*number*, *engine_id*, *state* (queued, up, unreachable or stopping), the message
	*status*, and *worker*. A value that is absent is null.

*--quiet*
	Do not confirm a change.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# LIMITS

A cluster can have 32 pools, whose *--max* values add up to 1,000. A pool can have 256
arguments for *sbatch*. Each option can have 4096 bytes, and all options and the pod
template together 32 KiB. Pools consider the first 4,096 jobs of the queue.

- Remove a pool before its peer. Otherwise its pending allocations stay queued, and exit
  as soon as they start.
- A pool starts no worker for a *--notify* command. It runs on the next worker that is up.
- Time limits assume that the clocks of the permanent peers agree.
- Workers must reach every peer that can become the leader, directly or through a relay;
  see *gpl-worker*(1).
- Jobs that were queued while a peer still ran *gpl* 0.1.0 do not run in pools.

# EXIT STATUS

*0*
	Success.

*1*
	The engine or the cluster refused the request, or the pool does not exist.

*2*
	Usage error, or an invalid option for the engine.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl pool add slurm --time 4h --max 8 --gpus 4 --cpus 16 -- --partition gpu
gpl pool add kubernetes --max 8 --image IMAGE --gpus 1 --namespace ml
gpl pool list
```

# SEE ALSO

*gpl-worker*(1), *gpl-coordinator*(1), *gpl-explain*(1), *sbatch*(1), *kubectl*(1)
