// Filters the timeline of two nodes with 50,001 log lines each, and tells the console what came of it.
/* global document */
(() => {
  "use strict";

  /**
   * @param {boolean} holds
   * @param {string} what
   */
  function check(holds, what) {
    if (!holds) {
      throw new Error(`not so: ${what}`);
    }
  }

  /** @param {string} selector */
  const find = (selector) => /** @type {HTMLInputElement} */ (document.querySelector(selector));
  const logs = () => Array.from(document.querySelectorAll(".chunk .logs:not([hidden])"), (row) => row.textContent || "");

  check(logs().length === 100002, "all lines are there");
  find(".events [name=node]").click();
  check(logs().length === 50001 && logs().every((line) => line.includes(" n2 ")), "only n2 is left");
  const text = find(".events [name=text]");
  text.value = "LINE 49999";
  text.dispatchEvent(new Event("input", { bubbles: true }));
  check(logs().length === 1, "a text finds its line");
  find(".events [value=logs]").click();
  check(logs().length === 0, "logs can be hidden");
  const step = find(find("a.moment").getAttribute("href") || "");
  check((step.textContent || "").includes("step 1") && step.checkVisibility(), "a step leads to its moment");
  console.log("FILTERED all");
})();
