// One GPU, with a chart of each quantity.
import {Charts} from "./charts.js";
import {card, heading, loaded, placeholder, tile, warning} from "./components.js";
import {h} from "./dom.js";
import {bytes, celsius, percent, watts} from "./format.js";
import {occupancy, spanChoice, spanSeconds} from "./gpu_parts.js";
import {withQuery} from "./route.js";

/** @type {import("./scope.js").View} */
export function gpuView(scope, peer, device) {
  const charts = new Charts(scope);

  /** @param {import("./types.js").Gpus} response */
  function show(response) {
    const gpu = response.gpus.find((each) => each.device === device);
    if (!gpu) return placeholder("No such GPU", h("a", {href: "#/gpus"}, "Show all GPUs"));
    /** @type {[string, import("./types.js").GpuQuantity, (value: number?) => string, number][]} */
    const quantities = [
      ["Utilization", "utilization_percent", percent, 100],
      ["Memory used", "memory_used_bytes", bytes, gpu.memory_bytes || 0],
      ["Temperature", "temperature_celsius", celsius, 100],
      ["Power", "power_watts", watts, 10],
    ];
    const stepMs = response.span_ms / gpu.history.utilization_percent.length;
    const startMs = response.now_ms - response.span_ms + stepMs;
    return [
      heading(`${gpu.peer} ${gpu.device}`,
        h("span.muted", {}, [gpu.name, gpu.memory_bytes && bytes(gpu.memory_bytes)].filter(Boolean).join(" · "))),
      gpu.problem && warning(gpu.problem),
      card(gpu.holders.length ? "Held by" : "State", h("div", {}, occupancy(gpu))),
      h("div.tiles", {}, quantities.map(([name, key, format]) => tile(name, format(gpu[key]), null))),
      h("section.card", {}, h("div.heading", {}, h("h2", {}, "History"), h("div.trailing", {}, spanChoice())),
        h("div.charts", {}, quantities.map(([name, key, format, capacity]) =>
          charts.figure(name, [{name, startMs, stepMs, values: gpu.history[key]}], format, capacity)))),
    ];
  }

  return () => {
    const points = Math.min(spanSeconds() / 5, 240);
    return loaded(scope.poll(withQuery("gpus", {peer, span: spanSeconds(), points})), show);
  };
}
