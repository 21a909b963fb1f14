// Shows the values of the step below the pointer in all charts, and leads from a step of the latency to its
// slow requests. The server draws the charts.

// A narrow bar is hard to hit, so the pointer takes the highest one within this many steps.
const REACH = 2;

const numbers = new Intl.NumberFormat("en");
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
const valuesOf = (layer) => layer.dataset.values.split(",");

// pointer has the chart below the mouse, and the position within it from 0 to 1.
let pointer = null;

function chosenStep() {
  const values = valuesOf(pointer.chart.querySelector(".layer"));
  const under = Math.min(values.length - 1, Math.floor(pointer.x * values.length));
  let best = under;
  for (let step = under - REACH; step <= under + REACH; step++) {
    if (Number(values[step]) > Number(values[best])) best = step;
  }
  return best;
}

// startOf returns the start of a step in milliseconds.
function startOf(step) {
  const { start, step: seconds } = document.getElementById("charts").dataset;
  return Number(start) + 1000 * seconds * step;
}

function describe(chart, step) {
  const layers = [...chart.querySelectorAll(".layer")];
  const parts = layers.map((layer) => {
    const value = valuesOf(layer)[step];
    let text = "latency" in chart.dataset ? `${numbers.format(value / 1000)} ms` : numbers.format(value);
    if (value === "") text = "–";
    return layers.length > 1 ? `${text} ${layer.dataset.label.split(" (")[0]}` : text;
  });
  return `${clock.format(startOf(step))}: ${parts.join(", ")}`;
}

function draw() {
  const step = pointer?.chart.isConnected ? chosenStep() : null;
  for (const chart of document.querySelectorAll(".chart")) {
    chart.querySelector(".cursor").setAttribute("d", step === null ? "" : `M${step + 0.5} 0V100`);
    chart.querySelector(".readout").textContent = step === null ? "" : describe(chart, step);
  }
}

function followPointer(event) {
  const plot = event.target.closest?.(".chart svg");
  if (!plot && pointer === null) return;
  const box = plot?.getBoundingClientRect();
  pointer = plot ? { chart: plot.closest(".chart"), x: Math.max(0, (event.clientX - box.left) / box.width) } : null;
  draw();
}

function showSlowRequests(event) {
  if (!event.target.closest?.("[data-latency] svg")) return;
  followPointer(event);
  const to = new URL(location);
  to.searchParams.set("at", startOf(chosenStep()) / 1000);
  to.hash = "slow-requests";
  location.assign(to);
}

document.addEventListener("live:updated", draw);
document.addEventListener("click", showSlowRequests);
document.addEventListener("pointermove", followPointer);
document.addEventListener("pointerdown", followPointer);
