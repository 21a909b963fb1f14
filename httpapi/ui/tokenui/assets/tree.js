// Opens the branches of the drawing in place, and moves through them with the keyboard.
//
// A group is the list of one token's children. A group that the user has opened or closed gets
// data-keep, so updates of the page skip it. This script reloads each opened group from its own
// URL.

import { onChange } from "../page/live.js";
import { morph } from "../page/morph.js";
import { request } from "../page/session.js";
import { paint } from "./legend.js";

// A branch below this level opens on a page of its own, which bounds the depth of the document.
const MAX_LEVELS = 24;

const sources = new WeakMap(); // the address of each group that the user has opened
let tabStop;

const visible = (selector, root = document) =>
  [...root.querySelectorAll(selector)].filter((element) => !element.closest("[hidden]"));
const items = () => visible("[role=treeitem]");
const groupOf = (item) => document.getElementById(item.getAttribute("aria-owns"));
const parentOf = (item) => item.closest("[role=group]")?.parentElement.querySelector(".node");
const reveal = (element) => element?.scrollIntoView({ block: "nearest", inline: "nearest" });
const levelOf = (item) => (item ? 1 + levelOf(parentOf(item)) : 0);

// decorate restores the state that the server's markup lacks.
function decorate() {
  const all = items();
  if (all.length === 0) return;
  if (!all.includes(tabStop)) tabStop = all[0];
  for (const item of all) {
    item.tabIndex = item === tabStop ? 0 : -1;
    if (groupOf(item)) item.ariaExpanded = !groupOf(item).hidden;
  }
  paint(visible(".node"), document.querySelector("[name=colouring]:checked").value);
}

// load fills a group from its source, which is a page that draws the same group.
async function load(group) {
  const source = sources.get(group);
  const response = await request(source);
  if (!response.ok && response.status !== 404) throw new Error(response.statusText);
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (sources.get(group) !== source) return; // the user has closed it or turned the page
  group.removeAttribute("data-keep");
  morph(group, page.getElementById(group.id) ?? group.cloneNode());
  group.setAttribute("data-keep", "");
  decorate();
}

async function open(group, source) {
  const message = document.getElementById("drawing-error");
  const branch = group.parentElement;
  sources.set(group, source);
  message.hidden = true;
  branch.ariaBusy = true;
  try {
    await load(group);
  } catch (error) {
    message.textContent = `The branch could not be loaded. ${error.message}`;
    message.hidden = false;
  }
  branch.ariaBusy = null;
}

async function toggle(node) {
  const group = groupOf(node);
  const source = node.nextElementSibling.href;
  node.focus();
  if (!group.hidden) {
    sources.delete(group);
    group.hidden = true;
    group.setAttribute("data-keep", "");
    group.replaceChildren();
    decorate();
  } else if (levelOf(node) > MAX_LEVELS) {
    location.assign(source);
  } else {
    await open(group, source);
    reveal(group.querySelector(".stem"));
  }
}

// turnPage loads other children of a token, and focuses the nearest new one.
async function turnPage(link) {
  const group = link.closest("[role=group]");
  const nodes = () => visible(":scope > li > .stem > .node", group);
  const known = nodes();
  const nearest = link.rel === "next" ? 0 : -1;
  await open(group, link.href);
  nodes().filter((node) => !known.includes(node)).at(nearest)?.focus();
}

const step = (item, distance) => items()[items().indexOf(item) + distance]?.focus();

// The keys of the tree view pattern of WAI-ARIA. Enter follows the link.
const keys = {
  ArrowDown: (item) => step(item, 1),
  ArrowUp: (item) => step(item, -1),
  Home: () => items()[0].focus(),
  End: () => items().at(-1).focus(),
  ArrowLeft: (item) => (item.ariaExpanded === "true" ? toggle(item) : parentOf(item)?.focus()),
  ArrowRight(item) {
    if (item.ariaExpanded === "false") toggle(item);
    else if (item.ariaExpanded === "true") step(item, 1);
  },
  " ": (item) => groupOf(item) && toggle(item),
};

const hasModifier = (event) => event.altKey || event.ctrlKey || event.metaKey || event.shiftKey;

document.addEventListener("keydown", (event) => {
  if (event.target.role !== "treeitem" || !keys[event.key] || hasModifier(event)) return;
  event.preventDefault();
  keys[event.key](event.target);
  reveal(document.activeElement.parentElement);
});

document.addEventListener("click", (event) => {
  const link = event.target.closest(".toggle, .page-link");
  if (!link || hasModifier(event)) return;
  event.preventDefault();
  if (link.matches(".toggle")) toggle(link.previousElementSibling);
  else turnPage(link);
});

document.addEventListener("focusin", ({ target }) => {
  if (target.role !== "treeitem") return;
  tabStop.tabIndex = -1;
  tabStop = target;
  tabStop.tabIndex = 0;
});

document.addEventListener("change", ({ target }) => {
  if (target.name !== "colouring") return;
  sessionStorage.setItem("colouring", target.value);
  decorate();
});

document.addEventListener("live:updated", decorate);

onChange("token", async () => {
  for (const group of document.querySelectorAll("[role=group]")) {
    if (sources.has(group) && group.isConnected) await load(group);
  }
});

for (const choice of document.getElementsByName("colouring")) {
  if (choice.value === sessionStorage.getItem("colouring")) choice.checked = true;
}
decorate();

// The only match of a search opens by itself.
const [first, ...others] = items();
if (first?.ariaExpanded === "false" && others.length === 0) {
  open(groupOf(first), first.nextElementSibling.href);
}
