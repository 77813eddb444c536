gpulayer(3)

# NAME

gpulayer - run Python functions and actors on a gpl cluster

# SYNOPSIS

```
import gpulayer

@gpulayer.function(gpu="cuda", memory="16GiB", timeout=600,
                   frameworks={"jax": ">=0.4.30"})
def f(x): ...

@gpulayer.actor(gpus=1, replicas=2)
class Model(gpulayer.ActorBase):
    def __init__(self, path): ...
    @gpulayer.method
    def predict(self, batch): ...

if __name__ == "__main__":
    print(f.remote(1), list(f.map(range(100))))
    with Model.remote("weights.pt") as model:
        print(list(model.predict.map([[1, 2], [3, 4]])))
```

# DESCRIPTION

The package supports Python 3.8 to 3.15. Install it with pip or *gpl-python*(1).

Each call of a function is a job, and is recorded in the cluster's log before it runs. It gets a
copy of the current directory and its project at the time of the call. If the script is outside
the current directory, the script's directory is copied instead. The call uses the calling
interpreter's environment, or the worker's Python if the caller is the system Python.
Anything the function prints goes to the caller's standard error.

Without a cluster, or with _local_=True, calls are jobs of the private queue; see *gpl*(1). Each
takes one CPU by default, except for actors, streams, and a *remote* while no other call is open. Where the
queue ends with the program, as in a Slurm allocation, the _job_ attributes are None.

Calls that are not spawned end with their program. If *gpl* is killed with it, as in a container,
the peer cancels them: after 2 seconds on its own machine, and otherwise after 5 minutes. A
connection that only times out cancels nothing, unless it is through ssh.

A remote function can make remote calls; see NESTED CALLS. It has no terminal, so to debug it, call
it directly in a script that runs under *gpl run -t*. Calls can be made from threads, and from the
worker processes of multiprocessing, joblib, Dask and a torch DataLoader.

*gpl ls*, *gpl get* and *gpl exec* see a call's files while it runs. If the files of _out_ cannot be
downloaded, the call raises *Error*. In a map, the last result does.

# API

*function*(options)
	Decorate a function so that it can run as a job. The options are those of
	*gpl-call*(1), with underscores for dashes. A list repeats an option. _timeout_ is the
	time limit in seconds. _frameworks_, _env_ and _labels_ accept a dict. With
	_preemptible_=True, a call uses idle capacity and may be stopped and repeated.

	With _coalesce_=True, calls of *submit* in quick succession share a job, which is much
	faster for short calls. They then share its number, log and output files, and see the
	files as they are when it is submitted, usually within 50 ms. Cancelling such a call
	stops it only if it has not been sent or the job has no other pending call. A job has
	up to 4,096 calls, and up to 16 tasks unless _timeout_ or _retries_ gives each call its
	own. Results always go to the caller. A call still gets its own job if it has _out_, _checkpoint_, a
	Future or an argument of 64 KiB or more, or if another call makes it.

	Calls that take up to 50 ms on average wait on a worker, and return to the queue if it
	fails. Such a call can be listed as queued for about 200 ms after it has started. This does
	not apply to spawned, nested or streamed calls, nor to those with _out_. Waiting calls share
	the fate of the worker's running jobs if the caller's peer fails too, or cannot reach the
	restarted worker's cluster within two minutes. _assign_ahead_=True also covers longer calls, without
	that protection; see *--assign-ahead* in *gpl-run*(1).

	With _stream_=True, the large arguments and the large result of a single call pass
	between this program and the worker's memory, without being stored. Such a job cannot
	be rerun, and an argument is sent again for each call. A transfer survives a lost
	connection. After 10 minutes without one, a call that lacks an argument raises *Error*.
	After one minute, a result is stored as usual. The option has no effect on a *map* of
	several calls, on coalesced calls or on actors.

f(x)
	Call the function locally.

f.*remote*(x)
	Run the call as a job and return its result.

f.*submit*(x)
	Submit the call and return a concurrent.futures.Future. It can be awaited, passed as an
	argument (see FUTURES), and cancelled even while the call is running. Its _job_
	attribute is the job number; reading it waits until the cluster has accepted the call.
	The program waits for pending calls before it exits. If it is killed, they are
	cancelled.

	A call that the cluster refuses raises *Error*. If the cluster has accepted a call with
	the same options within the last 250 ms, *submit* does not wait for it. Should that call
	be refused after all, as on a full disk, its Future raises the error.

