// Draws the lines of a policy with colours and marks. The colours are only a reading aid: the
// server finds the problems.

const TOKEN = /(?<comment>#.*|\/\/.*)|(?<string>"(?:\\.|[^"\\])*"?)|(?<word>[a-z_]\w*)/gi;

const drawn = new WeakMap(); // element of a line → its text and problems

// drawLines updates the lines that have changed.
export function drawLines(container, text, problems) {
  const lines = text.split("\n");
  const elements = [...container.children];
  elements.slice(lines.length).forEach((element) => element.remove());
  lines.forEach((line, i) => {
    const element = elements[i] ?? container.appendChild(document.createElement("div"));
    const own = problems.filter((problem) => problem.line === i + 1);
    const state = JSON.stringify([line, own]);
    if (drawn.get(element) === state) return;
    drawn.set(element, state);
    element.className = "line";
    element.replaceChildren(spans(line || " ", own));
  });
}

// rangeOf converts a problem's position, which counts code points, to offsets in its line.
export function rangeOf(line, { column, length }) {
  const characters = [...line];
  const start = Math.max(0, Math.min(column, characters.length) - 1);
  return [start, start + length].map((count) => characters.slice(0, count).join("").length);
}

function spans(line, problems) {
  const classes = classify(line, problems);
  const fragment = document.createDocumentFragment();
  for (let start = 0, end = 1; end <= line.length; end++) {
    if (classes[end] === classes[start]) continue;
    const span = fragment.appendChild(document.createElement("span"));
    span.className = classes[start];
    span.textContent = line.slice(start, end);
    start = end;
  }
  return fragment;
}

// classify returns the class of each character. Where problems overlap, the first one sets the
// class. The server lists errors before warnings.
function classify(line, problems) {
  const classes = Array(line.length).fill("");
  for (const { 0: token, index, groups } of line.matchAll(TOKEN)) {
    classes.fill(Object.keys(groups).find((name) => groups[name]), index, index + token.length);
  }
  for (const problem of problems.toReversed()) {
    classes.fill(problem.warning ? "warning" : "error", ...rangeOf(line, problem));
  }
  return classes;
}
