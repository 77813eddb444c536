// Starts the page, and draws its frame and the view that the route names.
import {adoptToken, hasToken} from "./api.js";
import {compareView} from "./compare_view.js";
import {commands, note, placeholder} from "./components.js";
import {cluster, connectionState, isUnauthorized} from "./connection.js";
import {byId, h, render} from "./dom.js";
import {gpuView} from "./gpu_view.js";
import {gpusView} from "./gpus_view.js";
import {jobView} from "./job_view.js";
import {jobsView} from "./jobs_view.js";
import {installKeyboard} from "./keyboard.js";
import {poolsView} from "./pools_view.js";
import {currentPath} from "./route.js";
import {Scope} from "./scope.js";
import {servicesView} from "./services_view.js";
import {installTheme, toggleTheme} from "./theme.js";
import {usageView} from "./usage_view.js";

const SECTIONS = ["GPUs", "Jobs", "Services", "Pools", "Usage"];

/** @type {[RegExp, import("./scope.js").View][]} */
const ROUTES = [
  [/^(gpus)?$/, gpusView],
  [/^gpus\/\w+\/[\w:]+$/, gpuView],
  [/^jobs$/, jobsView],
  [/^jobs\/\d+$/, jobView],
  [/^jobs\/compare$/, compareView],
  [/^services$/, servicesView],
  [/^pools$/, poolsView],
  [/^usage$/, usageView],
];

const notFoundView = () => () => placeholder("No such page", h("a", {href: "#/gpus"}, "Show the GPUs"));

const tokenView = () => () => placeholder(
  hasToken() ? "The access token is not valid" : "This page needs an access token",
  note("Open the link that gpl web printed when it started. After that, other links to this page work too."),
  commands(["web"]));

/** @type {{key: string, scope: Scope}?} */
let current = null;
let isDrawScheduled = false;
/** Where the user had scrolled to when they left this view. It is restored once the view has loaded. */
let savedScroll = 0;

/** Opens the route's view, unless it is already open. */
function currentScope() {
  const path = currentPath();
  const key = isUnauthorized() ? "?" : path.join("/");
  if (current && current.key === key) return current.scope;
  if (current) {
    current.scope.close();
    render(byId("view"));
    byId("view").focus({preventScroll: true});
    scrollTo(0, 0);
    savedScroll = history.state?.scrollY || 0;
  }
  const [, view] = ROUTES.find(([pattern]) => pattern.test(key)) || [null, isUnauthorized() ? tokenView : notFoundView];
  current = {key, scope: new Scope(view, path.slice(1), redraw)};
  return current.scope;
}

function draw() {
  isDrawScheduled = false;
  const [section = "gpus"] = currentPath();
  render(byId("navigation"), SECTIONS.map((name) =>
    h("a", {href: `#/${name.toLowerCase()}`, "aria-current": name.toLowerCase() === section && "page"}, name)));
  const {label, tone, message} = connectionState();
  render(byId("connection"), h(`span.badge.${tone}`, {}, label));
  render(byId("banner"), message && h(`p.notice.${tone}`, {}, message));
  byId("view").classList.toggle("stale", Boolean(cluster.error && cluster.data));
  currentScope().draw(byId("view"));
  if (savedScroll && !document.querySelector("[aria-busy]")) {
    scrollTo(0, savedScroll);
    savedScroll = 0;
  }
  const title = document.querySelector("h1");
  document.title = title ? `${title.textContent} · gpl` : "gpl";
}

function redraw() {
  if (!isDrawScheduled) requestAnimationFrame(draw);
  isDrawScheduled = true;
}

adoptToken();
installTheme();
installKeyboard();
byId("theme").onclick = toggleTheme;
addEventListener("themechange", redraw);
addEventListener("click", () => history.replaceState({scrollY}, ""), {capture: true});
addEventListener("hashchange", () => {
  if (adoptToken()) cluster.start("cluster");
  redraw();
});
cluster.onChange = redraw;
cluster.start("cluster");
draw();
