// Line charts, drawn by Chart.js.
import {h} from "./dom.js";
import {bytes, clock} from "./format.js";
import {printable} from "./text.js";

/**
 * @typedef {{name: string, startMs: number, stepMs: number, values: (number | null)[]}} Series
 * @typedef {(value: number) => string} Format
 * @typedef {{canvas: Element, data: {datasets: object[]}, options: object, update(): void, destroy(): void}} Chart
 */

const SERIES_COLORS = ["busy", "memory", "good", "warning", "bad", "muted"];
export const MAX_SERIES = SERIES_COLORS.length;
const DASHES = [[], [8, 2], [2, 2], [14, 3], [8, 2, 2, 2], [4, 4]];

/** @param {string} name */
const color = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

/** @param {number} index */
const lineStyle = (index) => ({
  borderColor: color(SERIES_COLORS[index % MAX_SERIES]), borderWidth: 1.5,
  borderDash: DASHES[(index + Math.floor(index / MAX_SERIES)) % DASHES.length],
});

/** @param {number} value */
const axisLabel = (value) => value && (Math.abs(value) >= 1e6 || Math.abs(value) < 1e-4) ?
  Number(value.toPrecision(6)).toExponential().replace("+", "") : `${Number(value.toPrecision(6))}`;

/**
 * A sample of a series' line.
 * @param {number} index
 */
export function seriesKey(index) {
  const {borderColor, borderDash} = lineStyle(index);
  return h("svg.key", {"aria-hidden": "true"},
    h("path", {d: "M0,5H24", stroke: borderColor, "stroke-dasharray": borderDash.join(" ") || null}));
}

/**
 * The legend that the charts of a view share.
 * @param {string[]} names By series.
 */
export const legend = (names) =>
  h("div.toolbar.legend", {}, names.map((name, index) => h("span", {}, seriesKey(index), name)));

/**
 * A value without neighbors has no line, so it is drawn as a dot.
 * @param {unknown[]} values
 */
const pointRadii = (values) =>
  values.map((_, at) => typeof values[at - 1] === "number" || typeof values[at + 1] === "number" ? 0 : 2);

/** @param {Series} series @param {number} index @param {Series[]} all */
const dataset = ({name, startMs, stepMs, values}, index, all) => ({
  label: printable(name), data: values.map((y, at) => ({x: startMs + at * stepMs, y})), ...lineStyle(index),
  backgroundColor: `${color(SERIES_COLORS[index])}22`, fill: all.length === 1, clip: 4, pointRadius: pointRadii(values),
});

/** @param {Series[]} series @param {Format} format @param {number} top The least upper end of the value axis. */
function chartOptions(series, format, top) {
  const min = Math.min(...series.map((each) => each.startMs));
  const max = Math.max(...series.map((each) => each.startMs + each.stepMs * Math.max(each.values.length - 1, 1)));
  const text = color("muted");
  const stepSize = format === bytes ? 2 ** Math.ceil(Math.log2(Math.max(top / 5, 1))) : undefined;
  /** @param {number} ms */
  const time = (ms) => max - min > 1e8 ? new Date(ms).toDateString().slice(4, 10) :
    clock(ms).slice(0, max - min > 6e5 ? 5 : 8);
  return {
    animation: false, maintainAspectRatio: false, interaction: {mode: "nearest", axis: "x", intersect: false},
    scales: {
      x: {type: "linear", min, max, grid: {display: false},
        ticks: {color: text, count: 4, maxRotation: 0, callback: time}},
      y: {beginAtZero: true, suggestedMax: top, grid: {color: color("border"), drawBorder: false},
        ticks: {color: text, maxTicksLimit: 6, stepSize, callback: format}},
    },
    plugins: {
      legend: {display: false},
      tooltip: {callbacks: {
        title: (/** @type {{parsed: {x: number}}[]} */ items) => items.length ? clock(items[0].parsed.x) : "",
        label: (/** @type {{parsed: {y: number}}} */ item) => format(item.parsed.y),
      }},
    },
  };
}

/** @returns {Chart} */
function createChart() {
  const ChartJs = Reflect.get(window, "Chart");
  const options = {animation: false, maintainAspectRatio: false};
  return new ChartJs(document.createElement("canvas"), {type: "line", options});
}

/** The charts of one view. They are destroyed when the view closes. */
export class Charts {
  /** @param {import("./scope.js").Scope} scope */
  constructor(scope) {
    /** @type {Map<string, Chart>} */
    this.byTitle = new Map();
    scope.onClose(() => this.byTitle.forEach((chart) => chart.destroy()));
  }

  /**
   * @param {string} title Identifies the chart.
   * @param {Series[]} series At most MAX_SERIES.
   * @param {Format} format
   * @param {number?} capacity The value axis reaches at least this far.
   */
  figure(title, series, format, capacity) {
    const known = series.flatMap(({values}) => values.filter((value) => value !== null)).map(Number);
    const caption = h("figcaption", {}, title);
    if (!known.length) return h("figure", {}, caption, h("div.no-chart.muted", {}, "Not measured"));
    const peak = Math.max(...known);
    const canvas = this.draw(title, series.map(dataset), chartOptions(series, format, Math.max(peak, capacity || 1)));
    return h("figure", {}, caption,
      h("div.chart", {role: "img", "aria-label": `${title} over time, peak ${format(peak)}`}, canvas));
  }

  /**
   * A chart with two numeric axes.
   * @param {string} title Together with the axis, it identifies the chart.
   * @param {string} axis The name of the horizontal axis.
   * @param {{name: string, points: {x: number, y: unknown}[]}[]} series A null y is a gap.
   * @param {boolean} isLogarithmic
   */
  curves(title, axis, series, isLogarithmic) {
    const text = color("muted");
    const precision = series.every(({points}) => points.every(({x}) => Number.isInteger(x))) ? 0 : undefined;
    const canvas = this.draw(`${title} ${axis}`, series.map(({name, points}, index) => ({
      label: printable(name), data: points, ...lineStyle(index),
      pointRadius: series.every((each) => each.points.length < 20) ? 2 : pointRadii(points.map(({y}) => y)),
    })), {
      animation: false, maintainAspectRatio: false, interaction: {mode: "nearest", intersect: false},
      scales: {
        x: {type: "linear", grid: {display: false},
          ticks: {color: text, maxRotation: 0, precision, callback: axisLabel},
          title: {display: true, text: axis, color: text}},
        y: {type: isLogarithmic ? "logarithmic" : "linear", grid: {color: color("border"), drawBorder: false},
          ticks: {color: text, maxTicksLimit: 6, callback: axisLabel}},
      },
      plugins: {
        legend: {display: false},
        tooltip: {callbacks: {
          label: (/** @type {{dataset: {label: string}, parsed: {y: number}}} */ item) =>
            `${item.dataset.label}: ${item.parsed.y}`,
        }},
      },
    });
    return h("figure", {key: `${title} ${axis}`}, h("figcaption", {}, title),
      h("div.chart", {role: "img", "aria-label": `${title} by ${axis}`}, canvas));
  }

  /** @private @param {string} title @param {object[]} datasets @param {object} options */
  draw(title, datasets, options) {
    const chart = this.byTitle.get(title) || createChart();
    this.byTitle.set(title, chart);
    chart.data.datasets = datasets;
    chart.options = options;
    chart.update();
    return chart.canvas;
  }
}
