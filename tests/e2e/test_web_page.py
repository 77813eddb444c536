"""The page of `gpl web` in headless Chromium. The tests share one browser and one cluster with simulated GPUs."""
import json
import pathlib
import subprocess
import tempfile
import types

import pytest
from browser import PHONE, chromium, web_server
from cluster import Cluster
from conftest import eventually, worker_cpus
from PIL import Image
from processes import alive
from selenium.webdriver.common.keys import Keys
from services import SERVER
from web_lab import add_pending_pool, add_worker, cancel_allocations, member

MARKUP = "<img src=x onerror=alert(1)>"
HOSTILE = MARKUP + "\x1b[2J\u202e"
ESCAPED = MARKUP + r"\x1b[2J\u202e"
CURVES = "Chart.getChart(document.querySelector('canvas')).data.datasets.map(each => each.data.map(at => at.y))"
LOG = "document.querySelector('.log')"
LOG_IS_AT_END = f"{LOG}.scrollHeight - {LOG}.scrollTop - {LOG}.clientHeight < 2"


@pytest.fixture(scope="module")
def base():
    with tempfile.TemporaryDirectory(prefix="gpl-e2e-") as directory:
        yield pathlib.Path(directory)
        eventually(lambda: not alive(), what="that no process is left")
        assert not list(pathlib.Path(directory).glob("**/lab?/tmp/*"))


def submit_jobs(node):
    jobs = types.SimpleNamespace()
    jobs.train = node.submit("--name", "train", "--on", "lab1", "--gpus", "1", "--memory", "1Gi", "--", "sleep", "1h")
    # Memory that is in use before the job starts would make its card busy.
    eventually(lambda: node.runs(jobs.train))
    node.gpus.set(0, utilization=83, memory_mib=21914, temperature=71, watts=310)
    jobs.idle = node.submit("--name", "notebook", "--on", "lab2", "--gpus", "1", "--", "sleep", "1h")
    jobs.array = node.submit("--name", "sweep", "--array", "1-4", "--", "sh", "-c",
                             'echo "output of $GPL_TASK_ID"; [ $GPL_TASK_ID != 3 ]')
    # gpl refuses a name with control characters.
    jobs.hostile = node.submit("--name", MARKUP, "--", "sh", "-c", 'echo "$0$1" | tee "$0$1"', HOSTILE, "w" * 150)
    node("serve", "--name", "llm", "--on", "lab1", "--", *SERVER, "{port}", "v1", node.place.base, check=True)
    jobs.queued = node.submit("--name", "large", "--gpus", "2", "--", "true")
    jobs.blocked = node.submit("--name", "evaluate", "--after", jobs.train, "--", "true")
    node.submit("--label", "pool=slurm", "--", "true")
    return jobs


@pytest.fixture(scope="module")
def lab(gpl, base):
    if worker_cpus() < 2:
        pytest.skip("needs two CPUs")
    with Cluster(gpl, base, 0) as cluster:
        settings = 'gpu_idle_after = "1s"\n'
        lab1 = add_worker(cluster, 2, settings + f"labels = {{room = {json.dumps(HOSTILE)}}}\n")
        lab1.gpus.set(1, utilization=None, temperature=None, watts=None)
        add_worker(cluster, 1, settings)
        cluster.settle()
        add_pending_pool(lab1)
        try:
            with web_server(lab1.place) as url:
                yield types.SimpleNamespace(cluster=cluster, node=lab1, url=url, jobs=submit_jobs(lab1))
        finally:
            cancel_allocations(cluster)


@pytest.fixture(scope="module")
def browser(base):
    with chromium() as browser:
        yield browser


@pytest.fixture
def tab(browser):
    """For tests in which requests fail. Other console messages are errors."""
    browser.emulate()
    yield browser
    assert [entry for entry in browser.console() if entry["source"] != "network"] == []


@pytest.fixture
def page(lab, tab):
    """Shows the GPUs of the shared cluster. Any console message is an error."""
    tab.open(lab.url)
    tab.wait_for_paint()
    tab.wait_for(".machine")
    assert [entry for entry in tab.console() if lab.url.partition("#")[0] in entry["message"]] == []
    yield tab
    assert tab.console() == []


