// Reports every label of a page's diagrams that overlaps another label, lies on a foreign box, or leaves its own.
(() => {
  "use strict";

  /** Boxes may touch by this many pixels: that of a line of text is larger than its glyphs. */
  const TOLERANCE = 1.5;

  /** @type {(a: DOMRect, b: DOMRect) => boolean} */
  const overlap = (a, b) =>
    Math.min(a.x + a.width, b.x + b.width) - Math.max(a.x, b.x) > TOLERANCE &&
    Math.min(a.y + a.height, b.y + b.height) - Math.max(a.y, b.y) > TOLERANCE;

  /** @type {(inner: DOMRect, outer: DOMRect) => boolean} */
  const within = (inner, outer) =>
    inner.x >= outer.x - TOLERANCE &&
    inner.y >= outer.y - TOLERANCE &&
    inner.x + inner.width <= outer.x + outer.width + TOLERANCE &&
    inner.y + inner.height <= outer.y + outer.height + TOLERANCE;

  /** @type {(svg: SVGSVGElement, selector: string) => {element: Element, box: DOMRect}[]} */
  const measure = (svg, selector) =>
    Array.from(svg.querySelectorAll(selector), (element) => ({
      element,
      box: /** @type {SVGGraphicsElement} */ (element).getBBox(),
    }));

  const page = location.pathname.split("/").pop();
  let labels = 0;
  for (const details of document.querySelectorAll("details")) {
    details.open = true;
  }
  for (const diagram of document.querySelectorAll("svg.diagram")) {
    const svg = /** @type {SVGSVGElement} */ (diagram);
    svg.style.maxWidth = "none";
    const texts = measure(svg, "text").filter(({ box }) => box.width > 0);
    const boxes = measure(svg, ".bar rect, .state rect, .version rect");
    labels += texts.length;
    texts.forEach(({ element, box }, at) => {
      const report = (/** @type {string} */ problem) => console.log(`${page}: "${element.textContent}" ${problem}`);
      if (!within(box, svg.viewBox.baseVal)) {
        report("leaves the diagram");
      }
      for (const other of texts.slice(at + 1).filter((other) => overlap(box, other.box))) {
        report(`overlaps "${other.element.textContent}"`);
      }
      for (const other of boxes.filter((other) => overlap(box, other.box))) {
        if (other.element.parentElement !== element.parentElement || !within(box, other.box)) {
          report("crosses a box");
        }
      }
    });
  }
  console.log(`MEASURED ${labels > 0 ? "some" : "no"} labels`);
})();
