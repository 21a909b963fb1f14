// Adds line numbers and marks to the textarea of a policy, and checks the text after each pause.
// Editing, undo and the Tab key remain those of the browser.

import { fetchJSON } from "../page/session.js";
import { drawLines, rangeOf } from "./lines.js";

const CHECK_DELAY = 400;

const textarea = document.getElementById("policy");
const lines = document.getElementById("lines");
const list = document.getElementById("problems");
const status = document.getElementById("check-status");

// After a refused save, even the initial text of the page is not stored.
const refused = "refused" in textarea.dataset;

let checkTimer;
let unsaved = refused;

async function check() {
  const text = textarea.value;
  const body = new URLSearchParams({ csrf: textarea.form.elements.csrf.value, policy: text });
  try {
    const problems = await fetchJSON("/ui/policies/check", { method: "POST", body });
    if (text === textarea.value) showProblems(problems);
  } catch (error) {
    status.textContent = `Not checked: ${error.message}`;
  }
}

function showProblems(problems) {
  const errors = problems.filter((problem) => !problem.warning).length;
  const summary = `${count(errors, "error")}, ${count(problems.length - errors, "warning")}`;
  status.textContent = problems.length > 0 ? summary : "No problems";
  textarea.ariaInvalid = errors > 0;
  list.replaceChildren(...problems.map(listItem));
  drawLines(lines, textarea.value, problems);
}

const count = (n, noun) => `${n} ${noun}${n === 1 ? "" : "s"}`;

function listItem(problem) {
  const [item, link, message] = ["li", "a", "bdi"].map((tag) => document.createElement(tag));
  const severity = problem.warning ? "Warning" : "Error";
  link.href = `#L${problem.line}`;
  link.textContent = `${severity} in line ${problem.line}, column ${problem.column}`;
  link.addEventListener("click", (event) => {
    event.preventDefault();
    select(problem);
  });
  message.textContent = problem.message;
  item.className = problem.warning ? "notice warn" : "notice danger";
  item.append(link, ": ", message);
  return item;
}

// select moves the cursor to a position in the text.
function select(position) {
  const texts = textarea.value.split("\n").slice(0, position.line);
  const [start, end] = rangeOf(texts.pop(), position);
  const offset = texts.reduce((sum, text) => sum + text.length + 1, 0);
  textarea.setSelectionRange(offset + start, offset + end);
  textarea.focus({ preventScroll: true });
  lines.children[texts.length].scrollIntoView({ block: "center" });
}

// showLinkedLine follows an address that ends with a line number, such as #L12.
function showLinkedLine() {
  const number = Number(location.hash.match(/^#L(\d+)$/)?.[1]);
  const line = lines.children[number - 1];
  if (!line) return;
  line.classList.add("linked");
  select({ line: number, column: 1, length: 0 });
}

textarea.addEventListener("input", () => {
  unsaved = refused || textarea.value !== textarea.defaultValue;
  drawLines(lines, textarea.value, []);
  clearTimeout(checkTimer);
  checkTimer = setTimeout(check, CHECK_DELAY);
});
textarea.form.addEventListener("submit", () => (unsaved = false));
addEventListener("beforeunload", (event) => {
  if (unsaved) event.preventDefault();
});

drawLines(lines, textarea.value, []);
showLinkedLine();
check();
