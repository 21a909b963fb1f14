// Counts the ticked rows of the table. While there are any, live updates leave the rows alone, so
// that no selected token moves to another page unnoticed.

const boxes = () => [...document.getElementsByName("accessor")];

function update() {
  const all = document.getElementById("select-all");
  if (!all) return;
  const ticked = boxes().filter((box) => box.checked).length;
  all.checked = ticked > 0 && ticked === boxes().length;
  all.indeterminate = ticked > 0 && !all.checked;
  document.getElementById("rows").toggleAttribute("data-keep", ticked > 0);
  document.getElementById("selected").textContent = `${ticked} selected`;
}

document.addEventListener("change", ({ target }) => {
  if (target.id === "select-all") boxes().forEach((box) => (box.checked = target.checked));
  update();
});

// Enter in a checkbox would choose the first action.
document.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && event.target.matches(".tick > input")) event.preventDefault();
});

addEventListener("pageshow", update);
