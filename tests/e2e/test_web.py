"""The HTTP server and the JSON API of gpl web, without a browser."""
import contextlib
import http.client
import json
import pathlib
import re
import signal
import socket
import types
import urllib.parse

import pytest
from conftest import eventually
from machines import Machine, machines
from members import admit, ok
from sshd import Sshd

PAGE_BYTES = 256 * 1024
NO_MACHINE = ["--allow-pending", "--cpus", "4000"]
CLUSTER_PATHS = ["/metrics",
                 *(f"/api/{name}" for name in "cluster gpus jobs queue counts services pools usage".split())]
FETCH = """
import http.client, json, sys
results = []
for path in sys.argv[3:]:
    connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
    connection.request("GET", path, headers={"Authorization": "Bearer " + sys.argv[2]})
    response = connection.getresponse()
    results.append([response.status, response.read().decode()])
print(json.dumps(results))
"""


class Web:
    """A running `gpl web`. Leaving the context checks that it exits with 0."""

    def __init__(self, place, *arguments, **options):
        self.place = place
        self.process = place.start("web", "--port", "0", *arguments, **options)
        self.url = self.process.stdout.readline().decode().strip()
        assert self.url, self.process.communicate()
        port, self.token = re.match(r"http://127\.0\.0\.1:(\d+)/#token=(\w+)", self.url).groups()
        self.port = int(port)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.messages = self.process.communicate(timeout=30)[1].decode()
        assert self.process.returncode == 0, self.messages

    def request(self, path, method="GET", body=None, **headers):
        headers = {"Authorization": f"Bearer {self.token}", **headers}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)) as connection:
            connection.request(method, path, body, {name: value for name, value in headers.items() if value})
            response = connection.getresponse()
            return types.SimpleNamespace(status=response.status, headers=response.headers, body=response.read())

    def api(self, path, **query):
        response = self.request(f"/api/{path}?{urllib.parse.urlencode(query)}")
        assert response.status == 200, response.body
        return json.loads(response.body)

    def connect(self, data):
        connection = socket.create_connection(("127.0.0.1", self.port), timeout=30)
        connection.sendall(data)
        return connection

    def fetch_on_machine(self, *paths):
        """Returns (status, body) for each path, from within the machine's network namespace."""
        done = self.place.command("/usr/bin/python3", "-c", FETCH, self.port, self.token, *paths, check=True)
        return json.loads(done.stdout)

    def await_log(self, job, **query):
        return eventually(lambda: (page := self.api(f"jobs/{job}/log", **query))["chunks"] and page, what="output")


def submit(place, script, *options, wait=True):
    job = place("submit", *options, "--", "sh", "-c", script, check=True).stdout.decode().strip()
    if wait:
        place("wait", job)
    return job


def text_of(page):
    return "".join(chunk["text"] for chunk in page["chunks"])


def until_exists(path):
    return f"until [ -e {path} ]; do sleep 0.02; done"


@pytest.fixture
def web(peer):
    with Web(peer.place) as server:
        yield server


def test_cluster_data_needs_the_token_in_the_header(web):
    for path in CLUSTER_PATHS:
        assert web.request(path).status == 200, path
        for wrong in (None, "Bearer", f"Bearer {web.token[:-1]}", f"Bearer {web.token[:-1]}x", f"Basic {web.token}"):
            response = web.request(f"{path}?token={web.token}", Authorization=wrong, Cookie=f"token={web.token}")
            assert response.status == 401


def test_assets_are_public_and_have_security_headers(web):
    for path, kind in (("/", "text/html"), ("/chart.min.js", "text/javascript")):
        response = web.request(path, Authorization=None, Origin="http://other.invalid")
        assert (response.status, response.headers.get_content_type()) == (200, kind)
        assert "default-src 'none'" in response.headers["Content-Security-Policy"]
        assert response.headers["X-Content-Type-Options"] == "nosniff"
        assert not {"Set-Cookie", "Access-Control-Allow-Origin"} & set(response.headers)


def test_a_foreign_host_is_refused(web):
    for path in ("/", "/api/cluster"):
        for host in ("other.invalid", "localhost.invalid", "127.0.0.1.invalid:80", "localhost:80@other.invalid"):
            assert web.request(path, Host=host).status == 403
        for host in ("localhost", "LOCALHOST:9", "[::1]:9000"):
            assert web.request(path, Host=host).status == 200


