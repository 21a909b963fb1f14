// Colours the visible nodes of the drawing and lists the colours in the legend.

const GREY = 8; // the numbers are those of the variables --series-N
const SCALE = [undefined, 5, 3, 1, 2, GREY]; // by the step of a duration
const PALETTE = [1, 2, 3, 4, 5, 6, 7];

// A name keeps its colour as long as it is visible.
let seriesByName = new Map();

export function paint(nodes, colouring) {
  const caption = (node) => node.querySelector(`[data-colouring="${colouring}"]`);
  const groups = [...Map.groupBy(nodes, (node) => caption(node).textContent)]
    .map(([name, members]) => ({ name, members, step: Number(caption(members[0]).dataset.step) }))
    .sort((a, b) => a.step - b.step || b.members.length - a.members.length);
  assignSeries(groups.filter((group) => !group.step).map((group) => group.name));

  const entries = [];
  const others = [];
  for (const { name, members, step } of groups) {
    const series = SCALE[step] ?? seriesByName.get(name);
    if (series) entries.push(paintGroup(name, members, series));
    else others.push(...members);
  }
  if (others.length > 0) entries.push(paintGroup("Others", others, GREY));
  document.getElementById("legend").replaceChildren(...entries);
}

function assignSeries(names) {
  const kept = names.map((name) => seriesByName.get(name));
  const free = PALETTE.filter((series) => !kept.includes(series));
  seriesByName = new Map(names.map((name, i) => [name, kept[i] ?? free.shift()]));
}

// paintGroup returns the entry for the legend.
function paintGroup(name, nodes, series) {
  const entry = document.createElement("li");
  entry.append(
    Object.assign(document.createElement("bdi"), { className: "short", textContent: name }),
    Object.assign(document.createElement("span"), { className: "muted", textContent: nodes.length }),
  );
  for (const element of [entry, ...nodes]) {
    element.style.setProperty("--colour", `var(--series-${series})`);
  }
  return entry;
}
