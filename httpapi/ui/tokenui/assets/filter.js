// Makes the filter field a combobox that completes fields, operators and values.

import { suggest } from "./suggest.js";

class FilterBox {
  start = 0; // of the text that an option replaces
  options = [];
  active = -1;

  constructor(input, list) {
    this.input = input;
    this.list = list;
    this.fields = JSON.parse(input.dataset.fields);
    input.addEventListener("input", () => this.open());
    input.addEventListener("click", () => this.open());
    input.addEventListener("blur", () => this.show([]));
    input.addEventListener("keydown", (event) => this.handleKey(event));
    list.addEventListener("mousedown", (event) => event.preventDefault()); // keeps the focus
  }

  open() {
    const seen = JSON.parse(document.querySelector("[data-values]")?.dataset.values ?? "{}");
    const typed = this.input.value.slice(0, this.input.selectionEnd);
    const { start, options } = suggest(typed, this.fields, new Map(Object.entries(seen)));
    this.start = start;
    this.show(options);
  }

  show(options) {
    this.options = options;
    this.list.replaceChildren(...options.map((option, i) => this.renderOption(option, i)));
    this.list.hidden = options.length === 0;
    this.input.ariaExpanded = options.length > 0;
    this.input.removeAttribute("aria-activedescendant");
    this.active = -1;
  }

  renderOption(option, index) {
    const item = document.createElement("li");
    Object.assign(item, { id: `filter-option-${index}`, role: "option", ariaSelected: false });
    item.appendChild(document.createElement("code")).textContent = option.text;
    item.appendChild(document.createElement("span")).textContent = option.help ?? "";
    item.addEventListener("click", () => this.accept(option));
    return item;
  }

  handleKey(event) {
    if (event.isComposing) return;
    if (event.key === "ArrowDown" || event.key === "ArrowUp") {
      if (this.list.hidden) this.open();
      this.activate(event.key === "ArrowDown" ? this.active + 1 : Math.max(this.active, 0) - 1);
    } else if ((event.key === "Enter" || event.key === "Tab") && this.active >= 0) {
      this.accept(this.options[this.active]);
    } else {
      if (["Escape", "ArrowLeft", "ArrowRight", "Home", "End"].includes(event.key)) this.show([]);
      return;
    }
    event.preventDefault();
  }

  activate(index) {
    const items = [...this.list.children];
    if (items.length === 0) return;
    this.active = (index + items.length) % items.length;
    items.forEach((item, i) => (item.ariaSelected = i === this.active));
    items[this.active].scrollIntoView({ block: "nearest" });
    this.input.setAttribute("aria-activedescendant", items[this.active].id);
  }

  // accept replaces the word at the caret.
  accept({ text }) {
    const caret = this.input.selectionEnd;
    const end = caret + this.input.value.slice(caret).match(/^[^\s()=!<>]* ?/)[0].length;
    this.input.setRangeText(text.endsWith(".") ? text : `${text} `, this.start, end, "end");
    this.input.dispatchEvent(new Event("input"));
  }
}

// selectError selects the part of the filter that the server has marked.
function selectError(input) {
  const mark = document.querySelector("#filter-error mark");
  if (!mark) return;
  const { before, wrong } = mark.dataset;
  input.focus();
  input.setSelectionRange(before.length, before.length + wrong.length);
}

// guardConfirmation disables an action while the field differs from the filter of its dry run.
function guardConfirmation(input) {
  const button = document.getElementById("confirm");
  if (!button) return;
  input.addEventListener("input", () => (button.disabled = input.value !== input.defaultValue));
}

const input = document.getElementById("filter");
if (input) {
  new FilterBox(input, document.getElementById("filter-options"));
  selectError(input);
  guardConfirmation(input);
}
