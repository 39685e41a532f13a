/** The panel that shows the actions and “why?” explanations for the current selection. */

import { html, setText } from '../../shared/dom.ts';
import { type ActionButton, type Choice, panelContent } from '../world/actions.ts';
import type { Action } from '../world/interventions.ts';
import type { ClusterState, Recording } from '../world/recording.ts';

export class Panel {
  readonly #title = html('h2');
  readonly #deselectButton: HTMLButtonElement;
  readonly #note = html('p', { class: 'note' });
  readonly #buttons = html('div', { class: 'offers' });
  readonly #answers = html('dl', { class: 'why' });
  readonly #act: (actions: readonly Action[]) => void;
  #buttonsJson = '';

  constructor(
    parent: Element,
    { act, close }: { act: (actions: readonly Action[]) => void; close: () => void },
  ) {
    this.#act = act;
    this.#deselectButton = html(
      'button',
      { type: 'button', class: 'quiet', 'aria-label': 'All: the whole cluster', title: 'The whole cluster' },
      'All',
    );
    this.#deselectButton.addEventListener('click', close);
    parent.replaceChildren(
      html('div', { class: 'doing' }, this.#title, this.#buttons, this.#deselectButton),
      this.#note,
      this.#answers,
    );
  }

  draw(cluster: ClusterState, recording: Recording, choice: Choice | null, mayAct: boolean): void {
    const { title, note, buttons, answers } = panelContent(cluster, recording, choice);
    setText(this.#title, title);
    this.#deselectButton.hidden = choice === null;
    setText(this.#note, note);
    const available = mayAct ? buttons : [];
    const buttonsJson = JSON.stringify(available);
    if (buttonsJson !== this.#buttonsJson) {
      this.#buttonsJson = buttonsJson;
      this.#fill(available);
    }
    const texts = answers.flatMap(({ question, answer }) => [question, answer]);
    while (this.#answers.children.length > texts.length) this.#answers.lastChild?.remove();
    for (const [index, text] of texts.entries()) {
      const element =
        this.#answers.children[index] ?? this.#answers.appendChild(html(index % 2 === 0 ? 'dt' : 'dd'));
      setText(element, text);
    }
  }

  /** Reuses button elements by position, so that keyboard focus is preserved. */
  #fill(buttons: readonly ActionButton[]): void {
    while (this.#buttons.children.length > buttons.length) this.#buttons.lastChild?.remove();
    for (const [index, { text, actions }] of buttons.entries()) {
      const button = (this.#buttons.children[index] ??
        this.#buttons.appendChild(html('button', { type: 'button' }))) as HTMLButtonElement;
      setText(button, text);
      button.onclick = () => this.#act(actions);
    }
  }
}
