// Evaluates to the problems of the current page. The rules follow WCAG 2.2, level AA.
(async () => {
  const MAX_TRANSFER = 100_000;
  const CONTROLS = "a[href], button, input, select, textarea, summary, [tabindex]";
  const ROLES = `alert alertdialog application button cell checkbox columnheader combobox dialog
    figure grid gridcell group img link list listbox listitem log meter none note option
    presentation progressbar radiogroup region row rowgroup rowheader search status switch tab table
    tablist tabpanel toolbar tooltip tree treeitem`.split(/\s+/);
  const CONTAINERS = { option: "listbox", tab: "tablist", treeitem: "tree" };

  const root = document.documentElement;
  const problems = new Set();
  const all = (selector) => [...document.querySelectorAll(selector)];
  const visible = (selector) =>
    all(selector).filter((e) => e.checkVisibility({ visibilityProperty: true }));
  const report = (text, e) => problems.add(e ? `${text}: ${e.outerHTML.slice(0, 140)}` : text);
  const references = (e, name) =>
    (e.getAttribute(name)?.match(/\S+/g) ?? []).map((id) => document.getElementById(id));

  function checkStructure() {
    if (!root.lang) report("no language");
    if (!document.title) report("no title");
    for (const tag of ["main", "h1"]) {
      if (all(tag).length !== 1) report(`want exactly one ${tag}`);
    }
    let level = 0;
    for (const e of visible("h1, h2, h3, h4, h5, h6")) {
      if (e.tagName[1] > level + 1) report("skipped heading level", e);
      level = Number(e.tagName[1]);
    }
    for (const e of all("[id]")) {
      if (document.getElementById(e.getAttribute("id")) !== e) report("duplicate id", e);
    }
    for (const e of all("table:not(:has(th))")) report("table without headers", e);
  }

  function hasName(e) {
    const labels = [...references(e, "aria-labelledby"), ...(e.labels ?? [])];
    labels.push(e.querySelector(":scope > title"));
    if (e.matches("a, button, summary, th, [role=button], [role=treeitem]")) labels.push(e);
    return e.ariaLabel || e.matches("img[alt]") || labels.some((l) => l?.textContent.trim());
  }

  function checkNamesAndRoles() {
    const named = `a[href], button, input, select, textarea, summary, img, canvas, meter, th, nav,
      [role=img], [role=button], [role=tree], [role=treeitem], [role=listbox], [role=region]`;
    for (const e of visible(named)) {
      if (!e.closest("[aria-hidden=true]") && !hasName(e)) report("no name", e);
    }
    for (const name of ["for", "aria-labelledby", "aria-describedby", "aria-controls"]) {
      for (const e of all(`[${name}]`)) {
        if (references(e, name).includes(null)) report(`broken ${name}`, e);
      }
    }
    for (const e of all("[role]")) {
      const role = e.getAttribute("role"); // in a form, e.role may be a field of that name
      const container = CONTAINERS[role];
      if (!ROLES.includes(role)) report("unknown role", e);
      if (container && !e.closest(`[role=${container}]`)) report("outside its container", e);
      if (["button", "link"].includes(role) && !e.matches(CONTROLS)) report("not focusable", e);
    }
  }

  function checkFocusOrder() {
    // The links of the menu scroll by themselves, so their places are compared only with each other.
    // The same holds for the controls of a dialog, and of a row's menu.
    const previousIn = new Map();
    for (const e of visible(CONTROLS).filter((e) => e.tabIndex >= 0 && !e.disabled)) {
      if (e.tabIndex > 0) report("positive tabindex", e);
      if (e.closest("[aria-hidden=true]")) report("focusable but hidden from screen readers", e);
      if (e.closest("svg, [role=tree]")) continue;
      if (getComputedStyle(e.parentElement).position === "sticky") continue; // has no fixed place
      // The focus may move up only into a column further right.
      const box = e.getBoundingClientRect();
      const menu = e.closest("#menu nav, dialog, .action-menu");
      const previous = previousIn.get(menu);
      if (previous && box.bottom < previous.top && box.left <= previous.left) {
        report("focus order runs against the layout", e);
      }
      previousIn.set(menu, box);
    }
  }

  function checkFocusIndicator() {
    const focused = document.activeElement;
    if (focused.ariaExpanded === "true") return; // its popup would close
    const kinds = Map.groupBy(visible("a[href], button:enabled"), (e) => e.tagName + e.classList);
    for (const [e] of kinds.values()) {
      e.focus({ preventScroll: true, focusVisible: true });
      const unmarked = e.matches(":focus-visible") && getComputedStyle(e).outlineStyle === "none";
      if (unmarked) report("no focus indicator", e);
      e.blur();
    }
    focused.focus({ preventScroll: true });
  }

  // luminance paints colours over each other, which resolves every syntax and transparency.
  const canvas = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
  function luminance(colours) {
    for (const colour of colours) {
      canvas.fillStyle = colour;
      canvas.fillRect(0, 0, 1, 1);
    }
    const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data]
      .map((v) => v / 255)
      .map((v) => (v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  }

  function backgrounds(e) {
    return e ? [...backgrounds(e.parentElement), getComputedStyle(e).backgroundColor] : ["white"];
  }

  function checkContrast(theme) {
    const isText = (node) => node.nodeType === Node.TEXT_NODE && node.data.trim();
    const chosen = root.dataset.theme ?? "";
    root.dataset.theme = theme;
    for (const e of visible("body :not(:disabled, title)")) {
      if (![...e.childNodes].some(isText) && !e.matches("input, select")) continue;
      const style = getComputedStyle(e);
      const colour = e instanceof SVGElement ? style.fill : style.color;
      if (colour === "rgba(0, 0, 0, 0)") continue; // a layer of an editor
      const behind = backgrounds(e);
      const pair = [luminance(behind) + 0.05, luminance([...behind, colour]) + 0.05];
      const ratio = Math.max(...pair) / Math.min(...pair);
      if (ratio < (parseFloat(style.fontSize) >= 24 ? 3 : 4.5)) {
        report(`contrast ${ratio.toFixed(2)} in the ${theme} theme`, e);
      }
    }
    root.dataset.theme = chosen;
  }

  function checkOverflow() {
    if (root.scrollWidth <= root.clientWidth) return;
    const sticksOut = (e) => e.getBoundingClientRect().right > root.clientWidth;
    report("wider than the window", visible("body *").find(sticksOut));
  }

  // checkTransfer counts cached assets too, as on a first visit.
  function checkTransfer() {
    const assets = performance.getEntriesByType("resource")
      .filter((entry) => /\.(css|js|svg)(#|$)/.test(entry.name));
    for (const { name, responseStatus } of assets) {
      if (responseStatus >= 400) report(`missing asset ${name}`);
    }
    const sizes = new Map([...performance.getEntriesByType("navigation"), ...assets]
      .map((entry) => [entry.name.split("#")[0], entry.encodedBodySize]));
    const bytes = [...sizes.values()].reduce((sum, size) => sum + size);
    if (bytes >= MAX_TRANSFER) report(`transfers ${bytes} bytes`);
  }

  // Scripts adapt to a new window size within the next frame.
  await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
  checkStructure();
  checkNamesAndRoles();
  checkFocusOrder();
  checkFocusIndicator();
  checkContrast("dark");
  checkContrast("light");
  checkOverflow();
  checkTransfer();
  return [...problems].slice(0, 40);
})();
