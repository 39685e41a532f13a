/** Fetches a cluster's firing alerts from the Prometheus HTTP API. */

import * as z from 'zod/mini';
import { list, readJson, text } from '../collectors/read-json.ts';
import type { AlertView } from './api.ts';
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
    const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
    const response = await fetch(`${url}/api/v1/alerts`, { signal, headers });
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
