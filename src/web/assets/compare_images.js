// One image of each run, side by side.
import {card, note, warning} from "./components.js";
import {h} from "./dom.js";
import {fileContent, isImage} from "./file_content.js";
import {runLink} from "./job_parts.js";
import {parameter, setParameters, withQuery} from "./route.js";

/** @typedef {{id: string, label: string, values: string[]}} Run */

const MAX_CHOICES = 200;

/**
 * Replaces what may differ between runs and between steps: numbers, and the run's values.
 * @param {string} path @param {Run} run
 */
const patternOf = (path, {values}) => values.filter((value) => /^[a-z]/i.test(value))
  .map((value) => new RegExp(`(?<![a-z])${value.replace(/\W/g, "\\$&")}(?![a-z])`, "g"))
  .reduce((text, value) => text.replace(value, "*"), path)
  .replace(/\d+(\.\d+)?(e[-+]?\d+)?/g, "*");

/** @param {import("./scope.js").Scope} scope @param {Run[]} runs @param {number} intervalMs */
export function imagesCard(scope, runs, intervalMs) {
  /** @type {Map<string, Map<Run, import("./types.js").File>>} The newest match in each run, by pattern and by path. */
  const choices = new Map();
  const listings = runs.map((run) => {
    const [job, task = null] = run.id.split(".");
    /** @type {import("./resource.js").Resource<import("./types.js").Files>} */
    const {data, error} = scope.poll(withQuery(`jobs/${job}/files`, {task}), intervalMs, run.id);
    const images = (data ? data.files : []).filter(isImage).sort((a, b) =>
      Number(a.modified_ms) - Number(b.modified_ms) || a.path.localeCompare(b.path, "en", {numeric: true}));
    for (const file of images) {
      for (const name of [patternOf(file.path, run), file.path])
        choices.set(name, (choices.get(name) || new Map()).set(run, file));
    }
    const problem = error ? error.message : data && (data.more ? "Not all files are listed." : data.problems[0]);
    return {run, job, problem, isLoading: !data && !error};
  });
  if (!choices.size) return null;
  const count = (/** @type {string} */ name) => choices.get(name)?.size || 0;
  const names = [...choices.keys()].sort((a, b) => count(b) - count(a)).slice(0, MAX_CHOICES);
  const selected = parameter("image") || names[0];
  /** @param {Event} event */
  const onchange = ({target}) => setParameters({image: /** @type {HTMLSelectElement} */ (target).value});
  return card("Images",
    h("div.toolbar", {},
      h("select", {"aria-label": "Image", onchange}, [...new Set([...names, selected])].map((name) =>
        h("option", {key: name, value: name, selected: name === selected}, name))),
      selected.includes("*") && note("The newest match in each run")),
    h("div.images", {}, listings.map(({run, job, problem, isLoading}) => {
      const file = choices.get(selected)?.get(run);
      return h("figure", {key: run.id}, h("figcaption", {}, runLink(run.id, run.label)),
        file ? fileContent(scope, job, file) : h("div.no-chart.muted", {}, isLoading ? "Loading…" : "No such image"),
        file && file.path !== selected && h("code.muted", {}, file.path), problem && warning(problem));
    })));
}