f.*spawn*(x)
	Submit a call that outlives this program, and return its job handle. See SPAWNED CALLS.

f.*map*(xs, ..., return_exceptions=False, timeout=None, chunksize=0, kwargs=None)
	Return an iterator of the results, in input order. The calls form one array, as in
	*gpl-map*(1), with _chunksize_ calls per task; 0 chooses the size automatically. An
	exception, Ctrl-C or closing the iterator cancels the remaining calls. With
	_return_exceptions_, exceptions are yielded instead of raised. _timeout_ limits the
	whole map, in seconds. Terminals and notebooks show a progress line.

	_kwargs_ is a dict of keyword arguments, of which every call gets its own copy. A value
	of 4 KiB or more is sent once. An input that shares a mutable object with _kwargs_ is
	serialized together with them instead, so that they stay connected.

f.*stream*(x)
	Run a generator function as a job and return a *Stream* of its items. See GENERATORS.

f.*options*(options)
	Return a copy of the function with these options added or replaced.

*actor*(options)
	Decorate a class so that its instances can live on workers. See ACTORS.

*Executor*(options)
	A concurrent.futures.Executor that runs each call as a job.

*run*(command, input=None, capture_output=False, text=False, check=False, options)
	Run a command through *gpl run*, like subprocess.run. The option *grid* takes a
	dictionary such as {"lr": [0.1, 0.01], "seed": range(3)}.

*job*(id, peers=None)
	Look up a job by number or name. The handle has the attribute _id_ and the methods
	*result*() (see SPAWNED CALLS), *status*(), *wait*(), *logs*(stream), *cancel*() and
	*get*(patterns), which warns if it renames a local file. "L3" is job 3 of the private queue.

*serve*(command, name=NAME, local_port=0, keep=False, options)
	A context manager that starts or updates a service, waits until it is ready, forwards
	_local_port_ to it, and yields an *Endpoint*. _command_ is a list. The options are those
	of *gpl-serve*(1); _idle_, _start_timeout_, _min_ready_ and
	_update_timeout_ also accept seconds. It raises *Error* if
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

# SPAWNED CALLS

*spawn* returns once the cluster has committed the job and has its files and arguments. It
waits for futures among the arguments, uploads their values, and raises their exceptions.
It raises *Error* where no private queue can stay and there is no cluster, and with _stream_ or _no_stage_.
_coalesce_ has no effect. The function's printed output stays in its
log, and _out_ files stay in the cluster until *get*().

job.*result*(timeout=None, trust=False)
	Wait for the call, and return its value or raise its exception. Each call reads the
	result again. *Error* names the job if it was cancelled or lost, is not a single call, or
	no longer has its result. A result below 1 MiB can be read even if its call was not
	spawned.

	After _timeout_ seconds it raises concurrent.futures.TimeoutError. That and Ctrl-C leave
	the job running. Each query of the cluster still gets 5 seconds, so 0 reads a result that
	exists. A download in progress is not limited. If every machine that holds the result is
	unreachable, it raises *Error* after a minute.

	Unpickling can run any code, so _trust_ is required for a job that is not your own. You are
	the same user on every machine as a member, with the same client key, also through ssh, or with a shared
	account. Otherwise each worker's local accounts are separate users.

A value of 1 MiB or more is the output file _.gpl/values/result_, and a smaller one is in
the job's standard output. Both get a second copy and follow the usual retention rules. Once
it has been read, a large value may be deleted early on a nearly full disk.

A class or function of the first program's main module is looked up by its name in the
reader's main module. If it is missing there, it is rebuilt from source that the worker has
stored. That source and the globals that it refers to must be serializable, and fit in
256 KiB. Otherwise *result* raises *SerializationError* until the reader defines the name.

# ACTORS

*actor* takes the options of *function*, except _retries_, and these:

_replicas_
	The number of instances, from 1 to 256. Each is a job with the requested resources.
	Those for which there is no room wait in the queue.