@pytest.fixture
def write_log(lab, page, base):
    """Shows a new job, and yields a function that makes it print."""
    with tempfile.NamedTemporaryFile(dir=base, buffering=0) as source:
        job = lab.node.submit("--", "tail", "-c", "+1", "-f", source.name)
        page.visit(f"/jobs/{job}")
        yield lambda text: source.write(text.encode())
        lab.node("cancel", job, check=True)


def test_a_gpu_shows_its_holder_and_load(page):
    page.wait_for(".gpus tr", "cuda:0", "RTX 4090", "train", "83%", "21.4 / 24 GiB", "71 °C", "310 W")
    page.wait_for(".sparkline")


def test_a_missing_reading_is_unknown(page):
    page.visit("/gpus?state=free")
    page.wait(lambda: page.texts(".gpus td")[1:6] == ["free", "unknown", "1 MiB / 24 GiB", "unknown", "unknown"])


def test_reserved_memory_is_distinct_from_used_memory(page):
    page.wait_for(".machine", "lab1", "Reserved by jobs: ", " CPUs, 1 / ", "Memory used")


def test_a_card_with_load_but_no_job_is_not_free(page, lab):
    lab.node.gpus.set(1, utilization=96)
    try:
        page.wait_for(".gpus tr", "cuda:1", "96%", "busy", "no job holds it")
        assert page.texts(".tile")[0] == "Free0 of 32 held, 1 busy" and page.texts(".gpus .good") == []
        page.click("Free")
        page.wait_for(".placeholder", "No GPUs match")
    finally:
        lab.node.gpus.set(1, utilization=None)


def test_a_card_is_not_free_once_its_reservation_has_started(page, lab):
    lab.node("peers", "reserve", "lab1", "cuda:1", "--for", "ana", "--reason", MARKUP, check=True)
    lab.node("peers", "reserve", "lab1", "--for", "bob", "--from", "1d", "--until", "1h", check=True)
    try:
        page.wait_for(".machine", f"cuda:1 is reserved for ana ({MARKUP}).", "Reserved for bob from ")
        page.wait(lambda: page.texts(".gpus td:nth-child(2)")[1] == "reservedfor ana")
        assert page.texts(".tile")[0] == "Free0 of 32 held, 1 reserved"
        assert b"  reserved for ana\n" in lab.node("top").stdout
    finally:
        for number in "1", "2":
            lab.node("peers", "unreserve", "lab1", number, check=True)


def test_a_gpu_has_charts_for_the_chosen_span(page):
    page.click("24h")
    page.wait_for("th", "last 24h")
    page.click("cuda:0")
    page.wait_for("h1", "lab1 cuda:0")
    page.wait(lambda: len(page.texts("canvas")) == 4)
    assert page.texts("[aria-pressed=true]") == ["24h"]


def test_the_queue_explains_a_waiting_job(page, lab):
    page.visit("/jobs")
    page.wait_for(".jobs tr", "large", "queued")
    page.evaluate(f"document.querySelector('[href=\"#/jobs/{lab.jobs.queued}\"] ~ details summary').click()")
    page.wait_for(".explanation", "lab1", "lab2", "2 requested")


def test_a_link_keeps_its_filters_in_a_new_tab_and_has_no_token(page, lab):
    assert page.route() == "/gpus"
    page.visit("/jobs")
    page.click("Failed")
    link, first = page.driver.current_url, page.driver.current_window_handle
    assert link == lab.url.partition("#")[0] + "#/jobs?state=failed"
    page.driver.switch_to.new_window("tab")
    page.open(link)
    page.wait(lambda: page.texts(".row-link") == [f"{lab.jobs.array} sweep"])
    page.driver.close()
    page.driver.switch_to.window(first)


