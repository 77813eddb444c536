// The output files of a job or a task, of which one may be open.
import {badge, card, commands, loaded, note, table, warning} from "./components.js";
import {h} from "./dom.js";
import {download, fileContent, isDownloadable, isReadable} from "./file_content.js";
import {bytes, counted, date} from "./format.js";
import {isActive, target} from "./job_parts.js";
import {parameter, setParameters, withQuery} from "./route.js";

/** @param {import("./scope.js").Scope} scope @param {import("./types.js").JobDetails} job */
export function filesCard(scope, job) {
  /** @param {import("./types.js").File} file */
  function row(file) {
    const key = `${file.writer}:${file.path}`;
    const isOpen = isReadable(file) && parameter("file") === key;
    const onclick = () => setParameters({file: isOpen ? null : key});
    const path = h("code", {}, file.path);
    return {key, cells: [
      [isReadable(file) ? h("button.link", {"aria-expanded": String(isOpen), onclick}, path) : path,
        job.tasks > 1 && h("span.muted", {}, ` (task ${file.task})`), " ",
        Boolean(file.unavailable) && badge("lost", "unavailable"), isOpen && fileContent(scope, job.job, file)],
      file.bytes !== null && bytes(file.bytes),
      isDownloadable(file) ? h("button.link", {onclick: () => download(job.job, file)}, "Download") :
        isReadable(file) && h("span.muted", {}, "use gpl get"),
    ]};
  }
  /** @param {import("./types.js").Files} data */
  const show = (data) => [
    data.problems.map((problem) => warning(problem)),
    data.files.length === 0 ? data.problems.length === 0 && note("No output files.") : [
      commands(["get", target(job)]),
      table("files", ["Path", "Size", ""], data.files.map(row)),
      data.more > 0 && note(`${counted(data.more, "more file")} not listed.`),
      data.kept_until_ms && note(`Kept until ${date(data.kept_until_ms)}.`),
    ],
  ];
  const path = withQuery(`jobs/${job.job}/files`, {task: parameter("task")});
  return card("Files", loaded(scope.poll(path, isActive(job) ? 10000 : 60000), show));
}
