// The frame around all pages: sign-in, navigation, and the choice of the page.
import { showActivity } from "./activity.js";
import { hasToken, useToken } from "./api.js";
import { showAudit } from "./audit.js";
import { showTime, useCluster } from "./cluster.js";
import { showDataset } from "./dataset.js";
import { showDatasets } from "./datasets.js";
import { element, failure, link, make, render } from "./dom.js";
import { short } from "./format.js";
import { showHealth, showSummary, useHealth } from "./health.js";
import { showPeers, showPreview } from "./peers.js";
import { showPins } from "./pins.js";
import { redraw, watchResources } from "./resources.js";
import { describePeers, useDisks } from "./servers.js";
import { watchUploads } from "./editing/upload.js";
import { address, scenario, view, watchView } from "./view.js";
import { showWhy } from "./why.js";

/** The pages in the navigation. */
const PAGES = {
  datasets: { title: "Datasets", show: showDatasets, hasDisks: true },
  pins: { title: "Pins", show: showPins, hasScenario: true },
  peers: { title: "Servers", show: showPeers, hasScenario: true, hasDisks: true },
  activity: { title: "Activity", show: showActivity, hasDisks: true },
  audit: { title: "Audit", show: showAudit },
};

let shownPage = null;

function currentPage() {
  if (view.dataset || view.root) return "dataset";
  return Object.hasOwn(PAGES, view.page) ? view.page : "datasets";
}

function show() {
  const { value: overview, error } = useCluster();
  const page = currentPage();
  element("login").hidden = !error?.needsToken;
  element("main").hidden = !overview;
  showNavigation(page === "dataset" ? (view.dataset ? "datasets" : "pins") : page);
  if (error) showFailure(error);
  const health = useHealth();
  const hasDisks = PAGES[page]?.hasDisks || view.tab === "placement" || view.without.length > 0;
  const disks = overview && hasDisks ? useDisks(overview.peers).value : [];
  const peers = describePeers(overview?.peers ?? [], view.at ? null : health.value, disks);
  showHealth(health, peers);
  if (!overview) return;
  if (!error) showSummary(overview, health);
  showPreview(peers, overview);
  showTime(overview);
  element("past").hidden = !(PAGES[page]?.hasScenario || view.tab === "placement" || view.at);
  for (const section of document.querySelectorAll(".page")) section.hidden = section.id !== `${page}-page`;
  (PAGES[page]?.show ?? showDataset)(peers);
  showWhy(peers);
  announce(page);
}

function showNavigation(current) {
  render("navigation", current, () => Object.entries(PAGES).map(([page, { title, hasScenario }]) =>
    link(address({ page, ...(hasScenario && scenario()) }), title,
      { "data-key": page, "aria-current": page === current && "page" })));
}

/** Does for a new page what a browser does for a new document. */
function announce(page) {
  const title = PAGES[page]?.title ?? (view.dataset || short(view.root));
  if (shownPage === `${page} ${title}`) return;
  document.title = `${title} · ingestd`;
  if (shownPage) {
    scrollTo(0, 0);
    element(`${page}-page`).querySelector("h2").focus({ preventScroll: true });
  }
  shownPage = `${page} ${title}`;
}

function showFailure(error) {
  render("summary", error.message, () => {
    if (error.needsToken) return hasToken() ? failure(error) : "Sign in to continue.";
    // A link can name a peer or a log index that no longer exists.
    const canReset = error.status === 400 || error.status === 404;
    return [make("strong", { class: "alarm" }, `Request failed: ${error.message} `), canReset && link("#", "Reset view")];
  });
}

function signIn(token) {
  useToken(token);
  location.reload();
}

element("login").addEventListener("submit", (event) => {
  event.preventDefault();
  signIn(element("token").value.trim());
});
element("sign-out").hidden = !hasToken();
element("sign-out").addEventListener("click", () => signIn(""));

watchView(redraw);
watchResources(show);
watchUploads(() => useCluster().value?.peers ?? []);
