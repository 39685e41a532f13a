// The current values of the fault form, and the request and button label derived from them.

import type { FaultRequest } from '../../../agent/api.ts';
import { describeFault } from '../../../agent/faults/describe.ts';
import { protectUnits } from '../format.ts';
import type { FaultTarget } from '../frame.ts';
import {
  CLIENT_FAULTS,
  type FaultOption,
  injectLabel,
  LINK_FAULTS,
  SERVER_FAULTS,
  withLink,
} from './fault-kinds.ts';

const DURATIONS = [
  { value: 10, label: '10 s' },
  { value: 20, label: '20 s' },
  { value: 60, label: '1 min' },
  { value: 300, label: '5 min' },
];

/** For a link, `forth` runs from `from` to `to`, and `back` the reverse. For a server, `forth` is outgoing. */
export type Direction = 'both' | 'forth' | 'back';

export class FaultDraft {
  /** All servers of the cluster. */
  ids: readonly string[] = [];
  target: FaultTarget | null = null;
  kind: FaultOption = LINK_FAULTS[0]!;
  flow: Direction = 'both';
  amount = 0;
  seconds = 20;

  get kinds(): readonly FaultOption[] {
    if (this.target?.type === 'clients') return CLIENT_FAULTS;
    return this.target?.type === 'server' ? SERVER_FAULTS : LINK_FAULTS;
  }

  get durations(): typeof DURATIONS {
    return DURATIONS.filter(({ value }) => value <= (this.kind.secondsMax ?? value));
  }

  /** Null until a target is selected. */
  get request(): FaultRequest | null {
    const { ids, target, kind, flow, amount, seconds } = this;
    if (target === null) return null;
    if (target.type === 'sides') {
      const others = ids.filter((id) => !target.oneSide.includes(id));
      return { kind: 'partition', sides: [target.oneSide, others], ttlSeconds: seconds };
    }
    const common = {
      kind: kind.kind,
      ttlSeconds: seconds,
      ...(kind.amount && { [kind.amount.field]: amount }),
    };
    if (target.type === 'clients') return { ...common, node: target.node, clients: true };
    if (target.type === 'server') {
      const direction = flow === 'both' ? 'both' : flow === 'forth' ? 'out' : 'in';
      return kind.kind === 'partition'
        ? { ...common, node: target.node, peer: null, direction }
        : { ...common, node: target.node };
    }
    // A one-way fault is injected on the sending node.
    return flow === 'back'
      ? { ...common, node: target.to, peer: target.from, direction: 'out' }
      : { ...common, node: target.from, peer: target.to, direction: flow === 'both' ? 'both' : 'out' };
  }

  /** A prompt for the missing input, or null if the request is complete. */
  get missingInput(): string | null {
    const { request } = this;
    if (request === null) return 'Select a target';
    return request.sides?.some((side) => side.length === 0) ? 'Select servers for both sides' : null;
  }

  /** The submit button's label: the action, or the prompt for missing input. */
  get submitLabel(): string {
    return this.missingInput ?? `${injectLabel(this.request!)} for ${durationLabel(this.seconds)}`;
  }
}

function durationLabel(seconds: number | undefined): string {
  return DURATIONS.find(({ value }) => value === seconds)!.label;
}

/** A confirmation that remains accurate while the fault is active: "n1 killed, for 10 s." */
export function confirmationMessage(request: FaultRequest): string {
  const { sides } = request;
  const split = sides === undefined ? {} : { split: { id: '', sides } };
  return `${protectUnits(describeFault({ ...withLink(request), ...split }))}, for ${durationLabel(request.ttlSeconds)}.`;
}