def test_an_array_shows_its_progress_and_the_log_of_a_failed_task(page, lab):
    page.visit(f"/jobs/{lab.jobs.array}")
    page.wait_for(".card", "4 of 4 ended", "3 succeeded", "1 failed", "3failed (1)")
    page.wait(lambda: page.texts(".log") == ["output of 3"])
    assert page.texts(".heading .badge")[0] == "1 of 4 tasks failed"
    assert f"gpl rerun --failed {lab.jobs.array}" in page.texts(".command code")
    assert page.evaluate("document.querySelector('[name=task]').value") == "3"


def test_the_printed_url_can_name_a_task(page, lab):
    page.open(f"{lab.url}&job={lab.jobs.array}&task=2")
    page.wait_for(".log", "output of 2")
    assert page.route() == f"/jobs/{lab.jobs.array}?task=2"


def test_a_job_shows_its_dependencies(page, lab):
    page.visit(f"/jobs/{lab.jobs.blocked}")
    page.wait_for(".card", "Dependencies", "train", "must succeed", "running")


def test_the_log_follows_its_end_unless_the_user_scrolled_up(page, write_log):
    write_log("".join(f"line {number}\n" for number in range(3000)))
    page.wait_for(".log", "line 2999")
    assert page.evaluate(LOG_IS_AT_END) and len(page.texts(".log div")) <= 2001
    page.evaluate(f"{LOG}.scrollTop = 100")
    page.wait_for(".heading", "Paused")
    write_log("one more\n")
    page.wait_for(".heading", "new output")
    assert page.evaluate(f"{LOG}.scrollTop") == 100
    page.click("Go to end")
    page.wait_for(".log", "one more")
    assert page.evaluate(LOG_IS_AT_END)


def test_a_progress_bar_takes_one_line_across_chunks(page, write_log):
    write_log("start\r\n10%\r20%\r")
    page.wait(lambda: page.texts(".log div") == ["start", "20%"])
    write_log("\x1b[32m100%\x1b[0m\ndone\n")
    page.wait(lambda: page.texts(".log div") == ["start", "100%", "done"])


def test_markup_and_control_characters_are_shown_as_text(page, lab):
    job = f"/jobs/{lab.jobs.hostile}"
    for route, selector, text in [("/gpus", ".label", ESCAPED), ("/jobs?state=any", ".row-link", MARKUP),
                                  (job, "h1", MARKUP), (job, ".log", ESCAPED), (job, ".files", ESCAPED)]:
        page.visit(route)
        page.wait_for(selector, text)
        assert page.texts("main img") == []
        assert not {"\x1b", "\u202e"} & set(page.texts("html")[0])


def test_a_shell_reads_quoted_arguments_back_unchanged(page):
    arguments = ["plain", "", "it's $(echo x) `echo y` \\ *", "~", "a\nb'\\é!", HOSTILE]
    text = page.evaluate("import('/text.js').then(module => module.shellCommand(arguments[0]))", arguments)
    assert text.isprintable()
    assert subprocess.check_output(["bash", "-c", f"printf '%s\\0' {text}"]).decode().split("\0")[:-1] == arguments


def test_a_command_can_be_copied(page, lab):
    page.visit(f"/jobs/{lab.jobs.train}")
    page.driver.set_permissions("clipboard-read", "granted")
    page.click("Copy")
    page.wait_for("#toast", "Copied")
    assert page.evaluate("navigator.clipboard.readText()") == f"gpl logs -f {lab.jobs.train}"


def test_a_service_shows_its_replicas(page):
    page.click("Services")
    page.wait_for(".card", "llm", "1 of 1 replica ready", "gpl forward")
    page.wait_for(".replicas tr", "lab1", "ready")


def test_a_pool_shows_its_allocations(page):
    page.click("Pools")
    page.wait_for(".allocations tr", "queued", "Resources")


def test_usage_links_to_the_jobs_of_a_person(page):
    page.click("Usage")
    page.wait(lambda: page.texts("[data-label='GPUs held']") == ["2"])
    page.press("j", Keys.ENTER)
    page.wait_for(".jobs")
    assert page.route().startswith("/jobs?user=")


