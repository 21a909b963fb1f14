// Shows times in the user's language and time zone.

const dates = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
const distances = new Intl.RelativeTimeFormat(undefined, { numeric: "auto" });
const briefDistances = new Intl.RelativeTimeFormat(undefined, { style: "narrow" });
const UNITS = [["year", 365 * 86400], ["day", 86400], ["hour", 3600], ["minute", 60]];

export function formatDate(time) {
  return dates.format(new Date(time));
}

export function formatRelative(time, brief = false) {
  const seconds = (new Date(time) - Date.now()) / 1000;
  const [unit, size] = UNITS.find(([, size]) => Math.abs(seconds) >= 2 * size) ?? ["second", 1];
  return (brief ? briefDistances : distances).format(Math.round(seconds / size), unit);
}

// localize rewrites the time elements below root, except those that the user has selected.
export function localize(root = document) {
  const selection = getSelection();
  for (const time of root.querySelectorAll("time[data-format]")) {
    const relative = time.dataset.format === "relative";
    const brief = time.closest("[data-brief]") !== null;
    const text = relative ? formatRelative(time.dateTime, brief) : formatDate(time.dateTime);
    if (time.textContent === text) continue;
    if (!selection.isCollapsed && selection.containsNode(time, true)) continue;
    time.textContent = text;
    time.title = relative ? formatDate(time.dateTime) : time.dateTime;
  }
}
