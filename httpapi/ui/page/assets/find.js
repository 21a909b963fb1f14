// The search that Ctrl+K opens. Pages come from the menu, and objects from the node. The text may be
// a token, so it travels only in the body of a request, and is cleared when the dialog closes.

import { fetchJSON } from "./session.js";

const TYPING_PAUSE = 250;

const dialog = document.getElementById("find");
const form = dialog.querySelector("form");
const input = form.elements.find;
const list = document.getElementById("find-matches");
const status = document.getElementById("find-status");
const opener = document.getElementById("open-find");

// Requests cost a token with a budget several units, so its search waits for Enter.
const metered = "metered" in document.documentElement.dataset;

const pages = [...document.querySelectorAll("#menu nav a, #menu-tabs a")].map((a) => ({
  name: a.textContent.trim(),
  kind: "Page",
  group: a.closest("details")?.querySelector("summary").textContent ?? "",
  url: a.getAttribute("href"),
}));

let matches = [];
let selected = 0;
let timer;
let pending; // aborts the request that is under way

function matchingPages() {
  const text = input.value.trim().toLowerCase();
  const rank = ({ name, group }) => [
    name.toLowerCase().startsWith(text), name.toLowerCase().includes(text), group.toLowerCase().includes(text),
  ].indexOf(true);
  return pages.filter((page) => rank(page) >= 0).sort((a, b) => rank(a) - rank(b));
}

function show(found, message) {
  matches = found;
  list.replaceChildren(...found.map(({ name, kind }, i) => {
    const option = Object.assign(document.createElement("li"), { id: `find-${i}`, role: "option" });
    option.append(
      Object.assign(document.createElement("bdi"), { className: "short", textContent: name }),
      Object.assign(document.createElement("span"), { textContent: kind }),
    );
    option.addEventListener("click", () => openMatch(i));
    return option;
  }));
  list.hidden = found.length === 0;
  input.ariaExpanded = found.length > 0;
  status.textContent = message;
  select(selected < found.length ? selected : 0);
}

function select(index) {
  selected = index;
  [...list.children].forEach((option, i) => (option.ariaSelected = i === index));
  const option = list.children[index];
  option?.scrollIntoView({ block: "nearest" });
  input.setAttribute("aria-activedescendant", option?.id ?? "");
}

function openMatch(index) {
  const { url } = matches[index];
  dialog.close();
  location.assign(url);
}

function cancelSearch() {
  clearTimeout(timer);
  pending?.abort();
}

function showPages() {
  cancelSearch();
  selected = 0;
  if (input.value.trim().length < 2) return show(matchingPages(), "Arrow keys select, Enter opens, Escape closes.");
  show(matchingPages(), metered ? "Choose Search to find objects, too. That spends a part of your budget." : "Searching…");
  if (!metered) timer = setTimeout(showObjects, TYPING_PAUSE);
}

async function showObjects() {
  cancelSearch();
  const { signal } = (pending = new AbortController());
  try {
    const body = new URLSearchParams(new FormData(form));
    const { objects, notes } = await fetchJSON(form.action, { method: "POST", body, signal });
    const found = [...matchingPages(), ...objects];
    const count = found.length === 1 ? "1 match." : `${found.length || "No"} matches.`;
    show(found, [count, ...notes].join(" "));
  } catch (error) {
    if (!signal.aborted) show(matchingPages(), `Objects could not be searched. ${error.message}`);
  }
}

function openDialog(event) {
  event.preventDefault();
  if (!dialog.open) dialog.showModal();
  showPages();
}

function handleKey(event) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (event.isComposing || matches.length === 0 || !step && event.key !== "Enter") return;
  event.preventDefault();
  if (step) select((selected + step + matches.length) % matches.length);
  else openMatch(selected);
}

export function startSearch() {
  if (!opener) return; // a standby has no search
  if (navigator.platform.startsWith("Mac")) opener.querySelector("kbd").textContent = "⌘ K";
  opener.addEventListener("click", openDialog);
  document.addEventListener("keydown", (event) => {
    if (event.key === "k" && (event.ctrlKey || event.metaKey)) openDialog(event);
  });
  input.addEventListener("input", showPages);
  input.addEventListener("keydown", handleKey);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    input.focus();
    showObjects();
  });
  dialog.addEventListener("click", (event) => event.target === dialog && dialog.close()); // on the backdrop
  dialog.addEventListener("close", () => {
    cancelSearch();
    input.value = "";
  });
}
