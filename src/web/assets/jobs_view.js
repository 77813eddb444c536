// The queue, and the search of all jobs.
import {badge, choice, commands, heading, loaded, note, placeholder, searchField, table} from "./components.js";
import {h} from "./dom.js";
import {counted, duration} from "./format.js";
import {explanation, jobBadge, placement, taskBar, userLink} from "./job_parts.js";
import {parameter, routeWith, withQuery} from "./route.js";

/** @typedef {import("./types.js").Job} Job @typedef {import("./types.js").Jobs} Jobs */

/** @type {[string, string][]} */
const STATES = [["active", "Queue"], ["running", "Running"], ["waiting", "Waiting"], ["succeeded", "Succeeded"],
  ["failed", "Failed"], ["cancelled", "Cancelled"], ["any", "All"]];

/** A listing does not report whether a job can ever start, so this many queued jobs are explained. */
const MAX_CHECKED_JOBS = 20;

/** @param {Jobs} page */
function pager(page) {
  /** @param {string} text @param {import("./route.js").Query} changes */
  const link = (text, changes) => h("a.button", {href: routeWith(changes), onclick: () => scrollTo(0, 0)}, text);
  return h("nav.toolbar", {"aria-label": "Pages"},
    parameter("before") && link("Newest", {before: null}),
    page.next_before && link("Older", {before: page.next_before}),
    !!page.more && [note(`${counted(page.more, "more job")} in the queue.`),
      link("All running jobs", {state: "running"}), link("All waiting jobs", {state: "waiting"})]);
}

/** @param {boolean} isQueue */
function noJobs(isQueue) {
  const all = h("a", {href: "#/jobs?state=any"}, "Show all jobs");
  if (!isQueue) return placeholder("No jobs match", all);
  return placeholder("The queue is empty", note("No job is running or waiting. To submit one:"),
    commands(["submit", "--gpus", 1, "--", "python", "train.py"]), all);
}

/** @type {import("./scope.js").View} */
export function jobsView(scope) {
  /**
   * The jobs whose explanations are open.
   * @type {Set<number>}
   */
  const expanded = new Set();

  /** @param {Job} job @param {Job[]} all */
  function reason(job, all) {
    if (job.category !== "waiting") return job.why && note(job.why);
    /** @param {Event} event */
    const ontoggle = ({target}) => {
      if (/** @type {HTMLDetailsElement} */ (target).open) expanded.add(job.job);
      else expanded.delete(job.job);
      scope.redraw();
    };
    const open = expanded.has(job.job);
    const isChecked = all.filter(({state}) => state === "queued").slice(0, MAX_CHECKED_JOBS).includes(job);
    /** @type {import("./types.js").Explanation?} */
    const checked = isChecked ? scope.poll(`jobs/${job.job}/explanation`, 20000, `verdict ${job.job}`).data : null;
    return h("details", {open, ontoggle},
      h("summary", {}, job.why || "Why is it waiting?", " ",
        checked?.verdict === "never" && badge("failed", "no machine can run it")),
      open && explanation(scope, job));
  }

  /** @param {Job} job @param {number} _ @param {Job[]} all */
  const row = (job, _, all) => ({key: job.job, cells: [
    [h("a.row-link.clipped", {href: `#/jobs/${job.job}`}, `${job.job} ${job.name || job.command_text}`),
      job.name && h("code.muted.clipped", {}, job.command_text), reason(job, all)],
    [jobBadge(job), job.tasks > 1 && !job.service && taskBar(job)],
    job.elapsed_ms !== null && duration(job.elapsed_ms),
    placement(job),
    userLink(job),
  ]});

  return () => {
    const filter = {q: parameter("q"), user: parameter("user"), before: parameter("before")};
    const isFiltered = Object.values(filter).some(Boolean);
    const state = parameter("state") || (isFiltered ? "any" : "active");
    const isQueue = state === "active" && !isFiltered;
    return h("div.stack", {},
      heading("Jobs", h("span.muted.trailing", {}, isQueue ? "Running jobs, then the queue in order" : "Newest first")),
      h("div.toolbar", {}, searchField("Search by number, name, command, directory or value", "q"),
        searchField("User", "user"), choice("State", "state", STATES, state),
        h("a.button", {href: "#/jobs/compare"}, "Compare")),
      loaded(scope.poll(isQueue ? "queue" : withQuery("jobs", {state, ...filter})), (/** @type {Jobs} */ page) => [
        page.jobs.length === 0 ? noJobs(isQueue) :
          h("section.card", {}, table("jobs", ["Job", "State", "Time", "Where", "User"], page.jobs.map(row))),
        pager(page),
      ]));
  };
}
