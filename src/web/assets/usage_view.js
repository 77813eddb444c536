// Usage, shares and caps by person.
import {commands, heading, loaded, note, placeholder, table} from "./components.js";
import {h} from "./dom.js";
import {bytes, decimal, percent} from "./format.js";
import {meter} from "./graphics.js";
import {withQuery} from "./route.js";

/** @typedef {import("./types.js").Person} Person */

const COLUMNS =
  ["Person", "GPU-hours", "CPU-hours", "Recent use", "GPUs held", "CPUs held", "RAM reserved", "Share", "Queued jobs"];

/** @param {Person} person @param {keyof import("./types.js").Amounts} resource */
function currentUse(person, resource) {
  const format = resource === "memory_bytes" ? bytes : decimal;
  return [
    format(person.in_use[resource]),
    person.caps[resource] !== null && h("span.muted", {}, ` (cap ${format(person.caps[resource])})`),
    Boolean(person.preemptible[resource]) && note(`+${format(person.preemptible[resource])} preemptible`),
  ];
}

/** @param {{people: Person[]}} response */
function show({people}) {
  if (!people.length) return placeholder("No usage yet", note("Usage appears here when the first job has started."));
  const sorted = [...people].sort((a, b) => b.gpu_hours - a.gpu_hours || b.cpu_hours - a.cpu_hours);
  return [
    h("section.card", {}, table("usage", COLUMNS, sorted.map((person) => ({key: person.name, cells: [
      person.name ? h("a.row-link", {href: withQuery("#/jobs", {user: person.name})}, person.name) : "(unnamed)",
      meter(person.gpu_hours.toFixed(2), person.gpu_hours, sorted[0].gpu_hours),
      person.cpu_hours.toFixed(2),
      meter(percent(100 * person.recent_fraction), person.recent_fraction, 1, "memory"),
      currentUse(person, "gpus"), currentUse(person, "cpus"), currentUse(person, "memory_bytes"),
      person.share, person.queued_jobs,
    ]})))),
    note("Hours count reserved resources, including those of running jobs. ",
      "The person with the lowest recent use relative to their share is scheduled first."),
    commands(["usage"]),
  ];
}

/** @type {import("./scope.js").View} */
export const usageView = (scope) => () => h("div.stack", {}, heading("Usage"), loaded(scope.poll("usage"), show));