def test_only_get_and_head_are_served(web):
    for method in ("POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "UNKNOWN"):
        assert web.request("/api/cluster", method).status == 405
    with web.connect(b"HEAD / HTTP/1.1\r\nHost: localhost\r\n\r\n") as connection:
        response = connection.makefile("rb").read()
    assert response.startswith(b"HTTP/1.1 200") and response.endswith(b"\r\n\r\n")


def test_oversized_requests_are_refused(web):
    assert web.request("/", Padding="x" * 100_000).status == 431
    assert web.request("/" + "x" * 9000).status == 431
    assert web.request("/", body=b"x" * 100_000).status == 413


def test_slow_clients_do_not_block_others(web):
    with contextlib.ExitStack() as stack:
        for data in [b"", b"GET / HTTP/1.1\r\nHo", b"GET /chart.min.js HTTP/1.1\r\nHost: localhost\r\n\r\n"] * 100:
            stack.enter_context(web.connect(data))
        assert web.api("cluster")["voters"] == 1


def test_errors_are_json_with_a_status(web, run):
    job = submit(run, "true")
    invalid = ["jobs?limit=0", "jobs?state=x", "jobs?before=%22%5C%0A%FF", "jobs?q=" + "x" * 257, "gpus?points=301",
               f"jobs/{job}/log?cursor=x", f"jobs/{job}/log?task=1"]
    missing = ["jobs/0", "jobs/99", "jobs/99/log", "jobs/x", f"jobs/{job}/x", "gpus?peer=none", "../index.html"]
    for status, paths in ((400, invalid), (404, missing)):
        for path in paths:
            response = web.request(f"/api/{path}")
            assert response.status == status and json.loads(response.body)["error"], path


def test_metrics_have_the_content_type_of_prometheus(web):
    response = web.request("/metrics")
    assert response.headers["Content-Type"].startswith("text/plain; version=0.0.4")
    assert b"# TYPE gpl_" in response.body


def test_jobs_are_filtered_and_paged_newest_first(web, run):
    for script in ("true", "exit 3", "echo needle"):
        submit(run, script)
    run("cancel", submit(run, "true", *NO_MACHINE, wait=False), check=True)
    submit(run, "true", *NO_MACHINE, wait=False)

    def listed(**query):
        page = web.api("jobs", **query)
        return [job["job"] for job in page["jobs"]], page["next_before"]
    assert listed(limit=3) == ([5, 4, 3], 3)
    assert listed(limit=2, before=3) == ([2, 1], None)
    assert listed(q="NEEDLE echo") == ([3], None)
    for state, jobs in {"succeeded": [3, 1], "failed": [2], "cancelled": [4], "waiting": [5]}.items():
        assert listed(state=state) == (jobs, None)
        assert web.api(f"jobs/{jobs[0]}")["category"] == state


def test_a_search_finds_what_the_page_shows_and_an_exact_number_first(web, run):
    first = submit(run, "echo 'Résumé' {opt}", "--grid", "opt=adam,sgd")
    second = submit(run, f"echo {first}")

    def found(text):
        return [job["job"] for job in web.api("jobs", q=text)["jobs"]]
    for text in web.api(f"jobs/{first}")["command_text"], "RÉSUMÉ", "opt=sgd":
        assert found(text) == [int(first)]
    assert found(run.work) == [int(second), int(first)]
    assert found(first) == [int(first), int(second)]


def test_a_waiting_job_has_an_explanation_and_no_output(web, run):
    job = submit(run, "true", *NO_MACHINE, wait=False)
    assert web.api(f"jobs/{job}/explanation")["peers"][0]["fits"] == "no"
    assert web.api(f"jobs/{job}/files")["files"] == []
    page = web.api(f"jobs/{job}/log")
    assert (page["chunks"], page["ended"], page["problem"]) == ([], False, None)


def test_the_cursor_continues_within_a_character(web, run):
    job = submit(run, rf"printf 'a\342\202'; {until_exists(run.base / 'go')}; printf '\254b'", wait=False)
    first = web.await_log(job)
    assert (text_of(first), first["ended"]) == ("a", False)
    assert web.api(f"jobs/{job}/log", cursor=first["cursor"])["chunks"] == []
    (run.base / "go").touch()
    run("wait", job, check=True)
    second = web.api(f"jobs/{job}/log", cursor=first["cursor"])
    assert (text_of(second), second["ended"]) == ("€b", True)


def test_a_long_log_is_read_at_its_end_with_a_gap(web, run):
    job = submit(run, f"echo a; {until_exists(run.base / 'go')}; yes | head -c 20000000; echo end", wait=False)
    start = web.await_log(job)["cursor"]
    (run.base / "go").touch()
    run("wait", job, check=True)
    for cursor, size in (("", 20_000_006), (start, 20_000_004)):
        page = web.api(f"jobs/{job}/log", cursor=cursor)
        [chunk] = page["chunks"]
        assert chunk["text"].endswith("end\n") and len(chunk["text"]) <= PAGE_BYTES
        assert chunk["skipped_bytes"] + len(chunk["text"]) == size
        assert web.api(f"jobs/{job}/log", cursor=page["cursor"])["chunks"] == []


def test_each_attempt_has_its_own_chunks(web, run):
    page = web.api(f"jobs/{submit(run, 'echo try >&2; false', '--retries', '1')}/log")
    assert [(chunk["stream"], chunk["text"]) for chunk in page["chunks"]] == [("err", "try\n")] * 2


def test_an_array_is_shown_by_task(web, run):
    job = submit(run, "echo $GPL_TASK_ID | tee out$GPL_TASK_ID; [ $GPL_TASK_ID = 3 ]", "--array", "3-5")
    assert web.api(f"jobs/{job}")["failed_tasks"] == [{"first": 4, "last": 5}]
    assert text_of(web.api(f"jobs/{job}/log")) == "3\n"
    assert text_of(web.api(f"jobs/{job}/log", task=5)) == "5\n"
    assert len(web.api(f"jobs/{job}/files")["files"]) == 3
    assert [file["path"] for file in web.api(f"jobs/{job}/files", task=4)["files"]] == ["out4"]


def test_a_task_shows_its_line(web, run):
    lines = ["<b>lr=0.2", *[str(number) * 100_000 for number in range(10)] * 5]  # more than one chunk
    (run.work / "lines").write_text("\n".join(lines))
    job = submit(run, "true", "--each-line", "lines", *NO_MACHINE, wait=False)
    tasks = [task for first in (0, 20, 40) for task in web.api(f"jobs/{job}/tasks", task=first)["tasks"]]
    assert len(tasks) == 51
    assert [task["task"] for task in tasks if task["values"] != [["line", lines[task["task"]]]]] == []
    assert web.request(f"/api/jobs/{job}/tasks?task=51").status == 400
    job = submit(run, "true", "--array", "1,5", *NO_MACHINE, wait=False)
    assert [task["task"] for task in web.api(f"jobs/{job}/tasks", task=2)["tasks"]] == [1, 5]


def test_a_file_is_sent_as_plain_bytes_up_to_a_limit(web, run):
    job = submit(run, "echo '<script>' > a.html; seq 400000 > long; truncate -s 33M huge; ln -s /etc/passwd link")

    def read(query):
        return web.request(f"/api/jobs/{job}/file?{query}")
    page = read("path=a.html")
    assert (page.body, page.headers["Content-Type"]) == (b"<script>\n", "application/octet-stream")
    assert page.headers["X-Content-Type-Options"] == "nosniff"
    assert read("path=long").body.split() == [b"%d" % number for number in range(1, 400001)]
    assert read("path=long&head=4").body == b"1\n2\n"
    assert read("path=huge").status == 413
    assert read("path=link").body == b"/etc/passwd"
    assert {read(f"path={path}").status for path in ("", "missing", "/etc/passwd", "../" * 12 + "etc/passwd")} == {502}


def test_a_name_compares_its_sweep_until_another_job_takes_it(web, run):
    first = submit(run, "true {a}", "--name", "fit", "--grid", "a=1,2")
    rerun = ok(run, "rerun", f"{first}.1")
    other = submit(run, "true", "--name", "base line")
    assert web.api(f"jobs/{first}/sweep")["jobs"] == "fit"
    rows = web.api("compare", jobs="fit,base line")["rows"]
    assert [row["label"] for row in rows] == [f"{first}.0 a=1", f"{rerun}.1 a=2", f"{other} base line"]
    with Web(run, "fit") as opened:
        assert opened.url.endswith("&compare=fit")
    submit(run, "true", "--name", "fit")
    assert web.api(f"jobs/{first}/sweep")["jobs"] == str(first)
    assert web.request("/api/compare?jobs=unknown").status == 404


def test_a_gang_has_a_log(web, run):
    job = submit(run, "echo node", "--nodes", "1")
    assert web.api(f"jobs/{job}")["kind"] == "gang"
    assert "node\n" in text_of(web.api(f"jobs/{job}/log", task=0))


def test_a_service_is_listed_and_has_a_log(web, run):
    run("serve", "--name", "files", "--", "sh", "-c",
        "echo up; exec /usr/bin/python3 -m http.server --bind 127.0.0.1 $PORT", check=True)
    [service] = web.api("services")["services"]
    assert len(service["service"]["replicas"]) == 1
    assert text_of(web.await_log(service["job"])).startswith("up\n")
    run("cancel", "files", check=True)


def test_requests_get_503_until_the_peer_is_back(web, peer):
    peer.stop()
    assert [web.request(path).status for path in ("/api/cluster", "/metrics", "/")] == [503, 503, 200]
    peer.start()
    eventually(lambda: web.request("/api/cluster").status == 200, what="the reconnection")


def test_each_stop_signal_exits_with_0(peer, run):
    for number in (signal.SIGINT, signal.SIGHUP):
        with Web(run, preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL)) as server:
            server.process.send_signal(number)
            assert server.process.wait(timeout=30) == 0


