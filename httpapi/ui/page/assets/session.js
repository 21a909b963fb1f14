// Sends requests in the background, and leads to sign-in when the session has ended.

const CHECK_INTERVAL = 10_000;

let leaving = false;

// request is fetch for the addresses of the interface.
export async function request(url, options = {}) {
  const headers = { "X-Grove-Live": "true", ...options.headers };
  const response = await fetch(url, { ...options, headers });
  if (response.status !== 401) return response;
  leave();
  return new Promise(() => {}); // the caller ends with the page
}

// leave requests a page, which the server redirects to sign-in with the reason.
function leave() {
  if (leaving) return;
  leaving = true;
  if ("posted" in document.documentElement.dataset) location.assign("/ui/");
  else location.reload();
}

// fetchJSON throws an error with the server's message and status if the request is refused.
export async function fetchJSON(url, options = {}) {
  const headers = { Accept: "application/json", ...options.headers };
  const response = await request(url, { ...options, headers });
  const body = await response.json();
  if (!response.ok) throw Object.assign(new Error(body.error), { status: response.status });
  return body;
}

// checkSession resolves to false if the node cannot serve.
export function checkSession() {
  return fetchJSON("/ui/session").then(() => true, () => false);
}

// watchSession checks the session of a visible page, unless a stream would report its end.
export function watchSession(hasStream) {
  const check = () => document.hidden || hasStream() || checkSession();
  setInterval(check, CHECK_INTERVAL);
  document.addEventListener("visibilitychange", check);
}
