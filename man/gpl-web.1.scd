gpl-web(1)

# NAME

gpl-web - show a cluster's GPUs, jobs and logs in a browser

# SYNOPSIS

*gpl web* [_OPTIONS_] [_JOB_]

*gpl web* [_OPTIONS_] *--tensorboard* _JOB_...

# DESCRIPTION

*gpl web* serves a read-only web page on 127.0.0.1, prints its URL on standard output, and
opens it in a browser. The page shows GPUs, the queue, jobs, services, pools and usage. It
loads nothing from other hosts. The states of GPUs are those of *gpl-status*(1). A card that
no job holds is also *busy* from 10% utilization, although jobs may start on it, and
*reserved* during a reservation for people. Neither counts as free.

A job's page lists its tasks and output files. It shows text files and images (PNG, JPEG,
GIF, WebP, AVIF and BMP), and downloads files. HTML and SVG appear as text.

The button *Compare* opens the table of *gpl-compare*(1), for job numbers, names, *last* or
*all*. A name means its sweep. The page offers the metrics files that it finds, and reads the
first one unless you choose another. It plots up to 12 metrics of up to 24 runs, sampled at
200 points. It also shows one image of each of these runs. In the list of images, \* stands
for a number or a grid value, and selects each run's newest match.

The search covers a job's number, name, user and command. For jobs that you may read, it also
covers the directory and the values of *--grid*.

With _JOB_, the page opens at that job. See JOBS in *gpl*(1). The log of an array opens at
its first failed task, if there is one. A sweep of several jobs opens at its comparison.

The command is an ordinary client, and the page shows only what your key may read. Logs and
files are limited to a job's owner and administrators. An observer can read neither.

The command runs until it receives SIGINT, SIGTERM or SIGHUP. The cluster must be reachable
at the start. After that, the command keeps reconnecting unless the cluster refuses its key.
Requests get status 503 while there is no connection.

To view a remote cluster, run *gpl web --peers ssh://*_HOST_ on your own computer.
Alternatively, run *gpl web* on the remote machine and forward its port with *ssh -L*. The
local port may differ from the remote one.

Links that you copy from the address bar do not contain the token. They work for anyone
who has opened their own *gpl web* on the same port. Another device, such as a phone,
needs an ssh tunnel to that port.

# OPTIONS

*--no-open*
	Print the URL without opening a browser.

*--port* _N_
	Listen on this port, and fail if it is in use. 0 selects a free port. The default is
	7480, or a free port if that is in use.

*--tensorboard*
	Run the *tensorboard* on your PATH instead of the page, by default on port 6006 of
	127.0.0.1. It shows the jobs' event files, with a run for each task, which a grid
	labels with its values. *gpl get --follow* keeps them up to date in a private directory
	below *$TMPDIR*, which is removed at exit. TensorBoard keeps serving after the jobs have
	ended. It has no token, so every user of this machine can connect to it.

*--token-file* _FILE_
	Use the token in _FILE_, so that it stays valid across restarts. A missing file is
	created with mode 0600. The file must belong to you or to root. Its group may have read
	access, and other users must have none. A token has 32 to 256 letters, digits, hyphens
	or underscores. By default, each start generates a new token.

*--everyone*
	Make *last* include other users' jobs.

*--quiet*
	Print only the URL and errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers, or through *ssh://*[_USER_@]_HOST_. See *gpl*(1).

*--json*
	Print the address as the string *url*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# METRICS

The path */metrics* serves the output of *gpl-metrics*(1), and needs the token. Run
*gpl web* on the machine of Prometheus with *--no-open*, *--port* and *--token-file*. Name
the same file as *credentials_file* under *authorization* in the scrape configuration.

# SECURITY

Anyone who has the token and can connect to the port can read what you can, including logs.
Remove the token from a link before you share it.

The token is in the URL's fragment, and the page sends it as *Authorization: Bearer*
_TOKEN_. Only the page's static files are served without it. The server uses no cookies and
allows no cross-origin reads. It accepts only GET and HEAD without a body. The Host header
must be *localhost*, *127.0.0.1* or *[::1]*, with any port. There is no TLS.

The token never appears on a command line. The browser gets a redirect file with mode 0600,
which is removed after 60 seconds or at exit. The file is in *$TMPDIR* or */tmp*. If
*~/snap* exists, it is in the home directory, where a snap can read it. If your browser
cannot read the file, open the printed URL.

While *gpl web* is stopped, another local user can listen on its port and receive the token
from Prometheus, or from your browser's storage if you visit that port.
With *--token-file*, that token is valid again after
the next start. On a shared machine, use a token file only with an observer's key.

# LIMITS

- The request line and the headers are limited to 8 KiB, and must arrive within 10 seconds.
  The client must read the response within 60 seconds. A connection carries one request.
- At most 128 connections are open. A further one closes an old one. Connections without
  the token are closed first, unless they are the minority.
- Four requests run at a time, not counting logs, tasks and files. At most 256 are pending.
  A request gets status 504 after 15 seconds.
- A log shows one task, node or replica. It opens with the last 128 KiB of each stream. An
  update has at most 256 KiB and 4,096 changes of stream, and waits up to 10 seconds.
  Faster output appears with gaps; use *gpl-logs*(1) to read it. Updates cover at least
  the last 64 attempts. A function call shows only its standard error.
- A list has at most 200 jobs per page, 200 services or 1,000 files. The queue order covers
  the first 200 active jobs. A search text is limited to 256 bytes.
- An image or a download has at most 32 MiB; use *gpl-get*(1) for more. A text file shows
  its first 256 KiB.
- The first 20 queued jobs of a list are marked if no machine can run them.
- A GPU's history covers at most 24 hours in 300 points. All GPUs of a view share 16,000
  points.

The JSON API under */api* is private to the page. Scripts should use the *--json* options.

# ENVIRONMENT

*BROWSER*
	A colon-separated list of commands, of which the first installed one is used. Arguments
	are split at spaces, without quoting. The redirect file replaces *%s*, or is appended.

*DISPLAY*, *WAYLAND_DISPLAY*
	Without *BROWSER*, *xdg-open* is used if one of these is set. Otherwise no browser opens.

*SSH_CONNECTION*
	If set, the command prints the *ssh -L* command that forwards its port.

# EXIT STATUS

*0*
	A signal stopped the command.

*1*
	There is no such job, or the port or the token file is unusable. With *--tensorboard*,
	also if that program is missing or exits, or the jobs have left no event files.

*2*
	Usage error.

*125*
	The cluster is unreachable at the start, or it refuses the key.

# CREDITS

*gpl web* includes Chart.js and http-parser, both under the MIT license.

# SEE ALSO

*gpl*(1), *gpl-top*(1), *gpl-metrics*(1), *gpl-status*(1), *gpl-logs*(1)
