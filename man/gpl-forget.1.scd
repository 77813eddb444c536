gpl-forget(1)

# NAME

gpl-forget - delete the output files of ended jobs

# SYNOPSIS

*gpl forget* [_OPTIONS_] _JOB_...

# DESCRIPTION

*gpl forget* permanently deletes the output files and checkpoints of ended jobs from all
reachable machines. It reports any machine that is unreachable. The jobs remain in *gpl
status*, and their output remains available to *gpl logs*.

If an unfinished job uses the files through *--data* _JOB_:_PATH_, they are deleted when
that job ends.

_JOB_ has the same forms as in *gpl-get*(1). *all* skips jobs that have not ended.

# OPTIONS

*--everything*
	Also delete the jobs' logs, and their staged input files unless another job uses them.
	*gpl logs* and *gpl rerun --as-it-was* then fail for these jobs. An interrupted upload may have
	to start again afterwards. A machine that neither ran a job nor keeps a copy for it may
	have cached its inputs. It deletes them too, unless it is unreachable or is in a
	cluster of more than 16 machines.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--local*
	Use the private queue of this machine, not a cluster.

*--quiet*
	Print only errors.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print the list *jobs* of those that were forgotten, each with *job*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	A job does not exist or has not ended, or a machine is unreachable.

*2*
	Usage error.

# EXAMPLES

```
gpl get 12 && gpl forget 12
```

# SEE ALSO

*gpl-get*(1), *gpl-data*(1), *gpl-doctor*(1)
