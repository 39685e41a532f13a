// The fault injection form: target, kind, direction, amount and duration. The submit button's label describes the
// complete fault.

import type { ClusterView, FaultKind, FaultView } from '../../agent/api.ts';
import { insteadWords } from '../../agent/faults/describe.ts';
import { folded } from '../../agent/faults/plan/sides.ts';
import { byId, html, setAttributes, setText } from '../shared/dom.ts';
import { choice, type Option, sideChoice } from './chips.ts';
import { type Answer, causeFault, keepToken } from './connection.ts';
import { begunWords, DURATIONS, FaultDraft, type Way } from './fault-draft.ts';
import { choiceWords, isOfNetwork, LINK_FAULTS, SERVER_FAULTS, withoutIds } from './fault-kinds.ts';
import { type Place, pairsOf, placeKey } from './frame.ts';

const TOKEN_MISSING =
  'Injecting a fault requires the agent token. The lab prints it with this page’s URL; on a node it is in the agent’s token file.';
const TOKEN_WRONG =
  'The agent rejected this token. Check the URL that the lab printed, or the agent’s token file.';

const SIDES_HINT =
  'Drops all traffic between the two sides. You can also draw a line across the cluster diagram.';

/** The form shows a progress message if a response takes longer than this. */
const SLOW_MS = 500;
const AT_WORK = 'Waiting for the agent. This can take a few seconds on a busy machine.';

function nameOf(place: Place): string {
  if (place.type === 'sides') return 'Two sides …';
  return place.type === 'link' ? `${place.from} ↔ ${place.to}` : place.node;
}

/** Picks a minority that includes the leader, so that the user sees the leader step down. */
function minorityOf(ids: readonly string[], leader: string | null): string[] {
  const first = leader !== null && ids.includes(leader) ? [leader] : [];
  const rest = ids.filter((id) => id !== leader);
  return [...first, ...rest].slice(0, Math.max(1, Math.floor((ids.length - 1) / 2))).sort();
}

/** A request that requires the agent token. */
export interface Deed {
  act(token: string): Promise<Answer>;
  readonly done: string;
  /** The requested fault kind. */
  readonly kind?: FaultKind;
}

export interface ComposerOptions {
  readonly token: string;
  /** Called when the user selects another target. */
  readonly onChoose: () => void;
  /** Called when the form prompts for the token and must be made visible. */
  readonly onToken: () => void;
  /** Called when the requested fault has been injected. */
  readonly onBegun: () => void;
}

