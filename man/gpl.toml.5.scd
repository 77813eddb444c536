gpl.toml(5)

# NAME

gpl.toml - the configuration of gpl

# SYNOPSIS

_~/.config/gpl/gpl.toml_

# DESCRIPTION

A file in TOML 1.0. It need not exist: every key has a default. _XDG_CONFIG_HOME_, when it is set to an
absolute path, takes the place of _~/.config_. A key that is unknown or of the wrong type stops *gpl*
with a line that names the file, the line and the nearest known key. A file larger than 1 MiB is refused.

# KEYS

*forward_env* = [_GLOB_, ...]
	Variables of the caller's environment that every job gets. *\** stands for any run of characters, *?* for
	one, and a glob must match the whole name. SLURM_\*, OMPI_\* and PMI_\* are not forwarded even when they
	match: a launcher inside the job would take them for its own batch system's. *--env* of *gpl-run*(1) can
	set them. Default: none.

*environments* = [_DIR_, ...]
	Python environments to look at besides those found where they usually are. Default: none.

*overlay* = _true_|_false_
	Whether the private copies of large trees may be overlays on this worker: *gpl-run*(1), STAGING. Default: true.

How this machine finds its cluster, and is found by it. All of these need a cluster key: see *gpl-key*(1).

*peers* = ["_HOST_[:_PORT_]", ...]
	Peers to ask first: names or addresses, IPv6 with a port in brackets. A few are enough, they know the
	others. Commands ask them when no peer runs on this machine, and *gpl worker* joins through them.
	*--peers* and _GPL_PEERS_ go before it. Without a port: 7457. Default: none.

*listen* = "_ADDR_:_PORT_"
	Where *gpl worker* takes connections: a numeric address of this machine. *--listen* goes before it.
	Default: "[::]:7457", every address, IPv4 too.

*mdns* = *true*|*false*
	Whether to look for peers on the local network, and, while *gpl worker* runs, to be seen there, by multicast
	DNS. Default: true.

What this machine lends to others, through *gpl worker*. What is not said is lent whole. More than there is, and
devices that are not there, stop the worker at its start with a line that says what there is.

*devices* = [_DEVICE_, ...]
	By id ("cuda:0") or by kind ("rocm", all of them). An empty list, or ["none"]: no devices; ["all"]: all.
	*--offer* of *gpl worker* goes before it. Default: all.

*cpus* = _N_
	Processors, of those that the worker itself may use. *--cpus* goes before it. Default: all.

*memory* = "_SIZE_"
	Main memory: "24Gi", "16G". Where the machine does not tell how much it has (no _/proc_), jobs that ask for
	memory run there only when this says so. *--memory* goes before it. Default: all.

*hours* = "_HH:MM-HH:MM_"
	When new jobs may start, by the machine's local time; several with commas between, over midnight too:
	"20:00-08:00,12:00-13:00". What runs when they end goes on. Default: always.

*labels* = {_KEY_ = "_VALUE_", ...}
	What jobs may ask for with *--label*. Keys and values may have 4096 bytes together. Default: none.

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

*gpl*(1), *gpl-run*(1)
