// Authenticated requests to `gpl web`.
import {withQuery} from "./route.js";
import {loadSetting, saveSetting} from "./storage.js";

const TIMEOUT_MS = 30000;

/** @typedef {{status: number, message: string}} ApiError Status 0 means that the server did not respond. */

export const hasToken = () => loadSetting("token") !== "";

/** Moves a token from the address bar to storage. Returns whether there was one. */
export function adoptToken() {
  if (!location.hash.startsWith("#token=")) return false;
  const values = new URLSearchParams(location.hash.slice(1));
  // fetch() rejects a header with other characters, which would look like a lost connection.
  saveSetting("token", (values.get("token") || "").replace(/[^!-~]/g, "?"));
  const job = Number(values.get("job"));
  const jobs = values.get("compare");
  history.replaceState(null, "", job ? withQuery(`#/jobs/${job}`, {task: values.get("task")}) :
    jobs ? withQuery("#/jobs/compare", {jobs}) : "#/gpus");
  return true;
}

/**
 * @template T
 * @param {string} path Relative to /api/.
 * @param {AbortController} controller
 * @returns {Promise<{data: T?, error: ApiError?}>} Never rejects.
 */
export async function request(path, controller) {
  if (!hasToken()) return {data: null, error: {status: 401, message: "There is no access token."}};
  const timer = setTimeout(() => controller.abort(), TIMEOUT_MS);
  try {
    const headers = {Authorization: `Bearer ${loadSetting("token")}`};
    const response = await fetch(`/api/${path}`, {headers, signal: controller.signal, cache: "no-store"});
    const isFile = response.headers.get("Content-Type") === "application/octet-stream";
    if (response.ok) return {data: await (isFile ? response.arrayBuffer() : response.json()), error: null};
    const body = await response.json().catch(() => ({error: response.statusText}));
    return {data: null, error: {status: response.status, message: body.error}};
  } catch {
    return {data: null, error: {status: 0, message: "gpl web is not responding"}};
  } finally {
    clearTimeout(timer);
  }
}