_restarts_
	How often each instance is constructed again after its process has died or its machine
	was lost, from 0 to 1000. A machine is lost when it reboots, or when *gpl peers forget* or
	_on_loss_ gives it up. With 0, nothing rebuilds the actor. Otherwise, preemption, a
	hand-back and a repetition by _on_loss_ retry or restart do not count against the number.

_concurrency_
	The number of calls that each instance runs at once, from 1, the default, to 10000.
	Calls still start in order. Above 1, plain methods run in threads, which lack the
	thread-local state of the constructor.

The decorator adds *remote* and *options* to the class, which otherwise stays as it is.
Applied to an existing class, as in *actor*(Class), it returns an object with these two
methods instead. _timeout_ limits an instance's life, and _out_ files are downloaded when
it ends. If that fails, closing it raises *Error*.
After an exception in its *with* block, fetch them with *gpl-get*(1).

Class.*remote*(x)
	Start the actor and return its handle, an *Actor*, once the first instance has been
	constructed. An exception in the constructor is raised here.

Class.*options*(options)
	Return an object whose *remote* uses these options in addition.

handle.method.*remote*(x), *submit*(x), *map*(xs, ..., return_exceptions=False, timeout=None, kwargs=None)
	Call a method, like the function calls of the same names. By default, an instance runs one call at a
	time, in the order in which they were made. *map* reads all its inputs first, and uses
	all replicas. *remote* and *submit* use one replica for as long as that lives. A Future
	can be cancelled until its call is sent. Calls of a slow method are sent one at a time,
	and short ones up to 10 ms in advance.

handle.method.*stream*(x)
	Call a generator method on the replica that *remote* uses. See GENERATORS.

handle.*close*()
	Stop the open streams, wait for the queued calls and end the actor. So do the end of a *with* block and of the
	program. An exception in the block ends the actor at once. When the last reference to
	the handle is gone, the actor ends after its queued calls and open streams.

handle.*job*, handle.*jobs*
	The job number of the replica that *remote* uses, and a list of those of all replicas.

A method of the class named _close_, _job_ or _jobs_ takes precedence over the handle's.
Attributes of the instance cannot be read through the handle. The handle works only in the
process that created it, and cannot be an argument.

When an instance dies, the calls that were sent to it raise *ActorError* and are not
repeated. Only the inputs of a *map* are sent again, to another replica or to the rebuilt
one. An input that is running when a replica is lost gets three attempts in all. A
restart waits for the pause of *--retries*, and uses the original files.

A lost connection is opened again, and calls continue where they stopped. With several
replicas, the inputs of a *map* that were on the unreachable one also go to the others, and
may therefore run twice. An actor ends itself after an hour without a connection.

An actor opens no network port. It listens on a Unix socket in a private directory, which
*gpl* connects only to the job's owner.

An actor keeps its copy of your files, whatever you edit afterwards. An exception in a
method does not end it. After Ctrl-C in a call, the method keeps running and later calls
wait for it; the queued calls of that *map* are cancelled. To call the object itself, such
as a torch module, use *handle.\_\_call\_\_.remote(x)*.

Async methods share one event loop, on the thread of the constructor. The loop pauses
during the constructor and, with a _concurrency_ of 1, during plain methods. Such code can
call asyncio.get_event_loop and asyncio.run, but not asyncio.get_running_loop. The
constructor can also call asyncio.create_task. When the actor is closed, its tasks are cancelled and get 10
seconds to end.

# GENERATORS

*stream* calls a function or method that returns a generator or another iterator, plain or
async. The resulting *Stream* is an iterator and a context manager, in
both the plain and the async form. It works only in the process that created it. Its _job_
attribute is the job number.

The generator starts without waiting for the first read. It pauses while 256 items or
16 MiB are unread; a larger item is still sent. Its exception is raised after the earlier
items, and again by each later read. A lost connection repeats and loses no items. If the
process dies or is restarted, the stream raises *ActorError*, or *Error* for a function.
Closing an actor makes its unfinished streams raise *ActorError*.

stream.*close*(), stream.*aclose*()
	Stop the generator, wait up to 10 seconds for it to end, and raise any exception of its
	cleanup. A plain generator is closed at its next yield, and an async one is cancelled.
	After the 10 seconds, a function's job is cancelled. Dropping the last reference, or
	Ctrl-C during a plain read, stops the generator without waiting.

