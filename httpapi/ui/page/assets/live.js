// Tells the parts of a page when to update. A visible page has one stream of event summaries. A
// hidden page has none, because browsers allow only six connections to a host.

import { Pacer } from "./pacer.js";
import { checkSession } from "./session.js";

export { fetchJSON } from "./session.js";

const MIN_RETRY = 1000;
const MAX_RETRY = 15_000;
const LABELS = {
  live: ["Live", "Pause updates"],
  polling: ["Polling", "Pause updates"],
  offline: ["Offline", "This page may be out of date. Try again"],
  delayed: ["Delayed", "Many pages are open. Update now"],
  paused: ["Paused", "Resume updates"],
};

const root = document.documentElement;
const indicator = document.getElementById("live-state");
const pageCost = performance.getEntriesByType("navigation")[0]?.serverTiming?.[0]?.duration ?? 50;
const subscribers = [];

let stream = null;
// Every update spends requests, so the pages of a token with a budget start paused.
let state = "metered" in root.dataset ? "paused" : "";
let position = root.dataset.index;
let openPages = 1;
let retryDelay = MIN_RETRY;
let retryTimer;

// onChange calls update after matching events. types is a space-separated list of event types or
// families, such as "token.locked lease". update may resolve to the milliseconds that it took on
// the server; the default is its whole duration. The result is a function that requests an update
// without an event.
export function onChange(types, update) {
  const request = () => state === "paused" || pacer.request(openPages, false);
  const pacer = new Pacer(async () => {
    const start = performance.now();
    let cost;
    try {
      cost = await update();
    } catch (error) {
      console.warn("The update failed and will be repeated:", error);
      setTimeout(request, retryDelay);
    }
    showState(state);
    return Number.isFinite(cost) ? cost : performance.now() - start;
  }, pageCost);
  subscribers.push({ types: types.split(" "), pacer });
  if (state === "paused") showState(state);
  else if (!stream) connect();
  return request;
}

export function hasStream() {
  return stream?.readyState === EventSource.OPEN;
}

function connect() {
  disconnect();
  if (document.hidden || state === "paused" || subscribers.length === 0) return;
  stream = new EventSource(`/ui/live?after=${position}`);
  stream.addEventListener("summary", receive);
  stream.addEventListener("error", recover);
}

function disconnect() {
  clearTimeout(retryTimer);
  stream?.close();
  stream = null;
}

function receive(event) {
  const summary = JSON.parse(event.data);
  position = event.lastEventId;
  openPages = summary.streams;
  retryDelay = MIN_RETRY;
  const urgent = isUrgent(summary);
  const names = Object.keys(summary.counts).flatMap((type) => [type, type.split(".")[0]]);
  for (const { types, pacer } of subscribers) {
    if (summary.missed || types.some((type) => names.includes(type))) {
      pacer.request(openPages, urgent);
    }
  }
  showState("live");
}

// isUrgent reports whether a token on this page may have ended or been locked.
function isUrgent({ ended, more, missed }) {
  if (more || missed) return true;
  if (ended.length === 0) return false;
  const shown = location.href + document.querySelector("main").innerHTML;
  return ended.some((accessor) => shown.includes(accessor));
}

// recover handles the end of the stream. If the token may not read events, every reconnection
// fails. The page then falls back to polling, with one update per failed attempt.
async function recover() {
  disconnect();
  const repeated = retryDelay > MIN_RETRY;
  retryTimer = setTimeout(connect, retryDelay);
  retryDelay = Math.min(MAX_RETRY, 3 * retryDelay);
  const serving = await checkSession();
  if (hasStream() || state === "paused") return;
  if (serving && repeated) subscribers.forEach(({ pacer }) => pacer.request(openPages, false));
  showState(serving ? "polling" : "offline");
}

function showState(next) {
  state = next;
  const delayed = state === "live" && subscribers.some(({ pacer }) => pacer.delayed);
  root.dataset.liveState = delayed ? "delayed" : state;
  [indicator.textContent, indicator.title] = LABELS[root.dataset.liveState] ?? ["", ""];
  indicator.hidden = !state;
}

function pauseOrUpdate() {
  if (["live", "polling"].includes(root.dataset.liveState)) {
    disconnect();
    showState("paused");
    return;
  }
  state = "polling";
  connect();
  subscribers.forEach(({ pacer }) => pacer.force(openPages));
}

indicator.addEventListener("click", pauseOrUpdate);
document.addEventListener("visibilitychange", () => {
  connect();
  subscribers.forEach(({ pacer }) => pacer.resume());
});
