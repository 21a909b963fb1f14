// Tests the modules of live updates within a page, and evaluates to the failed expectations.
(async () => {
  const load = (name) => import(new URL(name, document.querySelector("script").src));
  const failures = [];
  const expect = (claim, holds) => holds || failures.push(claim);
  const nextTask = () => new Promise((resolve) => setTimeout(resolve));

  function list(ids, version) {
    const element = document.createElement("div");
    element.innerHTML = [...ids]
      .map((id) => `<details id="${id}"><summary>${id}</summary><input>${version}</details>`)
      .join("\n");
    return element;
  }

  function testMorph({ morph }) {
    const region = document.querySelector("main").appendChild(list("abc", 0));
    const row = document.getElementById("b");
    const input = row.querySelector("input");
    row.open = true;
    input.value = "typed";
    input.focus();
    for (const ids of ["xabc", "bc", "cb", "bca", "b"]) {
      morph(region, list(ids, ids));
      expect(`${ids} is shown`, region.textContent === list(ids, ids).textContent);
      expect(`${ids} keeps the focus`, document.activeElement === input);
      expect(`${ids} keeps the input`, row.open && input.value === "typed");
    }
    input.blur();
    getSelection().selectAllChildren(row.firstChild);
    morph(region, list("abc", 0));
    expect("the selection stays", getSelection().toString() === "b");
  }

  async function testPacer({ Pacer, pause }) {
    expect("200 pages use about 1 % of a processor", (200 * 50) / pause(50, 200) < 0.011);
    const cost = 10_000;
    let updates = 0;
    const pacer = new Pacer(() => (updates++, cost), cost);
    pacer.request(200, false);
    await nextTask();
    expect("a routine update waits", updates === 0 && pacer.delayed);
    for (let i = 0; i < 10; i++) {
      pacer.request(200, true);
      await nextTask();
    }
    expect("eight urgent updates skip the pause", updates === 8);
    pacer.force(200);
    await nextTask();
    expect("the user can force an update", updates === 9);
  }

  async function testHiddenPage({ onChange, hasStream }) {
    onChange("token", () => {});
    while (!hasStream()) await nextTask();
    Object.defineProperty(document, "hidden", { value: true, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
    expect("a hidden page has no stream", !hasStream());
    delete document.hidden;
  }

  testMorph(await load("morph.js"));
  await testPacer(await load("pacer.js"));
  await testHiddenPage(await load("live.js"));
  return failures;
})();
