gpl-quota(1)

# NAME

gpl-quota - list or set people's shares, resource caps and time limits

# SYNOPSIS

*gpl quota* [_OPTIONS_] [_NAME_]

# DESCRIPTION

A quota consists of a share, caps, and limits for each job. The share decides who goes
first on a busy cluster; see *gpl-usage*(1). The caps limit the resources that a person's jobs and
services reserve at the same time. A person inherits each value that is not set from the
default, which is initially a share of 1, without caps or limits.

Without a setting, *gpl quota* lists the quotas, or that of _NAME_. Anyone can list them.
Only administrators can change them.

_NAME_ is a person as shown by *gpl usage*: 1 to 128 bytes without *@* or control
characters. The person need not have submitted a job yet. At most 10,000 people can have
settings of their own.

A job waits while it would take its owner over a cap. A job that exceeds a cap by itself
is rejected, unless it has *--allow-pending*. Jobs with *--preemptible* do not count
against caps. Lowering a cap stops no running job.

The limits for each job apply at submission, so a change does not affect existing jobs. The
submitting command prints the defaults that a job gets.

Quotas bind only members. A client with a shared key reports its own login name, and can
report another one.

# OPTIONS

*--share* _N_
	Set the share, from 1 to 1,000,000.

*--gpus* _N_
	Set the cap on GPUs, from 0 to 1,000,000, or *none*. A MIG slice or a share of a
	GPU counts as one GPU.

*--cpus* _N_
	Set the cap on CPUs, from 0 to 1,000,000, or *none*.

*--memory* _SIZE_
	Set the cap on requested memory, up to 1024 TiB, or *none*. _SIZE_ needs a unit,
	as in *64GiB*. A job that requests no memory counts as 0.

*--default-time* _DUR_
	Set the time limit of jobs without *--time-limit*, or *none*. It applies to sessions,
	but not to services. _DUR_ is above 0 and at most 36,500 days.

*--max-time* _DUR_
	Set the longest time limit, in the same range, or *none*. A job that requests more is
	refused, and only an administrator can extend one beyond it. A job or service without a
	time limit gets this one, unless a shorter default applies.

*--default-memory* _SIZE_
	Set the memory of jobs without *--memory*, above 0 and up to 1024 TiB, or *none*. It
	is reserved, capped and enforced like *--memory*.

*--default*
	Change the default instead of a person's quota.

*--reset*
	Remove the earlier settings before applying those that are given.

*--json*
	Print an object with *schema*, *default* and the list *people*. The default and
	each person have *share* and *caps*, as in *gpl-usage*(1), and
	*default_time_ms*, *max_time_ms* and *default_memory_bytes*, which are null for none.
	A person also has *name*.

*--quiet*
	Do not confirm a change.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	Permission is denied.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl quota --default --gpus 4
gpl quota ana --share 2 --gpus none
gpl quota --default --default-time 4h --max-time 3d
gpl quota ana --reset
```

# SEE ALSO

*gpl-usage*(1), *gpl-run*(1), *gpl-explain*(1)
