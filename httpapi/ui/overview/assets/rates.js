// Draws the rates of the counters that each update of the page delivers. The server keeps no
// history, so the browser tab stores it.

const STORAGE_KEY = "grove-rates";
const HEADROOM = 1.15;
// Times are in milliseconds.
const MIN_STEP = 1000;
const MAX_WINDOW = 300_000;

const numbers = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
const charts = () => [...document.querySelectorAll("[data-counter]")];

// samples has the last counters of each node, because a load balancer may switch between nodes.
// Each point has the rates between the times start and end.
let { samples = {}, points = [] } = JSON.parse(sessionStorage.getItem(STORAGE_KEY)) ?? {};
// pointer is the position of the mouse within a chart, from 0 to 100.
let pointer = null;

function addSample(node, time) {
  const previous = samples[node];
  const elapsed = time - previous?.time;
  if (Math.abs(elapsed) < MIN_STEP) return;
  const counters = charts().map((chart) => Number(chart.dataset.value));
  samples[node] = { time, counters };
  points = points.filter(({ end }) => end > time - MAX_WINDOW && end < time);
  if (elapsed > 0 && elapsed < MAX_WINDOW) {
    // A restart of the node resets its counters.
    const rates = counters.map((n, i) => (1000 * Math.max(0, n - previous.counters[i])) / elapsed);
    points.push({ start: previous.time, end: time, rates });
  }
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify({ samples, points }));
}

function draw(chart, index) {
  if (points.length === 0) return;
  const [first, last] = [points[0], points.at(-1)];
  const span = last.end - first.start;
  const peak = Math.max(...points.map(({ rates }) => rates[index]));
  const x = (time) => 100 - (100 * (last.end - time)) / span;
  const y = ({ rates }) => 100 - (100 * rates[index]) / Math.max(1, HEADROOM * peak);
  const line = `M0 ${y(first)}${points.map((p) => `L${x(p.end)} ${y(p)}`).join("")}`;
  const chosen = pointer === null ? null : points.find(({ end }) => x(end) >= pointer);

  chart.querySelector(".line").setAttribute("d", line);
  chart.querySelector(".area").setAttribute("d", `${line}V100H0Z`);
  chart.querySelector(".cursor").setAttribute("d", chosen ? `M${x(chosen.end)} 0V100` : "");
  chart.querySelector("strong").textContent = formatRate((chosen ?? last).rates[index]);
  chart.querySelector("figcaption").textContent = chosen
    ? clock.format(chosen.end)
    : `Last ${formatSpan(span)} · peak ${formatRate(peak)}`;
}

function formatRate(rate) {
  return numbers.format(Math.round(10 * rate) / 10);
}

function formatSpan(span) {
  return span < 100_000 ? `${Math.round(span / 1000)} s` : `${Math.round(span / 60_000)} min`;
}

function update() {
  const sample = document.getElementById("rates")?.dataset;
  if (sample) addSample(sample.node, Number(sample.time));
  charts().forEach(draw);
}

function followPointer(event) {
  const box = event.target.closest?.(".rate svg")?.getBoundingClientRect();
  if (!box && pointer === null) return;
  pointer = box ? (100 * (event.clientX - box.left)) / box.width : null;
  charts().forEach(draw);
}

update();
document.addEventListener("live:updated", update);
document.addEventListener("pointermove", followPointer);
