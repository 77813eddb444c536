// The table of `gpl compare`, and the curves of its metrics.
import {Charts, legend, MAX_SERIES, seriesKey} from "./charts.js";
import {badge, card, choice, commands, heading, loaded, note, placeholder, warning} from "./components.js";
import {h} from "./dom.js";
import {counted} from "./format.js";
import {parameter, routeWith, setParameters, withQuery} from "./route.js";

/**
 * @typedef {{id: string, cells: string[], problem: string?}} Row
 * @typedef {{columns: string[], rows: Row[], total: number, active: boolean, problems: string[], warnings: string[]}}
 *   Comparison
 * @typedef {{id: string, values: string, records: [string, number | null][][], problem: string?}} Run
 */

const PAGE_ROWS = 100;
const MAX_CHARTS = 12;
const AXES = ["step", "global_step", "_step", "iteration", "iter", "epoch", "index"];
// Durations count too.
const NUMBER = /^([-+]?(\.?\d.*|nan|inf(inity)?))?$/i;
const LONG_ARRAY = /^\[.{24}/s;

/**
 * A text field that takes effect on Enter or when it loses the focus.
 * @param {string} label @param {string} name
 */
const field = (label, name) => h("input", {
  name, placeholder: label, "aria-label": label, value: parameter(name), autocapitalize: "off", spellcheck: "false",
  onchange: ({target}) =>
    setParameters({[name]: /** @type {HTMLInputElement} */ (target).value.trim(), offset: null, plot: null}),
});

/** @param {string} name */
function sortHeader(name, style = "") {
  const order = (parameter("sort") || "job") === name && (parameter("reverse") ? "descending" : "ascending");
  const onclick = () => setParameters({sort: name, reverse: order === "ascending" ? 1 : null, offset: null});
  return h(`th${style}`, {scope: "col", "aria-sort": order}, h("button", {onclick}, name));
}

/**
 * @param {Row} row
 * @param {string[]} styles By column.
 * @param {string[]} plotted
 * @param {number} series The index of the run's curves, or -1.
 */
function tableRow({id, cells, problem}, styles, plotted, series) {
  const [job, task = null] = id.split(".");
  const isPlotted = plotted.includes(id);
  const toggled = isPlotted ? plotted.filter((each) => each !== id) : [...plotted.slice(0, MAX_SERIES - 1), id];
  return h("tr", {key: id},
    h("td", {}, h("a.row-link", {href: withQuery(`#/jobs/${job}`, {task})}, id), " ", series >= 0 && seriesKey(series),
      problem && h("span", {title: problem}, badge("failed", "incomplete"))),
    cells.map((cell, at) => h(`td${LONG_ARRAY.test(cell) ? ".array" : styles[at]}`, {title: cell}, cell || "-")),
    plotted.length > 0 && h("td", {}, h("button", {
      "aria-label": `Plot ${id}`, "aria-pressed": String(isPlotted),
      onclick: () => setParameters({plot: toggled.join(",")}),
    }, "Plot")));
}

/** @param {Comparison} data @param {string[]} plotted @param {Run[]} drawn */
function tableCard({columns, rows, total}, plotted, drawn) {
  const offset = Number(parameter("offset"));
  const styles = columns.map((_, at) => rows.every(({cells}) => NUMBER.test(cells[at])) ? ".number" : "");
  return h("section.card", {},
    h("div.comparison", {}, h("table", {},
      h("thead", {}, h("tr", {}, sortHeader("job"), columns.map((name, at) => sortHeader(name, styles[at])),
        plotted.length > 0 && h("th", {scope: "col"}, "curves"))),
      h("tbody", {}, rows.map((row) => tableRow(row, styles, plotted, drawn.findIndex(({id}) => id === row.id)))))),
    h("nav.toolbar", {"aria-label": "Pages"},
      note(rows.length < total && `${offset + 1} to ${offset + rows.length} of `, counted(total, "run")),
      offset > 0 && h("a.button", {href: routeWith({offset: Math.max(offset - PAGE_ROWS, 0)})}, "Previous"),
      offset + rows.length < total && h("a.button", {href: routeWith({offset: offset + PAGE_ROWS})}, "Next")));
}

/**
 * One metric's points in each run. A record that lacks the metric has no point, so the line crosses it.
 * @param {string} metric
 * @param {Map<string, number | null>[][]} records By run.
 */
function plotOf(metric, records) {
  const having = records.map((list) => list.filter((record) => record.has(metric)));
  const axis = AXES.find((name) => having.every((list) => !list.length || list.some((record) => record.has(name))));
  const points = records.map((list) => list
    .map((record, at) => ({x: axis ? record.get(axis) : 100 * (at + 1) / list.length, y: record.get(metric)}))
    .filter(({x, y}) => typeof x === "number" && y !== undefined));
  return {metric, axis: axis || "% of the file", points};
}

/**
 * The metrics that have a curve, and the runs that appear in their charts.
 * @param {Run[]} runs
 */
function findCurves(runs) {
  const records = runs.map((run) => run.records.map((record) => new Map(record)));
  const hasNumber = (/** @type {{y: unknown}[]} */ points) => points.some(({y}) => y !== null);
  const sort = parameter("sort").replace(/\.last$/, "");  // The column of an array's last element.
  const plots = [...new Set(records.flat().flatMap((record) => [...record.keys()]))]
    .filter((name) => !AXES.includes(name)).sort((one, other) => Number(other === sort) - Number(one === sort))
    .map((metric) => plotOf(metric, records))
    .filter(({points}) => points.some((list) => list.length > 1 && hasNumber(list)));
  const kept = [...runs.keys()].filter((at) => plots.slice(0, MAX_CHARTS).some(({points}) => hasNumber(points[at])));
  return {
    drawn: kept.map((at) => runs[at]),
    plots: plots.map((plot) => ({...plot, points: kept.map((at) => plot.points[at])})),
  };
}

/** @param {Charts} charts @param {ReturnType<findCurves>} curves */
function curveCharts(charts, {drawn, plots}) {
  if (!plots.length) return note("No metric of these runs has more than one value.");
  const isLogarithmic = parameter("scale") === "log";
  const names = drawn.map((run) => `${run.id} ${run.values}`);
  return h("div.stack", {},
    h("div.toolbar", {}, legend(names),
      h("div.trailing", {}, choice("Scale", "scale", [["", "Linear"], ["log", "Logarithmic"]]))),
    h("div.charts.curves", {}, plots.slice(0, MAX_CHARTS).map(({metric, axis, points}) =>
      charts.curves(metric, axis, names.map((name, at) => ({name, points: points[at]})), isLogarithmic))),
    plots.length > MAX_CHARTS && note(`${MAX_CHARTS} of ${plots.length} metrics. Sort by another one to plot it.`));
}

/** @type {import("./scope.js").View} */
export function compareView(scope) {
  const charts = new Charts(scope);
  let intervalMs = 3000;

  /** @param {string} jobs */
  function comparison(jobs) {
    const [sort, reverse, offset, plot] = ["sort", "reverse", "offset", "plot"].map(parameter);
    /** @type {import("./resource.js").Resource<{files: string[]}>} */
    const found = scope.poll(withQuery("compare/files", {jobs}), Math.max(intervalMs, 10000));
    const files = found.data ? found.data.files : [];
    const metrics = parameter("metrics") || files[0] || "";
    /** @param {Comparison} data */
    const show = (data) => {
      intervalMs = data.active || data.problems.length ? 3000 + data.total : 30000;
      const plotted = (!metrics ? [] : plot ? plot.split(",") : data.rows.map((row) => row.id)).slice(0, MAX_SERIES);
      /** @type {import("./resource.js").Resource<{runs: Run[]}>?} */
      const runs = plotted.length ?
        scope.poll(withQuery("compare/curves", {jobs: plotted.join(","), metrics}), intervalMs) : null;
      const curves = findCurves(runs && runs.data ? runs.data.runs : []);
      return [
        h("div.toolbar.found", {}, files.length ?
          [note("Metrics files"), choice("Metrics files", "metrics", files.map((file) => [file, file]), metrics)] :
          !metrics && note(found.error ? found.error.message : found.data ? "No metrics file was found." : "Loading…")),
        data.problems.map((problem) => warning(problem)),
        tableCard(data, plotted, curves.drawn),
        data.warnings.map((text) => note(text)),
        runs && card("Curves", loaded(runs, (response) => [
          response.runs.map(({id, problem}) => problem && warning(`run ${id}: ${problem}`)),
          curveCharts(charts, curves),
        ])),
        commands(["compare", jobs, metrics && `--metrics=${metrics}`, sort && `--sort=${sort}`,
          reverse && "--reverse", "--csv"].filter(Boolean)),
      ];
    };
    return loaded(scope.poll(withQuery("compare", {jobs, metrics, sort, reverse, offset}), intervalMs), show);
  }

  return () => h("div.stack", {},
    heading("Compare"),
    h("div.toolbar", {}, field("Jobs, such as 12, 15-17 or last", "jobs"),
      field("Another metrics file, such as log.csv", "metrics")),
    parameter("jobs") ? comparison(parameter("jobs").replace(/[\s,]+/g, ",")) :
      placeholder("No jobs are selected", note("Enter job numbers to see how their runs differ.")));
}
