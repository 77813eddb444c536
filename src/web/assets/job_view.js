// One job: its state, log, resources, dependencies and files.
import {Charts} from "./charts.js";
import {badge, card, commands, facts, heading, loaded, note, placeholder} from "./components.js";
import {h} from "./dom.js";
import {date, duration} from "./format.js";
import {filesCard} from "./job_files.js";
import {
  explanation, hasFailedTasks, isActive, jobBadge, placement, serviceStatus, target, taskBar, userLink,
} from "./job_parts.js";
import {resourcesCard} from "./job_resources.js";
import {LiveLog} from "./live_log.js";
import {parameter, routeWith, setParameters, withQuery} from "./route.js";
import {taskTable} from "./task_table.js";

/** @typedef {import("./types.js").JobDetails} Job @typedef {import("./scope.js").Scope} Scope */

const MAX_FAILED_RANGES = 50;
const MAX_POLLED_DEPENDENCIES = 10;
const CONDITIONS = new Map([
  ["ok", "must succeed"], ["any", "must end"], ["fail", "must fail"], ["each", "must succeed, task by task"]]);

/** @typedef {import("./types.js").Task} Task */

const UNKNOWN_TASK = {where: [], outcome_text: null, started_ms: null, elapsed_ms: null};

/** @param {Job} job @param {Task | typeof UNKNOWN_TASK | null} task Its facts replace those of the whole job. */
function overview(job, task) {
  const run = task ? {...job, ended_ms: null, ...task} : job;
  const elapsed = run.elapsed_ms !== null && duration(run.elapsed_ms);
  return h("section.card", {}, h("pre", {}, job.command_text),
    h("div.columns", {},
      facts({
        User: userLink(job), Where: placement(run), Requested: job.asked_text, Directory: job.folder,
        Priority: job.priority || null, Checkpoint: job.checkpoint_text, Outcome: run.outcome_text,
        Commit: job.commit_text, Changes: job.changes_text,
      }),
      facts({
        Submitted: date(job.submitted_ms), Started: run.started_ms && date(run.started_ms),
        Ended: run.ended_ms && date(run.ended_ms), [job.started_ms ? "Run time" : "Wait time"]: elapsed,
        "Time limit": job.time_limit_ms && duration(job.time_limit_ms),
      })),
    job.readable && commands(
      isActive(job) ? ["logs", "-f", target(job)] : ["logs", target(job)],
      job.state === "held" && ["release", job.job],
      hasFailedTasks(job) ? ["rerun", "--failed", job.job] :
        [isActive(job) ? "cancel" : "rerun", task ? target(job) : job.job]));
}

/** @param {Job} job @param {import("./dom.js").Content} rows */
function tasksCard(job, rows) {
  const {succeeded, failed, cancelled, under_way: running, waiting} = job;
  return card("Tasks",
    h("div.heading", {}, `${succeeded + failed + cancelled} of ${job.tasks} ended`,
      Object.entries({succeeded, failed, cancelled, running, waiting})
        .map(([state, count]) => count > 0 && badge(state, `${count} ${state}`)),
      h("span.muted.trailing", {}, job.rate_text)),
    taskBar(job),
    rows,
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

  /** @param {Job} job @param {string} task @param {Task | undefined} row */
  function logCard(job, task, row) {
    if (!log || log.task !== task) {
      if (log) log.stop();
      log = new LiveLog(job.job, task, scope.redraw);
    }
    return log.card([taskField(job, task), row && badge(row.category, row.state_text)], Boolean(row?.outcome_text));
  }

  /** @param {Job} job */
  function show(job) {
    const task = selectedTask(job);
    const hasTasks = !job.service && (job.tasks > 1 || job.kind === "array");
    /** @type {import("./resource.js").Resource<import("./types.js").Tasks>?} */
    const tasks = hasTasks && job.readable ? scope.poll(withQuery(`jobs/${id}/tasks`, {task})) : null;
    const row = tasks?.data?.tasks.find((each) => each.task === Number(task || job.task_range?.first));
    const isOfTask = tasks !== null && parameter("task") !== "";
    /** @type {{jobs: string}?} */
    const sweep = job.readable && job.name ? scope.poll(`jobs/${id}/sweep`, 60000).data : null;
    return [
      heading(`Job ${isOfTask ? target(job) : id}${job.name ? `: ${job.name}` : ""}`,
        isOfTask ? [row && badge(row.category, row.state_text), h("a", {href: `#/jobs/${id}`}, "All tasks")] :
          jobBadge(job),
        job.readable &&
          h("a.button.trailing", {href: withQuery("#/jobs/compare", {jobs: sweep?.jobs || id})}, "Compare")),
      job.category === "waiting" ? card("Why it is waiting", explanation(scope, job)) : job.why && note(job.why),
      overview(job, isOfTask ? row || UNKNOWN_TASK : null),
      job.service && card("Service", serviceStatus(job.job, job.service)),
      hasTasks && tasksCard(job, tasks && taskTable(tasks)),
      dependenciesCard(scope, job),
      job.readable ? logCard(job, task, row) :
        placeholder("No permission", note("Your key can list this job, but cannot read its log or files.")),
      job.started_ms !== null && [resourcesCard(scope, charts, job), job.readable && filesCard(scope, job)],
    ];
  }

  return () => loaded(scope.poll(`jobs/${id}`), show);
}
