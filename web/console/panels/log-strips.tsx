// Draws each server's Raft log as a horizontal strip.

import { render } from 'preact';
import { byId } from '../../shared/dom.ts';
import { formatCount, shortName, toPercent } from '../format.ts';
import type { Frame } from '../frame.ts';
import { cellFraction, indexPosition, LogAligner, visibleRange } from './log-range.ts';
import { isLost } from './server-state.ts';

export function createStrips(): (frame: Frame) => void {
  const aligner = new LogAligner();
  return ({ view, nowMs, elapsedMs }) => {
    const nodes = aligner.align(view.nodes, nowMs - elapsedMs);
    const range = visibleRange(nodes);
    const highestCommit = Math.max(0, ...nodes.map((node) => node.commitIndex));
    const cell = cellFraction(range);
    const at = (index: number): string => toPercent(indexPosition(range, index));
    const strips = nodes.map((node) => {
      const lagEntries = highestCommit - node.commitIndex;
      const position =
        lagEntries > range.step ? `${formatCount(lagEntries)} behind` : formatCount(node.commitIndex);
      const isReporting = !isLost(node) && node.role !== 'unknown';
      return (
        <li key={node.id} class={isReporting ? undefined : 'lost'}>
          <strong title={node.id}>{shortName(node.id)}</strong>
          <div class="strip">
            <i class="written" style={{ width: at(node.lastIndex) }} />
            <i class="committed" style={{ width: at(node.commitIndex) }} />
          </div>
          <span>{isReporting ? position : '–'}</span>
        </li>
      );
    });
    const first = Math.ceil(range.from / range.step) * range.step;
    const marks = [0, 1, 2, 3, 4]
      .map((tick) => first + tick * range.step)
      .filter((index) => index < range.to);
    render(
      <>
        <ul style={{ '--cell': cell === null ? '200%' : toPercent(cell) }}>{strips}</ul>
        <div class="scale" aria-hidden="true">
          {marks.map((index) => (
            <span key={index} style={{ left: at(index) }}>
              {formatCount(index)}
            </span>
          ))}
        </div>
        <p class="note">Filled: committed. Pale: written, not yet committed.</p>
      </>,
      byId('strips'),
    );
  };
}
