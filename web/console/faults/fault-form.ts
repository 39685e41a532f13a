// The fault injection form: target, kind, direction, amount and duration. The submit button's label describes the
// complete fault.

import type { ClusterView, FaultKind, FaultView } from '../../../agent/api.ts';
import { describeSubstitution } from '../../../agent/faults/describe.ts';
import { mergeSplits } from '../../../agent/faults/plan/sides.ts';
import { byId, html, setAttributes, setText } from '../../shared/dom.ts';
import { type ApiResult, injectFault, storeToken } from '../connection.ts';
import { allPairs, type FaultTarget, targetKey } from '../frame.ts';
import { type Option, radioGroup, sideSelector } from './chips.ts';
import { confirmationMessage, type Direction, DURATIONS, FaultDraft } from './fault-draft.ts';
import { amountLabel, isNetworkFault, LINK_FAULTS, replaceFaultIds, SERVER_FAULTS } from './fault-kinds.ts';

const TOKEN_MISSING_MESSAGE =
  'Injecting a fault requires the agent token. The lab prints it with this page’s URL; on a node it is in the agent’s token file.';
const TOKEN_WRONG_MESSAGE =
  'The agent rejected this token. Check the URL that the lab printed, or the agent’s token file.';

const SIDES_HINT =
  'Drops all traffic between the two sides. You can also draw a line across the cluster diagram.';

/** The form shows a progress message if a response takes longer than this. */
const PROGRESS_DELAY_MS = 500;
const PROGRESS_MESSAGE = 'Waiting for the agent. This can take a few seconds on a busy machine.';

function targetName(target: FaultTarget): string {
  if (target.type === 'sides') return 'Two sides …';
  return target.type === 'link' ? `${target.from} ↔ ${target.to}` : target.node;
}

/** Picks a minority that includes the leader, so that the user sees the leader step down. */
function pickMinority(ids: readonly string[], leader: string | null): string[] {
  const first = leader !== null && ids.includes(leader) ? [leader] : [];
  const rest = ids.filter((id) => id !== leader);
  return [...first, ...rest].slice(0, Math.max(1, Math.floor((ids.length - 1) / 2))).sort();
}

/** A request that requires the agent token. */
export interface AuthorizedAction {
  act(token: string): Promise<ApiResult>;
  readonly successMessage: string;
  /** The requested fault kind. */
  readonly kind?: FaultKind;
}

export interface FaultFormOptions {
  readonly token: string;
  /** Called when the user selects another target. */
  readonly onSelect: () => void;
  /** Called when the form prompts for the token and must be made visible. */
  readonly onTokenPrompt: () => void;
  /** Called when the requested fault has been injected. */
  readonly onInjected: () => void;
}