def test_bad_arguments_are_refused(web, run):
    for arguments, code in ((["--port", web.port], 1), (["--port", "65536"], 2), (["99"], 1), (["1", "2"], 2)):
        done = run("web", *arguments)
        assert (done.returncode, done.stdout) == (code, b""), arguments


def test_a_token_file_is_private_and_reused(peer, run):
    with Web(run, "--token-file", "token") as first, Web(run, "--token-file", "token") as second:
        assert first.token == second.token == (run.work / "token").read_text().strip()
    assert (run.work / "token").stat().st_mode & 0o777 == 0o600


def test_a_weak_or_public_token_file_is_refused(peer, run):
    for content, mode in (("", 0o600), ("short", 0o600), ('"' * 40, 0o600), ("x" * 40, 0o644)):
        (run.work / "token").write_text(content)
        (run.work / "token").chmod(mode)
        done = run("web", "--port", "0", "--token-file", "token")
        assert done.returncode == 1 and b"token file" in done.stderr


@pytest.mark.parametrize("env, has_snap", [({"BROWSER": "missing:xdg-open %s"}, False), ({"DISPLAY": ":99"}, True)])
def test_the_browser_gets_a_private_file_instead_of_the_token(peer, run, env, has_snap):
    record = run.base / "opened"
    (run.bin / "xdg-open").write_text(f'#!/bin/sh\nprintf %s "$*" > {record}\n')
    (run.bin / "xdg-open").chmod(0o755)
    if has_snap:
        (run.home / "snap").mkdir()
    job = submit(run, "true")
    with Web(run, "last", env=env) as server:
        file = pathlib.Path(eventually(lambda: record.exists() and record.read_text(), what="the browser"))
        assert file.parent == (run.home if has_snap else run.tmp) and file.stat().st_mode & 0o777 == 0o600
        assert server.url.endswith(f"&job={job}") and server.url in file.read_text()
    assert not file.exists()


