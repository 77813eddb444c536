// Shows and saves a job's files. A file becomes text or a raster image, so HTML and SVG are never interpreted.
import {request} from "./api.js";
import {loaded, note, toast} from "./components.js";
import {h} from "./dom.js";
import {bytes} from "./format.js";
import {withQuery} from "./route.js";
import {printable} from "./text.js";

/** @typedef {import("./types.js").File} File */

const MAX_FILE_BYTES = 32 * 2 ** 20;
const MAX_TEXT_BYTES = 256 * 2 ** 10;
const NEVER_MS = 2 ** 31 - 1;

/** @param {File} file */
export const isReadable = (file) => file.bytes !== null && !file.unavailable;

/** @param {File} file */
export const isDownloadable = (file) => isReadable(file) && Number(file.bytes) <= MAX_FILE_BYTES;

/** @param {File} file */
export const isImage = (file) => isDownloadable(file) && /\.(png|jpe?g|gif|webp|avif|bmp)$/i.test(file.path);

/** The size and time change the URL when the file changes. @param {string | number} job @param {File} file */
const urlOf = (job, {writer, path, bytes: size, modified_ms}, head = 0) =>
  withQuery(`jobs/${job}/file`, {writer, path, head: head || null, version: `${size}.${modified_ms}`});

/** @type {WeakMap<ArrayBuffer, import("./dom.js").Content>} */
const decoded = new WeakMap();

/** @param {ArrayBuffer} data @param {File} file */
function image(data, {path}) {
  const element = new Image();
  element.alt = printable(path);
  // A browser detects any raster format under this type, but never SVG.
  element.src = URL.createObjectURL(new Blob([data], {type: "image/png"}));
  element.decode().catch(() => element.alt = "This file is not a valid image.")
    .finally(() => URL.revokeObjectURL(element.src));
  return element;
}

/** @param {ArrayBuffer} data @param {File} file */
function text(data, file) {
  if (new Uint8Array(data).includes(0)) return note("This is neither a text file nor an image.");
  return [h("pre.log", {tabindex: 0}, new TextDecoder().decode(data).replaceAll("\r\n", "\n")),
    Number(file.bytes) > MAX_TEXT_BYTES && note(`The first ${bytes(MAX_TEXT_BYTES)} are shown.`)];
}

/** @param {import("./scope.js").Scope} scope @param {string | number} job @param {File} file */
export function fileContent(scope, job, file) {
  const url = urlOf(job, file, isImage(file) ? 0 : MAX_TEXT_BYTES);
  return loaded(scope.poll(url, NEVER_MS, `${job} ${file.writer} ${file.path}`), (/** @type {ArrayBuffer} */ data) => {
    if (!decoded.has(data)) decoded.set(data, (isImage(file) ? image : text)(data, file));
    return decoded.get(data);
  });
}

/** @param {number} job @param {File} file */
export async function download(job, file) {
  const {data, error} = await request(urlOf(job, file), new AbortController());
  if (error) return toast(`Cannot download ${file.path}: ${error.message}`);
  const href = URL.createObjectURL(new Blob([data], {type: "application/octet-stream"}));
  Object.assign(document.createElement("a"), {href, download: file.path.split("/").pop()}).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}