def test_a_job_can_be_found_and_opened_by_keyboard(page):
    page.press("2")
    page.wait_for(".jobs")
    page.press("/", "notebook", Keys.ESCAPE)
    page.wait(lambda: len(page.texts(".row-link")) == 1)
    page.press("j", Keys.ENTER)
    page.wait_for("h1", "notebook")


def test_the_theme_follows_the_system_and_can_be_switched(page):
    page.emulate(theme="dark")
    page.wait_for("[data-theme=dark]")
    page.press("t")
    page.wait_for("[data-theme=light]")
    page.press("t")


def test_a_refresh_keeps_focus_selection_and_open_details(page, lab):
    page.visit("/jobs?state=waiting")
    page.press("j", Keys.TAB, Keys.ENTER)
    page.wait_for(".explanation")
    page.evaluate("getSelection().selectAllChildren(document.querySelector('details[open] summary')"
                  ".closest('tr').lastChild)")
    state = "[document.activeElement, String(getSelection()), document.querySelector('details[open]')]"
    before = page.evaluate(state)
    lab.node.submit("--name", "newcomer", "--gpus", "2", "--", "true")
    page.wait_for(".row-link", "newcomer")
    assert all(before) and page.evaluate(state) == before


def test_a_hidden_tab_sends_no_request_until_it_is_shown(page):
    assert page.evaluate("""import('/resource.js').then(({Resource}) => {
        const original = fetch, resource = new Resource();
        let count = 0;
        window.fetch = (...values) => (count++, original(...values));
        Object.defineProperty(document, 'hidden', {value: true, configurable: true});
        resource.start('cluster');
        const whileHidden = count;
        delete document.hidden;
        document.dispatchEvent(new Event('visibilitychange'));
        resource.stop();
        window.fetch = original;
        return [whileHidden, count];
    })""") == [0, 1]


def test_no_view_overflows_at_phone_width(page, lab):
    page.emulate(PHONE)
    gpu = page.evaluate("document.querySelector('.row-link').hash")
    jobs = [f"/jobs/{job}" for job in vars(lab.jobs).values()]
    for route in "/gpus", gpu, "/jobs?state=any", "/services", "/pools", "/usage", *jobs:
        page.visit(route)
        assert page.evaluate("document.documentElement.scrollWidth") <= PHONE[0], route


def test_a_long_list_has_pages(page, lab):
    jobs = [lab.node.submit("--name", "paged", "--gpus", "2", "--no-stage", "--", "true") for _ in range(51)]
    page.visit("/jobs?q=paged")
    page.click("Older")
    page.wait(lambda: page.texts(".row-link") == [f"{jobs[0]} paged"])
    page.click("Newest")
    page.wait(lambda: len(page.texts(".row-link")) == 50)
    lab.node("cancel", *jobs, check=True)


def test_a_job_shows_what_it_used_and_requested(page, lab):
    page.visit(f"/jobs/{lab.jobs.train}")
    page.wait_for(".tile", "Peak memory", "of 1 GiB reserved")
    page.wait_for(".chart[aria-label='GPU utilization over time, peak 83%'] canvas")


def test_a_held_and_idle_gpu_is_flagged(page, lab):
    page.click("Idle")
    page.wait(lambda: page.texts(".machine h2") == ["lab2"])
    page.wait_for(".gpus .badge", "idle")
    page.click(f"{lab.jobs.idle} notebook")
    page.wait_for(".notice", "lab2 cuda:0", "idle")


def test_an_observer_sees_a_job_without_its_log(tab, lab):
    with web_server(member(lab.cluster, "guest", "observer")) as url:
        tab.open(f"{url}&job={lab.jobs.array}")
        tab.wait_for("main", "sweep", "No permission")
        assert tab.texts(".log") == []


def test_a_missing_or_wrong_token_is_explained(tab, lab):
    with web_server(lab.node.place) as url:
        tab.open(url.partition("#")[0])
        tab.wait_for("main", "needs an access token")
        tab.open(url + "0")
        tab.wait_for("main", "token is not valid")
        tab.open(url)
        tab.wait_for(".machine")


