// Markup that the list of GPUs and the view of one GPU share.
import {badge, choice} from "./components.js";
import {h} from "./dom.js";
import {bytes, duration, since} from "./format.js";
import {parameter} from "./route.js";

const MIN_BUSY_PERCENT = 10;  // As in `gpl top`.
const SPAN_SECONDS = new Map([["5m", 300], ["15m", 900], ["1h", 3600], ["6h", 21600], ["24h", 86400]]);

export const spanName = () => SPAN_SECONDS.has(parameter("span")) ? parameter("span") : "15m";
export const spanSeconds = () => Number(SPAN_SECONDS.get(spanName()));
export const spanChoice = () =>
  choice("Time span", "span", [...SPAN_SECONDS.keys()].map((name) => [name, name]), spanName());

/** @param {import("./types.js").Holder} holder */
function holderSummary(holder) {
  const details = [holder.user, holder.since_ms && since(holder.since_ms), holder.slice,
    holder.shared_memory_bytes && `${bytes(holder.shared_memory_bytes)} reserved`];
  return h("div", {},
    holder.job ? h("a.clipped", {href: `#/jobs/${holder.job}`, title: holder.title}, `${holder.job} ${holder.title}`) :
      h("span.clipped", {title: holder.title}, holder.title),
    h("span.muted", {}, `${details.filter(Boolean).join(" · ")} `),
    holder.idle_ms !== null && h("span.badge.warning", {}, `idle ${duration(holder.idle_ms)}`));
}

/**
 * The state that is shown and counted. A card is free only if it has no load and admits everybody.
 * @param {import("./types.js").Gpu} gpu
 */
export function stateOf(gpu) {
  if (gpu.state !== "free") return gpu.state;
  return Number(gpu.utilization_percent) >= MIN_BUSY_PERCENT ? "busy" : gpu.reserved_for.length ? "reserved" : "free";
}

/**
 * A GPU's state, holders and faults.
 * @param {import("./types.js").Gpu} gpu
 */
export const occupancy = (gpu) => [
  gpu.withdrawn && gpu.state !== "unreachable" ? badge(gpu.withdrawn) :
    gpu.state !== "held" && badge(stateOf(gpu), gpu.state === "closed" ? "not accepting jobs" : undefined),
  gpu.busy && h("div.muted", {}, `${bytes(gpu.outside_bytes)} used outside gpl`),
  gpu.state === "free" && stateOf(gpu) === "busy" && h("div.muted", {}, "no job holds it; jobs may start here"),
  gpu.state !== "held" && gpu.reserved_for.length > 0 &&
    h("div.muted.clipped", {}, `${stateOf(gpu) === "reserved" ? "" : "reserved "}for ${gpu.reserved_for.join(", ")}`),
  gpu.holders.map(holderSummary),
  gpu.problems.map((problem) => h("div.muted", {}, problem)),
];
