/** The panel that shows the actions and “why?” explanations for the current selection. */

import { html, setText } from '../../shared/dom.ts';
import type { Act } from '../world/interventions.ts';
import { type Choice, contentOf, type Offer } from '../world/offers.ts';
import type { Glance, Record } from '../world/record.ts';

export class Panel {
  readonly #title = html('h2');
  readonly #whole: HTMLButtonElement;
  readonly #note = html('p', { class: 'note' });
  readonly #offers = html('div', { class: 'offers' });
  readonly #answers = html('dl', { class: 'why' });
  readonly #act: (acts: readonly Act[]) => void;
  #shown = '';

  constructor(parent: Element, { act, close }: { act: (acts: readonly Act[]) => void; close: () => void }) {
    this.#act = act;
    this.#whole = html(
      'button',
      { type: 'button', class: 'quiet', 'aria-label': 'Whole cluster', title: 'The whole cluster' },
      'All',
    );
    this.#whole.addEventListener('click', close);
    parent.replaceChildren(
      html('div', { class: 'doing' }, this.#title, this.#offers, this.#whole),
      this.#note,
      this.#answers,
    );
  }

  draw(glance: Glance, record: Record, choice: Choice | null, mayAct: boolean): void {
    const { title, note, offers, answers } = contentOf(glance, record, choice);
    setText(this.#title, title);
    this.#whole.hidden = choice === null;
    setText(this.#note, note);
    const wanted = mayAct ? offers : [];
    const shown = JSON.stringify(wanted);
    if (shown !== this.#shown) {
      this.#shown = shown;
      this.#fill(wanted);
    }
    const texts = answers.flatMap(({ question, answer }) => [question, answer]);
    while (this.#answers.children.length > texts.length) this.#answers.lastChild?.remove();
    for (const [at, text] of texts.entries()) {
      const element =
        this.#answers.children[at] ?? this.#answers.appendChild(html(at % 2 === 0 ? 'dt' : 'dd'));
      setText(element, text);
    }
  }

  /** Reuses button elements by position, so that keyboard focus is preserved. */
  #fill(offers: readonly Offer[]): void {
    while (this.#offers.children.length > offers.length) this.#offers.lastChild?.remove();
    for (const [at, { words, acts }] of offers.entries()) {
      const button = (this.#offers.children[at] ??
        this.#offers.appendChild(html('button', { type: 'button' }))) as HTMLButtonElement;
      setText(button, words);
      button.onclick = () => this.#act(acts);
    }
  }
}
