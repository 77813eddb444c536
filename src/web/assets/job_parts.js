// Markup that the lists of jobs and the view of one job share.
import {badge, loaded, note, table, warning} from "./components.js";
import {h} from "./dom.js";
import {counted, decimal} from "./format.js";
import {stackedBar} from "./graphics.js";
import {parameter, withQuery} from "./route.js";

/** @typedef {import("./types.js").Job} Job */

const MAX_EXPLAINED_MACHINES = 12;

/** @param {Job} job */
export const isActive = (job) => job.category === "running" || job.category === "waiting";

/** @param {Job} job */
export const hasFailedTasks = (job) => job.category === "failed" && !job.service && job.failed_tasks.length > 0;

/** @param {Job} job */
export const jobBadge = (job) => badge(job.service && isActive(job) ? job.service.state : job.category,
  hasFailedTasks(job) ? `${job.failed} of ${job.tasks} tasks failed` : job.state_text);

/**
 * The job, or its selected task, as a command's argument.
 * @param {Job} job
 */
export const target = (job) => parameter("task") ? `${job.job}.${parameter("task")}` : job.job;

/** @param {string} id As in "12" or "12.3". */
export const runLink = (id, text = id) => h("a.row-link", {href: `#/jobs/${id.replace(".", "?task=")}`}, text);

/** @param {Job} job */
export const userLink = (job) => h("a", {href: withQuery("#/jobs", {user: job.user})}, job.user_text || job.user);

/** @param {Job} job */
export const placement = (job) => job.where.join(", ");

/** @param {Job} job */
export const taskBar = (job) => stackedBar([
  [job.succeeded / job.tasks, "good"], [job.failed / job.tasks, "bad"],
  [job.cancelled / job.tasks, "neutral"], [job.under_way / job.tasks, "busy"],
]);

/**
 * Why a job is waiting, machine by machine.
 * @param {import("./scope.js").Scope} scope
 * @param {Job} job
 */
export function explanation(scope, job) {
  return loaded(scope.poll(`jobs/${job.job}/explanation`), (/** @type {import("./types.js").Explanation} */ data) => {
    const peers = [...data.peers].sort((a, b) => Number(a.fits === "no") - Number(b.fits === "no"));
    const omitted = peers.splice(MAX_EXPLAINED_MACHINES).length;
    return h("div.explanation", {}, h("p", {}, data.headline),
      peers.map(({peer, reasons}) => h("p", {}, h("strong", {}, peer), " ",
        h("span.muted", {}, reasons.map((reason) => reason.text).join("; ") || "has the resources"))),
      omitted > 0 && note(`gpl explain ${job.job} lists ${counted(omitted, "more machine")}.`));
  });
}

/** @param {number} job @param {import("./types.js").Service} service */
export function serviceStatus(job, service) {
  const lastLines = service.last_lines.join("\n");
  return [
    note(`${service.ready} of ${counted(service.wanted, "replica")} ready, ${counted(service.restarts, "restart")}`),
    service.replaced_by &&
      note("Replaced by ", h("a", {href: `#/jobs/${service.replaced_by}`}, `job ${service.replaced_by}`)),
    service.replicas.length > 0 && table("replicas", ["Replica", "Machine", "State", "Port", "Connections", "Problem"],
      service.replicas.map((each) => ({key: `${job}.${each.replica}`, cells: [
        h("a", {href: `#/jobs/${job}?task=${each.replica}`}, `${job}.${each.replica}`),
        each.peer, badge(each.state), decimal(each.port), decimal(each.connections),
        [each.why, each.exposed && warning("Its port is open to the network.")],
      ]}))),
    lastLines && [note("Output before the last failure:"), h("pre", {}, lastLines)],
  ];
}
