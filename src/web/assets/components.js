// Markup that several views share.
import {cluster} from "./connection.js";
import {byId, h, render} from "./dom.js";
import {parameter, setParameters} from "./route.js";
import {shellCommand} from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

const TONES = Object.entries({
  good: ["free", "up", "succeeded", "serving", "ready", "active"],
  busy: ["running", "starting"],
  warning: ["queued", "waiting", "held", "blocked", "paused", "unready", "draining", "drained", "closed", "busy",
    "reserved"],
  bad: ["failed", "failing", "lost", "timed out", "unreachable", "unusable", "faulty", "unavailable", "given up"],
});

/** @param {string} state Selects the color. */
export function badge(state, text = state) {
  const [tone] = TONES.find(([, states]) => states.includes(state)) || ["neutral"];
  return h(`span.badge.${tone}`, {}, text);
}

/** @param {string} title @param {Content[]} extras */
export const heading = (title, ...extras) => h("div.heading", {}, h("h1", {}, title), ...extras);

/** @param {string} title @param {Content[]} body */
export const card = (title, ...body) => h("section.card", {key: title}, h("h2", {}, title), ...body);

/**
 * Takes the place of content that is empty or unavailable.
 * @param {string} title
 * @param {Content[]} body
 */
export const placeholder = (title, ...body) => h("section.card.placeholder", {}, h("h2", {}, title), ...body);

/** @param {Content[]} text */
export const note = (...text) => h("p.muted", {}, ...text);

/** @param {Content[]} text */
export const warning = (...text) => h("p.notice.warning", {}, ...text);

const ERROR_TITLES = new Map([[403, "No permission"], [404, "Not found"]]);

/**
 * Shows a resource's data, or why there is none.
 * @template T
 * @param {import("./resource.js").Resource<T>} resource
 * @param {(data: T) => Content} show
 */
export function loaded({data, error}, show) {
  // The banner already reports a lost connection.
  if (data) return h("div.stack", {}, error && !cluster.error && warning(`Out of date: ${error.message}`), show(data));
  if (!error) return h("p.placeholder.muted", {"aria-busy": "true"}, "Loading…");
  return placeholder(ERROR_TITLES.get(error.status) || "Unavailable", note(error.message));
}

/** @param {string} label @param {Content} value @param {Content} detail */
export const tile = (label, value, detail) =>
  h("div.tile", {}, h("div.muted", {}, label), h("div.figure", {}, value), h("div.muted", {}, detail));

/**
 * A list of names and values. Empty values are omitted.
 * @param {Record<string, Content>} values
 */
export function facts(values) {
  return h("dl.facts", {}, Object.entries(values).filter(([, value]) => value || value === 0)
    .map(([key, value]) => [h("dt", {key}, key), h("dd", {key}, value)]));
}

/**
 * A table. On a narrow screen, each row becomes a block of labelled values.
 * @param {string} name Its class.
 * @param {string[]} columns
 * @param {{key: string | number, cells: Content[]}[]} rows
 */
export function table(name, columns, rows) {
  return h(`table.${name}`, {},
    h("thead", {}, h("tr", {}, columns.map((column) => h("th", {scope: "col"}, column)))),
    h("tbody", {}, rows.map(({key, cells}) =>
      h("tr", {key}, cells.map((cell, index) => h("td", {"data-label": columns[index]}, cell))))));
}

/**
 * Buttons that set a parameter of the route. They return a paged list to its first page.
 * @param {string} label @param {string} name @param {[value: string, text: string][]} options
 */
export function choice(label, name, options, selected = parameter(name)) {
  return h("div.choice", {role: "group", "aria-label": label}, options.map(([value, text]) => h("button", {
    "aria-pressed": String(value === selected),
    onclick: () => setParameters({[name]: value, before: null}),
  }, text)));
}

/**
 * A text field that sets a parameter of the route, like `choice`.
 * @param {string} label
 * @param {string} name
 */
export function searchField(label, name) {
  return h("input", {
    type: "search", name, placeholder: label, "aria-label": label, value: parameter(name), maxlength: 80,
    autocomplete: "off", autocapitalize: "off", spellcheck: "false",
    oninput: ({target}) => setParameters({[name]: /** @type {HTMLInputElement} */ (target).value, before: null}),
  });
}

let toastTimer = 0;

/** @param {string} text */
export function toast(text) {
  render(byId("toast"), text);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => render(byId("toast")), 3000);
}

/** @param {Element} code */
async function copy(code) {
  try {
    await navigator.clipboard.writeText(code.textContent || "");
    toast("Copied");
  } catch {
    const selection = getSelection();
    if (selection) selection.selectAllChildren(code);
    toast("The clipboard is unavailable. Copy the selected command.");
  }
}

/**
 * Adds the options with which `gpl web` reaches the cluster.
 * @param {(string | number)[]} list
 */
function commandText(list) {
  const end = list.includes("--") ? list.indexOf("--") : list.length;
  const peers = cluster.data ? cluster.data.peers_argument : "";
  return ["gpl", shellCommand(list.slice(0, end)), peers, shellCommand(list.slice(end))].filter(Boolean).join(" ");
}

/**
 * gpl commands, each with a button that copies it.
 * @param {((string | number)[] | false)[]} argumentLists
 */
export function commands(...argumentLists) {
  return h("div.commands", {}, argumentLists.map((list) => {
    if (!list) return null;
    const text = commandText(list);
    return h("div.command", {}, h("code", {}, text), h("button", {
      "aria-label": `Copy ${text}`,
      onclick: ({target}) => copy(/** @type {Element} */ (/** @type {Element} */ (target).previousElementSibling)),
    }, "Copy"));
  }));
}
