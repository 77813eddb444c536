gpulayer(3)

# NAME

gpulayer - Python functions on whichever machine fits

# SYNOPSIS

```
import gpulayer

@gpulayer.function(gpu="cuda", memory="16GiB", timeout=600,
                   frameworks={"jax": ">=0.4.30"})
def f(x): ...

if __name__ == "__main__":
    print(f.remote(1), list(f.map(range(100))))
```

# DESCRIPTION

For Python 3.8 to 3.13; *gpl-python*(1) installs it. A call is a job, in the cluster's log before it runs, with the
current folder as it was at that moment and the environment of the calling interpreter. With the machine's own Python
it gets the worker's; a script outside the current folder has its own folder instead. Without a cluster it runs on this
machine, a map's values come at its end, and *submit* waits while every processor has a call. What it prints comes to the caller's stderr.

*function*(options)
	A decorator. The options are those of *gpl-call*(1), with an underscore for a dash; a list repeats one. _timeout_ is
	in seconds; _frameworks_, _env_ and _labels_ take a dict.

f(x), f.*remote*(x)
	Here; there.

f.*submit*(x)
	A concurrent.futures.Future that can be awaited, and cancelled while it runs; _job_ is its number. The program's end
	waits for it. When the program is killed, its calls are cancelled.

f.*map*(xs, ..., return_exceptions=False, timeout=None, chunksize=0)
	An iterator of the values, in order; one array as of *gpl-map*(1), _chunksize_ calls a task. An exception, Ctrl-C
	or leaving it cancels the rest. A terminal and a notebook get a progress line.

f.*options*(options)
	The same function with other options.

*Executor*(options)
	A concurrent.futures.Executor.

*run*(words, input=None, capture_output=False, text=False, check=False, options)
	As subprocess.run, through *gpl run*.

*job*(number)
	Has *status*(), *wait*(), *logs*(stream), *cancel*() and *get*(patterns).

*devices*()
	What *gpl devices --json* says.

A function may call others remotely. Where nothing is free for one that needs nothing but what its caller asked
for, it runs in that one's place, as a plain call.

# WHAT TRAVELS

Values go by pickle, protocol 4. Functions and classes go by name: the script is loaded again on the worker, as
multiprocessing does it, so its globals are what loading makes of them. Those of notebooks, lambdas and inner functions
go as their source, with the values that they name; one of over 64 MiB is refused, and is better an argument. What has
no source goes by cloudpickle, if both sides have it and the same minor version of Python.

An argument of 64 KiB or more travels by its content, once. A torch tensor of a device that the receiver lacks comes to
its CPU, with a warning.

# ERRORS

An exception comes back as itself; its cause is a *RemoteTraceback*. Besides:

*Error*
	The call was refused, or its interpreter ended: says why. The base of the next two.

*SerializationError*
	Names what cannot travel: a generator, an open file, a lock.

*RemoteError*
	The type and text of an exception that cannot be made again here.

# INTERPRETERS

A worker keeps an interpreter for five minutes, with what it has imported and loaded. It serves only calls of the same
submitter with the same script, files, Python, variables and devices. One with a GPU holds it, as *gpl devices* shows, for a
minute or until another job of that worker needs one. None stays after a call with secrets, one without staging, or one
whose private copy is an overlay; nor after one that leaves processes, or files of the job open for writing. What a function keeps in
its globals stays as long.

# INTEGRATIONS

Each module has a *function* that also takes _accelerator_ ("cuda", "rocm", "mps", "xpu", "cpu", or "any" GPU, the
default), and asks for a build of its framework that can drive that: *--integration* of *gpl-run*(1).

*gpulayer.pytorch*
	*device*() is the job's. What is written to *checkpoint_folder*() comes back to _checkpoints_.
	*launch*(script, args, nodes=2, gpus_per_node=4) runs it under torchrun: *gpl-launcher*(5).

*gpulayer.jax*, *gpulayer.cupy*, *gpulayer.tensorflow*, *gpulayer.mlx*
	*device*()

*gpulayer.onnxruntime*
	*providers*(), for an InferenceSession.

# ENVIRONMENT

*GPL_PROGRAM*
	The binary to use, in place of the one that came with the package.

# SEE ALSO

*gpl-call*(1), *gpl-map*(1), *gpl-python*(1), *gpl-run*(1)
