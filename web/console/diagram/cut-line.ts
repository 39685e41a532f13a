// Partitions the servers along a line that the user draws across the diagram. A mouse can draw at any time. Touch draws
// only in split mode, because it otherwise scrolls the page.

import { setAttributes, svg } from '../../shared/dom.ts';
import { leftOf, type Point, type Ring } from './ring.ts';

/** A shorter drag, in SVG units, counts as a click. */
const DRAG_DISTANCE_MIN = 16;

export interface CutLine {
  /** `isSplitting`: whether split mode is on. */
  show(ring: Ring, nodes: readonly { readonly id: string }[], isSplitting: boolean): void;
}

/** `onSplit` receives the servers on one side of the line. Neither side is empty. */
export function createCutLine(
  drawing: SVGSVGElement,
  onSplit: (oneSide: readonly string[]) => void,
): CutLine {
  const line = svg('line', { class: 'cut-line', visibility: 'hidden' });
  drawing.append(line);
  let ids: readonly string[] = [];
  let centers: readonly Point[] = [];
  let isSplitMode = false;
  let start: Point | null = null;
  let end: Point | null = null;

  const toSvgPoint = ({ clientX, clientY }: PointerEvent): Point => {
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
    if (event.pointerType === 'touch' && !isSplitMode) return;
    start = toSvgPoint(event);
  });
  drawing.addEventListener('pointermove', (event) => {
    if (start === null) return;
    const at = toSvgPoint(event);
    if (end === null && Math.hypot(at.x - start.x, at.y - start.y) < DRAG_DISTANCE_MIN) return;
    // Capturing the pointer suppresses the click on the link where the drag started.
    if (end === null) drawing.setPointerCapture(event.pointerId);
    end = at;
    setAttributes(line, { visibility: 'visible', x1: start.x, y1: start.y, x2: end.x, y2: end.y });
  });
  drawing.addEventListener('pointerup', () => {
    if (start !== null && end !== null) {
      const isLeft = leftOf([start, end], centers);
      const oneSide = ids.filter((_, at) => isLeft[at]);
      if (oneSide.length > 0 && oneSide.length < ids.length) onSplit(oneSide);
    }
    stop();
  });
  drawing.addEventListener('pointercancel', stop);
  return {
    show(ring, nodes, isSplitting) {
      ids = nodes.map(({ id }) => id);
      centers = ring.centers;
      isSplitMode = isSplitting;
      drawing.classList.toggle('splitting', isSplitting);
    },
  };
}