A method's stream counts against _concurrency_ only until its first item. To limit the
number of active generators, use a semaphore in them. An async generator runs as a task. A
plain one has its own thread if _concurrency_ is above 1. Otherwise it takes turns with
other calls on one thread.

A generator that waits for another call of its actor therefore needs a _concurrency_ above
the number of such streams, unless it is async and has already yielded. A warning is printed,
once per method, when a generator has delayed other calls for 5 seconds without an item.

A function's *stream* waits for the futures among its arguments, and refuses _retries_.
Its _out_ files are downloaded before the stream ends. To read the streams of several
functions in turn, the cluster needs room for all their jobs.

# FUTURES

A Future of this package can appear anywhere in the arguments of a call, which receives its
value. The call's files are those of the moment of submission, but it gets its job when all
its futures are done. If one has failed or was cancelled, the call fails with that
exception.

The result of a function's *submit* stays on its worker if it has 1 MiB or more, and that
worker is another machine. *result*() or *exception*() downloads it, and reports *Error* if
the worker is gone. A function that takes the Future fetches the value from that worker. The value is
deleted when the Future is no longer referenced or the program ends. If the job has left
other files, it is deleted with those. Up to 8 values are downloaded at once.
*concurrent.futures.wait* with FIRST_EXCEPTION calls *exception*(), so it downloads them
too, regardless of its timeout.

An unreachable worker gets one minute to return. After that, or at once if the value is
known to be lost, the call runs again as a new job with its original files and arguments.
This happens up to _retries_ times, or once with only _on_loss_="retry" or "restart".
A call that was submitted with the Future before the
outage waits until a holder returns or is removed. A function that is not deterministic may
give later readers a different value.

The Future of a call that allows retries keeps its arguments. Stored results among them are
computed again too, if their calls allow it. A chain of calls is remembered for 100 calls or
1 GiB of arguments. Beyond that, a lost value raises *Error* if its arguments are deleted.

Values pass through the caller if they are smaller, come from or go to an actor, or involve
_no_stage_. So do those beyond the first 100 of one job.

# CHECKPOINTS

With _checkpoint_="DIR", a call or an actor saves its subdirectory DIR as in CHECKPOINTS of
*gpl-run*(1). The directory is restored before a retry, after preemption or the loss of a
machine, and before an actor restarts. The function or constructor then starts from its
beginning, and must read the directory itself. *gpl rerun --resume* continues a call that
has ended, but not an actor or a generator.

Each call of a *map* has its own checkpoint, so _chunksize_ has no effect, and the limit is
1,000 calls. Each call starts a new interpreter. Exceptions are raised when the job has ended.
The option is never taken from the project's defaults.

# NESTED CALLS

If no resources are free and an inner call needs no more than the calling function
requested, it runs as a plain call in the caller's process. Any other call is a job. If it
lacks only CPUs, it uses those of running jobs that have made calls, whether or not they
are waiting.

GPUs, memory and quotas are not lent. A call that needs what waiting callers hold is
cancelled and raises *Error*, usually within a second. A spawned call stays queued, and
only its *result* raises. If several callers block each other, one fails at a time until
the others can continue. A call keeps waiting if an unreachable machine or a pool could run
it, or if a service or an actor of the main program is in its way.

A caller is waiting while any of its threads is in *remote*, *result*, *exception*,
*await*, *spawn*, an actor's *close*, the iterator of a map or stream, or *wait* or *as_completed* of
concurrent.futures. A wait with a _timeout_ argument does not count, nor does polling. Neither does a
caller with a running thread or a pending asyncio timer, so its call stays queued. To avoid such a
wait, request GPUs only for the inner function.

A machine with the
role worker refuses nested calls. The jobs of an ephemeral worker do not find its peer, so
their calls run as they would from a shell on that machine, usually in a private queue.

# INTERRUPTS

SIGTERM and SIGINT raise KeyboardInterrupt in a running function, once. Cancellation, a time
limit and preemption all send SIGTERM. The interpreter then ends by that signal, and the call
has no result even if the function catches the exception. Compiled code that does not return
to Python is killed after the grace period; see *--grace* in *gpl-run*(1). A function's own
signal handler takes precedence. These signals end an actor at once.

