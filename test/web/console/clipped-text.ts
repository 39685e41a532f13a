// Finds the text on a page that its reader cannot read whole.

/**
 * An expression for a list of complaints: text that is cut off by an element or by the window, that ends in an ellipsis,
 * or that has a line break inside an address or a number. Text in a list that scrolls, and the preview of a value, are fine.
 */
export const CLIPPED_TEXT = String.raw`(() => {
  const problems = [];
  const isInside = (box, frame, axis) =>
    axis === 'X' ? box.left >= frame.left - 1 && box.right <= frame.right + 1
      : box.top >= frame.top - 3 && box.bottom <= frame.bottom + 3;
  const isClipped = (box, element, axis) => {
    for (let parent = element; parent !== document.body; parent = parent.parentElement) {
      const overflow = getComputedStyle(parent)['overflow' + axis];
      if (overflow === 'auto' || overflow === 'scroll') return false;
      if (overflow !== 'visible' && !isInside(box, parent.getBoundingClientRect(), axis)) return true;
    }
    const mustFit = axis === 'X' || (document.body.matches('.lecture') && innerWidth > innerHeight);
    return mustFit && !isInside(box, new DOMRect(0, 0, innerWidth, innerHeight), axis);
  };
  const boxesOf = (node, from, to) => {
    const range = new Range();
    range.setStart(node, from);
    range.setEnd(node, to);
    return [...range.getClientRects()].filter(({ width }) => width > 0);
  };
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node !== null; node = walker.nextNode()) {
    const { parentElement: element, data: text } = node;
    if (text.trim() === '' || !element.checkVisibility({ visibilityProperty: true })) continue;
    if (element.closest('.spoken, .preview, option, textarea')) continue;
    const boxes = boxesOf(node, 0, text.length);
    if (boxes.some((box) => isClipped(box, element, 'X') || isClipped(box, element, 'Y')))
      problems.push('cut off: ' + text);
    if (/\S…$/.test(text)) problems.push('ends in an ellipsis: ' + text);
    for (const { 0: address, index } of text.matchAll(/\d+([.,:]\d+)+/g))
      if (boxesOf(node, index, index + address.length).length > 1) problems.push('wrapped: ' + address);
  }
  return problems;
})()`;