def test_a_missing_browser_is_reported_unless_none_is_wanted(peer, run):
    for arguments in ([], ["--no-open"]):
        with Web(run, *arguments, env={"BROWSER": "missing"}) as server:
            server.api("cluster")
        assert ("cannot open a browser" in server.messages) == (not arguments)


def test_an_ssh_session_gets_a_forwarding_hint(peer, run):
    with Web(run, env={"SSH_CONNECTION": "127.0.0.1 1 127.0.0.1 22"}) as server:
        pass
    assert f"-L {server.port}:127.0.0.1:{server.port} " in server.messages


class TestOtherUsers:
    @pytest.fixture(scope="class")
    def site(self, gpl):
        """One host with a worker, and users who have their own directories and therefore no socket."""
        with machines(gpl, 1, names=["login"]) as [login]:
            address, users = "127.0.0.1:7457", {}
            login.write_config(f'mdns = false\nlisten = "{address}"\n')
            login.work_on()
            for name in ("observer", "client", "member", "laptop"):
                (login.base.parent / name).mkdir()
                users[name] = Machine(gpl, login.base.parent / name, login.host, name)
                users[name].write_config("mdns = false\n")
            job = submit(login, "echo $WORD", "--env", "WORD=private")
            yield types.SimpleNamespace(job=f"/api/jobs/{job}", address=address, login=login, **users)

    @pytest.mark.parametrize("role", ["observer", "client"])
    def test_a_derived_key_sees_status_but_not_the_output_of_others(self, site, role):
        machine = getattr(site, role)
        machine.take_key(site.login, role)
        public = [*CLUSTER_PATHS, site.job, f"{site.job}/explanation", f"{site.job}/resources"]
        private = ["log", "files", "file?path=a", "tasks"]
        with Web(machine, "--peers", site.address) as server:
            responses = server.fetch_on_machine(*public, *(f"{site.job}/{name}" for name in private))
        assert [status for status, _ in responses] == [200] * len(public) + [403] * len(private)
        assert "private" not in str(responses)

    def test_a_member_reads_an_own_log_until_revoked(self, site):
        admit(site.login, site.member, "ana")
        job = submit(site.member, "echo mine")
        server = Web(site.member)
        [(_, log)] = server.fetch_on_machine(f"/api/jobs/{job}/log")
        assert text_of(json.loads(log)) == "mine\n"
        ok(site.login, "revoke", "ana")
        server.process.communicate(timeout=30)
        assert server.process.returncode == 125

    def test_the_cluster_is_reached_through_ssh(self, site):
        Sshd(site.login).admit(site.laptop)
        with Web(site.laptop, "--peers", "ssh://login") as server:
            cluster, log = (json.loads(body) for _, body in server.fetch_on_machine("/api/cluster", f"{site.job}/log"))
        assert cluster["peers_argument"] == "--peers ssh://login"
        assert text_of(log) == "private\n"