# SERIALIZATION

Values are serialized with pickle. Functions and classes are sent in the first
of these ways that applies:

. By name. The worker imports the script again, as multiprocessing does; see GLOBALS.
. As source, together with the values that they refer to. This applies to lambdas, nested
  functions, and definitions in notebooks or in a script's main block. A captured value that is too large (see LIMITS
  in *gpl*(1)) is rejected; pass it as an argument instead.
. With cloudpickle, if both machines have it and use the same minor version of Python.

Buffers of 64 KiB or more, such as the data of numpy arrays and CPU tensors, are sent out
of band (pickle protocol 5). The receiver gets a private, writable copy that cannot be
resized in place. A slice of a tensor is sent without the rest of its storage. A tensor on a
device that the receiver lacks is loaded onto the CPU.

An argument of 64 KiB or more is written to _/dev/shm_, or to _$TMPDIR_ if that would take
more than half of the free space. It is identified by its content and uploaded only once.
The caller keeps up to 2 GiB of earlier arguments there for 30 seconds.

Arguments of 1 MiB or more are not uploaded if your own worker on this machine can start
the call at once, or is the only one that can run it. The call then runs on that worker,
maps them into memory, and cannot be repeated with *gpl rerun*. Results of that size return
the same way.

# GLOBALS

The worker imports the script and its modules, so a global has the value that the worker's import
gives it. If the program has changed a global since then, a call that refers to it gets the
caller's value instead. "Since then" starts at the script's last main guard, or at the end of the
import of a module. This covers modules that are not installed, and the attributes of their classes.

A call refers to the globals that are named in its function, and in the functions and classes that
it or its arguments use. A name that is computed, as for eval or vars, does not count. An actor gets the
values of the moment of its creation. A call's own changes never return to the caller.

A change is an assignment, or a change in place of plain data: a list, dict, set or deque, a numpy
array, a tensor, a dataclass, a pydantic model, a Namespace, or an instance of a class that has only
the project's classes as bases. Changes inside other objects are not seen, such as those of a torch
module, a DataFrame or a random generator. Pass these as arguments.

A changed global is sent with each later job. If it cannot be serialized, or the changed globals
exceed 64 MiB, the call raises *SerializationError*.

The unchanged globals of a call are compared at each call, and once for a whole *map*. Prefer *map*
if they are large. The comparison of a value stops after 1 GiB. It misses a change of a GPU tensor
through _data_, and of a function's attributes.

If a module is imported after a change, the plain globals that its top-level statements compute from
the changed name count as changed too. Its default arguments and class attributes do not.

Import gpulayer before the main guard, and before you change a module. Otherwise,
earlier changes are found only from the source: those of literals, assignments
under the guard, and the script's names in *global* statements.

# MODULES

The script and the modules that the program has imported from the job's directory are sent
even if ignore rules exclude them.

A transferred Python environment is examined again as soon as a package is installed or
removed. Other edits in it reach calls after at most 2 seconds.

Directories on _sys.path_ outside of the job's directory and the Python environment are
sent in part: their top-level modules, their packages with an _\_\_init\_\_.py_, and other
packages that the program has imported. From a home directory, or one with more than 200
modules, only those that were imported are sent. A package follows its own ignore rules,
and is skipped with a warning if it has more than 100 MiB or 10,000 files.

Loose data files in those directories are not sent. Put them into a package, or name them
with _data_.

Tracebacks name all of these files, and those of a transferred environment, by their paths
on the caller's machine.

# ERRORS

An exception in a remote call is raised again in the caller, with a *RemoteTraceback* as
its cause, which names the job. The package also defines:

*Error*
	The call was rejected, or its interpreter exited. This is the base class of the next
	three.

*ActorError*
	An actor has died or is closed.

*SerializationError*
	A value cannot be serialized, such as a generator, an open file or a lock.

*RemoteError*
	The type and message of a remote exception that cannot be reconstructed locally.

# INTERPRETERS

A worker keeps an idle interpreter for five minutes, with its imports and global
variables. It reuses the interpreter only for calls of the same run of a program, with the same
Python, environment variables and devices. Nested calls belong to the outer call's program. The
*gpl call* and *gpl map* commands for one file count as one program.

