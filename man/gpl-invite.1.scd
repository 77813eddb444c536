gpl-invite(1)

# NAME

gpl-invite - print a ticket with which a person or machine joins the cluster

# SYNOPSIS

*gpl invite* [_OPTIONS_] _NAME_

# DESCRIPTION

*gpl invite* prints a single-use ticket on standard output, for *gpl-join*(1). Whoever uses
it first becomes _NAME_, so send it over a private channel. *gpl-revoke*(1) cancels it. Only
administrators can invite.

Each device needs its own ticket. Devices that join under one name are one user, and have
the same role. A former member's name keeps its jobs, logs, files, homes, quota and
reservations. The command warns of that. Give a new person another name.

A worker that is not the system worker runs everybody's jobs in its own account. *gpl invite*
warns of that, unless it reaches the cluster through a system worker, here or through ssh.

# ROLES

*observer*
	Can list jobs with their command lines, machines, members and usage.

*user*
	Can also run jobs, and control and read their own.

*admin*
	Can do everything. *gpl worker* or *gpl coordinator* on an administrator's device adds
	a machine that may vote. That machine is revoked together with the name, so invite a
	server under its own name.

*worker*
	A machine that runs jobs. It never votes, serves no remote clients, and stores no copies
	of other machines' results. Its own account can view status, and drain, resume or
	remove that machine.

The account that runs any other peer, root on that machine, and a holder of the shared key
are administrators too.

To submit jobs from a machine with the role worker, join there in your own name too. Use another
account than the worker's, because its jobs could read your key.

# WHAT A WORKER MACHINE CAN READ

A machine with the role worker, including a pool's, gets the whole replicated log. Files are not in
the log, and their hashes give no access to them. Nor are the values of variables. Python arguments
are encrypted there. The machine receives these only for a job that is assigned to it. These limits
remain:

- Any job may be assigned to it, because it can claim any name, labels and hardware. It then also
  reads the output files that this job names with *--data*. A *--notify* command is a job with its
  subject's files and variables.
- Arguments are encrypted once you first invite a worker or add a pool. Those of earlier jobs are
  readable until the cluster forgets those jobs and compacts its log.
- The rest of a job's description is readable: its command line, *--notify* command, name, paths,
  launcher settings and error messages, the names of its variables and function, and the total size
  of the encrypted values.
- Files are stored by their hashes, so a worker or a user can test whether the cluster has a file
  whose exact content they guess. Pass a short password with *--secret*, not in a file.
- A former administrator's machine can still decrypt the jobs from before its revocation. A machine
  that has the shared key can decrypt all jobs from before *gpl key rotate*.

At most 500 administrators' machines get the key. Any others run encrypted jobs, but cannot rerun
them or show their options. A job's values can no longer be decrypted once administrators' machines
have been added or revoked 4,096 times.

# LIMITS

_NAME_ has 1 to 63 ASCII letters, digits, dots, underscores and hyphens, and starts with a
letter or digit. A cluster has at most 4,096 devices and machines, and 1,024 unused tickets.

# OPTIONS

*--role* _ROLE_
	Default: *user*.

*--expires* _DUR_
	How long the ticket is valid. Default: 24h. At most 30d.

*--access-for* _DUR_
	End the membership _DUR_ after joining, by each peer's clock. Another ticket renews it.
	At most 100 years. Not for administrators. By default a membership does not end.

*--quiet*
	Print only the ticket and errors.

*--peers* _HOST_[:_PORT_][,...]
	Connect through these peers. See *gpl*(1).

*--json*
	Print the ticket as the string *ticket*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	The request was refused.

*2*
	Usage error.

*125*
	No peer is reachable, or none admits this device.

# EXAMPLES

```
gpl invite bob
gpl invite lab3 --role worker | ssh lab3 'gpl join && gpl worker --detach'
```

# SEE ALSO

*gpl-join*(1), *gpl-members*(1), *gpl-revoke*(1), *gpl-key*(1)
