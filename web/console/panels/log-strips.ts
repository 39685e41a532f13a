// Draws each server's Raft log as a horizontal strip.

import type { NodeView } from '../../../agent/api.ts';
import { byId, html, keyedList, setAttributes, setText } from '../../shared/dom.ts';
import { formatCount, shortName } from '../format.ts';
import type { Frame } from '../frame.ts';
import { cellFraction, type IndexRange, indexPosition, LogAligner, visibleRange } from './log-range.ts';
import { isLost } from './summary.ts';

const toPercent = (value: number): string => `${(value * 100).toFixed(2)}%`;

export function createStrips(): (frame: Frame) => void {
  const host = byId('strips');
  const list = html('ul');
  const scale = html('div', { class: 'scale', 'aria-hidden': 'true' });
  host.append(
    list,
    scale,
    html('p', { class: 'note' }, 'Filled: committed. Pale: written, not yet committed.'),
  );
  let range: IndexRange = { from: 0, to: 1, step: 1 };
  let highestCommit = 0;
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
      const [, strip, label] = element.children as unknown as HTMLElement[];
      const [written, committed] = strip!.children as unknown as HTMLElement[];
      written!.style.width = toPercent(indexPosition(range, node.lastIndex));
      committed!.style.width = toPercent(indexPosition(range, node.commitIndex));
      const lagEntries = highestCommit - node.commitIndex;
      const position =
        lagEntries > range.step ? `${formatCount(lagEntries)} behind` : formatCount(node.commitIndex);
      const isReporting = !isLost(node) && node.role !== 'unknown';
      setText(label!, isReporting ? position : '–');
      setAttributes(element, { class: isReporting ? null : 'lost' });
    },
  );
  const showMarks = keyedList<number, HTMLSpanElement>(
    scale,
    String,
    (index) => html('span', {}, formatCount(index)),
    (element, index) => (element.style.left = toPercent(indexPosition(range, index))),
  );
  const aligner = new LogAligner();
  return ({ view, nowMs, elapsedMs }) => {
    const nodes = aligner.align(view.nodes, nowMs - elapsedMs);
    range = visibleRange(nodes);
    highestCommit = Math.max(0, ...nodes.map((node) => node.commitIndex));
    const cell = cellFraction(range);
    list.style.setProperty('--cell', cell === null ? '200%' : toPercent(cell));
    show(nodes);
    const first = Math.ceil(range.from / range.step) * range.step;
    const marks = [0, 1, 2, 3, 4].map((at) => first + at * range.step);
    showMarks(marks.filter((index) => index >= 0 && index < range.to));
  };
}