Each call sees its own copy of the files. The interpreter restarts, and prints the reason,
if that copy differs in a module that it has loaded, a file that it has read, or a directory that
an import has listed. Files that only compiled code has opened, as h5py and safetensors do, are not
seen; open such a file once with *open*. Changes to a memory-mapped input, such as a
numpy.memmap, can be missed. Flush it and call os.utime(path) before each call.

Changes that a call makes to the environment variables apply to later calls of the same
function only. Changes made during an import apply to all later calls.

An idle interpreter holds its GPU for one minute, or until another job on that worker
needs it. *gpl devices* shows this.

An interpreter is not kept after a call that has secrets, runs without staging, or runs in
an overlay. Nor is it kept if the call leaves processes running or leaves files in the
job's directory open for writing.

An interpreter is replaced after a CUDA or HIP error that makes all further GPU work fail,
such as an illegal memory access, a device-side assert or an uncorrectable ECC error.
Running out of memory is not such an error. This also applies within a map, and if the
function has caught the error. With HIP, a caught error is found only on the current device.
The old interpreter runs no exit handlers.

An actor is checked for such an error whenever a method raises an exception. With _restarts_,
it prints the traceback and dies, so the call raises *ActorError*. Without, it prints a
warning and keeps its process.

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

# TYPES

mypy 1.0 or newer and pyright check options, arguments and results without a plugin. They accept a
Future as the first or second positional argument. Elsewhere, write typing.cast(Any, future).

*Function*[str], *Actor*, *ActorMethod*, *Future*[str] and *Stream*[str] can be used in
annotations. The first three accept any arguments. The decorators return subtypes of
*Function* and *ActorMethod* that keep the parameters.

These two declare an actor to type checkers:

*ActorBase*
	A base class that has *remote* and *options*. Without it, mypy rejects Class.remote(),
	because it ignores class decorators. A handle has the type of its class, so a checker
	does not notice a direct call of a method or the use of an attribute through it.

*method*
	A decorator for each method that is called remotely. It returns the function unchanged.

Arguments are not checked in a call whose first or second argument is a Future, or in a
*map* with _return_exceptions_ or more than two iterables. The values in _kwargs_ are not
checked, and mypy does not check the inputs of such a map.

# HYDRA

The package is installed together with _hydra_plugins/gpulayer_launcher.py_. With
*hydra/launcher=gpl*, each run of a sweep is a function call.
The launcher's settings are the options of *function*, except _coalesce_ and
_stream_. They are resolved for each run, so they can refer to swept values.

A run's output directory is added to _out_. Other files stay on the worker unless _out_
names them. A run fails if its files cannot be downloaded. For a cancelled run, use
*gpl-get*(1). If the directory is that of an earlier run, it is uploaded first, so the
task can resume. Runs do not see each other's files.

An output directory outside of the job's directory is downloaded into a temporary
_.gpl-hydra-ID_ there, which needs room for it, and is then moved. With _no_stage_, runs
write to their directories directly, on a file system that must be shared.

In the task and in _.hydra/hydra.yaml_, *hydra.runtime.cwd*, *hydra.runtime.output_dir* and
*hydra.sweep.dir* are paths in the job's copy. Derive output paths from these. Custom
resolvers and callbacks are copied to the worker, where *on_job_start* and *on_job_end* run.

In the task, *sys.argv* has the overrides of that run and no *--multirun*, so the ranks that
Lightning starts join the run. A run cannot start another sweep of its own script with
this launcher.

The launcher is for Hydra 1.3. The sweeper receives each return value. A failed run fails the
command after the other runs of its batch have ended, and Ctrl-C cancels the unfinished ones.
*${oc.env:NAME}* is resolved on the worker, so pass a credential with *hydra.launcher.secrets=[NAME]*. Add
_multirun/_ to _.gitignore_, or later jobs upload it.

# ENVIRONMENT

*GPL_PROGRAM*
	The *gpl* binary to use instead of the one that came with the package.

# SEE ALSO

*gpl-call*(1), *gpl-map*(1), *gpl-python*(1), *gpl-run*(1)