export class Composer {
  readonly #options: ComposerOptions;
  readonly #draft = new FaultDraft();
  readonly #form = byId<HTMLFormElement>('composer');
  readonly #where = html('select', { id: 'where' });
  readonly #kinds = html('div');
  readonly #settings = html('div', { class: 'fields' });
  readonly #hint = html('p', { class: 'note' });
  readonly #submit = html('button', { type: 'submit', class: 'main' });
  readonly #message = html('p', { id: 'answer', role: 'status' });
  readonly #secret = html('input', { type: 'password', id: 'token', autocomplete: 'off' });
  readonly #secretField = html(
    'div',
    { class: 'field', hidden: true },
    html('label', { for: 'token' }, 'Token'),
    this.#secret,
  );
  #places = new Map<string, Place>();
  #active-faults: readonly FaultView[] = [];
  #token: string;
  #isBusy = false;
  /** The action to retry once the user enters a token. */
  #pending: Deed | null = null;
  /** The fault that the status message refers to, and whether a view has included it yet. */
  #told: { readonly id: string; readonly isSeen: boolean } | null = null;

  constructor(options: ComposerOptions) {
    this.#options = options;
    this.#token = options.token;
    this.#form.append(
      html('div', { class: 'field' }, html('label', { for: 'where' }, 'Target'), this.#where),
      this.#kinds,
      this.#hint,
      this.#settings,
      this.#secretField,
      this.#submit,
      this.#message,
    );
    this.#secret.addEventListener('input', () => {
      this.#token = this.#secret.value.trim();
      keepToken(this.#token);
    });
    this.#where.addEventListener('change', () => {
      const next = this.#places.get(this.#where.value);
      if (next !== undefined) this.choose(next);
    });
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.#onSubmit();
    });
    this.#describe();
  }

  token(): string {
    return this.#token;
  }

  chosen(): Place | null {
    return this.#draft.place;
  }

  /** Updates the form with the current servers and faults. */
  update({ nodes, faults, leader }: ClusterView): void {
    this.#noteFaults(folded(faults));
    const ids = nodes.map(({ id }) => id);
    this.#draft.ids = ids;
    const links = pairsOf(nodes).map((pair): Place => ({ type: 'link', ...pair }));
    const servers = ids.map((node): Place => ({ type: 'server', node }));
    const sides: Place[] = ids.length < 2 ? [] : [{ type: 'sides', together: minorityOf(ids, leader) }];
    const next = new Map([...links, ...servers, ...sides].map((one) => [placeKey(one), one]));
    if ([...next.keys()].join() === [...this.#places.keys()].join()) return;
    this.#places = next;
    const option = (one: Place): HTMLOptionElement => html('option', { value: placeKey(one) }, nameOf(one));
    this.#where.replaceChildren(
      ...(links.length > 0 ? [html('optgroup', { label: 'Link' }, ...links.map(option))] : []),
      html('optgroup', { label: 'Server' }, ...servers.map(option)),
      ...sides.map(option),
    );
    const { place } = this.#draft;
    const still = place === null ? undefined : next.get(placeKey(place));
    const [first] = next.values();
    if (still !== undefined) this.#where.value = placeKey(still);
    else if (first !== undefined) this.choose(first);
  }

  /** Clears the status message once its fault has ended. */
  #noteFaults(standing: readonly FaultView[]): void {
    this.#active-faults = standing;
    const told = this.#told;
    if (told === null) return;
    if (standing.some(({ id }) => id === told.id)) this.#told = { ...told, isSeen: true };
    else if (told.isSeen && !this.#isBusy) {
      this.#told = null;
      setText(this.#message, '');
    }
  }

  choose(place: Place): void {
    this.#draft.place = place;
    this.#draft.way = 'both';
    this.#where.value = placeKey(place);
    setText(this.#message, '');
    this.#showKinds();
    this.#options.onChoose();
  }

  /** Preselects a two-sided partition, which the user can then edit. */
  chooseSides(): void {
    this.choose(this.#places.get('sides')!);
  }

  #showKinds(): void {
    const draft = this.#draft;
    const known = draft.place?.type === 'server' ? SERVER_FAULTS : LINK_FAULTS;
    if (!known.includes(draft.kind) || draft.place?.type === 'sides') draft.kind = known[0]!;
    this.#kinds.hidden = draft.place?.type === 'sides';
    const options = known.map((one) => ({ value: one.kind, label: one.label }));
    this.#kinds.replaceChildren(
      choice('kind', 'Fault', options, draft.kind.kind, (value) => {
        draft.kind = known.find((one) => one.kind === value)!;
        this.#showSettings();
      }),
    );
    this.#showSettings();
  }

  #showSettings(): void {
    const draft = this.#draft;
    const { place, kind } = draft;
    this.#pending = null;
    setText(this.#hint, place?.type === 'sides' ? SIDES_HINT : kind.hint);
    const fields = place === null ? [] : this.#placeFields(place);
    if (kind.amount !== undefined) {
      const { field, label, preset } = kind.amount;
      const choices = kind.amount.choices.map((value) => ({ value, label: choiceWords(field, value) }));
      draft.amount = preset;
      fields.push(this.#setting('amount', label, choices));
    }
    const durations = DURATIONS.filter(({ value }) => value <= (kind.secondsMax ?? value));
    draft.seconds = Math.min(draft.seconds, durations.at(-1)!.value);
    this.#settings.replaceChildren(...fields, this.#setting('seconds', 'Duration', durations));
    this.#describe();
  }

  /** The sides or direction field. Only network faults have one. */
  #placeFields(place: Place): HTMLFieldSetElement[] {
    const draft = this.#draft;
    if (place.type === 'sides') {
      const onChange = (together: readonly string[]): void => {
        draft.place = { type: 'sides', together };
        this.#describe();
        this.#options.onChoose();
      };
      return [sideChoice(draft.ids, place.together, onChange)];
    }
    if (!isOfNetwork(draft.kind.kind)) return [];
    const [from, to] = place.type === 'link' ? [place.from, place.to] : [place.node, 'all'];
    const ways: Option<Way>[] = [
      { value: 'both', label: 'Both' },
      { value: 'forth', label: `${from} → ${to}` },
      { value: 'back', label: `${to} → ${from}` },
    ];
    return [this.#setting('way', 'Direction', ways)];
  }

  /** A field that sets one value of the draft. */
  #setting<Name extends 'way' | 'amount' | 'seconds'>(
    name: Name,
    legend: string,
    options: readonly Option<FaultDraft[Name]>[],
  ): HTMLFieldSetElement {
    return choice(name, legend, options, this.#draft[name], (value) => {
      this.#draft[name] = value;
      this.#pending = null;
      this.#describe();
    });
  }

  #describe(): void {
    const submit = this.#submit;
    submit.disabled = this.#draft.lack !== null && this.#pending === null;
    // A disabled button would lose keyboard focus, so a busy button only gets aria-disabled.
    setAttributes(submit, { 'aria-disabled': String(this.#isBusy) });
    setText(submit, this.#pending === null ? this.#draft.words : 'Retry with this token');
  }

  #onSubmit(): void {
    const asked = this.#draft.request;
    const fresh: Deed | null = asked && {
      act: (token) => causeFault(asked, token),
      done: begunWords(asked),
      kind: asked.kind,
    };
    const deed = this.#pending ?? fresh;
    if (this.#isBusy || deed === null) return;
    void this.attempt(deed).then((isDone) => isDone && this.#options.onBegun());
  }

  /**
   * Runs an action and shows its result, prompting for the token if it is missing or rejected. Resolves to true on
   * success.
   */
  async attempt(deed: Deed): Promise<boolean> {
    this.#isBusy = true;
    setText(this.#message, '');
    this.#form.classList.remove('refused');
    this.#describe();
    const slow = setTimeout(() => setText(this.#message, AT_WORK), SLOW_MS);
    const answer = await deed.act(this.#token);
    clearTimeout(slow);
    this.#isBusy = false;
    this.#showAnswer(deed, answer);
    return answer.type === 'done';
  }

  #showAnswer(deed: Deed, answer: Answer): void {
    const standing = this.#active-faults;
    const begun = answer.type === 'done' ? answer.fault : null;
    // A view that includes the fault may arrive before this response.
    this.#told = begun === null ? null : { id: begun.id, isSeen: standing.some(({ id }) => id === begun.id) };
    this.#pending = answer.type === 'token' ? deed : null;
    this.#describe();
    this.#form.classList.toggle('refused', answer.type !== 'done');
    // Hiding the focused field would lose keyboard focus.
    if (document.activeElement === this.#secret) this.#submit.focus();
    this.#secretField.hidden = answer.type !== 'token';
    if (answer.type === 'token') {
      this.#options.onToken();
      this.#secret.focus();
      setText(this.#message, this.#token === '' ? TOKEN_MISSING : TOKEN_WRONG);
      return;
    }
    const instead = begun === null ? null : insteadWords(deed.kind ?? begun.kind, begun.kind);
    setText(
      this.#message,
      answer.type === 'done' ? (instead ?? deed.done) : withoutIds(answer.message, standing),
    );
  }
}
