// Compares a job's resource use with its reservation.
import {legend, MAX_SERIES} from "./charts.js";
import {card, loaded, note, tile, warning} from "./components.js";
import {h} from "./dom.js";
import {bytes, counted, decimal, duration, percent} from "./format.js";
import {meter} from "./graphics.js";

/** @typedef {import("./types.js").Resources} Resources @typedef {import("./charts.js").Charts} Charts */

/** @param {Resources} used */
function totals(used) {
  const {cpus, memory_bytes: memory, gpus, gpu_memory_bytes: gpuMemory} = used.reserved;
  return h("div.tiles", {},
    tile("Mean CPUs", meter(decimal(used.mean_cpus), used.mean_cpus, cpus),
      cpus ? `of ${cpus} reserved` : "none reserved"),
    tile("Peak memory", meter(bytes(used.peak_memory_bytes), used.peak_memory_bytes, memory, "memory"),
      memory ? `of ${bytes(memory)} reserved` : "none reserved"),
    gpus && [
      tile("Mean GPU use", meter(percent(used.mean_gpu_percent), used.mean_gpu_percent, 100),
        `of ${counted(gpus, "GPU")} reserved`),
      tile("Peak GPU memory", meter(bytes(used.peak_gpu_memory_bytes), used.peak_gpu_memory_bytes, gpuMemory, "memory"),
        gpuMemory && `of ${bytes(gpuMemory)} per GPU`),
    ]);
}

/** @param {Charts} charts @param {Resources} resources */
function historyCharts(charts, {machines, reserved}) {
  const sampled = machines.filter((machine) => machine.history.length > 0);
  if (!sampled.length) return note("There are no samples to chart.");
  /** @param {keyof import("./types.js").Sample} quantity */
  const series = (quantity) => sampled.slice(0, MAX_SERIES).map((machine) => ({
    name: machine.peer, startMs: machine.history_start_ms, stepMs: machine.history_step_ms,
    values: machine.history.map((sample) => sample[quantity]),
  }));
  return h("div", {},
    sampled.length > 1 && legend(sampled.slice(0, MAX_SERIES).map((machine) => machine.peer)),
    h("div.charts", {},
      reserved.gpus && [
        charts.figure("GPU utilization", series("gpu_percent"), percent, 100),
        charts.figure("Total GPU memory used", series("gpu_memory_bytes"), bytes,
          reserved.gpu_memory_bytes && reserved.gpus * reserved.gpu_memory_bytes),
      ],
      charts.figure("CPUs", series("cpu_percent"), (value) => decimal(value / 100), 100 * (reserved.cpus || 1)),
      charts.figure("Memory used", series("memory_bytes"), bytes, reserved.memory_bytes)),
    sampled.length > MAX_SERIES && note(`The charts show ${MAX_SERIES} of ${sampled.length} machines.`));
}

/** @param {import("./scope.js").Scope} scope @param {Charts} charts @param {import("./types.js").Job} job */
export function resourcesCard(scope, charts, job) {
  /** @param {Resources} resources */
  const show = (resources) => [
    resources.idle_gpus.map((gpu) =>
      warning(`${gpu.peer} ${gpu.device} is held, but has been idle for ${duration(gpu.idle_ms)}.`)),
    resources.unreachable.length > 0 &&
      warning(`No measurements were received from ${resources.unreachable.join(", ")}.`),
    resources.machines.length ? [totals(resources), historyCharts(charts, resources)] : note("No measurements."),
  ];
  const resource = scope.poll(`jobs/${job.job}/resources`, job.ended_ms ? 15000 : undefined);
  return card("Resources",
    (job.tasks > 1 || job.where.length > 1) &&
      note("The figures are per task, node or replica. The charts show the total on each machine."),
    loaded(resource, show));
}
