import {note, warning} from "./components.js";
import {h, render} from "./dom.js";
import {displayText, LogBuffer} from "./log_buffer.js";
import {Resource} from "./resource.js";
import {withQuery} from "./route.js";

/** The end of one task's log. While the user is scrolled up, the display is frozen and output is buffered. */
export class LiveLog {
  /**
   * @param {number} job
   * @param {string} task "" for the first.
   * @param {() => void} redraw
   */
  constructor(job, task, redraw) {
    this.task = task;
    this.redraw = redraw;
    this.endpoint = `jobs/${job}/log`;
    this.buffer = new LogBuffer();
    this.isFollowing = true;
    this.hasNewOutput = false;
    this.endScrollTop = 0;
    this.element = Object.assign(document.createElement("pre"), {className: "log", tabIndex: 0});
    this.element.setAttribute("role", "region");
    this.element.setAttribute("aria-label", "Log");
    this.element.onscroll = () => this.checkScroll();
    /** @type {Resource<import("./types.js").Log>} */
    this.resource = new Resource();
    this.resource.intervalMs = 1000;
    this.resource.onChange = () => this.receive();
    this.resource.start(withQuery(this.endpoint, {task}));
  }

  stop() {
    this.resource.stop();
  }

  /** @private */
  receive() {
    const {data, error} = this.resource;
    this.redraw();
    if (error || !data) return;
    this.resource.path = withQuery(this.endpoint, {task: this.task, cursor: data.cursor});
    if (data.ended) this.stop();
    data.chunks.forEach((chunk) => this.buffer.append(chunk));
    this.checkScroll();  // A scroll event may still be pending.
    if (!data.chunks.length) return;
    if (this.isFollowing) this.follow();
    else this.hasNewOutput = true;
  }

  /** @private */
  checkScroll() {
    const {scrollTop, scrollHeight, clientHeight} = this.element;
    const isAtEnd = scrollHeight - scrollTop - clientHeight < 2;
    if (isAtEnd && !this.isFollowing) {
      this.follow();
    } else if (!isAtEnd && this.isFollowing && scrollTop < this.endScrollTop) {
      this.isFollowing = false;
      this.redraw();
    }
  }

  /** @private */
  follow() {
    render(this.element,
      this.buffer.hasDroppedLines && h("div.muted", {}, "[earlier lines are not shown; use gpl logs]"),
      this.buffer.lines.map((line) => h(line.isNotice ? "div.muted" : "div", {key: line.id}, displayText(line))));
    this.element.scrollTop = this.element.scrollHeight;
    this.endScrollTop = this.element.scrollTop;
    this.isFollowing = true;
    this.hasNewOutput = false;
    this.redraw();
  }

  /** @param {import("./dom.js").Content} controls Shown next to the title. @param {boolean} hasTaskEnded */
  card(controls, hasTaskEnded) {
    const {data, error} = this.resource;
    const problem = error ? error.message : data && data.problem;
    const isEmpty = this.buffer.lines.length === 0;
    const hasEnded = hasTaskEnded || (data !== null && data.ended);
    return h("section.card", {},
      h("div.heading", {}, h("h2", {}, "Log"), controls,
        h("span.muted.trailing", {}, !hasEnded && !error && (this.isFollowing ? "Following" : "Paused")),
        this.hasNewOutput && h("span.badge.busy", {}, "new output"),
        !this.isFollowing && h("button", {onclick: () => this.follow()}, "Go to end")),
      problem && warning(problem),
      isEmpty && !problem && note(!data ? "Loading…" : hasEnded ? "No output." : "No output yet."),
      this.element);
  }
}
