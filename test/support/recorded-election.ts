// Scripted traces of five servers around an election, produced by the real trace buffers: n2 leads term 2 and is
// killed, and n1 wins term 3 with every vote except that of n5, whose log is longer.

import type { Role } from '#core/raft/interface.ts';
import type { RaftBody } from '#core/raft/messages.ts';
import { TraceBuffer } from '#core/server/replica/trace-buffer.ts';
import type { Recording } from '../../agent/api.ts';
import { TraceRing } from '../../agent/collectors/trace-ring.ts';
import { faultView } from './cluster-view.ts';

export const SERVERS = ['n1', 'n2', 'n3', 'n4', 'n5'];
/** On the servers' clock. */
export const TIMES = { killedMs: 2_020, startedMs: 2_200, frozenMs: 4_000 };
export const FLIGHT_MS = 0.25;

interface State {
  role: Role;
  term: number;
  leader: string | null;
  votedFor: string | null;
}

/** Servers that trace scripted events. */
export class Script {
  readonly #due: { readonly atMs: number; readonly run: () => void }[] = [];
  readonly #servers = new Map(
    SERVERS.map((node) => {
      const state: State = {
        role: node === 'n2' ? 'leader' : 'follower',
        term: 2,
        leader: 'n2',
        votedFor: 'n2/disk',
      };
      return [node, { state, notebook: new TraceBuffer(state, 0), tape: new TraceRing() }];
    }),
  );

  change(atMs: number, node: string, change: Partial<State>): void {
    const { state, notebook } = this.#servers.get(node)!;
    const run = (): void => {
      Object.assign(state, change);
      notebook.observeState(atMs);
    };
    this.#due.push({ atMs, run });
  }

  /** If `takesMs` is null, the message is lost. */
  send(
    atMs: number,
    way: `${string}>${string}`,
    term: number,
    body: RaftBody,
    takesMs: number | null = FLIGHT_MS,
  ): void {
    const [node, to] = way.split('>') as [string, string];
    const message = { from: { node, storageId: 'disk' }, to, term, body };
    this.#due.push({ atMs, run: () => this.#servers.get(node)!.notebook.record('sent', message, atMs) });
    if (takesMs === null) return;
    const thereMs = atMs + takesMs;
    this.#due.push({
      atMs: thereMs,
      run: () => this.#servers.get(to)!.notebook.record('received', message, thereMs),
    });
  }

  tape(node: string): TraceRing {
    return this.#servers.get(node)!.tape;
  }

  /** `lastHeardMs`: when the agent of each killed server last fetched its trace. */
  recording(lastHeardMs: Readonly<Record<string, number>> = {}): Recording {
    for (const { run } of this.#due.sort((one, other) => one.atMs - other.atMs)) run();
    const servers = Array.from(this.#servers, ([node, { notebook, tape }]) => {
      const heardMs = lastHeardMs[node] ?? TIMES.frozenMs;
      for (let page = notebook.page(0, 0); page.notes.length > 0; page = notebook.page(page.next, 0))
        tape.add(
          page.notes.filter(({ atMs }) => atMs <= heardMs),
          0,
        );
      tape.markComplete(heardMs);
      if (node in lastHeardMs) tape.markOutage();
      return tape.read(node, TIMES.frozenMs);
    });
    return { servers };
  }
}

export const heartbeat = (round: number): RaftBody => ({
  type: 'heartbeat',
  round,
  commitIndex: 7,
  electionTimeoutMs: 150,
  transfersOver: 0,
});

function beat(
  script: Script,
  leader: string,
  term: number,
  [fromMs, untilMs]: readonly [number, number],
): void {
  const disk = { roomy: true, stalledMs: 0, syncP99Ms: 1 };
  for (let atMs = fromMs, round = 1; atMs < untilMs; atMs += 50, round++) {
    for (const node of SERVERS.filter((one) => one !== leader)) {
      script.send(atMs, `${leader}>${node}`, term, heartbeat(round), node === 'n2' ? null : FLIGHT_MS);
      if (node !== 'n2')
        script.send(atMs + 0.3, `${node}>${leader}`, term, {
          type: 'heartbeat-reply',
          round,
          receivedIndex: 7,
          disk,
          versionMax: 4,
        });
    }
  }
}

export function recordedElection(): Recording {
  const script = new Script();
  const { killedMs, startedMs: at, frozenMs } = TIMES;
  beat(script, 'n2', 2, [50, killedMs]);
  script.tape('n2').observe([faultView({ id: 'n2-a', kind: 'kill', node: 'n2', peer: null })], killedMs);
  script.change(at, 'n1', { role: 'pre-candidate', leader: null });
  script.change(at + 0.6, 'n1', { role: 'candidate', term: 3, votedFor: 'n1/disk' });
  script.change(at + 5.3, 'n1', { role: 'leader', leader: 'n1' });
  const log = { lastIndex: 7, lastTerm: 2 };
  const entries = [{ index: 8, term: 3, type: 'no-op', data: new Uint8Array() } as const];
  for (const node of SERVERS.slice(1)) {
    const takesMs = node === 'n2' ? null : FLIGHT_MS;
    script.send(at, `n1>${node}`, 3, { type: 'pre-vote', ...log }, takesMs);
    script.send(at + 2, `n1>${node}`, 3, { type: 'vote', ...log, transfer: 0 }, takesMs);
    script.send(
      at + 5.4,
      `n1>${node}`,
      3,
      { type: 'append', previousIndex: 7, previousTerm: 2, commitIndex: 7, entries },
      takesMs,
    );
    if (node === 'n2') continue;
    const granted = node !== 'n5';
    script.send(at + 0.3, `${node}>n1`, granted ? 3 : 2, { type: 'pre-vote-reply', granted });
    script.change(at + 2.25, node, { term: 3, leader: null, votedFor: granted ? 'n1/disk' : null });
    script.send(at + 5, `${node}>n1`, 3, { type: 'vote-reply', granted });
    script.change(at + 5.65, node, { leader: 'n1' });
    script.send(at + 8, `${node}>n1`, 3, { type: 'append-reply', durableIndex: 8 });
  }
  beat(script, 'n1', 3, [at + 50, frozenMs]);
  return script.recording({ n2: killedMs - 220 });
}
