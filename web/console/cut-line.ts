// Splits the servers by a line that a person draws across the picture. A mouse may draw at any time. A finger draws
// only while the servers are being split, because otherwise it scrolls the page.

import { setAttributes, svg } from '../shared/dom.ts';
import { leftOf, type Point, type Ring } from './ring.ts';

/** A pointer that has moved less than this, in units of the picture, was a click. */
const DRAWN_MIN = 16;

export interface CutLine {
  /** `isSplitting`: whether the person has chosen to split the servers. */
  show(ring: Ring, nodes: readonly { readonly id: string }[], isSplitting: boolean): void;
}

/** `onSplit` gets the servers on one side of the line; there is at least one on each side. */
export function createCutLine(
  drawing: SVGSVGElement,
  onSplit: (together: readonly string[]) => void,
): CutLine {
  const line = svg('line', { class: 'cut-line', visibility: 'hidden' });
  drawing.append(line);
  let ids: readonly string[] = [];
  let centers: readonly Point[] = [];
  let splits = false;
  let start: Point | null = null;
  let end: Point | null = null;

  const pointOf = ({ clientX, clientY }: PointerEvent): Point => {
    const { x, y } = new DOMPoint(clientX, clientY).matrixTransform(drawing.getScreenCTM()!.inverse());
    return { x, y };
  };
  const stop = (): void => {
    start = null;
    end = null;
    setAttributes(line, { visibility: 'hidden' });
  };
  drawing.addEventListener('pointerdown', (event) => {
    stop();
    const isOnServer = (event.target as Element).closest('.server') !== null;
    if (!event.isPrimary || event.button !== 0 || isOnServer) return;
    if (event.pointerType === 'touch' && !splits) return;
    start = pointOf(event);
  });
  drawing.addEventListener('pointermove', (event) => {
    if (start === null) return;
    const at = pointOf(event);
    if (end === null && Math.hypot(at.x - start.x, at.y - start.y) < DRAWN_MIN) return;
    // From here on, this is no click on the link where the line began.
    if (end === null) drawing.setPointerCapture(event.pointerId);
    end = at;
    setAttributes(line, { visibility: 'visible', x1: start.x, y1: start.y, x2: end.x, y2: end.y });
  });
  drawing.addEventListener('pointerup', () => {
    if (start !== null && end !== null) {
      const isLeft = leftOf([start, end], centers);
      const together = ids.filter((_, at) => isLeft[at]);
      if (together.length > 0 && together.length < ids.length) onSplit(together);
    }
    stop();
  });
  drawing.addEventListener('pointercancel', stop);
  return {
    show(ring, nodes, isSplitting) {
      ids = nodes.map(({ id }) => id);
      centers = ring.centers;
      splits = isSplitting;
      drawing.classList.toggle('splitting', isSplitting);
    },
  };
}
