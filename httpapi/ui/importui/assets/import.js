// Submits the import in the background, so that the chosen file stays in the form after a dry run.

import { localize } from "../page/format.js";
import { request } from "../page/session.js";

const form = document.getElementById("import");

function setWorking(working) {
  document.getElementById("working").hidden = !working;
  for (const button of form.querySelectorAll("button")) button.disabled = working;
}

function notice(text) {
  return Object.assign(document.createElement("p"), { className: "notice warn", role: "alert", textContent: text });
}

// outcomeOf returns the nodes that describe a response, which may be an error page.
async function outcomeOf(response) {
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  localize(page);
  return page.getElementById("outcome")?.childNodes ?? [notice((page.querySelector("main") ?? page.body).textContent)];
}

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  const body = new FormData(form, event.submitter);
  const outcome = document.getElementById("outcome");
  outcome.replaceChildren();
  setWorking(true);
  try {
    outcome.append(...(await outcomeOf(await request(location.pathname, { method: "POST", body }))));
  } catch {
    outcome.append(notice("The request failed. If the file has changed, choose it again. Repeating an import is safe."));
  }
  setWorking(false);
  outcome.scrollIntoView({ block: "nearest" });
});
