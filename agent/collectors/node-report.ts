/**
 * Reads another agent's report. Agents have no keys, so while a node is off, another machine may take its address
 * and answer in its place. Such an answer must at least not end the agent that asked.
 */

import type { NodeReport } from '../api.ts';
import { fault, flag, list, number, object, optional, orNull, readJson, text } from './read-json.ts';

const member = { id: text, address: text, role: text, voter: flag, commitIndex: number };
const report = object({
  node: object({
    ...member,
    agent: orNull(text),
    term: number,
    lastIndex: number,
    appliedIndex: number,
    snapshotIndex: number,
    health: text,
    heardMsAgo: orNull(number),
  }),
  cluster: text,
  leader: orNull(text),
  term: number,
  members: list(object({ ...member, reachable: flag })),
  links: list(
    object({
      peer: text,
      roundTripMs: orNull(number),
      sentPerSecond: number,
      lossInward: orNull(number),
      hears: flag,
    }),
  ),
  locks: orNull(
    list(
      object({
        name: text,
        mode: text,
        waiters: number,
        holders: list(
          object({
            session: number,
            token: number,
            remainingMs: number,
            address: optional(text),
            client: optional(text),
          }),
        ),
        queue: optional(
          list(object({ session: number, mode: text, address: optional(text), client: optional(text) })),
        ),
      }),
    ),
  ),
  faults: list(fault),
  scenario: orNull(
    object({
      name: text,
      state: text,
      text,
      violations: number,
      recoveredAfterMs: orNull(number),
      operations: object({ ok: number, refused: number, unknown: number }),
      standstill: optional(object({ ms: number, faults: list(text), what: text })),
      pausable: optional(list(text)),
      paused: optional(object({ lock: text, token: number, client: text })),
    }),
  ),
  leaseExpiries: number,
  lateAppendsRefused: number,
  incidents: optional(
    list(
      object({
        number,
        type: text,
        lock: text,
        token: number,
        client: optional(text),
        currentToken: orNull(number),
        currentClient: optional(text),
      }),
    ),
  ),
  committedPerSecond: optional(orNull(number)),
});

/** The report of a large cluster has some tens of kilobytes. */
const REPORT_BYTES_MAX = 1_048_576;

/** Throws if the response is not a report. */
export async function readReport(response: Response): Promise<NodeReport> {
  return report(await readJson(response, REPORT_BYTES_MAX)) as NodeReport;
}
