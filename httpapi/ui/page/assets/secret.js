// Copies the values that a page shows once, and keeps the browser from showing them again.

import { writeClipboard } from "./clipboard.js";

const COPIED_NOTICE = 2000;

const next = document.getElementById("continue").href;

async function copy(button) {
  const status = button.querySelector("[role=status]");
  try {
    await writeClipboard(button.dataset.value);
    status.textContent = "Copied";
  } catch {
    getSelection().selectAllChildren(button.previousElementSibling);
    status.textContent = "Press Ctrl+C";
  }
  setTimeout(() => (status.textContent = "Copy"), COPIED_NOTICE);
}

for (const button of document.querySelectorAll(".new-secret button")) {
  button.hidden = false;
  button.addEventListener("click", () => copy(button));
}

// Back and Reload now fetch the next page. Otherwise they would post the form again, and issue a
// second secret.
history.replaceState(null, "", next);

// A browser may keep a page in memory for its Back button, although the page forbids caching.
addEventListener("pagehide", () => document.getElementById("secrets")?.remove());
addEventListener("pageshow", (event) => event.persisted && location.replace(next));
