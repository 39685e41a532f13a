/**
 * Validates another agent's report. Reports are not authenticated, so while a node is off, another machine may take its
 * address and respond in its place. Such a response must not crash this agent.
 */

import * as z from 'zod/mini';
import type { AgentFacts, DiskFacts, LinkFacts, ServerFacts } from '../../problems/facts.ts';
import type { NodeReport } from '../api.ts';
import type { GetResponse } from '../http/get.ts';
import { fault, list, number, readJson, text } from './read-json.ts';

const member = { id: text, address: text, role: text, voter: z.boolean(), commitIndex: number };
const [amount, flag] = [z.optional(number), z.optional(z.boolean())];
const otherServers = z.optional(list(z.object({ node: text, address: text, relation: text })));
const facts = z.object({
  agent: z.object({
    crashes: amount,
    reboots: amount,
    isDiskReadOnly: flag,
    loopLagMs: amount,
    isStarved: flag,
    slowSyncs: amount,
    syncMs: amount,
    syncP99Ms: amount,
    areWritesLate: flag,
    repeatedShare: amount,
    refusesStrangers: flag,
    leaderChanges: amount,
    internalErrors: amount,
    socketDropsPerSecond: amount,
    hasUnderVoltage: flag,
    celsius: amount,
    isGatewayDown: flag,
  } satisfies Record<keyof AgentFacts, unknown>),
  server: z.optional(
    z.object({
      leader: z.nullable(text),
      term: number,
      upMs: number,
      links: list(
        z.object({
          peer: text,
          silentMs: number,
          hasOtherKey: flag,
          wasCut: flag,
          roundTripMs: amount,
          peakRoundTripMs: amount,
          sustainedRoundTripMs: amount,
          loss: amount,
          recentLoss: amount,
          minuteLoss: amount,
          hasLossLasted: flag,
        } satisfies Record<keyof LinkFacts, unknown>),
      ),
      unreachable: z.optional(list(text)),
      isNotServing: flag,
      isDiskReadOnly: flag,
      space: z.optional(text),
      diskStalledMs: amount,
      disk: z.optional(
        z.object({
          damaged: number,
          lostRecords: number,
          lost: list(z.object({ log: text, start: number, from: number, to: number })),
          repairs: number,
          repairedMsAgo: amount,
          checkedMsAgo: amount,
        } satisfies Record<keyof DiskFacts, unknown>),
      ),
      tables: z.optional(list(z.object({ table: text, used: number, limit: number, unit: text }))),
      otherCallers: otherServers,
    } satisfies Record<keyof ServerFacts, unknown>),
  ),
});
const report = z.object({
  node: z.object({
    ...member,
    agent: z.nullable(text),
    term: number,
    lastIndex: number,
    appliedIndex: number,
    snapshotIndex: number,
    health: text,
    ailment: z.optional(text),
    heardMsAgo: z.nullable(number),
    isDiskReadOnly: z.optional(z.boolean()),
    isDiskStalled: z.optional(z.boolean()),
    diskRepairs: amount,
  }),
  cluster: text,
  leader: z.nullable(text),
  term: number,
  members: list(z.object({ ...member, reachable: z.boolean() })),
  links: list(
    z.object({
      peer: text,
      roundTripMs: z.nullable(number),
      sentPerSecond: number,
      lossInward: z.nullable(number),
      hears: z.boolean(),
    }),
  ),
  locks: z.nullable(
    list(
      z.object({
        name: text,
        mode: text,
        waiters: number,
        holders: list(
          z.object({
            session: number,
            token: number,
            remainingMs: number,
            address: z.optional(text),
            client: z.optional(text),
          }),
        ),
        queue: list(
          z.object({ session: number, mode: text, address: z.optional(text), client: z.optional(text) }),
        ),
      }),
    ),
  ),
  faults: list(fault),
  scenario: z.nullable(
    z.object({
      name: text,
      state: text,
      text,
      violations: number,
      recoveredAfterMs: z.nullable(number),
      operations: z.object({ ok: number, refused: number, unknown: number }),
      standstill: z.optional(z.object({ ms: number, faults: list(text), what: text })),
      stalledForMs: z.optional(number),
      pausable: z.optional(list(text)),
      paused: z.optional(z.object({ lock: text, token: number, client: text })),
    }),
  ),
  scenarioMsAgo: z.optional(number),
  leaseExpiries: number,
  lateAppendsRefused: number,
  incidents: list(
    z.object({
      number,
      type: text,
      lock: text,
      token: number,
      client: z.optional(text),
      currentToken: z.nullable(number),
      currentClient: z.optional(text),
    }),
  ),
  committedPerSecond: z.nullish(number),
  units: z.optional(
    list(
      z.object({
        kind: text,
        name: text,
        state: text,
        reason: z.nullable(text),
        alias: z.optional(text),
        isRestarting: z.optional(z.boolean()),
        hasAddress: z.boolean(),
        device: z.optional(text),
        isPermanent: z.optional(z.boolean()),
        conflict: z.optional(text),
        with: z.optional(text),
        hasService: z.optional(z.boolean()),
        rescue: z.optional(z.object({ startedAt: number, isRunning: z.boolean() })),
      }),
    ),
  ),
  workers: z.optional(list(text)),
  failedWorkers: z.optional(list(z.object({ name: text, reason: text }))),
  facts: z.optional(facts),
  wallClockMs: amount,
  notifies: z.optional(list(text)),
  hostName: z.optional(text),
  origin: z.optional(z.object({ clusterId: text, tokensIssued: number })),
  otherServers,
  backup: z.optional(
    z.object({
      isEnabled: z.boolean(),
      copies: z.boolean(),
      ageMs: z.nullable(number),
      ageMsMax: number,
      isMisdated: flag,
      failed: z.nullable(text),
      copyAgeMs: z.nullable(number),
      knownCopy: z.nullable(z.object({ node: text, ageMs: number })),
      declinedMsAgo: z.nullable(number),
    }),
  ),
  vitals: z.optional(
    z.object({
      version: text,
      uptimeMs: number,
      stateBytes: number,
      freeBytes: z.nullable(number),
      fsyncMs: z.nullable(number),
      requestMs: z.nullable(number),
      celsius: z.nullable(number),
      throttled: z.nullable(list(text)),
      limits: list(z.object({ table: text, used: number, limit: number })),
    }),
  ),
});

/** The size limit of a report. That of a large cluster has some tens of kilobytes. */
const REPORT_BYTES_MAX = 1_048_576;

/** Throws if the response is not a report. */
export async function readReport(response: GetResponse): Promise<NodeReport> {
  return report.parse(await readJson(response, REPORT_BYTES_MAX)) as NodeReport;
}
