// The fault injection form: target, kind, direction, amount and duration. The submit button's label describes the
// complete fault.

import { type ComponentChildren, render } from 'preact';
import type { ClusterView, FaultKind, FaultView } from '../../../agent/api.ts';
import { requestedFaults } from '../../../agent/faults/as-requested.ts';
import { describeClients, describeSubstitution } from '../../../agent/faults/describe.ts';
import { type Amount, PARAMETER_RANGES } from '../../../core/base/fault-kinds.ts';
import { byId } from '../../shared/dom.ts';
import { type ApiResult, injectFault, storeToken } from '../connection.ts';
import { allPairs, type FaultTarget, targetKey } from '../frame.ts';
import { confirmationMessage, type Direction, FaultDraft } from './fault-draft.ts';
import { amountLabel, type FaultOption, isNetworkFault, replaceFaultIds, UNITS } from './fault-kinds.ts';

const TOKEN_MISSING_MESSAGE =
  'Injecting a fault requires the agent token. The lab prints it with this page’s URL; on a node it is in the agent’s token file.';
const TOKEN_WRONG_MESSAGE =
  'The agent rejected this token. Check the URL that the lab printed, or the agent’s token file.';

const SIDES_HINT =
  'Drops all traffic between the two sides. You can also draw a line across the cluster diagram.';

/** The form shows a progress message if a response takes longer than this. */
const PROGRESS_DELAY_MS = 500;
/** A result that is not about an active fault is removed after this time, before it can be taken for a current one. */
const RESULT_SHOWN_MS = 15_000;
const PROGRESS_MESSAGE = 'Waiting for the agent. This can take a few seconds on a busy machine.';

function targetName(target: FaultTarget): string {
  if (target.type === 'sides') return 'Two sides …';
  if (target.type === 'clients') return 'Responses to clients …';
  return target.type === 'link' ? `${target.from} ↔ ${target.to}` : target.node;
}

/** Picks a minority that includes the leader, so that the user sees the leader step down. */
function pickMinority(ids: readonly string[], leader: string | null): string[] {
  const first = leader !== null && ids.includes(leader) ? [leader] : [];
  const rest = ids.filter((id) => id !== leader);
  return [...first, ...rest].slice(0, Math.max(1, Math.floor((ids.length - 1) / 2))).sort();
}

interface Option<Value> {
  readonly value: Value;
  readonly label: string;
}

/** A field that shows all its options at once: radio buttons, or checkboxes if the selection is a list. */
function chips<Value extends string | number>(
  name: string,
  legend: string,
  options: readonly Option<Value>[],
  selection: Value | readonly Value[],
  onChange: (value: Value) => void,
  extra?: ComponentChildren,
) {
  const type = Array.isArray(selection) ? 'checkbox' : 'radio';
  const isChecked = (value: Value) =>
    Array.isArray(selection) ? selection.includes(value) : value === selection;
  return (
    <fieldset key={name}>
      <legend>{legend}</legend>
      <div class="chips">
        {options.map(({ value, label }) => (
          <label key={value}>
            <input
              type={type as 'radio'}
              name={name}
              value={value}
              checked={isChecked(value)}
              onChange={() => onChange(value)}
            />
            <span>{label}</span>
          </label>
        ))}
        {extra}
      </div>
    </fieldset>
  );
}

