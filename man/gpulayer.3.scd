gpulayer(3)

# NAME

gpulayer - run Python functions on a gpl cluster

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

The package supports Python 3.8 to 3.13. Install it with pip or *gpl-python*(1).

Each remote call is a job, and is recorded in the cluster's log before it runs. It gets a
copy of the current directory as it was at the time of the call. If the script is outside
the current directory, the script's directory is copied instead. The call uses the calling
interpreter's environment, or the worker's Python if the caller is the system Python.
Anything the function prints goes to the caller's standard error.

Without a cluster, calls run on this machine. The results of a map then arrive at its end,
and *submit* blocks while every CPU is running a call.

A remote function can make remote calls. If no resources are free and the inner call needs
no more than its caller requested, it runs as a plain call in the caller's process.

# API

*function*(options)
	Decorate a function so that it can run as a job. The options are those of
	*gpl-call*(1), with underscores for dashes. A list repeats an option. _timeout_ is the
	time limit in seconds. _frameworks_, _env_ and _labels_ accept a dict. With
	_preemptible_=True, a call uses idle capacity and may be stopped and repeated.

f(x)
	Call the function locally.

f.*remote*(x)
	Run the call as a job and return its result.

f.*submit*(x)
	Submit the call and return a concurrent.futures.Future. It can be awaited, and
	cancelled even while the call is running. Its _job_ attribute is the job number. The
	program waits for pending calls before it exits. If it is killed, they are cancelled.

f.*map*(xs, ..., return_exceptions=False, timeout=None, chunksize=0)
	Return an iterator of the results, in input order. The calls form one array, as in
	*gpl-map*(1), with _chunksize_ calls per task; 0 chooses the size automatically. An
	exception, Ctrl-C or closing the iterator cancels the remaining calls. With
	_return_exceptions_, exceptions are yielded instead of raised. _timeout_ limits the
	whole map, in seconds. Terminals and notebooks show a progress line.

f.*options*(options)
	Return a copy of the function with these options added or replaced.

*Executor*(options)
	A concurrent.futures.Executor that runs each call as a job.

*run*(command, input=None, capture_output=False, text=False, check=False, options)
	Run a command through *gpl run*, like subprocess.run.

*job*(number)
	Return a handle with the methods *status*(), *wait*(), *logs*(stream), *cancel*() and
	*get*(patterns).

*serve*(command, name=NAME, local_port=0, keep=False, options)
	A context manager that starts or updates a service, waits until it is ready, forwards
	_local_port_ to it, and yields an *Endpoint*. _command_ is a list. The options are those
	of *gpl-serve*(1); _idle_ and _start_timeout_ also accept seconds. It raises *Error* if
	the service does not become ready. Unless _keep_ is true, the end of the block cancels
	the service, even one that existed before. A killed program leaves it running.

*forward*(target, port=0, remote_port=None, peers=None)
	A context manager that runs *gpl-forward*(1) and yields an *Endpoint*, or raises
	*Error*. _target_ is a name, a job number or a job handle. _port_ is [_ADDR_:]_PORT_; 0
	selects a free one.

*Endpoint*
	A local address, with the attributes _host_, _port_, _address_ (HOST:PORT), _url_
	(http://HOST:PORT) and _job_ (a job handle).

*devices*()
	Return the output of *gpl devices --json* as a dict.

# SERIALIZATION

Values are serialized with pickle protocol 4. Functions and classes are sent in the first
of these ways that applies:

. By name. The worker imports the script again, as multiprocessing does, so globals have
  the values that they get at import time.
. As source, together with the values that they refer to. This applies to lambdas, nested
  functions and definitions in notebooks. A captured value that is too large (see LIMITS
  in *gpl*(1)) is rejected; pass it as an argument instead.
. With cloudpickle, if both machines have it and use the same minor version of Python.

An argument of 64 KiB or more is identified by its content and uploaded only once. A torch
tensor on a device that the receiver lacks is loaded onto the CPU, with a warning.

# ERRORS

An exception in a remote call is raised again in the caller, with a *RemoteTraceback* as
its cause. The package also defines:

*Error*
	The call was rejected, or its interpreter exited. This is the base class of the next
	two.

*SerializationError*
	A value cannot be serialized, such as a generator, an open file or a lock.

*RemoteError*
	The type and message of a remote exception that cannot be reconstructed locally.

# INTERPRETERS

A worker keeps an idle interpreter for five minutes, with its imports and global
variables. It reuses the interpreter only for calls with the same submitter, script,
files, Python, environment variables and devices.

An idle interpreter holds its GPU for one minute, or until another job on that worker
needs it. *gpl devices* shows this.

An interpreter is not kept after a call that has secrets, runs without staging, or runs in
an overlay. Nor is it kept if the call leaves processes running or leaves files in the
job's directory open for writing.

# INTEGRATIONS

Each of these modules has a *function* decorator with the additional option _accelerator_.
Its value is "cuda", "rocm", "mps", "xpu", "cpu", or "any" for any GPU, which is the
default. The job requires a build of the framework that supports that device; see
*--integration* in *gpl-run*(1).

*gpulayer.pytorch*
	*device*() returns the job's device. Files written to *checkpoint_folder*() are
	downloaded to the caller's _checkpoints_ directory. *launch*(script, args, nodes=2,
	gpus_per_node=4) runs a script under torchrun; see *gpl-launcher*(5).

*gpulayer.jax*, *gpulayer.cupy*, *gpulayer.tensorflow*, *gpulayer.mlx*
	*device*() returns the job's device.

*gpulayer.onnxruntime*
	*providers*() returns the execution providers for an InferenceSession.

# ENVIRONMENT

*GPL_PROGRAM*
	The *gpl* binary to use instead of the one that came with the package.

# SEE ALSO

*gpl-call*(1), *gpl-map*(1), *gpl-python*(1), *gpl-run*(1)