def test_the_last_data_stays_when_the_server_exits(tab, lab):
    with web_server(lab.node.place) as url:
        tab.open(url)
        tab.wait_for(".machine")
    tab.wait_for("#banner", "gpl web is not responding", "Showing data from")
    assert tab.texts(".stale .machine h2") == ["lab1", "lab2"]


def test_an_empty_cluster_explains_each_view(tab, gpl, base):
    (base / "empty").mkdir()
    with Cluster(gpl, base / "empty", 0) as cluster, web_server(add_worker(cluster, 0).place) as url:
        tab.open(url)
        for route, text in {"/gpus": "no GPUs", "/jobs": "queue is empty", "/jobs?q=x": "No jobs match",
                            "/jobs/9": "Not found", "/services": "No services", "/pools": "No pools",
                            "/usage": "No usage", "/other": "No such page"}.items():
            tab.visit(route)
            tab.wait_for(".placeholder", text)


def test_the_page_recovers_when_its_peer_restarts(tab, gpl, base):
    (base / "restart").mkdir()
    with Cluster(gpl, base / "restart", 1) as cluster, web_server(cluster.nodes[0].place) as url:
        tab.open(url)
        tab.wait_for(".machine")
        cluster.nodes[0].kill()
        tab.wait_for("#banner", "The cluster is unavailable")
        cluster.nodes[0].restart()
        tab.wait_for("#connection", "Live")


def test_a_grid_lists_its_values_as_text(page, lab):
    job = lab.node.submit("--after", lab.jobs.train, "--grid", f"tag={MARKUP}", "--grid", "seed=101:125",
                          "--", "true")
    page.visit(f"/jobs/{job}")
    page.wait_for("table.tasks", MARKUP, "120", "waiting")
    page.click("Next tasks")
    page.wait_for("table.tasks", "125")
    lab.node("cancel", job, check=True)


def test_an_open_log_survives_the_leader_and_a_lost_quorum_is_reported(tab, gpl, base):
    (base / "failover").mkdir()
    with Cluster(gpl, base / "failover", 3) as cluster, open(cluster.base / "source", "wb", buffering=0) as source:
        leader, (survivor, other) = cluster.leader(), cluster.followers()
        job = survivor.submit("--on", survivor.name, "--", "tail", "-f", source.name)
        with web_server(survivor.place) as url:
            tab.open(f"{url}&job={job}")
            source.write(b"before\n")
            tab.wait_for(".log", "before")
            leader.kill()
            successor = eventually(lambda: (node := cluster.leader()) is not leader and node)
            source.write(b"after\n")
            tab.wait(lambda: tab.texts(".log div") == ["before", "after"])
            tab.visit("/gpus")
            tab.wait_for(".heading", f"leader {successor.name}")
            other.kill()
            tab.wait_for("#banner", "no leader")
            other.restart()
            tab.wait_for("#connection", "Live")


def test_a_comparison_sorts_plots_and_shows_markup_as_text(lab, page):
    job = lab.node.submit("--grid", f"tag={MARKUP},b", "--", "sh", "-c",
                          'printf "step,loss,$0\\n1,NaN,1\\n2,-$GPL_TASK_ID.5,1\\n" > log.csv', "{tag}")
    lab.node("wait", job, check=True)
    page.visit(f"/jobs/{job}")
    page.click("Compare")
    page.wait_for(".comparison td", MARKUP)
    page.evaluate("document.querySelector('[name=metrics]').focus()")
    page.press("log.csv", Keys.ENTER)
    page.click("loss")
    page.wait(lambda: page.texts(".comparison a") == [f"{job}.1", f"{job}.0"])
    page.wait_for("figcaption", MARKUP)
    assert page.evaluate(CURVES) == [[None, -0.5], [None, -1.5]]
    page.click("Plot")
    page.wait(lambda: page.evaluate(CURVES) == [[None, -0.5]])
    assert page.texts("main img") == []


