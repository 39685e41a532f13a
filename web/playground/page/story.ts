/** Renders a scene's text: the introduction, the tasks with their progress, and the conclusion. */

import { html, setText } from '../../shared/dom.ts';
import type { MutatedCode } from '../protocol.ts';
import type { Scene } from '../scenes/scene.ts';

export interface StoryOptions {
  readonly scene: Scene;
  /** The mutated source line, if the scene has one. */
  readonly mutation: MutatedCode | null;
  readonly isFixed: boolean;
  /** Restarts the scene with or without the bug. */
  readonly setFixed: (isFixed: boolean) => void;
  readonly restart: () => void;
  readonly next: (() => void) | null;
}

export class Story {
  readonly #items: readonly HTMLLIElement[];
  readonly #end: HTMLElement;
  readonly #missed = html('p');
  readonly #restart: HTMLElement;
  #done = -1;

  constructor(parent: Element, { scene, mutation, isFixed, setFixed, restart, next }: StoryOptions) {
    this.#items = scene.tasks.map(({ text }) => html('li', {}, text));
    this.#end = html('div', { class: 'end', hidden: true }, html('p', {}, scene.end));
    const restartButton = html('button', { type: 'button' }, 'Restart scene');
    restartButton.addEventListener('click', restart);
    this.#restart = html('div', { class: 'missed', hidden: true }, this.#missed, restartButton);
    if (next !== null) {
      const button = html('button', { type: 'button', class: 'main' }, 'Next scene');
      button.addEventListener('click', next);
      this.#end.append(button);
    }
    parent.replaceChildren(
      html('h2', {}, scene.title),
      ...(mutation === null || scene.mutation === undefined
        ? []
        : [renderMutation(scene.mutation.text, { mutation, isFixed, setFixed })]),
      ...scene.intro.map((text) => html('p', {}, text)),
      html('ol', { class: 'tasks' }, ...this.#items),
      this.#restart,
      this.#end,
    );
  }

  /** `done`: the number of completed tasks. `missed`: why the next task can no longer be done. */
  draw(done: number, missed: string | null): void {
    this.#restart.hidden = missed === null;
    if (missed !== null) setText(this.#missed, missed);
    if (done === this.#done) return;
    this.#done = done;
    for (const [index, item] of this.#items.entries()) {
      item.className = index < done ? 'done' : index === done ? 'now' : '';
      if (index === done) item.setAttribute('aria-current', 'step');
      else item.removeAttribute('aria-current');
    }
    this.#end.hidden = done < this.#items.length;
  }
}

function renderMutation(
  text: string,
  { mutation, isFixed, setFixed }: Pick<StoryOptions, 'isFixed' | 'setFixed'> & { mutation: MutatedCode },
): HTMLElement {
  const button = html('button', { type: 'button' }, isFixed ? 'Run with the bug' : 'Run without the bug');
  button.addEventListener('click', () => setFixed(!isFixed));
  const { file, line, before, correct, buggy, after } = mutation;
  const code = [
    html('span', {}, before.join('\n')),
    html('ins', {}, correct.join('\n')),
    ...(isFixed ? [] : [html('del', {}, buggy.join('\n').trimEnd() || '(removed)')]),
    html('span', {}, after.join('\n')),
  ];
  return html(
    'div',
    { class: 'mutation' },
    html('p', {}, isFixed ? 'This run uses the correct code.' : `One line of the server has a bug. ${text}`),
    html('small', {}, `${file}, line ${line}`),
    html('pre', { tabindex: 0 }, ...code),
    button,
  );
}
