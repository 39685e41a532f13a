// Computes the visible rows of a virtualized list.

export interface Slice {
  /** The rows to render: [from, to). */
  readonly from: number;
  readonly to: number;
  /** The heights of all rows before and after them. */
  readonly above: number;
  readonly below: number;
  /** The top visible row, and how much of it is scrolled out of view. */
  readonly top: number;
  readonly hidden: number;
}

/** Rows this far outside the viewport are also rendered, so that fast scrolling shows no gaps. */
const OVERSCAN_PIXELS = 200;

export function visibleSlice(heights: readonly number[], scrollTop: number, height: number): Slice {
  let y = 0;
  let from = heights.length;
  let to = heights.length;
  let above = 0;
  let renderedHeight = 0;
  let top = 0;
  let hidden = 0;
  for (const [index, row] of heights.entries()) {
    if (y <= scrollTop) [top, hidden] = [index, scrollTop - y];
    if (from === heights.length && y + row > scrollTop - OVERSCAN_PIXELS) [from, above] = [index, y];
    if (from <= index && to === heights.length) {
      if (y < scrollTop + height + OVERSCAN_PIXELS) renderedHeight += row;
      else to = index;
    }
    y += row;
  }
  if (from === heights.length) above = y;
  return { from, to, above, below: y - above - renderedHeight, top, hidden };
}
