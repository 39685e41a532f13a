// Which rows of a long list are in sight.

export interface Slice {
  /** The rows to draw: from this one up to, but without, `to`. */
  readonly from: number;
  readonly to: number;
  /** The heights of all rows before and after them. */
  readonly above: number;
  readonly below: number;
  /** The row at the top edge, and how much of it is out of sight. */
  readonly top: number;
  readonly hidden: number;
}

/** Rows this far out of sight are drawn, too, so that a fast scroll finds them. */
const BESIDE_PIXELS = 200;

export function sliceOf(heights: readonly number[], scrolled: number, height: number): Slice {
  let y = 0;
  let from = heights.length;
  let to = heights.length;
  let above = 0;
  let shown = 0;
  let top = 0;
  let hidden = 0;
  for (const [at, row] of heights.entries()) {
    if (y <= scrolled) [top, hidden] = [at, scrolled - y];
    if (from === heights.length && y + row > scrolled - BESIDE_PIXELS) [from, above] = [at, y];
    if (from <= at && to === heights.length) {
      if (y < scrolled + height + BESIDE_PIXELS) shown += row;
      else to = at;
    }
    y += row;
  }
  if (from === heights.length) above = y;
  return { from, to, above, below: y - above - shown, top, hidden };
}
