// The tasks of a grid with their values, one page at a time.
import {badge, loaded, table} from "./components.js";
import {h} from "./dom.js";
import {parameter, routeWith, withQuery} from "./route.js";

/**
 * @typedef {{parameters: string[], tasks: {task: number, values: Object<string, string>}[],
 *   previous: number?, next: number?}} GridPage
 */

/** @param {import("./scope.js").Scope} scope @param {import("./types.js").JobDetails} job */
export function gridTasks(scope, job) {
  /** @param {number} task */
  const hasFailed = (task) => job.failed_tasks.some(({first, last}) => first <= task && task <= last);
  /** @param {GridPage} page */
  const show = ({parameters, tasks, previous, next}) => [
    table("grid-tasks", ["Task", ...parameters], tasks.map(({task, values}) => ({key: `${task}`, cells: [
      [h("a", {href: routeWith({task})}, `${task}`), " ", hasFailed(task) && badge("failed", "failed")],
      ...parameters.map((name) => h("code", {}, values[name])),
    ]}))),
    h("p.toolbar", {},
      previous !== null && h("a", {href: routeWith({task: previous})}, "Previous tasks"),
      next !== null && h("a", {href: routeWith({task: next})}, "Next tasks")),
  ];
  return loaded(scope.poll(withQuery(`jobs/${job.job}/grid`, {task: parameter("task")}), 600000), show);
}
