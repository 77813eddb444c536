// One job: its state, log, resources, dependencies and files.
import {Charts} from "./charts.js";
import {badge, card, commands, facts, heading, loaded, note, placeholder, table, warning} from "./components.js";
import {h} from "./dom.js";
import {bytes, counted, date, duration} from "./format.js";
import {gridTasks} from "./grid_tasks.js";
import {
  explanation, failureBadge, hasFailedTasks, isActive, jobBadge, placement, serviceStatus, taskBar, userLink,
} from "./job_parts.js";
import {resourcesCard} from "./job_resources.js";
import {LiveLog} from "./live_log.js";
import {parameter, routeWith, setParameters, withQuery} from "./route.js";

/** @typedef {import("./types.js").JobDetails} Job @typedef {import("./scope.js").Scope} Scope */

const MAX_FAILED_RANGES = 50;
const MAX_POLLED_DEPENDENCIES = 10;
const CONDITIONS = new Map([
  ["ok", "must succeed"], ["any", "must end"], ["fail", "must fail"], ["each", "must succeed, task by task"]]);

/**
 * The job, or its selected task, as a command's argument.
 * @param {Job} job
 */
const target = (job) => parameter("task") ? `${job.job}.${parameter("task")}` : job.job;

/** @param {Job} job */
function overview(job) {
  const elapsed = job.elapsed_ms !== null && duration(job.elapsed_ms);
  return h("section.card", {}, h("pre", {}, job.command_text),
    h("div.columns", {},
      facts({
        User: userLink(job), Where: placement(job), Requested: job.asked_text, Directory: job.folder,
        Priority: job.priority || null, Checkpoint: job.checkpoint_text, Outcome: job.outcome_text,
        Changes: job.changes_text,
      }),
      facts({
        Submitted: date(job.submitted_ms), Started: job.started_ms && date(job.started_ms),
        Ended: job.ended_ms && date(job.ended_ms), [job.started_ms ? "Run time" : "Wait time"]: elapsed,
        "Time limit": job.time_limit_ms && duration(job.time_limit_ms),
      })),
    job.readable && commands(
      isActive(job) ? ["logs", "-f", target(job)] : ["logs", target(job)],
      job.state === "held" && ["release", job.job],
      hasFailedTasks(job) ? ["rerun", "--failed", job.job] : [isActive(job) ? "cancel" : "rerun", job.job]));
}

/** @param {Scope} scope @param {Job} job @param {string} task */
function taskParameters(scope, job, task) {
  /** @type {{task: number, line: string?}?} */
  const data = scope.poll(withQuery(`jobs/${job.job}/parameters`, {task}), 600000).data;
  return data && h("p.toolbar", {}, `Task ${data.task} gets `, h("code", {}, `GPL_TASK_ID=${data.task}`),
    data.line !== null && [" and the argument ", h("code", {}, data.line)]);
}

/** @param {Scope} scope @param {Job} job @param {string} task */
function tasksCard(scope, job, task) {
  const {succeeded, failed, cancelled, under_way: running, waiting} = job;
  return card("Tasks",
    h("div.heading", {}, `${succeeded + failed + cancelled} of ${job.tasks} ended`,
      Object.entries({succeeded, failed, cancelled, running, waiting})
        .map(([state, count]) => count > 0 && badge(state, `${count} ${state}`)),
      h("span.muted.trailing", {}, job.rate_text)),
    taskBar(job),
    job.kind === "array" && job.readable && (job.has_grid ? gridTasks : taskParameters)(scope, job, task),
    job.failed_tasks.length > 0 && h("p.toolbar", {}, "Failed:",
      job.failed_tasks.slice(0, MAX_FAILED_RANGES).map(({first, last}) =>
        h("a", {href: routeWith({task: first})}, first === last ? `task ${first}` : `tasks ${first}-${last}`)),
      job.failed_tasks.length > MAX_FAILED_RANGES && "and more"));
}

