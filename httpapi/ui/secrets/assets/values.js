// Shows and copies the values of a secret. A page has no value until the user asks for it, and
// drops it again when the user leaves.

import { writeClipboard } from "../page/clipboard.js";
import { fetchJSON } from "../page/session.js";

const COPIED_NOTICE = 2000;

const all = [...document.querySelectorAll(".secret-value")];
const showAll = document.getElementById("show-all");
const isShown = (value) => "shown" in value.dataset;

function display(value, text, { shown = false, failed = false } = {}) {
  const pre = value.querySelector("pre");
  pre.textContent = text;
  pre.classList.toggle("failed", failed);
  value.toggleAttribute("data-shown", shown);
  value.querySelector("[data-do=show]").textContent = shown ? "Hide" : "Show";
  showAll.textContent = all.some(isShown) ? "Hide all" : "Show all";
}

const hide = (value) => display(value, "");

// withValue fetches a value and passes it to use. It displays an error in place of the value.
async function withValue(value, use) {
  try {
    await use(await fetchJSON(value.dataset.url, { cache: "no-store" }));
  } catch (error) {
    display(value, error.message, { failed: true });
  }
}

const show = (value) => withValue(value, ({ shown }) => display(value, shown, { shown: true }));

function copy(value, button) {
  return withValue(value, async ({ exact }) => {
    await writeClipboard(exact);
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = "Copy"), COPIED_NOTICE);
  });
}

for (const value of all) {
  value.querySelector("[data-do=show]").addEventListener("click", () => (isShown(value) ? hide(value) : show(value)));
  value.querySelector("[data-do=copy]").addEventListener("click", (event) => copy(value, event.currentTarget));
}

showAll?.addEventListener("click", async () => {
  if (all.some(isShown)) return all.forEach(hide);
  for (const value of all) await show(value);
});

// A browser may keep a page in memory for its Back button, although the page forbids caching.
const editor = document.querySelector(".secret-editor");
addEventListener("pagehide", () => {
  all.forEach(hide);
  editor?.remove();
});
addEventListener("pageshow", (event) => {
  if (event.persisted && editor) location.replace(location.href);
});
