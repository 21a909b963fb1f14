// Sends requests in the background, and leads to sign-in when the session has ended.

const CHECK_INTERVAL = 10_000;

let leaving = false;

// request wraps fetch. It marks a background request, and goes to sign-in after status 401.
export async function request(url, options = {}) {
  const headers = { "X-Grove-Live": "true", ...options.headers };
  const response = await fetch(url, { ...options, headers });
  if (response.status !== 401) return response;
  leave();
  return new Promise(() => {}); // never resolves, because the page is about to unload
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

// watchSession polls the session while the page is visible. A page with an event stream needs no
// polling, because the stream closes when the session ends.
export function watchSession(hasStream) {
  const check = () => document.hidden || hasStream() || checkSession();
  setInterval(check, CHECK_INTERVAL);
  document.addEventListener("visibilitychange", check);
}