export class FaultForm {
  readonly #options: FaultFormOptions;
  readonly #draft = new FaultDraft();
  readonly #form = byId<HTMLFormElement>('composer');
  readonly #targetSelect = html('select', { id: 'where' });
  readonly #kinds = html('div');
  readonly #settings = html('div', { class: 'fields' });
  readonly #hint = html('p', { class: 'note' });
  readonly #submit = html('button', { type: 'submit', class: 'main' });
  readonly #message = html('p', { id: 'answer', role: 'status' });
  readonly #tokenInput = html('input', { type: 'password', id: 'token', autocomplete: 'off' });
  readonly #tokenField = html(
    'div',
    { class: 'field', hidden: true },
    html('label', { for: 'token' }, 'Token'),
    this.#tokenInput,
  );
  #targets = new Map<string, FaultTarget>();
  #activeFaults: readonly FaultView[] = [];
  #token: string;
  #isBusy = false;
  /** False while the form has only its default target. */
  #hasUserChosen = false;
  /** The action to retry once the user enters a token. */
  #pendingAction: AuthorizedAction | null = null;
  /** The fault that the status message refers to, and whether a view has included it yet. */
  #reportedFault: { readonly id: string; readonly isSeen: boolean } | null = null;

  constructor(options: FaultFormOptions) {
    this.#options = options;
    this.#token = options.token;
    this.#form.append(
      html('div', { class: 'field' }, html('label', { for: 'where' }, 'Target'), this.#targetSelect),
      this.#kinds,
      this.#hint,
      this.#settings,
      this.#tokenField,
      this.#submit,
      this.#message,
    );
    this.#tokenInput.addEventListener('input', () => {
      this.#token = this.#tokenInput.value.trim();
      storeToken(this.#token);
    });
    this.#targetSelect.addEventListener('change', () => {
      const next = this.#targets.get(this.#targetSelect.value);
      if (next !== undefined) this.select(next);
    });
    this.#form.addEventListener('focusin', () => {
      this.#hasUserChosen = true;
    });
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.#onSubmit();
    });
    this.#updateSubmitButton();
  }

  token(): string {
    return this.#token;
  }

  /** Null until the user has chosen a target or used the form: an unexplained highlight looks like a fault. */
  selection(): FaultTarget | null {
    return this.#hasUserChosen ? this.#draft.target : null;
  }

  /** Updates the form with the current servers and faults. */
  update({ nodes, faults, leader }: ClusterView): void {
    this.#trackFaults(mergeSplits(faults));
    const ids = nodes.map(({ id }) => id);
    this.#draft.ids = ids;
    const links = allPairs(nodes).map((pair): FaultTarget => ({ type: 'link', ...pair }));
    const servers = ids.map((node): FaultTarget => ({ type: 'server', node }));
    const sides: FaultTarget[] =
      ids.length < 2 ? [] : [{ type: 'sides', oneSide: pickMinority(ids, leader) }];
    const next = new Map([...links, ...servers, ...sides].map((item) => [targetKey(item), item]));
    if ([...next.keys()].join() === [...this.#targets.keys()].join()) return;
    this.#targets = next;
    const option = (item: FaultTarget): HTMLOptionElement =>
      html('option', { value: targetKey(item) }, targetName(item));
    this.#targetSelect.replaceChildren(
      ...(links.length > 0 ? [html('optgroup', { label: 'Link' }, ...links.map(option))] : []),
      html('optgroup', { label: 'Server' }, ...servers.map(option)),
      ...sides.map(option),
    );
    const { target } = this.#draft;
    const current = target === null ? undefined : next.get(targetKey(target));
    const [first] = next.values();
    if (current !== undefined) this.#targetSelect.value = targetKey(current);
    else if (first !== undefined) this.#setTarget(first);
  }

  /** Clears the status message once its fault has ended. */
  #trackFaults(activeFaults: readonly FaultView[]): void {
    this.#activeFaults = activeFaults;
    const reportedFault = this.#reportedFault;
    if (reportedFault === null) return;
    if (activeFaults.some(({ id }) => id === reportedFault.id))
      this.#reportedFault = { ...reportedFault, isSeen: true };
    else if (reportedFault.isSeen && !this.#isBusy) {
      this.#reportedFault = null;
      setText(this.#message, '');
    }
  }

  select(target: FaultTarget): void {
    this.#hasUserChosen = true;
    this.#setTarget(target);
  }

  #setTarget(target: FaultTarget): void {
    this.#draft.target = target;
    this.#draft.flow = 'both';
    this.#targetSelect.value = targetKey(target);
    setText(this.#message, '');
    this.#showKinds();
    this.#options.onSelect();
  }

  /** Preselects a two-sided partition, which the user can then edit. */
  selectSides(): void {
    this.select(this.#targets.get('sides')!);
  }

  #showKinds(): void {
    const draft = this.#draft;
    const faultKinds = draft.target?.type === 'server' ? SERVER_FAULTS : LINK_FAULTS;
    if (!faultKinds.includes(draft.kind) || draft.target?.type === 'sides') draft.kind = faultKinds[0]!;
    this.#kinds.hidden = draft.target?.type === 'sides';
    const options = faultKinds.map((item) => ({ value: item.kind, label: item.label }));
    this.#kinds.replaceChildren(
      radioGroup('kind', 'Fault', options, draft.kind.kind, (value) => {
        draft.kind = faultKinds.find((item) => item.kind === value)!;
        this.#showSettings();
      }),
    );
    this.#showSettings();
  }

  #showSettings(): void {
    const draft = this.#draft;
    const { target, kind } = draft;
    this.#pendingAction = null;
    setText(this.#hint, target?.type === 'sides' ? SIDES_HINT : kind.hint);
    const fields = target === null ? [] : this.#targetFields(target);
    if (kind.amount !== undefined) {
      const { field, label, preset } = kind.amount;
      const choices = kind.amount.choices.map((value) => ({ value, label: amountLabel(field, value) }));
      draft.amount = preset;
      fields.push(this.#setting('amount', label, choices));
    }
    const durations = DURATIONS.filter(({ value }) => value <= (kind.secondsMax ?? value));
    draft.seconds = Math.min(draft.seconds, durations.at(-1)!.value);
    this.#settings.replaceChildren(...fields, this.#setting('seconds', 'Duration', durations));
    this.#updateSubmitButton();
  }

  /** The sides or direction field. Only network faults have one. */
  #targetFields(target: FaultTarget): HTMLFieldSetElement[] {
    const draft = this.#draft;
    if (target.type === 'sides') {
      const onChange = (oneSide: readonly string[]): void => {
        draft.target = { type: 'sides', oneSide };
        this.#updateSubmitButton();
        this.#options.onSelect();
      };
      return [sideSelector(draft.ids, target.oneSide, onChange)];
    }
    if (!isNetworkFault(draft.kind.kind)) return [];
    const [from, to] = target.type === 'link' ? [target.from, target.to] : [target.node, 'all'];
    const directions: Option<Direction>[] = [
      { value: 'both', label: 'Both' },
      { value: 'forth', label: `${from} → ${to}` },
      { value: 'back', label: `${to} → ${from}` },
    ];
    return [this.#setting('flow', 'Direction', directions)];
  }

  /** A field that sets one value of the draft. */
  #setting<Name extends 'flow' | 'amount' | 'seconds'>(
    name: Name,
    legend: string,
    options: readonly Option<FaultDraft[Name]>[],
  ): HTMLFieldSetElement {
    return radioGroup(name, legend, options, this.#draft[name], (value) => {
      this.#draft[name] = value;
      this.#pendingAction = null;
      this.#updateSubmitButton();
    });
  }

  #updateSubmitButton(): void {
    const submit = this.#submit;
    submit.disabled = this.#draft.missingInput !== null && this.#pendingAction === null;
    // A disabled button would lose keyboard focus, so a busy button only gets aria-disabled.
    setAttributes(submit, { 'aria-disabled': String(this.#isBusy) });
    setText(submit, this.#pendingAction === null ? this.#draft.submitLabel : 'Retry with this token');
  }

  #onSubmit(): void {
    const request = this.#draft.request;
    const newAction: AuthorizedAction | null = request && {
      act: (token) => injectFault(request, token),
      successMessage: confirmationMessage(request),
      kind: request.kind,
    };
    const action = this.#pendingAction ?? newAction;
    if (this.#isBusy || action === null) return;
    void this.attempt(action).then((isDone) => isDone && this.#options.onInjected());
  }

  /**
   * Runs an action and shows its result, prompting for the token if it is missing or rejected. Resolves to true on
   * success.
   */
  async attempt(action: AuthorizedAction): Promise<boolean> {
    this.#isBusy = true;
    setText(this.#message, '');
    this.#form.classList.remove('refused');
    this.#updateSubmitButton();
    const progressTimer = setTimeout(() => setText(this.#message, PROGRESS_MESSAGE), PROGRESS_DELAY_MS);
    const result = await action.act(this.#token);
    clearTimeout(progressTimer);
    this.#isBusy = false;
    this.#showResult(action, result);
    return result.type === 'done';
  }

  #showResult(action: AuthorizedAction, result: ApiResult): void {
    const activeFaults = this.#activeFaults;
    const injected = result.type === 'done' ? result.fault : null;
    // A view that includes the fault may arrive before this response.
    this.#reportedFault =
      injected === null
        ? null
        : { id: injected.id, isSeen: activeFaults.some(({ id }) => id === injected.id) };
    this.#pendingAction = result.type === 'token' ? action : null;
    this.#updateSubmitButton();
    this.#form.classList.toggle('refused', result.type !== 'done');
    // Hiding the focused field would lose keyboard focus.
    if (document.activeElement === this.#tokenInput) this.#submit.focus();
    this.#tokenField.hidden = result.type !== 'token';
    if (result.type === 'token') {
      this.#options.onTokenPrompt();
      this.#tokenInput.focus();
      setText(this.#message, this.#token === '' ? TOKEN_MISSING_MESSAGE : TOKEN_WRONG_MESSAGE);
      return;
    }
    const substitutionNote =
      injected === null ? null : describeSubstitution(action.kind ?? injected.kind, injected.kind);
    setText(
      this.#message,
      result.type === 'done'
        ? (substitutionNote ?? action.successMessage)
        : replaceFaultIds(result.message, activeFaults),
    );
  }
}
