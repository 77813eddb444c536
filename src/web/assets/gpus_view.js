// All GPUs, grouped by machine.
import {
  badge, choice, commands, heading, loaded, note, placeholder, searchField, table, tile, warning,
} from "./components.js";
import {cluster} from "./connection.js";
import {h} from "./dom.js";
import {bytesOf, celsius, counted, date, duration, percent, UNKNOWN, watts} from "./format.js";
import {occupancy, spanChoice, spanName, spanSeconds, stateOf} from "./gpu_parts.js";
import {meter, sparkline} from "./graphics.js";
import {parameter, withQuery} from "./route.js";

/** @typedef {import("./types.js").Gpu} Gpu @typedef {import("./types.js").Peer} Peer */

// A large cluster is drawn in steps, so that its first screen appears at once.
const FIRST_MACHINES = 6;

/** @param {Gpu} gpu */
const isIdle = (gpu) => gpu.holders.some((holder) => holder.idle_ms !== null);
/** @param {Peer} peer */
const labelsOf = (peer) => Object.entries(peer.labels).map((pair) => pair.join("="));

/** @param {Gpu[]} gpus @param {import("./types.js").Counts?} counts */
function summary(gpus, counts) {
  const [free, held, busy, reserved] = ["free", "held", "busy", "reserved"]
    .map((state) => gpus.filter((gpu) => stateOf(gpu) === state).length);
  const others = Object.entries({held, busy, reserved, unavailable: gpus.length - free - held - busy - reserved})
    .filter(([, count]) => count).map(([state, count]) => `${count} ${state}`);
  const loads = gpus.map((gpu) => gpu.utilization_percent).filter((load) => load !== null).map(Number);
  return h("div.tiles", {},
    tile("Free", `${free} of ${gpus.length}`, others.join(", ")),
    tile("Utilization", percent(loads.length ? loads.reduce((sum, load) => sum + load) / loads.length : null),
      loads.length ? `mean of ${counted(loads.length, "GPU")}` : "no readings"),
    tile("Held and idle", loads.length ? gpus.filter(isIdle).length : UNKNOWN, "not computing"),
    tile("Queued jobs", counts ? h("a", {href: "#/jobs"}, counts.queued) : UNKNOWN,
      counts && !!counts.longest_wait_ms && `longest wait ${duration(counts.longest_wait_ms)}`));
}

/** @param {Gpu} gpu */
function gpuRow(gpu) {
  const href = withQuery(`#/gpus/${gpu.peer_id}/${gpu.device}`, {span: parameter("span")});
  const model = (gpu.name || "").replace(/^NVIDIA (GeForce )?/, "");
  return {key: gpu.device, cells: [
    [h("a.row-link", {href}, gpu.device), h("span.muted.clipped", {title: gpu.name}, model)],
    occupancy(gpu),
    meter(percent(gpu.utilization_percent), gpu.utilization_percent, 100),
    meter(bytesOf(gpu.memory_used_bytes, gpu.memory_bytes), gpu.memory_used_bytes, gpu.memory_bytes, "memory"),
    meter(celsius(gpu.temperature_celsius), gpu.temperature_celsius, null),
    meter(watts(gpu.power_watts), gpu.power_watts, null),
    sparkline(gpu.history.utilization_percent),
  ]};
}

/** @param {import("./types.js").Reservation} rule */
function reservationNote(rule) {
  return warning(`${rule.device ? `${rule.device} is reserved` : "Reserved"} for `,
    rule.maintenance ? "maintenance" : rule.for.join(", "), rule.from_ms > Date.now() && ` from ${date(rule.from_ms)}`,
    rule.until_ms ? ` until ${date(rule.until_ms)}` : "", rule.reason ? ` (${rule.reason}).` : ".");
}

