/** Models each register operation as the value that it must observe and the value that it writes. */

import type { Operation, Value } from './history.ts';

export type RegisterStep =
  | { readonly type: 'read'; readonly expect: Value }
  /** A compare-and-swap that failed because the register held a different value. */
  | { readonly type: 'read-not'; readonly expect: Value }
  | { readonly type: 'write'; readonly value: Value }
  | { readonly type: 'swap'; readonly expect: Value; readonly value: Value };

export interface RegisterOperation {
  readonly operation: Operation;
  readonly step: RegisterStep;
  readonly invoke: number;
  /** Infinite if the outcome is unknown, in which case the operation may never have taken effect. */
  readonly complete: number;
}

/** Returns the operation's step, or null if it neither changed nor observed the register. */
function registerStep(operation: Operation): RegisterStep | null {
  const { action, outcome, code } = operation;
  const refused = outcome === 'refused';
  switch (action.type) {
    case 'get':
      if (outcome === 'unknown') return null;
      if (refused) return code === 1 ? { type: 'read', expect: null } : null;
      return { type: 'read', expect: action.value };
    case 'put':
      return refused ? null : { type: 'write', value: action.value };
    case 'delete':
      if (refused) return code === 1 ? { type: 'read', expect: null } : null;
      return { type: 'write', value: null };
    case 'cas':
      if (refused) return code === 6 ? { type: 'read-not', expect: action.expect } : null;
      if (action.expect !== action.value) {
        return { type: 'swap', expect: action.expect, value: action.value };
      }
      return outcome === 'unknown' ? null : { type: 'read', expect: action.expect };
    default:
      return null;
  }
}

export function registerOperations(operations: readonly Operation[]): RegisterOperation[] {
  const steps: RegisterOperation[] = [];
  for (const operation of operations) {
    const step = registerStep(operation);
    if (step === null) continue;
    steps.push({ operation, step, invoke: operation.invoke, complete: operation.complete });
  }
  return steps;
}

export function isReadOnly(step: RegisterStep): step is Extract<RegisterStep, { type: 'read' | 'read-not' }> {
  return step.type === 'read' || step.type === 'read-not';
}
