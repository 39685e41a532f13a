// A scripted workload on a few logs, which a storage can resume after a crash at any point.

import { utf8, utf8Text } from '#core/base/bytes.ts';
import type { LogEntry } from '#core/raft/types.ts';
import type { FileEffect } from '#core/state-machine/commands.ts';
import type { Storage } from '#core/storage/interface.ts';
import { entry, LogModel, writeDurably } from '../support/storage-kit.ts';

/** A tiny state machine: each entry names a step, and the model holds the result of the steps so far. */
export type Step =
  | { readonly type: 'create'; readonly id: number; readonly name: string }
  | { readonly type: 'append'; readonly id: number; readonly text: string }
  | { readonly type: 'trim'; readonly id: number; readonly before: number }
  | { readonly type: 'delete'; readonly id: number };

export function toEntry(index: number, step: Step): LogEntry {
  return entry(index, JSON.stringify(step));
}

export function toEffect(model: LogModel, step: Step): FileEffect {
  if (step.type === 'create') return model.create(step.id, step.name);
  if (step.type === 'append') return model.append(step.id, step.text);
  if (step.type === 'trim') return model.trim(step.id, step.before);
  return model.delete(step.id);
}

/** The model after the first `count` steps. */
export function modelAfter(steps: readonly Step[], count: number): LogModel {
  const model = new LogModel();
  for (const step of steps.slice(0, count)) toEffect(model, step);
  return model;
}

export interface Progress {
  /** Steps that were reported durable. */
  durable: number;
}

/** Writes and applies the steps in turn, with snapshots after the given counts. After a restart it resumes. */
export async function run(
  storage: Storage,
  plan: { readonly steps: readonly Step[]; readonly snapshotsAfter: readonly number[] },
  progress: Progress,
): Promise<void> {
  const { steps, snapshotsAfter } = plan;
  const { model, count } = recover(storage);
  for (let at = count; at < steps.length; at++) {
    const step = steps[at] as Step;
    await writeDurably(storage, { entries: [toEntry(at + 1, step)] });
    progress.durable = at + 1;
    storage.applyFiles([toEffect(model, step)]);
    await storage.filesWritten();
    if (!snapshotsAfter.includes(at + 1)) continue;
    const saved = storage.saveSnapshot({ ...model.snapshot(at + 1), machine: utf8(String(at + 1)) });
    // The next steps continue while the snapshot is in flight.
    const next = steps[at + 1];
    if (next !== undefined) {
      await writeDurably(storage, { entries: [toEntry(at + 2, next)] });
      progress.durable = at + 2;
      storage.applyFiles([toEffect(model, next)]);
      at += 1;
    }
    await saved;
  }
  await storage.close();
}

/** Does what a server does at the start: loads the snapshot's logs, then applies every later entry. */
export function recover(storage: Storage): { model: LogModel; count: number } {
  const { snapshot, entries } = storage.recovered;
  const model = new LogModel();
  for (const info of snapshot?.logs ?? []) {
    model.logs.set(info.id, { info, records: [], timedFrom: Number.POSITIVE_INFINITY });
  }
  for (const { data } of entries) storage.applyFiles([toEffect(model, JSON.parse(utf8Text(data) ?? ''))]);
  return { model, count: (snapshot?.index ?? 0) + entries.length };
}

export const TRIMS: readonly Step[] = [
  { type: 'create', id: 1, name: 'a' },
  ...['one', 'two', 'three', 'four', 'five', 'six'].map((text) => ({ type: 'append', id: 1, text }) as const),
  { type: 'append', id: 1, text: 'seven' },
  { type: 'trim', id: 1, before: 4 },
  { type: 'append', id: 1, text: 'eight' },
  { type: 'append', id: 1, text: 'nine' },
  { type: 'append', id: 1, text: 'ten' },
  { type: 'trim', id: 1, before: 10 },
  { type: 'append', id: 1, text: 'eleven' },
];
