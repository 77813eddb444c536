// The tasks of a grid with their values, one page at a time.
import {loaded, table} from "./components.js";
import {h} from "./dom.js";
import {failureBadge} from "./job_parts.js";
import {routeWith, withQuery} from "./route.js";

/**
 * @typedef {{parameters: string[], tasks: {task: number, values: Object<string, string>}[],
 *   previous: number?, next: number?}} GridPage
 */

/** @param {import("./scope.js").Scope} scope @param {import("./types.js").JobDetails} job @param {string} selected */
export function gridTasks(scope, job, selected) {
  /** @param {GridPage} page */
  const show = ({parameters, tasks, previous, next}) => [
    table("grid-tasks", ["Task", ...parameters], tasks.map(({task, values}) => ({key: `${task}`, cells: [
      [h("a", {href: routeWith({task})}, `${task}`), " ", failureBadge(job, task)],
      ...parameters.map((name) => h("code", {}, values[name])),
    ]}))),
    h("p.toolbar", {},
      previous !== null && h("a", {href: routeWith({task: previous})}, "Previous tasks"),
      next !== null && h("a", {href: routeWith({task: next})}, "Next tasks")),
  ];
  return loaded(scope.poll(withQuery(`jobs/${job.job}/grid`, {task: selected}), 600000), show);
}