def test_a_comparison_finds_its_metrics_and_draws_only_curves(lab, page):
    rows = "step,loss,acc,final\n1,4,,\n1,,0.5,\n2,3,,\n3,NaN,,\n4,1,0.75,9\n"
    history = json.dumps({"error": [1 / n for n in range(1, 30)]})
    job = lab.node.submit("--array", "0-2", "--", "sh", "-c", '[ $GPL_TASK_ID != 0 ] && printf %s "$0" > metrics.csv '
                          '&& echo "$1" > history.json', rows, history)
    lab.node("wait", job)
    page.visit(f"/jobs/compare?jobs={job}")
    page.wait(lambda: page.texts("figcaption") == ["loss", "acc"])
    assert page.texts(".found [aria-pressed=true]") == ["metrics.csv"]
    assert page.evaluate(CURVES) == [[4, 3, None, 1]] * 2
    assert [name.strip() for name in page.texts(".legend span")] == [f"{job}.1", f"{job}.2"]
    keys = "[...document.querySelectorAll(arguments[0] + ' .key path')].map(each => each.outerHTML)"
    assert page.evaluate(keys, ".comparison tr:not(:first-child)") == page.evaluate(keys, ".legend")
    assert "0.75" in page.texts("td.number")
    page.click("history.json")
    page.wait(lambda: page.texts("figcaption") == ["error"] and "error.last" in page.texts("th"))
    assert "error" not in page.texts("th")


def test_a_task_shows_its_own_outcome_while_another_runs(lab, page):
    job = lab.node.submit("--array", "1-3", "--", "sh", "-c",
                          "case $GPL_TASK_ID in 1) kill -9 $$;; 2) exit 7;; 3) sleep 1h;; esac")
    page.visit(f"/jobs/{job}?task=2")
    page.wait(lambda: page.texts("table.tasks .badge") == ["failed (SIGKILL)", "failed (7)", "running"])
    page.wait_for(".columns", "exited with code 7")
    assert "Following" not in page.texts("main")[0]
    lab.node("cancel", job, check=True)


def test_files_are_shown_as_text_or_images_and_compared(lab, page, base):
    for width in 10, 20:
        Image.new("RGB", (width, 5)).save(base / f"{width}.png")
    markup = '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="alert(1)"/>'
    job = lab.node.submit("--grid", "width=10,20", "--", "sh", "-c",
                          'cp "$0/$1.png" plot_$1.png; printf %s "$2" | tee a.svg > svg.png', base, "{width}", markup)
    lab.node("wait", job, check=True)
    widths = "[...document.querySelectorAll('main img')].map(each => each.naturalWidth)"
    page.visit(f"/jobs/{job}?task=1")
    page.click("a.svg")
    page.wait_for(".files pre", markup)
    page.click("svg.png")
    page.wait_until("document.querySelector('main img')?.alt.includes('not a valid image')")
    page.click("plot_20.png")
    page.wait(lambda: page.evaluate(widths) == [20])
    page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(base)})
    page.click("Download")
    page.wait(lambda: (base / "a.svg").exists() and (base / "a.svg").read_text() == markup)
    page.visit(f"/jobs/compare?jobs={job}&image=plot_*.png")
    page.wait(lambda: page.evaluate(widths) == [10, 20])


def test_the_last_plot_can_be_switched_off(lab, page):
    page.visit(f"/jobs/compare?jobs={lab.jobs.array}&plot={lab.jobs.array}.1")
    page.click("Plot")
    page.wait_for(".toolbar", "4 runs, 0 plotted")


def test_the_list_marks_a_job_that_cannot_fit_and_keeps_its_position(lab, page):
    job = lab.node.submit("--allow-pending", "--gpus", "64", "--", "true")
    page.emulate((360, 200))
    page.visit(f"/jobs?q={job}")
    page.wait_for("summary", "no machine can run it")
    lab.node("cancel", job, check=True)
    page.visit("/jobs?state=any")
    page.evaluate("(scrollTo(0, 400), document.querySelector('.row-link').click())")
    page.wait_for("h1", "Job ")
    page.driver.back()
    page.wait_until("scrollY === 400 && document.querySelector('table.jobs') !== null")
