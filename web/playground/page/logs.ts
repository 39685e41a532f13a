/** Draws each server's Raft log as a row of cells that show an entry's command, term and replication state. */

import { html, setAttributes, setText } from '../../shared/dom.ts';
import type { Choice } from '../world/actions.ts';
import type { ClusterState, Recording } from '../world/recording.ts';
import type { ServerView } from '../world/view.ts';

/** The number of entries shown per server: as many as fit the width of a tablet. */
const CELL_COUNT = 10;
/** Terms cycle through this many colours, so that consecutive terms differ. */
const COLOUR_COUNT = 4;

export class Logs {
  readonly #rows = new Map<string, readonly HTMLButtonElement[]>();
  /** The entries that the cells show, by cell. */
  readonly #entryByCell = new Map<HTMLButtonElement, Choice>();

  constructor(parent: Element, servers: readonly string[], select: (choice: Choice) => void) {
    parent.replaceChildren(
      ...servers.map((node) => {
        const cells = Array.from({ length: CELL_COUNT }, () => {
          const cell = html('button', { type: 'button', class: 'cell' }, html('b'), ' ', html('small'));
          cell.addEventListener('click', () => {
            const choice = this.#entryByCell.get(cell);
            if (choice !== undefined) select(choice);
          });
          return cell;
        });
        this.#rows.set(node, cells);
        return html(
          'div',
          { class: 'strip', role: 'group', 'aria-label': `Log of ${node}` },
          html('strong', {}, node),
          ...cells,
        );
      }),
    );
  }

  draw(cluster: ClusterState, recording: Recording, selection: Choice | null): void {
    const last = Math.max(0, ...Array.from(cluster.servers.values(), ({ lastIndex }) => lastIndex));
    const from = Math.max(1, last - CELL_COUNT + 1);
    for (const [node, view] of cluster.servers) {
      for (const [index, cell] of (this.#rows.get(node) ?? []).entries())
        this.#drawCell({ cluster, cell, view, index: from + index, recording, selection });
    }
  }

  #drawCell(options: {
    readonly cluster: ClusterState;
    readonly cell: HTMLButtonElement;
    readonly view: ServerView;
    readonly index: number;
    readonly recording: Recording;
    readonly selection: Choice | null;
  }): void {
    const { cell, cluster, view, index, recording, selection } = options;
    const term = view.log.terms[index - view.log.from];
    const entry = term === undefined ? null : recording.entry(index, term);
    if (term === undefined || entry === null) {
      this.#entryByCell.delete(cell);
      setAttributes(cell, {
        class: 'cell none',
        disabled: true,
        'aria-hidden': 'true',
        'aria-label': null,
        title: null,
        'aria-pressed': null,
      });
      for (const part of cell.children) setText(part, '');
      return;
    }
    this.#entryByCell.set(cell, { type: 'entry', index, term });
    const isDurable = view.durableIndex >= index;
    const isCommitted = view.commitIndex >= index;
    const isSelected = selection?.type === 'entry' && selection.index === index && selection.term === term;
    const isRefused = entry.refusedAt !== null && entry.refusedAt <= cluster.at && isCommitted;
    const isApplied = view.appliedIndex >= index;
    const state = `${isRefused ? 'rejected when applied, ' : ''}${isDurable ? 'on disk' : 'not on disk'}, ${isCommitted ? 'committed' : 'not committed'}`;
    setAttributes(cell, {
      class: `cell term-${term % COLOUR_COUNT} ${isDurable ? 'durable' : ''} ${isCommitted ? 'committed' : ''} ${isApplied ? 'applied' : ''} ${isRefused ? 'refused' : ''}`,
      disabled: false,
      'aria-hidden': null,
      'aria-pressed': String(isSelected),
      title: `${entry.text} (${state})`,
      'aria-label': `${entry.short} ${index} · t${term}: ${entry.text}; ${state}`,
    });
    setText(cell.children[0] as Element, entry.short);
    setText(cell.children[1] as Element, `${index} · t${term}`);
  }
}
