/** Renders a scene's text: the introduction, the tasks with their progress, and the conclusion. */

import { html, setText } from '../../shared/dom.ts';
import type { Scene } from '../scenes/scene.ts';

export interface PlantedLine {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

export interface StoryOptions {
  readonly scene: Scene;
  /** The mutated source line, if the scene has one. */
  readonly planted: PlantedLine | null;
  readonly isRepaired: boolean;
  /** Restarts the scene with or without the bug. */
  readonly repair: (isRepaired: boolean) => void;
  readonly again: () => void;
  readonly next: (() => void) | null;
}

export class Story {
  readonly #items: readonly HTMLLIElement[];
  readonly #end: HTMLElement;
  readonly #missed = html('p');
  readonly #again: HTMLElement;
  #done = -1;

  constructor(parent: Element, { scene, planted, isRepaired, repair, again, next }: StoryOptions) {
    this.#items = scene.tasks.map(({ words }) => html('li', {}, words));
    this.#end = html('div', { class: 'end', hidden: true }, html('p', {}, scene.end));
    const begin = html('button', { type: 'button' }, 'Restart scene');
    begin.addEventListener('click', again);
    this.#again = html('div', { class: 'missed', hidden: true }, this.#missed, begin);
    if (next !== null) {
      const button = html('button', { type: 'button', class: 'main' }, 'Next scene');
      button.addEventListener('click', next);
      this.#end.append(button);
    }
    parent.replaceChildren(
      html('h2', {}, scene.title),
      ...(planted === null || scene.mistake === undefined
        ? []
        : [plantedLine(scene.mistake.words, { planted, isRepaired, repair })]),
      ...scene.words.map((words) => html('p', {}, words)),
      html('ol', { class: 'tasks' }, ...this.#items),
      this.#again,
      this.#end,
    );
  }

  /** `done`: the number of completed tasks. `missed`: why the next task can no longer be done. */
  draw(done: number, missed: string | null): void {
    this.#again.hidden = missed === null;
    if (missed !== null) setText(this.#missed, missed);
    if (done === this.#done) return;
    this.#done = done;
    for (const [at, item] of this.#items.entries()) {
      item.className = at < done ? 'done' : at === done ? 'now' : '';
      if (at === done) item.setAttribute('aria-current', 'step');
      else item.removeAttribute('aria-current');
    }
    this.#end.hidden = done < this.#items.length;
  }
}

function plantedLine(
  words: string,
  { planted, isRepaired, repair }: Pick<StoryOptions, 'isRepaired' | 'repair'> & { planted: PlantedLine },
): HTMLElement {
  const button = html('button', { type: 'button' }, isRepaired ? 'Run with the bug' : 'Run without the bug');
  button.addEventListener('click', () => repair(!isRepaired));
  const right = html('ins', {}, planted.from.trim());
  const wrong = html('del', {}, planted.to.trim());
  return html(
    'div',
    { class: 'mutation' },
    html(
      'p',
      {},
      isRepaired ? 'This run uses the correct code.' : `One line of the server has a bug. ${words}`,
    ),
    html('pre', {}, html('small', {}, planted.file), ...(isRepaired ? [right] : [right, wrong])),
    button,
  );
}
