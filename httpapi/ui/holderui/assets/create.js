// Updates the preview and the policy picker while the user fills in the form for a token.

import { localize } from "../page/format.js";
import { request } from "../page/session.js";

const TYPING_PAUSE = 300;

const form = document.getElementById("token-form");
let timer;
let latest = 0;
let pickerRole = form.elements.role?.value;

async function update() {
  const turn = ++latest;
  const role = form.elements.role?.value;
  const body = new URLSearchParams(new FormData(form));
  if (role !== pickerRole) body.delete("policy"); // another role has other policies
  const response = await request(form.action, { method: "POST", body });
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
  if (turn !== latest) return;
  if (!fresh.getElementById("preview")) throw new Error(`status ${response.status}`);
  localize(fresh);
  for (const id of role === pickerRole ? ["preview"] : ["preview", "policies"]) {
    document.getElementById(id).replaceChildren(...fresh.getElementById(id).childNodes);
  }
  pickerRole = role;
}

function showOutdated() {
  document.getElementById("preview").textContent = "The preview could not be updated. Try the button below.";
}

form.addEventListener("input", () => {
  clearTimeout(timer);
  timer = setTimeout(() => update().catch(showOutdated), TYPING_PAUSE);
});
