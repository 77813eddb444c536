gpl-rerun(1)

# NAME

gpl-rerun - submit jobs again

# SYNOPSIS

*gpl rerun* [_OPTIONS_] _JOB_... [*--* _COMMAND_ [_ARG_...]]

# DESCRIPTION

*gpl rerun* submits a new job with the command and options of each _JOB_, and prints the
new numbers, one per line. The original job is not changed and need not have ended. Only
its submitter and the owner of the peer can rerun it. Rerunning a service that has not
ended updates it, which replaces the original job; see *gpl-serve*(1).

Jobs that are rerun together keep their dependencies (*--after*) on each other, and are
submitted in that order. Other dependencies are not carried over, except those on the jobs of inputs.

If a dropped dependency has not succeeded, *gpl rerun* prints a warning. With
*--after* _JOB_:each, a task whose counterpart is not rerun waits for the success of all
rerun tasks of _JOB_.

In the directory where you submitted the job, the new job gets the current files, *--data*
paths, Python environment and secrets. You can therefore fix a script and rerun the failed
tasks. Project defaults, job files, environment
files, the lists of *--each-line* and *--each-file*, and #SBATCH lines are not read again. Uploads from outside the
project need the same permission as for *gpl run*. So does a tracked link, unless you have
uploaded through it from this machine, and its target is unchanged;
see *gpl-job*(5).

Inputs from other jobs (*--data* _JOB_:_PATH_) are fetched again, on the original condition.
If that was success and _JOB_ failed, rerun _JOB_ too, or pass *--after* _JOB_:any.
The rerun is rejected if such a job is no longer in the cluster's history, and fails if its
files were deleted, also with *--as-it-was*. If _JOB_ is rerun in the same command, the
input has its new files, and those of the tasks that had succeeded.

The new job gets the original files in any other directory, for another user's job, and
for a Python function. *gpl rerun* reports which files it used. Secrets are deleted when a
job ends, so a rerun with the original files needs each *--secret* again. An actor cannot
be rerun. The rerun of a call whose arguments were in shared memory fails; see *gpulayer*(3).

The new job has the original's variables, including the inherited ones. They are deleted with
the job's source, and a rerun is then refused. Standard input is not stored. If the original had a
pipe or file there, a rerun that reads its input fails with exit code 125.

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last* or *all*. See JOBS in
*gpl*(1). _JOB_._TASK_ and _JOB_._FIRST-LAST_ select tasks of an array, as in *14.17* and
*14.100-199*.

Tasks selected from one array form one new array with the same task numbers and %_N_
limit. If they have more gaps than one array allows (see LIMITS in *gpl*(1)), several
arrays are submitted. *SLURM_ARRAY_TASK_COUNT*, *SLURM_ARRAY_TASK_MIN* and
*SLURM_ARRAY_TASK_MAX* still describe the original array.

The new array has only the selected tasks. To pass the files of all tasks to another job,
use *--data* _NEW_:_PATH_.

# CHANGING THE JOB

*gpl rerun* takes every job option of *gpl submit*; see *gpl-run*(1). The new job keeps each
option that you do not name. _COMMAND_ replaces the whole command, unless it consists of job
numbers or names, which count as further jobs. The files follow the rules
above, so pass *--as-it-was* to change an option but not the code.

- An option with one value replaces the old value. A flag cannot be turned off.
- A repeatable option adds a value. A variable, secret, label, framework, grid parameter or
  data of the same name is replaced.
- *--gpus 0* drops all GPU options. An empty *--on*, *--gpu-model*, *--name* or *--notify*
  removes that option.
- An *--on* whose machine has left the cluster is dropped, unless you pass *--allow-pending*.
- *--image* and *--environment* replace each other, and so do *--same-path* and *--no-same-path*.
- *--array* %_N_ changes only the limit. For a grid or *--each-line*, a range selects among the
  job's tasks. For any other job, it gives the new task numbers.
- With *--grid*, the new job has each point that agrees with a selected task in the other
  parameters. *gpl rerun 14.3 --grid seed=1:5* repeats task 3 with five seeds. With *--resume*,
  each parameter must keep its number of values, and a new one must have one value.
- *--each-line* and *--grid-file* replace the list of tasks, so they cannot be combined with
  *--resume* or with a selection of tasks.

With the original files, only the paths that you name are uploaded. They are relative to the
current directory. A new PYTHONPATH is passed as text, without copies of its directories.
*--no-stage*, *--no-project-files*, and an *--environment* with a lock file or editable installs, need the current
files.

*--nodes* applies to each task of an array. A batch script keeps its nodes, and
its _COMMAND_ must start with the script. A Python call keeps its function and arguments.
Change the options that only services have with *gpl-serve*(1).

# OPTIONS

*--failed*
	Rerun only the jobs and array tasks that failed.

*--missing*
	Rerun only the jobs and array tasks whose output files are gone: lost with a machine,
	deleted, damaged, or unverified after a power loss. Files on a machine that is only
	unreachable do not count; see *forget* in *gpl-peers*(1). With *--failed*, rerun both
	kinds. A job that was submitted while a peer still ran *gpl* 0.1.0 is skipped with a
	warning.

*--resume*
	Start each task from its newest checkpoint: that of _JOB_, or else of the job that _JOB_
	reran, and so on. The *--out* files that it holds become results of the new job too.
	Without any checkpoint, the job starts as _JOB_ did. The rerun is rejected if the
	checkpoint was lost, or an input from another job. Name that job too, to create the input
	again. If _JOB_ had no *--checkpoint*, pass one: the new job starts with the matching
	output files. Otherwise, such a job starts over if it is a stage of a resumed pipeline.

*--generation* _WHICH_
	With *--resume*, *previous* takes the checkpoint before the *latest* one, for example
	after a torn save. *unsaved* adds the newer files that the job left on its machine, which
	must be reachable. After a crash, those may be incomplete.

*--append*
	Add the arguments after *--* to the job's command, instead of replacing it.

*--as-it-was*
	Use the original files and Python environment, even in the job's own directory.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only the new job numbers and errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The object is {"schema": 1, "jobs": [...]}. Each element has *job*, the new job number,
and *rerun_of*, the original one.

# EXIT STATUS

With several jobs, the highest code applies.

*0*
	Success.

*1*
	A job does not exist, or the new job was rejected.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl rerun 12
gpl rerun $(gpl status -q --failed --since 1h)
gpl wait $(gpl rerun last)
gpl rerun --failed --missing 14
gpl rerun --resume --time-limit 8h 12
gpl rerun 12 --as-it-was --gpu-memory 40G -- python train.py --batch 64
gpl rerun sweep --failed --grid batch=16
```

# SEE ALSO

*gpl-submit*(1), *gpl-wait*(1)
