gpl-pool(1)

# NAME

gpl-pool - start workers on Slurm or Kubernetes while jobs need them

# SYNOPSIS

*gpl pool add slurm* [_OPTIONS_] [-- _SBATCH-OPTION_...]++
*gpl pool add kubernetes* [_OPTIONS_]++
*gpl pool* [*list*] [*--json*]++
*gpl pool logs*|*pause*|*resume*|*remove* [_NAME_]

# DESCRIPTION

A pool asks an engine, Slurm or Kubernetes, for allocations that queued jobs would fit, and
starts an ephemeral worker in each; see *gpl-worker*(1). The workers have the label
*pool*=_NAME_. See _docs/pools.md_ and _docs/kubernetes.md_.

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
	Print a usage summary.

# LIMITS

A cluster can have 32 pools, whose *--max* values add up to 1,000. A pool can have 256
arguments for *sbatch*. Each option can have 4096 bytes, and all options and the pod
template together 32 KiB. Pools consider the first 4,096 jobs of the queue.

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
