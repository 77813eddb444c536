// The table of `gpl compare`, with the curves and images of its runs.
import {Charts, legend, seriesKey} from "./charts.js";
import {imagesCard} from "./compare_images.js";
import {badge, card, choice, commands, heading, loaded, note, placeholder, warning} from "./components.js";
import {h} from "./dom.js";
import {counted} from "./format.js";
import {runLink} from "./job_parts.js";
import {parameter, routeWith, setParameters, withQuery} from "./route.js";

/**
 * @typedef {{id: string, label: string, values: string[], cells: string[], problem: string?}} Row
 * @typedef {{columns: string[], rows: Row[], total: number, active: boolean, problems: string[], warnings: string[]}}
 *   Comparison
 * @typedef {{name: string, axis: string, points: [number, number?][]}} Curve
 * @typedef {{id: string, label: string, series: Curve[], problem: string?}} Run
 */

const PAGE_ROWS = 100;
const MAX_CHARTS = 12;
const MAX_PLOTTED_RUNS = 24;
const NO_RUNS = "none";
// Durations count too.
const NUMBER = /^([-+]?(\.?\d.*|nan|inf(inity)?))?$/i;
// A name may contain spaces.
const SEPARATORS = /\s*,[\s,]*|(?<=^[\d\s,.-]+)\s+/g;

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
 * @param {(string | null)[]} styles By column. Null hides it.
 * @param {string[]} plotted
 * @param {number} series The index of the run's curves, or -1.
 */
function tableRow({id, cells, problem}, styles, plotted, series) {
  const isPlotted = plotted.includes(id);
  const toggled = isPlotted ? plotted.filter((each) => each !== id) : [...plotted, id];
  return h("tr", {key: id},
    h("td", {}, h("button", {
      "aria-label": `Plot ${id}`, "aria-pressed": String(isPlotted),
      disabled: toggled.length > MAX_PLOTTED_RUNS, onclick: () => setParameters({plot: toggled.join(",") || NO_RUNS}),
    }, "Plot"), " ", runLink(id), " ", series >= 0 && seriesKey(series),
    problem && h("span", {title: problem}, badge("failed", "incomplete"))),
    cells.map((cell, at) => styles[at] !== null && h(`td${styles[at]}`, {title: cell}, cell || "-")));
}

/** @param {Comparison} data @param {string[]} plotted @param {Run[]} drawn */
function tableCard({columns, rows, total}, plotted, drawn) {
  const offset = Number(parameter("offset"));
  const matches = (/** @type {number} */ at, /** @type {RegExp} */ form) =>
    rows.every(({cells}) => form.test(cells[at]));
  // An array is shown by its curve and its last element.
  const styles = columns.map((name, at) =>
    columns.includes(`${name}.last`) && matches(at, /^(\[|$)/) ? null : matches(at, NUMBER) ? ".number" : "");
  return h("section.card", {},
    h("div.comparison", {}, h("table", {},
      h("thead", {}, h("tr", {}, sortHeader("job"),
        columns.map((name, at) => styles[at] !== null && sortHeader(name, styles[at])))),
      h("tbody", {}, rows.map((row) => tableRow(row, styles, plotted, drawn.findIndex(({id}) => id === row.id)))))),
    h("nav.toolbar", {"aria-label": "Pages"},
      note(rows.length < total && `${offset + 1} to ${offset + rows.length} of `, counted(total, "run"),
        plotted.length < total && `, ${plotted.length} plotted`,
        plotted.length === MAX_PLOTTED_RUNS && total > MAX_PLOTTED_RUNS && ". Switch one off to add another"),
      offset > 0 && h("a.button", {href: routeWith({offset: Math.max(offset - PAGE_ROWS, 0)})}, "Previous"),
      offset + rows.length < total && h("a.button", {href: routeWith({offset: offset + PAGE_ROWS})}, "Next")));
}

/**
 * The metrics that have a curve, and the runs that appear in their charts. Series share a chart only if they have the
 * same axis.
 * @param {Run[]} runs
 */
function findCurves(runs) {
  const hasNumber = (/** @type {{y: unknown}[]} */ points) => points.some(({y}) => y !== null);
  const keyOf = (/** @type {Curve} */ {name, axis}) => JSON.stringify([name, axis]);
  const byRun = runs.map((run) => new Map(run.series.map((curve) => [keyOf(curve), curve])));
  const sort = parameter("sort").replace(/\.(last|min|max)$/, "");  // Columns that summarize a series.
  const plots = [...new Map(byRun.flatMap((curves) => [...curves]))]
    .map(([key, {name, axis}]) =>
      ({metric: name, axis, points: byRun.map((curves) => (curves.get(key)?.points || []).map(([x, y]) => ({x, y})))}))
    .filter(({points}) => points.some((list) => list.length > 1 && hasNumber(list)))
    .sort((one, other) => Number(other.metric === sort) - Number(one.metric === sort));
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
  const names = drawn.map((run) => run.label);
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
      const plotted = (plot === NO_RUNS ? [] : plot ? plot.split(",") : data.rows.map((row) => row.id))
        .slice(0, MAX_PLOTTED_RUNS);
      /** @type {import("./resource.js").Resource<{runs: Run[]}>?} */
      const runs = metrics && plotted.length ?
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
        imagesCard(scope, plotted.map((id) => data.rows.find((row) => row.id === id) || {id, label: id, values: []}),
          Math.max(intervalMs, 10000)),
        commands(["compare", ...jobs.split(","), metrics && `--metrics=${metrics}`, sort && `--sort=${sort}`,
          reverse && "--reverse", "--csv"].filter(Boolean)),
      ];
    };
    return loaded(scope.poll(withQuery("compare", {jobs, metrics, sort, reverse, offset}), intervalMs), show);
  }

  return () => h("div.stack", {},
    heading("Compare"),
    h("div.toolbar", {}, field("Jobs, such as 12, 15-17, last or a name", "jobs"),
      field("Another metrics file, such as log.csv", "metrics")),
    parameter("jobs") ? comparison(parameter("jobs").replace(SEPARATORS, ",")) :
      placeholder("No jobs are selected", note("Enter job numbers or names to see how their runs differ.")));
}