/** @param {Scope} scope @param {Job} job */
function dependenciesCard(scope, {after = []}) {
  return after.length > 0 && card("Dependencies", after.map(({job, how}, index) => {
    /** @type {Job?} */
    const other = index < MAX_POLLED_DEPENDENCIES ? scope.poll(`jobs/${job}`, 5000).data : null;
    return h("div.toolbar", {}, h("a", {href: `#/jobs/${job}`}, `Job ${job} `, other && other.name),
      h("span.muted", {}, CONDITIONS.get(how) || how), other && jobBadge(other));
  }));
}

/** @param {Scope} scope @param {Job} job */
function filesCard(scope, job) {
  const path = withQuery(`jobs/${job.job}/files`, {task: parameter("task")});
  /** @param {import("./types.js").Files} data */
  const show = (data) => [
    data.problems.map((problem) => warning(problem)),
    data.files.length === 0 ? data.problems.length === 0 && note("No output files.") : [
      commands(["get", target(job)]),
      table("files", ["Path", "Size"], data.files.map((file) => ({key: `${file.task} ${file.path}`, cells: [
        [h("code", {}, file.path), job.tasks > 1 && h("span.muted", {}, ` (task ${file.task})`), " ",
          Boolean(file.unavailable) && badge("lost", "unavailable")],
        file.bytes !== null && bytes(file.bytes),
      ]}))),
      data.more > 0 && note(`${counted(data.more, "more file")} not listed.`),
      data.kept_until_ms && note(`Kept until ${date(data.kept_until_ms)}.`),
    ],
  ];
  return card("Files", loaded(scope.poll(path, isActive(job) ? 10000 : 60000), show));
}

/** @param {Job} job @param {string} task */
function taskField({kind, task_range: range}, task) {
  if (!range || range.first === range.last) return null;
  /** @param {Event} event */
  const onchange = (event) => {
    const input = /** @type {HTMLInputElement} */ (event.target);
    if (input.reportValidity()) setParameters({task: input.value});
  };
  return h("label", {}, kind === "gang" ? "Node " : kind === "service" ? "Replica " : "Task ", h("input",
    {type: "number", name: "task", min: range.first, max: range.last, value: task || range.first, onchange}));
}

/** @type {import("./scope.js").View} */
export function jobView(scope, id) {
  const charts = new Charts(scope);
  /** @type {LiveLog?} */
  let log = null;
  scope.onClose(() => log && log.stop());

  /** @type {string?} Chosen once, so that a later failure does not replace the log that is being read. */
  let defaultTask = null;

  /** @param {Job} job */
  function selectedTask({failed_tasks: failed, service}) {
    if (defaultTask === null) defaultTask = failed.length && !service ? `${failed[0].first}` : "";
    return parameter("task") || defaultTask;
  }

  /** @param {Job} job @param {string} task */
  function logCard(job, task) {
    if (!log || log.task !== task) {
      if (log) log.stop();
      log = new LiveLog(job.job, task, scope.redraw);
    }
    return log.card([taskField(job, task), task && failureBadge(job, Number(task))]);
  }

  return () => loaded(scope.poll(`jobs/${id}`), (/** @type {Job} */ job) => [
    heading(job.name ? `Job ${job.job}: ${job.name}` : `Job ${job.job}`, jobBadge(job),
      job.readable && h("a.button.trailing", {href: `#/jobs/compare?jobs=${job.job}`}, "Compare")),
    job.category === "waiting" ? card("Why it is waiting", explanation(scope, job)) : job.why && note(job.why),
    overview(job),
    job.service ? card("Service", serviceStatus(job.job, job.service)) :
      (job.tasks > 1 || job.has_grid) && tasksCard(scope, job, selectedTask(job)),
    dependenciesCard(scope, job),
    job.readable ? logCard(job, selectedTask(job)) :
      placeholder("No permission", note("Your key can list this job, but cannot read its log or files.")),
    job.started_ms !== null && [resourcesCard(scope, charts, job), job.readable && filesCard(scope, job)],
  ]);
}
