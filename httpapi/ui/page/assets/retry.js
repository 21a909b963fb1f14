// Reloads the page of an unavailable node as soon as the node serves.

const INTERVAL = 1000;

async function retry() {
  const health = document.hidden ? null : await fetch("/v1/sys/health").catch(() => null);
  if (health?.ok) location.reload();
  else setTimeout(retry, INTERVAL);
}

setTimeout(retry, INTERVAL);
