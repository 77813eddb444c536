// The table of `gpl compare`, and the curves of its metrics.
import {Charts, MAX_SERIES} from "./charts.js";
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
const AXES = ["step", "global_step", "_step", "iteration", "iter", "epoch"];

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
function sortHeader(name) {
  const order = (parameter("sort") || "job") === name && (parameter("reverse") ? "descending" : "ascending");
  const onclick = () => setParameters({sort: name, reverse: order === "ascending" ? 1 : null, offset: null});
  return h("th", {scope: "col", "aria-sort": order}, h("button", {onclick}, name));
}

/** @param {Row} row @param {string[]} plotted */
function tableRow({id, cells, problem}, plotted) {
  const [job, task = null] = id.split(".");
  const isPlotted = plotted.includes(id);
  const toggled = isPlotted ? plotted.filter((each) => each !== id) : [...plotted.slice(0, MAX_SERIES - 1), id];
  return h("tr", {key: id},
    h("td", {}, h("a.row-link", {href: withQuery(`#/jobs/${job}`, {task})}, id),
      problem && h("span", {title: problem}, " ", badge("failed", "incomplete"))),
    cells.map((cell) => h("td", {title: cell}, cell || "-")),
    plotted.length > 0 && h("td", {}, h("button", {
      "aria-label": `Plot ${id}`, "aria-pressed": String(isPlotted),
      onclick: () => setParameters({plot: toggled.join(",")}),
    }, "Plot")));
}

/** @param {Comparison} data @param {string[]} plotted */
function tableCard({columns, rows, total}, plotted) {
  const offset = Number(parameter("offset"));
  return h("section.card", {},
    h("div.comparison", {}, h("table", {},
      h("thead", {}, h("tr", {}, ["job", ...columns].map(sortHeader),
        plotted.length > 0 && h("th", {scope: "col"}, "curves"))),
      h("tbody", {}, rows.map((row) => tableRow(row, plotted))))),
    h("nav.toolbar", {"aria-label": "Pages"},
      note(rows.length < total && `${offset + 1} to ${offset + rows.length} of `, counted(total, "run")),
      offset > 0 && h("a.button", {href: routeWith({offset: Math.max(offset - PAGE_ROWS, 0)})}, "Previous"),
      offset + rows.length < total && h("a.button", {href: routeWith({offset: offset + PAGE_ROWS})}, "Next")));
}

/** @param {Charts} charts @param {Run[]} runs */
function curves(charts, runs) {
  const problems = runs.map(({id, problem}) => problem && warning(`run ${id}: ${problem}`));
  if (runs.every((run) => run.records.length < 2)) {
    return h("div.stack", {}, problems, note("Curves need a file with several records, such as JSON Lines or CSV."));
  }
  const records = runs.map((run) => run.records.map((record) => new Map(record)));
  const names = [...new Set(records.flat().flatMap((record) => [...record.keys()]))];
  const axis = AXES.find((name) => records.every((list) => !list.length || list.some((record) => record.has(name))));
  const metrics = names.filter((name) => !AXES.includes(name))
    .sort((one, other) => Number(other === parameter("sort")) - Number(one === parameter("sort")));
  /** @param {string} metric */
  const series = (metric) => runs.map((run, index) => ({
    name: `${run.id} ${run.values}`,
    points: records[index]
      .map((record, at, all) => ({x: axis ? record.get(axis) : 100 * (at + 1) / all.length, y: record.get(metric)}))
      .filter(({x, y}) => typeof x === "number" && y !== undefined),
  }));
  return h("div.stack", {}, problems,
    h("div.toolbar", {}, choice("Scale", "scale", [["", "Linear"], ["log", "Logarithmic"]])),
    h("div.charts.curves", {}, metrics.slice(0, MAX_CHARTS).map((metric) =>
      charts.curves(metric, axis || "% of the file", series(metric), parameter("scale") === "log"))),
    metrics.length > MAX_CHARTS && note(`${MAX_CHARTS} of ${metrics.length} metrics. Sort by another one to plot it.`));
}

/** @type {import("./scope.js").View} */
export function compareView(scope) {
  const charts = new Charts(scope);
  let intervalMs = 3000;

  /** @param {string} jobs */
  function comparison(jobs) {
    const [metrics, sort, reverse, offset, plot] = ["metrics", "sort", "reverse", "offset", "plot"].map(parameter);
    /** @param {Comparison} data */
    const show = (data) => {
      intervalMs = data.active || data.problems.length ? 3000 + data.total : 30000;
      const plotted = (!metrics ? [] : plot ? plot.split(",") : data.rows.map((row) => row.id)).slice(0, MAX_SERIES);
      return [
        data.problems.map((problem) => warning(problem)),
        tableCard(data, plotted),
        data.warnings.map((text) => note(text)),
        plotted.length > 0 && card("Curves", loaded(
          scope.poll(withQuery("compare/curves", {jobs: plotted.join(","), metrics}), intervalMs),
          (/** @type {{runs: Run[]}} */ {runs}) => curves(charts, runs))),
        commands(["compare", jobs, metrics && `--metrics=${metrics}`, sort && `--sort=${sort}`,
          reverse && "--reverse", "--csv"].filter(Boolean)),
      ];
    };
    return loaded(scope.poll(withQuery("compare", {jobs, metrics, sort, reverse, offset}), intervalMs), show);
  }

  return () => h("div.stack", {},
    heading("Compare"),
    h("div.toolbar", {}, field("Jobs, such as 12, 15-17 or last", "jobs"),
      field("Metrics file, such as log.csv", "metrics")),
    parameter("jobs") ? comparison(parameter("jobs").replace(/[\s,]+/g, ",")) :
      placeholder("No jobs are selected", note("Enter job numbers to see how their runs differ.")));
}
