// The form that injects a fault: where, what, which way, how much, how long. Its button says in full what it will
// do.

import type { ClusterView, FaultKind, FaultRequest, FaultView } from '../../api.ts';
import { folded } from '../../faults/plan/sides.ts';
import { faultWords, insteadWords } from '../../faults/words.ts';
import { type Answer, causeFault, keepToken } from './connection.ts';
import { byId, html, setAttributes, setText } from './dom.ts';
import {
  choiceWords,
  isOfNetwork,
  type KindOfFault,
  LINK_FAULTS,
  orderOf,
  SERVER_FAULTS,
  withoutIds,
} from './fault-kinds.ts';
import { unbroken } from './format.ts';
import { type Place, pairsOf, placeKey } from './frame.ts';

const DURATIONS = [
  { value: 10, label: '10 s' },
  { value: 20, label: '20 s' },
  { value: 60, label: '1 min' },
  { value: 300, label: '5 min' },
];

const TOKEN_MISSING =
  'Causing a fault needs the agent’s token. The lab prints it with this page’s address; on a node it stands in the agent’s token file.';
const TOKEN_WRONG =
  'The agent does not accept this token. Look at the address that the lab printed, or in the agent’s token file.';

const SIDES_HINT =
  'Nothing gets through between the two sides. You can also draw a line across the picture of the servers.';

/** If an answer takes longer than this, the form says why. */
const SLOW_MS = 500;
const AT_WORK = 'The agent is at it. On a busy machine this can take some seconds.';

type Way = 'both' | 'forth' | 'back';

interface Option<Value> {
  readonly value: Value;
  readonly label: string;
}

/** A chip for each server; the pressed ones are on one side. */
function sideChoice(
  ids: readonly string[],
  together: readonly string[],
  onChange: (together: readonly string[]) => void,
): HTMLFieldSetElement {
  const chips = html('div', { class: 'chips' });
  for (const id of ids) {
    const input = html('input', {
      type: 'checkbox',
      name: 'side',
      value: id,
      checked: together.includes(id),
    });
    chips.append(html('label', {}, input, html('span', {}, id)));
  }
  chips.addEventListener('change', () => {
    const pressed = chips.querySelectorAll<HTMLInputElement>('input:checked');
    onChange([...pressed].map(({ value }) => value));
  });
  return html('fieldset', {}, html('legend', {}, 'One side'), chips);
}

/** Radio buttons for a few options: all are visible at once, and the arrow keys move among them. */
function choice<Value extends string | number>(
  name: string,
  legend: string,
  options: readonly Option<Value>[],
  chosen: Value,
  onChange: (value: Value) => void,
): HTMLFieldSetElement {
  const chips = html('div', { class: 'chips' });
  for (const { value, label } of options) {
    const input = html('input', { type: 'radio', name, value, checked: value === chosen });
    input.addEventListener('change', () => onChange(value));
    chips.append(html('label', {}, input, html('span', {}, label)));
  }
  return html('fieldset', {}, html('legend', {}, legend), chips);
}

/** Stays true for as long as the fault lasts: "n1 killed, for 10 s." */
function begunWords(asked: FaultRequest): string {
  const { sides, node = '' } = asked;
  const split = sides === undefined ? {} : { split: { id: '', sides } };
  const duration = DURATIONS.find(({ value }) => value === asked.ttlSeconds)!.label;
  return `${unbroken(faultWords({ ...asked, node, ...split }))}, for ${duration}.`;
}

function nameOf(place: Place): string {
  if (place.type === 'sides') return 'Two sides …';
  return place.type === 'link' ? `${place.from} ↔ ${place.to}` : place.node;
}

/** Picks a minority that includes the leader, so that the person sees the leader step down. */
function minorityOf(ids: readonly string[], leader: string | null): string[] {
  const first = leader !== null && ids.includes(leader) ? [leader] : [];
  const rest = ids.filter((id) => id !== leader);
  return [...first, ...rest].slice(0, Math.max(1, Math.floor((ids.length - 1) / 2))).sort();
}

export interface Composer {
  /** Takes in the present servers and faults. */
  update(view: ClusterView): void;
  choose(place: Place): void;
  /** Chooses a way to split the servers, which the person may then change. */
  chooseSides(): void;
  chosen(): Place | null;
  /**
   * Does something that needs the token, and shows the result. Asks for the token if it is missing or wrong. Resolves
   * to whether it is done.
   */
  attempt(deed: Deed): Promise<boolean>;
  token(): string;
}

/** An action that an agent does only for a client with its token. */
export interface Deed {
  act(token: string): Promise<Answer>;
  /** The message that follows a success. */
  readonly done: string;
  /** The fault that was asked for. */
  readonly kind?: FaultKind;
}

