// Draws each server's Raft log as a horizontal strip.

import type { NodeView } from '../../agent/api.ts';
import { byId, html, keyedList, setAttributes, setText } from '../shared/dom.ts';
import { count, shortName } from './format.ts';
import type { Frame } from './frame.ts';
import { cellShare, placeOfIndex, SameMoment, type Stretch, stretchOf } from './log-strip.ts';
import { isLost } from './summary.ts';

const share = (value: number): string => `${(value * 100).toFixed(2)}%`;

export function createStrips(): (frame: Frame) => void {
  const host = byId('strips');
  const list = html('ul');
  const scale = html('div', { class: 'scale', 'aria-hidden': 'true' });
  host.append(
    list,
    scale,
    html('p', { class: 'note' }, 'Filled: committed. Pale: written, not yet committed.'),
  );
  let stretch: Stretch = { from: 0, to: 1, step: 1 };
  let ahead = 0;
  const show = keyedList<NodeView, HTMLLIElement>(
    list,
    (node) => node.id,
    (node) =>
      html(
        'li',
        {},
        html('strong', { title: node.id }, shortName(node.id)),
        html('div', { class: 'strip' }, html('i', { class: 'written' }), html('i', { class: 'committed' })),
        html('span'),
      ),
    (element, node) => {
      const [, strip, words] = element.children as unknown as HTMLElement[];
      const [written, committed] = strip!.children as unknown as HTMLElement[];
      written!.style.width = share(placeOfIndex(stretch, node.lastIndex));
      committed!.style.width = share(placeOfIndex(stretch, node.commitIndex));
      const behind = ahead - node.commitIndex;
      const known = behind > stretch.step ? `${count(behind)} behind` : count(node.commitIndex);
      const isTold = !isLost(node) && node.role !== 'unknown';
      setText(words!, isTold ? known : '–');
      setAttributes(element, { class: isTold ? null : 'lost' });
    },
  );
  const showMarks = keyedList<number, HTMLSpanElement>(
    scale,
    String,
    (index) => html('span', {}, count(index)),
    (element, index) => (element.style.left = share(placeOfIndex(stretch, index))),
  );
  const sameMoment = new SameMoment();
  return ({ view, nowMs, passedMs }) => {
    const nodes = sameMoment.of(view.nodes, nowMs - passedMs);
    stretch = stretchOf(nodes);
    ahead = Math.max(0, ...nodes.map((node) => node.commitIndex));
    const cell = cellShare(stretch);
    list.style.setProperty('--cell', cell === null ? '200%' : share(cell));
    show(nodes);
    const first = Math.ceil(stretch.from / stretch.step) * stretch.step;
    const marks = [0, 1, 2, 3, 4].map((at) => first + at * stretch.step);
    showMarks(marks.filter((index) => index >= 0 && index < stretch.to));
  };
}
