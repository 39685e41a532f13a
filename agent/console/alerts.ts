/** Fetches a cluster's firing alerts from the Prometheus HTTP API. */

import * as z from 'zod/mini';
import { list, readJson, text } from '../collectors/read-json.ts';
import type { AlertView } from '../console-api.ts';
import { get } from '../http/get.ts';
import { RECORDED_AGE_MAX, RULES_LOADED } from '../metrics/table.ts';
import type { WebAddress } from './web-address.ts';

const RESPONSE_TIMEOUT_MS = 2_000;
const RESPONSE_BYTES_MAX = 4 * 1_048_576;
const ALERTS_MAX = 100;

const strings = z.record(text, text);
const alertList = z.object({
  data: z.object({ alerts: list(z.object({ state: text, labels: strings, annotations: strings })) }),
});

/** Returns only bramble's alerts for this cluster, because a shared Prometheus may have private ones. */
export async function fetchAlerts(
  { url, headers }: WebAddress,
  cluster: string,
): Promise<AlertView[] | 'unreachable'> {
  try {
    const response = await get(`${url}/api/v1/alerts`, RESPONSE_TIMEOUT_MS, headers);
    const { alerts } = alertList.parse(await readJson(response, RESPONSE_BYTES_MAX)).data;
    return alerts
      .filter(({ state, labels }) => state === 'firing' && (labels.cluster ?? cluster) === cluster)
      .map(({ labels: { alertname = '', severity = '' }, annotations: { summary = '' } }) => ({
        name: alertname,
        severity,
        summary,
      }))
      .filter(({ name }) => name.startsWith('Bramble'))
      .slice(0, ALERTS_MAX);
  } catch {
    return 'unreachable';
  }
}

const queryResult = z.object({ data: z.object({ result: list(z.unknown()) }) });

/** Whether Prometheus is known to lack the rules, this cluster's targets, or the disk space to store their results. */
export async function lacksRules({ url, headers }: WebAddress, cluster: string): Promise<boolean> {
  try {
    const mark = `${RULES_LOADED}{cluster=${JSON.stringify(cluster)}}`;
    const query = new URLSearchParams({ query: `last_over_time(${mark}[${RECORDED_AGE_MAX}])` });
    const response = await get(`${url}/api/v1/query?${query}`, RESPONSE_TIMEOUT_MS, headers);
    return queryResult.parse(await readJson(response, RESPONSE_BYTES_MAX)).data.result.length === 0;
  } catch {
    return false;
  }
}
