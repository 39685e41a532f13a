/** Learns from Prometheus whether it watches this cluster, and what it has found with node_exporter and Alertmanager. */

import * as z from 'zod/mini';
import type { MonitoringFacts } from '../../problems/facts.ts';
import { FROM_PROMETHEUS } from '../../problems/rules/safeguards.ts';
import { list, readJson, text } from '../collectors/read-json.ts';
import { get } from '../http/get.ts';
import { RECORDED_AGE_MAX, RECORDED_PROBLEM, RULES_LOADED } from '../metrics/table.ts';
import type { WebAddress } from './web-address.ts';

/** A small board may need this long while it compacts its blocks. */
const RESPONSE_TIMEOUT_MS = 5_000;
const RESPONSE_BYTES_MAX = 1_048_576;
/** Prometheus repeats the last value for five minutes, as when its disk is full. */
const RULES_AGE_SECONDS_MAX = 180;

const queryResult = z.object({
  data: z.object({ result: list(z.object({ metric: z.record(text, text) })) }),
});

export function monitoringQuery(cluster: string): string {
  const own = `cluster=${JSON.stringify(cluster)}`;
  const rows = `${RECORDED_PROBLEM}{${own},code=~"${FROM_PROMETHEUS.join('|')}"}`;
  // After a power cut, Prometheus also repeats what it had found before. A row has no level while it is not yet a problem.
  const current = `${rows} > 0 and last_over_time(${rows}[${RECORDED_AGE_MAX}])`;
  return `time() - timestamp(${RULES_LOADED}{${own}}) < ${RULES_AGE_SECONDS_MAX} or ${current}`;
}

/** Undefined if Prometheus responds, but not to this agent's query, as behind a proxy that wants a password. */
export async function fetchMonitoring(
  { url, headers }: WebAddress,
  cluster: string,
): Promise<MonitoringFacts | undefined> {
  const target = `${url}/api/v1/query?${new URLSearchParams({ query: monitoringQuery(cluster) })}`;
  const response = await get(target, RESPONSE_TIMEOUT_MS, headers).catch(() => null);
  if (response === null || response.status >= 500) return { state: 'down', found: [] };
  const body = queryResult.safeParse(await readJson(response, RESPONSE_BYTES_MAX).catch(() => null));
  if (!body.success) return undefined;
  const series = body.data.data.result.map(({ metric }) => metric);
  if (series.every(({ code }) => code !== undefined)) return { state: 'blind', found: [] };
  const found = series.flatMap(({ code, node, kind }) =>
    FROM_PROMETHEUS.filter((each) => each === code).map((known) => ({ code: known, node, kind })),
  );
  return { state: 'watching', found };
}
