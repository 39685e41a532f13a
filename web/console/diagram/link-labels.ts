// Finds room for the labels of the links. The list of active faults also shows those for which there is none.
//
// Invariant: a label covers no server, no other label, and no link that has another fault. Only as a last resort,
// a label on its own link may cross a link that is cut, which is drawn dotted and so cannot be taken for it.

import {
  areDisjoint,
  BOLD_LETTER_WIDTH,
  type Box,
  boundingBox,
  clampInside,
  crosses,
  LINE_HEIGHT,
  labelBeside,
  type Point,
  pointOn,
  type Ring,
  type TextBlock,
} from './ring.ts';

export interface LabelledLink {
  readonly ends: readonly [Point, Point];
  /** Equal for links with the same faults, and empty for one without any. */
  readonly faultKey: string;
  readonly isCut: boolean;
  /** The lines of each wording of the label, the best first. */
  readonly wordings: readonly (readonly string[])[];
}

/** Where a label may lie on its link, as fractions of the link's length. */
const POSITIONS = [0.5, 0.42, 0.58, 0.34, 0.66, 0.26, 0.74, 0.2, 0.8];

function beside({ ends }: LabelledLink, lines: readonly string[], ring: Ring): TextBlock {
  const { at, anchor, down } = labelBeside(...ends, ring);
  const above = (lines.length - 1) * LINE_HEIGHT;
  const y = at.y + (down === 0 ? 4 - above / 2 : down > 0 ? 12 : -3 - above);
  return clampInside({ lines, x: at.x, y, anchor }, ring);
}

function along({ ends }: LabelledLink, lines: readonly string[]): TextBlock[] {
  return POSITIONS.map((position) => {
    const { x, y } = pointOn(ends, position);
    return { lines, x, y: y + 4 - ((lines.length - 1) * LINE_HEIGHT) / 2, anchor: 'middle' };
  });
}

const lengthOf = ({ ends: [from, to] }: LabelledLink): number => Math.hypot(from.x - to.x, from.y - to.y);

/** Returns the label of each link that has room for one. `occupied` has the servers and their labels. */
export function placeLinkLabels<Link extends LabelledLink>(
  links: readonly Link[],
  ring: Ring,
  occupied: readonly Box[],
): Map<Link, TextBlock> {
  const labels = new Map<Link, TextBlock>();
  const boxes = [...occupied];
  /** Takes the first of the blocks that is free, and lies on no other link of which `isObstacle` is true. */
  const place = (link: Link, blocks: readonly TextBlock[], isObstacle: (other: Link) => boolean): boolean => {
    const boxOf = (block: TextBlock): Box =>
      boundingBox(block, link.faultKey ? BOLD_LETTER_WIDTH : undefined);
    const obstacles = links.filter((other) => other !== link && isObstacle(other));
    const label = blocks.find((block) => {
      const box = boxOf(block);
      return (
        boxes.every((other) => areDisjoint(box, other)) && !obstacles.some(({ ends }) => crosses(ends, box))
      );
    });
    if (label === undefined) return false;
    labels.set(link, label);
    boxes.push(boxOf(label));
    return true;
  };
  // Beside its link and on any other, a fault would seem to belong to that one.
  const placeBeside = (link: Link): boolean =>
    place(
      link,
      link.wordings.map((lines) => beside(link, lines, ring)),
      (other) => link.faultKey !== '' || other.faultKey !== '',
    );
  const placeAlong = (link: Link): boolean => {
    const blocks = link.wordings.flatMap((lines) => along(link, lines));
    const hasOtherFault = ({ faultKey }: Link): boolean => faultKey !== '' && faultKey !== link.faultKey;
    return (
      place(link, blocks, hasOtherFault) ||
      place(link, blocks, (other) => hasOtherFault(other) && !other.isCut)
    );
  };
  // Short links come first, because their labels are outside the ring, where there is most room.
  const sorted = links.toSorted((a, b) => lengthOf(a) - lengthOf(b));
  const faulty = sorted.filter(({ faultKey }) => faultKey !== '');
  // Each fault gets one label, before a fault of many links gets more.
  for (const faultKey of new Set(faulty.map((link) => link.faultKey))) {
    const affected = faulty.filter((link) => link.faultKey === faultKey);
    if (!affected.some(placeBeside)) affected.some(placeAlong);
  }
  for (const link of [...faulty, ...sorted.filter(({ faultKey }) => faultKey === '')])
    if (!labels.has(link)) placeBeside(link);
  return labels;
}