export interface ComposerOptions {
  readonly token: string;
  /** Called when a person has chosen another place. */
  readonly onChoose: () => void;
  /** Called when the form needs the token, and so must be in sight. */
  readonly onToken: () => void;
  /** Called when a fault that the form asked for has begun. */
  readonly onBegun: () => void;
}

export function createComposer(options: ComposerOptions): Composer {
  const { onChoose, onToken, onBegun } = options;
  const form = byId<HTMLFormElement>('composer');
  const where = html('select', { id: 'where' });
  const kinds = html('div');
  const settings = html('div', { class: 'fields' });
  const hint = html('p', { class: 'note' });
  const submit = html('button', { type: 'submit', class: 'main' });
  const message = html('p', { id: 'answer', role: 'status' });
  const secret = html('input', { type: 'password', id: 'token', autocomplete: 'off' });
  const secretField = html(
    'div',
    { class: 'field', hidden: true },
    html('label', { for: 'token' }, 'Token'),
    secret,
  );
  form.append(
    html('div', { class: 'field' }, html('label', { for: 'where' }, 'Where'), where),
    kinds,
    hint,
    settings,
    secretField,
    submit,
    message,
  );

  let places = new Map<string, Place>();
  let standing: readonly FaultView[] = [];
  let ids: readonly string[] = [];
  let place: Place | null = null;
  let kind: KindOfFault = LINK_FAULTS[0]!;
  let way: Way = 'both';
  let amount = 0;
  let seconds = 20;
  let { token } = options;
  let busy = false;
  /** The action that waits for a token. */
  let pending: Deed | null = null;
  /** The fault that the message is about, and whether a view has shown it; null: it is about none. */
  let told: { readonly id: string; readonly isSeen: boolean } | null = null;

  const request = (at: Place): FaultRequest => {
    if (at.type === 'sides') {
      const others = ids.filter((id) => !at.together.includes(id));
      return { kind: 'partition', sides: [at.together, others], ttlSeconds: seconds };
    }
    const common = {
      kind: kind.kind,
      ttlSeconds: seconds,
      ...(kind.amount && { [kind.amount.field]: amount }),
    };
    if (at.type === 'server') {
      const direction = way === 'both' ? 'both' : way === 'forth' ? 'out' : 'in';
      return kind.kind === 'partition'
        ? { ...common, node: at.node, peer: null, direction }
        : { ...common, node: at.node };
    }
    // The node that sends carries out a fault in one direction.
    return way === 'back'
      ? { ...common, node: at.to, peer: at.from, direction: 'out' }
      : { ...common, node: at.from, peer: at.to, direction: way === 'both' ? 'both' : 'out' };
  };

  const describe = (): void => {
    const isOneSided = place?.type === 'sides' && request(place).sides!.some((side) => side.length === 0);
    submit.disabled = (place === null || isOneSided) && pending === null;
    // A disabled button would lose the keyboard's focus, so a busy one is only marked.
    setAttributes(submit, { 'aria-disabled': String(busy) });
    if (pending !== null) return setText(submit, 'Go on with this token');
    if (place === null) return setText(submit, 'Choose where');
    if (isOneSided) return setText(submit, 'Choose servers for both sides');
    const order = orderOf(request(place));
    const duration = DURATIONS.find(({ value }) => value === seconds)!.label;
    setText(submit, `${order} for ${duration}`);
  };

  /** Applies a setting and updates the button's words. */
  const setting = <Value>(take: (value: Value) => void) => {
    return (value: Value): void => {
      take(value);
      pending = null;
      describe();
    };
  };

  const showSettings = (): void => {
    pending = null;
    setText(hint, place?.type === 'sides' ? SIDES_HINT : kind.hint);
    const fields = [];
    if (place?.type === 'sides') {
      fields.push(
        sideChoice(ids, place.together, (together) => {
          place = { type: 'sides', together };
          describe();
          onChoose();
        }),
      );
    } else if (place !== null && isOfNetwork(kind.kind)) {
      const [from, to] = place.type === 'link' ? [place.from, place.to] : [place.node, 'all'];
      const ways: Option<Way>[] = [
        { value: 'both', label: 'Both' },
        { value: 'forth', label: `${from} → ${to}` },
        { value: 'back', label: `${to} → ${from}` },
      ];
      fields.push(
        choice(
          'way',
          'Which way',
          ways,
          way,
          setting((value) => {
            way = value;
          }),
        ),
      );
    }
    if (kind.amount !== undefined) {
      const { field, label, preset } = kind.amount;
      const choices = kind.amount.choices.map((value) => ({ value, label: choiceWords(field, value) }));
      amount = preset;
      fields.push(
        choice(
          'amount',
          label,
          choices,
          preset,
          setting((value) => {
            amount = value;
          }),
        ),
      );
    }
    const durations = DURATIONS.filter(({ value }) => value <= (kind.secondsMax ?? value));
    seconds = Math.min(seconds, durations.at(-1)!.value);
    fields.push(
      choice(
        'seconds',
        'For',
        durations,
        seconds,
        setting((value) => {
          seconds = value;
        }),
      ),
    );
    settings.replaceChildren(...fields);
    describe();
  };

  const showKinds = (): void => {
    const known = place?.type === 'server' ? SERVER_FAULTS : LINK_FAULTS;
    if (!known.includes(kind) || place?.type === 'sides') kind = known[0]!;
    kinds.hidden = place?.type === 'sides';
    const options = known.map((one) => ({ value: one.kind, label: one.label }));
    kinds.replaceChildren(
      choice('kind', 'What', options, kind.kind, (value) => {
        kind = known.find((one) => one.kind === value)!;
        showSettings();
      }),
    );
    showSettings();
  };

  const choose = (next: Place): void => {
    place = next;
    way = 'both';
    where.value = placeKey(next);
    setText(message, '');
    showKinds();
    onChoose();
  };

  const attempt = async (deed: Deed): Promise<boolean> => {
    busy = true;
    setText(message, '');
    form.classList.remove('refused');
    describe();
    const slow = setTimeout(() => setText(message, AT_WORK), SLOW_MS);
    const answer = await deed.act(token);
    clearTimeout(slow);
    busy = false;
    const begun = answer.type === 'done' ? answer.fault : null;
    // The view that shows the fault may have come before this answer.
    told = begun === null ? null : { id: begun.id, isSeen: standing.some(({ id }) => id === begun.id) };
    pending = answer.type === 'token' ? deed : null;
    describe();
    form.classList.toggle('refused', answer.type !== 'done');
    // If the focused field were hidden, the keyboard's focus would be lost.
    if (document.activeElement === secret) submit.focus();
    secretField.hidden = answer.type !== 'token';
    if (answer.type === 'token') {
      onToken();
      secret.focus();
      setText(message, token === '' ? TOKEN_MISSING : TOKEN_WRONG);
    } else {
      const instead = begun === null ? null : insteadWords(deed.kind ?? begun.kind, begun.kind);
      setText(
        message,
        answer.type === 'done' ? (instead ?? deed.done) : withoutIds(answer.message, standing),
      );
    }
    return answer.type === 'done';
  };

  secret.addEventListener('input', () => keepToken((token = secret.value.trim())));
  where.addEventListener('change', () => {
    const next = places.get(where.value);
    if (next !== undefined) choose(next);
  });
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    if (busy || (place === null && pending === null)) return;
    const asked = place === null ? null : request(place);
    const deed = pending ?? {
      act: (given: string) => causeFault(asked!, given),
      done: asked === null ? '' : begunWords(asked),
      ...(asked === null ? {} : { kind: asked.kind }),
    };
    void attempt(deed).then((isDone) => isDone && onBegun());
  });

  describe();
  return {
    update({ nodes, faults, leader }) {
      standing = folded(faults);
      const isInForce = standing.some(({ id }) => id === told?.id);
      if (told !== null && isInForce) told = { ...told, isSeen: true };
      if (told?.isSeen && !isInForce && !busy) {
        told = null;
        setText(message, '');
      }
      ids = nodes.map(({ id }) => id);
      const links = pairsOf(nodes).map((pair): Place => ({ type: 'link', ...pair }));
      const servers = nodes.map(({ id }): Place => ({ type: 'server', node: id }));
      const sides: Place[] = ids.length < 2 ? [] : [{ type: 'sides', together: minorityOf(ids, leader) }];
      const next = new Map([...links, ...servers, ...sides].map((one) => [placeKey(one), one]));
      if ([...next.keys()].join() === [...places.keys()].join()) return;
      places = next;
      const option = (one: Place): HTMLOptionElement => html('option', { value: placeKey(one) }, nameOf(one));
      where.replaceChildren(
        ...(links.length > 0 ? [html('optgroup', { label: 'Link' }, ...links.map(option))] : []),
        html('optgroup', { label: 'Server' }, ...servers.map(option)),
        ...sides.map(option),
      );
      const still = place === null ? undefined : next.get(placeKey(place));
      const [first] = next.values();
      if (still !== undefined) where.value = placeKey(still);
      else if (first !== undefined) choose(first);
    },
    choose,
    chooseSides: () => choose(places.get('sides')!),
    chosen: () => place,
    attempt,
    token: () => token,
  };
}
