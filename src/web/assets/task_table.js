// The tasks of a job with their states and values, one page at a time.
import {badge, loaded, table, warning} from "./components.js";
import {h} from "./dom.js";
import {duration} from "./format.js";
import {routeWith} from "./route.js";

/** @param {import("./resource.js").Resource<import("./types.js").Tasks>} resource */
export const taskTable = (resource) => loaded(resource, ({tasks, previous, next}) => {
  const names = tasks.length ? tasks[0].values.map(([name]) => name) : [];
  return [
    [...new Set(tasks.map(({problem}) => problem))].map((problem) => problem && warning(problem)),
    table("tasks", ["Task", "State", ...names, "Where", "Time"], tasks.map((each) => ({key: `${each.task}`, cells: [
      h("a", {href: routeWith({task: each.task, file: null})}, `${each.task}`), badge(each.category, each.state_text),
      ...each.values.map(([, value]) => h("code", {}, value)),
      each.where.join(), each.elapsed_ms !== null && duration(each.elapsed_ms),
    ]}))),
    (previous !== null || next !== null) && h("p.toolbar", {},
      previous !== null && h("a", {href: routeWith({task: previous})}, "Previous tasks"),
      next !== null && h("a", {href: routeWith({task: next})}, "Next tasks")),
  ];
});
