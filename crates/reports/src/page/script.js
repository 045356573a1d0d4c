// Search, zoom, keys and the filter of timelines. The page shows everything without this script.
(() => {
  "use strict";

  const tools = /** @type {HTMLFormElement} */ (document.getElementById("tools"));
  const input = /** @type {HTMLInputElement} */ (document.getElementById("find"));
  const output = /** @type {HTMLOutputElement} */ (document.getElementById("found"));

  /** Everything that can be found, with its text in lower case. */
  const items = Array.from(document.querySelectorAll("[data-find]"), (element) => ({
    element,
    text: (element.getAttribute("data-find") || "").toLowerCase(),
  }));

  /** The elements that were found, and which of them was last gone to. */
  let found = /** @type {Element[]} */ ([]);
  let at = -1;

  /**
   * Whether a text has all words of a query, each from the begin of a word: `n1` is not in `n10`.
   * @param {string} text
   * @param {string[]} words
   * @returns {boolean}
   */
  function has(text, words) {
    return words.every((word) => {
      for (let place = text.indexOf(word); place >= 0; place = text.indexOf(word, place + 1)) {
        const before = text[place - 1] || " ";
        const after = text[place + word.length] || " ";
        if (!/[\p{L}\p{N}]/u.test(before) && !/\p{N}/u.test(after)) {
          return true;
        }
      }
      return false;
    });
  }

  /** Marks what the query finds, and dims the rest. */
  function search() {
    const words = input.value.toLowerCase().split(/\s+/).filter(Boolean);
    found = [];
    at = -1;
    for (const { element, text } of items) {
      const hit = words.length > 0 && has(text, words);
      element.classList.toggle("hit", hit);
      element.classList.toggle("dim", words.length > 0 && !hit);
      if (hit) {
        found.push(element);
      }
    }
    output.value = words.length > 0 ? `${found.length} found` : "";
  }

  /** Goes to the next element that was found, and opens what hides it. */
  function next() {
    if (found.length === 0) {
      return;
    }
    at = (at + 1) % found.length;
    const hiding = found[at].closest("details");
    if (hiding) {
      hiding.open = true;
    }
    found[at].scrollIntoView({ block: "center", inline: "center" });
    output.value = `${at + 1} of ${found.length}`;
  }

  /** How much larger than usual the diagrams are. */
  let zoom = 1;

  /**
   * Makes all diagrams larger or smaller; 0 fits them into the page again.
   * @param {number} step
   */
  function scale(step) {
    zoom = step === 0 ? 1 : Math.min(4, Math.max(0.25, zoom * (step > 0 ? 1.25 : 0.8)));
    for (const drawn of document.querySelectorAll("svg.diagram")) {
      const svg = /** @type {SVGSVGElement} */ (drawn);
      svg.style.maxWidth = zoom === 1 ? "" : "none";
      svg.style.width = zoom === 1 ? "" : `${Math.round(svg.viewBox.baseVal.width * zoom)}px`;
    }
  }

  /** The height of a line of a timeline, in pixels. */
  const LINE_HEIGHT = 18;

  /**
   * Shows the rows of a timeline that its form selects.
   * @param {Element} events
   * @param {HTMLFormElement} form
   */
  function filter(events, form) {
    const chosen = new FormData(form);
    const nodes = new Set(chosen.getAll("node"));
    const categories = new Set(chosen.getAll("category"));
    const text = String(chosen.get("text")).toLowerCase();
    let total = 0;
    for (const chunk of /** @type {NodeListOf<HTMLElement>} */ (events.querySelectorAll(".chunk"))) {
      let shown = 0;
      for (const row of chunk.children) {
        const node = row.getAttribute("data-node");
        const isChosen = categories.has(row.className) && (node === null || nodes.has(node));
        // The steps stay, since the proof links to them.
        const isShown = row.className === "proof" || (isChosen && (row.textContent || "").toLowerCase().includes(text));
        row.toggleAttribute("hidden", !isShown);
        shown += Number(isShown);
      }
      chunk.hidden = shown === 0;
      chunk.style.containIntrinsicHeight = `${shown * LINE_HEIGHT}px`;
      total += shown;
    }
    /** @type {HTMLOutputElement} */ (form.querySelector("output")).value = `${total} shown`;
  }

  for (const events of document.querySelectorAll(".events")) {
    const form = /** @type {HTMLFormElement} */ (events.querySelector("form"));
    form.addEventListener("input", () => filter(events, form));
    form.addEventListener("submit", (event) => event.preventDefault());
    form.hidden = false;
  }

  input.addEventListener("input", search);
  tools.addEventListener("submit", (event) => {
    event.preventDefault();
    next();
  });
  for (const button of tools.querySelectorAll("button")) {
    button.addEventListener("click", () => scale(Number(button.dataset.zoom)));
  }
  document.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) {
      return;
    }
    if (event.key === "Escape") {
      input.value = "";
      search();
    } else if (!(event.target instanceof HTMLInputElement)) {
      const steps = /** @type {Record<string, number>} */ ({ "+": 1, "-": -1, 0: 0 });
      if (event.key === "/") {
        event.preventDefault();
        input.focus();
      } else if (event.key in steps) {
        scale(steps[event.key]);
      }
    }
  });
  tools.hidden = false;
})();