/** A request that requires the agent token. */
export interface AuthorizedAction {
  act(token: string): Promise<ApiResult>;
  readonly successMessage: string;
  /** Says what takes the time, if the response is slow by nature. */
  readonly progressMessage?: string;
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
  #message = '';
  #messageTimer = 0;
  /** The text of the field for an amount that no chip offers. */
  #typedAmount = '';
  #needsToken = false;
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
    this.#form.addEventListener('focusin', () => {
      this.#hasUserChosen = true;
    });
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.#onSubmit();
    });
    this.#render();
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
    this.#trackFaults(requestedFaults({ faults }));
    const ids = nodes.map(({ id }) => id);
    this.#draft.ids = ids;
    const links = allPairs(nodes).map((pair): FaultTarget => ({ type: 'link', ...pair }));
    const servers = ids.map((node): FaultTarget => ({ type: 'server', node }));
    const sides: FaultTarget[] =
      ids.length < 2 ? [] : [{ type: 'sides', oneSide: pickMinority(ids, leader) }];
    const clients = ids.slice(0, 1).map((first): FaultTarget => ({ type: 'clients', node: leader ?? first }));
    const next = new Map([...links, ...servers, ...sides, ...clients].map((item) => [targetKey(item), item]));
    const hasSameKeys = [...next.keys()].join() === [...this.#targets.keys()].join();
    // The presets follow the leader, even if the menu stays the same.
    this.#targets = next;
    if (hasSameKeys) return;
    const { target } = this.#draft;
    const current = target === null ? undefined : next.get(targetKey(target));
    const [first] = next.values();
    if (current !== undefined) this.#render();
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
      this.#render('');
    }
  }

  select(target: FaultTarget): void {
    this.#hasUserChosen = true;
    this.#setTarget(target);
  }

  #setTarget(target: FaultTarget): void {
    const draft = this.#draft;
    draft.target = target;
    draft.flow = 'both';
    this.#setKind(draft.kinds.includes(draft.kind) && target.type !== 'sides' ? draft.kind : draft.kinds[0]!);
    this.#options.onSelect();
  }

  /** Preselects a two-sided partition, which the user can then edit. */
  selectSides(): void {
    this.select(this.#targets.get('sides')!);
  }

  #setKind(kind: FaultOption): void {
    const draft = this.#draft;
    draft.kind = kind;
    draft.amount = kind.amount?.preset ?? 0;
    this.#typedAmount = '';
    draft.seconds = Math.min(draft.seconds, draft.durations.at(-1)!.value);
    this.#onEdit();
  }

  /** The last result and the action that waits for a token were about another request. */
  #onEdit(): void {
    this.#pendingAction = null;
    this.#render(this.#isBusy ? this.#message : '');
  }

  #render(message = this.#message): void {
    this.#message = message;
    const { target, missingInput, submitLabel } = this.#draft;
    const options = (type: FaultTarget['type']) =>
      [...this.#targets].flatMap(([key, item]) =>
        item.type === type ? (
          <option key={key} value={key}>
            {targetName(item)}
          </option>
        ) : (
          []
        ),
      );
    const setToken = (text: string): void => {
      this.#token = text.trim();
      storeToken(this.#token);
    };
    const isRetry = this.#pendingAction !== null;
    render(
      <>
        <div class="field">
          <label for="where">Target</label>
          <select
            id="where"
            value={target === null ? '' : targetKey(target)}
            onChange={({ currentTarget }) => this.select(this.#targets.get(currentTarget.value)!)}
          >
            {options('link').length > 0 && <optgroup label="Link">{options('link')}</optgroup>}
            <optgroup label="Server">{options('server')}</optgroup>
            {options('sides')}
            {options('clients')}
          </select>
        </div>
        {target && this.#fields(target)}
        <div class="field" hidden={!this.#needsToken}>
          <label for="token">Token</label>
          <input
            type="password"
            id="token"
            autocomplete="off"
            onInput={(event) => setToken(event.currentTarget.value)}
          />
        </div>
        {/* A disabled button would lose keyboard focus, so a busy button only gets aria-disabled. */}
        <button
          type="submit"
          class="main"
          disabled={missingInput !== null && !isRetry}
          aria-disabled={this.#isBusy}
        >
          {isRetry ? 'Retry with this token' : submitLabel}
        </button>
        <p id="answer" role="status">
          {message}
        </p>
      </>,
      this.#form,
    );
  }

  #fields(target: FaultTarget) {
    const { kind, kinds, durations } = this.#draft;
    const { amount } = kind;
    const amounts =
      amount?.choices.map((value) => ({ value, label: amountLabel(amount.field, value) })) ?? [];
    const options = kinds.map((item) => ({ value: item.kind, label: item.label }));
    const onKind = (value: FaultKind): void => this.#setKind(kinds.find((item) => item.kind === value)!);
    return (
      <>
        <div hidden={target.type === 'sides'}>{chips('kind', 'Fault', options, kind.kind, onKind)}</div>
        <p class="note">{target.type === 'sides' ? SIDES_HINT : kind.hint}</p>
        <div class="fields">
          {this.#targetField(target)}
          {amount && this.#setting('amount', amount.label, amounts, this.#amountField(amount))}
          {this.#setting('seconds', 'Duration', durations)}
        </div>
      </>
    );
  }

  /** The sides, server or direction field. Only network faults have one. */
  #targetField(target: FaultTarget) {
    const draft = this.#draft;
    const servers = draft.ids.map((id) => ({ value: id, label: id }));
    if (target.type === 'sides') {
      return chips('side', 'One side', servers, target.oneSide, (toggled) => {
        const oneSide = draft.ids.filter((id) => target.oneSide.includes(id) !== (id === toggled));
        draft.target = { type: 'sides', oneSide };
        this.#onEdit();
        this.#options.onSelect();
      });
    }
    if (target.type === 'clients') {
      return chips('sender', 'Server', servers, target.node, (node) => {
        draft.target = { type: 'clients', node };
        this.#onEdit();
        this.#options.onSelect();
      });
    }
    if (!isNetworkFault(draft.kind.kind)) return null;
    const [from, to] = target.type === 'link' ? [target.from, target.to] : [target.node, 'all'];
    const directions: Option<Direction>[] = [
      { value: 'both', label: 'Both' },
      { value: 'forth', label: `${from} → ${to}` },
      { value: 'back', label: `${to} → ${from}` },
    ];
    return this.#setting('flow', 'Direction', directions);
  }

  #amountField({ field, preset }: Amount) {
    const [min, max] = PARAMETER_RANGES[field];
    const onInput = ({ value, valueAsNumber }: HTMLInputElement): void => {
      this.#typedAmount = value;
      this.#draft.amount = value === '' ? preset : valueAsNumber;
      this.#onEdit();
    };
    return (
      <input
        type="number"
        aria-label={`Other amount in ${UNITS[field]}`}
        placeholder={`other, ${UNITS[field]}`}
        min={min}
        max={max}
        step="any"
        value={this.#typedAmount}
        onInput={(event) => onInput(event.currentTarget)}
      />
    );
  }

  /** A field that sets one value of the draft. */
  #setting<Name extends 'flow' | 'amount' | 'seconds'>(
    name: Name,
    legend: string,
    options: readonly Option<FaultDraft[Name]>[],
    extra?: ComponentChildren,
  ) {
    const onChange = (value: FaultDraft[Name]): void => {
      this.#draft[name] = value;
      if (name === 'amount') this.#typedAmount = '';
      this.#onEdit();
    };
    return chips(name, legend, options, this.#draft[name], onChange, extra);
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
    clearTimeout(this.#messageTimer);
    this.#form.classList.remove('refused');
    this.#render('');
    const progressTimer = setTimeout(
      () => this.#render(action.progressMessage ?? PROGRESS_MESSAGE),
      PROGRESS_DELAY_MS,
    );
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
    this.#form.classList.toggle('refused', result.type !== 'done');
    // Hiding the focused field would lose keyboard focus.
    if (document.activeElement === byId('token')) this.#form.querySelector('button')?.focus();
    this.#needsToken = result.type === 'token';
    if (result.type === 'token') {
      this.#render(this.#token === '' ? TOKEN_MISSING_MESSAGE : TOKEN_WRONG_MESSAGE);
      this.#options.onTokenPrompt();
      return byId('token').focus();
    }
    if (injected === null) this.#messageTimer = setTimeout(() => this.#render(''), RESULT_SHOWN_MS);
    const substitutionNote =
      injected === null ? null : describeSubstitution(action.kind ?? injected.kind, injected.kind);
    const clientsNote = injected && describeClients(injected);
    this.#render(
      result.type === 'done'
        ? (result.caveat ??
            substitutionNote ??
            `${action.successMessage}${clientsNote ? ` ${clientsNote}` : ''}`)
        : replaceFaultIds(result.message, activeFaults),
    );
  }
}