/** @param {{peer: Peer, gpus: Gpu[]}} machine */
function machineCard({peer, gpus}) {
  const waiting = peer.awaits_gpus ? "Waiting for the driver to list this machine's GPUs." : null;
  const problems = new Set([peer.closed, waiting, ...gpus.map((gpu) => gpu.problem)].filter(Boolean));
  const columns = ["GPU", "Held by", "Utilization", "Memory used", "Temp.", "Power", `Load, last ${spanName()}`];
  return h("section.card.machine", {key: peer.id},
    h("div.heading", {}, h("h2", {}, peer.peer), peer.state !== "up" && badge(peer.state),
      labelsOf(peer).map((label) => h("code.label", {}, label)),
      h("span.muted.trailing", {}, gpus.length || peer.awaits_gpus ? "" : "No GPUs · ",
        `Reserved by jobs: ${peer.cpus_held} / ${counted(peer.cpus, "CPU")}, `,
        `${bytesOf(peer.memory_held_bytes, peer.memory_bytes)} RAM`)),
    [...problems].map((problem) => warning(problem)),
    peer.drain_deadlines.map(({device, at_ms, by}) =>
      note(`${by} has drained ${device || "this machine"}. Its deadline is ${date(at_ms)}.`)),
    peer.reservations.map(reservationNote),
    gpus.length > 0 && table("gpus", columns, gpus.map(gpuRow)));
}

/**
 * Applies the route's filters. Machines without GPUs come last.
 * @param {Peer[]} peers
 * @param {Gpu[]} gpus
 */
function matchingMachines(peers, gpus) {
  const state = parameter("state");
  const words = parameter("q").toLowerCase().split(/\s+/).filter(Boolean);
  /** @param {unknown[]} fields */
  const matches = (fields) => words.every((word) => fields.join(" ").toLowerCase().includes(word));
  return peers.flatMap((peer) => {
    const fields = [peer.peer, labelsOf(peer)];
    const own = gpus.filter((gpu) => gpu.peer_id === peer.id)
      .filter((gpu) => !state || (state === "idle" ? isIdle(gpu) : stateOf(gpu) === state))
      .filter((gpu) => matches([fields, gpu.device, gpu.name, gpu.holders.map((by) => [by.job, by.title, by.user])]));
    return own.length || (!state && matches(fields)) ? [{peer, gpus: own}] : [];
  }).sort((a, b) => Number(!a.gpus.length) - Number(!b.gpus.length));
}

/** @type {import("./scope.js").View} */
export function gpusView(scope) {
  let limit = FIRST_MACHINES;
  /** @type {WeakMap<Gpu[], Map<string, import("./dom.js").Markup>>} */
  const cardsByResponse = new WeakMap();

  /** @param {Peer[]} peers @param {Gpu[]} gpus */
  function machineCards(peers, gpus) {
    const machines = matchingMachines(peers, gpus);
    const cache = cardsByResponse.get(gpus) || new Map();
    cardsByResponse.set(gpus, cache);
    const cards = machines.slice(0, limit).map((machine) => {
      const key = JSON.stringify([machine.peer, machine.gpus.map((gpu) => gpu.device), spanName()]);
      if (!cache.has(key)) cache.set(key, machineCard(machine));
      return cache.get(key);
    });
    if (machines.length > limit) {
      limit *= 3;
      scope.redraw();
    }
    return cards.length ? cards : placeholder("No GPUs match", h("a", {href: "#/gpus"}, "Clear the filters"));
  }

  return () => {
    const status = cluster.data;
    /** @type {import("./resource.js").Resource<import("./types.js").Gpus>} */
    const resource = scope.poll(withQuery("gpus", {span: spanSeconds(), points: 60}),
      status && status.peers.length > 20 ? 5000 : undefined);
    const counts = scope.poll("counts").data;
    return h("div.stack", {},
      heading("GPUs", status && h("span.muted.trailing", {}, status.headline)),
      loaded(cluster, ({peers}) => loaded(resource, ({gpus}) => [
        gpus.length ? summary(gpus, counts) : placeholder(
          peers.some((peer) => peer.awaits_gpus) ? "No GPUs have been found yet" : "This cluster has no GPUs",
          note("To see what gpl detects on a machine, run gpl doctor there."), commands(["status"])),
        gpus.length > 0 && h("div.toolbar", {}, searchField("Filter by machine, model, job or user", "q"),
          choice("State", "state", [["", "All"], ["free", "Free"], ["held", "Held"], ["idle", "Idle"]]), spanChoice()),
        machineCards(peers, gpus),
      ])));
  };
}
