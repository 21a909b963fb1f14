// Starts what every page has after sign-in: local times, the search, the theme switch and live
// regions.
//
// A live region is an element with an id and data-live="TYPES". After an event of these types, the
// page is fetched again and its regions are updated. data-poll="SECONDS" also updates them
// periodically.

import { startSearch } from "./find.js";
import { localize } from "./format.js";
import { hasStream, onChange } from "./live.js";
import { morph } from "./morph.js";
import { request, watchSession } from "./session.js";

const CLOCK_INTERVAL = 5000;
const REPEAT_DELAY = 10_000;
const THEME_LIFETIME = 365 * 86400;

const root = document.documentElement;
const liveRegions = () => [...document.querySelectorAll("[data-live]")];

function startThemeSwitch() {
  const button = document.getElementById("theme");
  const system = matchMedia("(prefers-color-scheme: dark)");
  const isDark = () => (root.dataset.theme ? root.dataset.theme === "dark" : system.matches);
  button.ariaPressed = isDark();
  button.addEventListener("click", () => {
    const dark = !isDark();
    const chosen = dark ? "dark" : "light";
    const theme = dark === system.matches ? "" : chosen; // "" follows the system again
    root.dataset.theme = theme;
    button.ariaPressed = dark;
    document.cookie = `grove_theme=${theme}; path=/ui/; max-age=${THEME_LIFETIME}; samesite=lax`;
  });
}

// ignoreRepeatedSubmits keeps a double click from issuing a second secret, which nobody would see.
// The form works again after a delay, because the user may have cancelled the first request.
function ignoreRepeatedSubmits(form) {
  let last = -Infinity;
  form.addEventListener("submit", (event) => {
    if (event.timeStamp - last < REPEAT_DELAY) event.preventDefault();
    else last = event.timeStamp;
  });
}

// revealCurrentLink scrolls a menu that is taller than the window. scrollIntoView would also move
// the place at which the Tab key starts.
function revealCurrentLink() {
  const nav = document.querySelector("#menu nav");
  const link = nav.querySelector("[aria-current]");
  if (link) nav.scrollTop += link.getBoundingClientRect().bottom + link.offsetHeight - nav.getBoundingClientRect().bottom;
}

function startLiveRegions() {
  const regions = liveRegions();
  if (regions.length === 0 || "posted" in root.dataset) return;
  const update = onChange(regions.map((region) => region.dataset.live).join(" "), updateRegions);
  for (const { dataset } of regions) {
    if (dataset.poll) setInterval(update, 1000 * dataset.poll);
  }
}

async function updateRegions() {
  const url = location.href;
  if (liveRegions().length === 0) return 0;
  const response = await request(url);
  if (response.status >= 429) throw new Error(`status ${response.status}`);
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
  if (url !== location.href) return updateRegions(); // a script has changed the query meanwhile
  if (fresh.documentElement.dataset.namespace !== root.dataset.namespace) return 0; // another tab has switched
  localize(fresh);
  const pairs = liveRegions().map((region) => [region, fresh.getElementById(region.id)]);
  if (pairs.every(([, update]) => update)) {
    pairs.forEach(([region, update]) => morph(region, update));
  } else { // the subject of the page is gone
    morph(document.querySelector("main"), fresh.querySelector("main"));
  }
  document.dispatchEvent(new Event("live:updated"));
  return Number(response.headers.get("Server-Timing")?.split("dur=")[1]);
}

// A form may hold a token. The browser would keep its fields in the history, for Back and Reload.
if ("posted" in root.dataset) history.replaceState(null, "", location.href);

localize();
setInterval(() => document.hidden || localize(), CLOCK_INTERVAL);
startThemeSwitch();
startSearch();
startLiveRegions();
revealCurrentLink();
document.querySelectorAll("form[data-once]").forEach(ignoreRepeatedSubmits);
if (!("metered" in root.dataset)) watchSession(hasStream);
