/** The scene's words: what it is about, what to do, what is done, and what it showed. */

import { html, setText } from '../../shared/dom.ts';
import type { Scene } from '../scenes/scene.ts';

export interface PlantedLine {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

export interface StoryOptions {
  readonly scene: Scene;
  /** The line that is put wrong, in a scene that has one. */
  readonly planted: PlantedLine | null;
  readonly isRepaired: boolean;
  /** Runs the scene again, with the line right or wrong. */
  readonly repair: (isRepaired: boolean) => void;
  /** Begins the scene again. */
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
    const begin = html('button', { type: 'button' }, 'Begin again');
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

  /** `done`: how many tasks are done at the shown moment. `missed`: why the next one cannot be done any more. */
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
  const button = html(
    'button',
    { type: 'button' },
    isRepaired ? 'Run it with the wrong line' : 'Run it with the right line',
  );
  button.addEventListener('click', () => repair(!isRepaired));
  const right = html('ins', {}, planted.from.trim());
  const wrong = html('del', {}, planted.to.trim());
  return html(
    'div',
    { class: 'planted' },
    html('p', {}, isRepaired ? 'This run has the right line.' : `One line of the program is wrong. ${words}`),
    html('pre', {}, html('small', {}, planted.file), ...(isRepaired ? [right] : [right, wrong])),
    button,
  );
}
