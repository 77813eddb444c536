import {render} from "./dom.js";
import {REFRESH_MS, Resource} from "./resource.js";

/** @typedef {(scope: Scope, ...segments: string[]) => () => import("./dom.js").Content} View */

/** The lifetime of an open view. It polls exactly the resources that the view used when it was last drawn. */
export class Scope {
  /**
   * @param {View} view
   * @param {string[]} segments Of the route.
   * @param {() => void} redraw Schedules a draw.
   */
  constructor(view, segments, redraw) {
    this.redraw = redraw;
    /** @private @type {Map<string, Resource<unknown>>} */
    this.resources = new Map();
    /** @private @type {Set<string>} */
    this.used = new Set();
    /** @private @type {(() => void)[]} */
    this.closers = [];
    /** @private */
    this.content = view(this, ...segments);
  }

  /**
   * @template T
   * @param {string} path
   * @param {string} endpoint Identifies the resource. By default, paths that differ only in their query share one.
   * @returns {Resource<T>}
   */
  poll(path, intervalMs = REFRESH_MS, endpoint = path.split("?")[0]) {
    const resource = this.resources.get(endpoint) || new Resource();
    this.resources.set(endpoint, resource);
    this.used.add(endpoint);
    resource.onChange = this.redraw;
    resource.intervalMs = intervalMs;
    if (resource.path !== path) resource.start(path);
    return /** @type {Resource<T>} */ (resource);
  }

  /** @param {Element} parent */
  draw(parent) {
    this.used.clear();
    render(parent, this.content());
    for (const [endpoint, resource] of this.resources) {
      if (this.used.has(endpoint)) continue;
      resource.stop();
      this.resources.delete(endpoint);
    }
  }

  /** @param {() => void} callback */
  onClose(callback) {
    this.closers.push(callback);
  }

  close() {
    this.resources.forEach((resource) => resource.stop());
    this.closers.forEach((callback) => callback());
  }
}
