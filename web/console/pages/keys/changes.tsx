// Shows the changes under a prefix as they are committed.

import { useEffect, useState } from 'preact/hooks';
import { formatCount, truncate } from '../../format.ts';
import { gateway, linesOf, readGateway } from '../session.ts';
import { isVisible, sleep, useCell } from '../state.ts';
import { Badge, Card } from '../widgets.tsx';
import type { KeyPage } from './api.ts';

const CHANGES_SHOWN_MAX = 12;
const RENDER_INTERVAL_MS = 250;
const RETRY_MS = 2_000;

interface Change {
  readonly key: string;
  readonly value: string | null;
  readonly revision: number;
}

/**
 * Yields null once the watch is established, and then each change. Ends if the watch has a gap, because the gateway
 * would then send all keys.
 */
async function* watch(prefix: string, signal: AbortSignal): AsyncGenerator<Change | null> {
  const { revision } = await readGateway<KeyPage>('keys', { prefix, limit: 1 }, signal);
  const response = await gateway('kv', { prefix, since: revision, as: 'events' }, { signal });
  yield null;
  for await (const line of linesOf(response)) {
    if (line === 'event: reset') return;
    if (line.startsWith('data: ')) yield JSON.parse(line.slice('data: '.length));
  }
}

export function Changes({ prefix }: { readonly prefix: string }) {
  const [changes, setChanges] = useState<readonly Change[]>([]);
  const [isLive, setLive] = useState(false);
  const isActive = useCell(isVisible);
  useEffect(() => {
    const stop = new AbortController();
    let latest = changes;
    const timer = setInterval(() => setChanges(latest), RENDER_INTERVAL_MS);
    void (async () => {
      for (; isActive && !stop.signal.aborted; await sleep(RETRY_MS)) {
        try {
          for await (const change of watch(prefix, stop.signal)) {
            if (change === null) setLive(true);
            else latest = [change, ...latest.slice(0, CHANGES_SHOWN_MAX - 1)];
          }
        } catch {
          // The key list reports the cause.
        }
        setLive(false);
      }
    })();
    return () => {
      stop.abort();
      clearInterval(timer);
    };
  }, [isActive]);
  return (
    <Card
      title="Latest changes"
      actions={<Badge tone={isLive ? 'good' : 'warning'}>{isLive ? 'watching' : 'connecting'}</Badge>}
    >
      <ol class="changes">
        {changes.map(({ key, value, revision }) => (
          <li key={revision}>
            <span class="literal">{key}</span>
            {value === null ? (
              <Badge tone="bad">deleted</Badge>
            ) : (
              <span class="literal soft">{truncate(value, 100)}</span>
            )}
            <small>{formatCount(revision)}</small>
          </li>
        ))}
      </ol>
      {changes.length === 0 && <p class="empty">Changes under this prefix appear here.</p>}
    </Card>
  );
}
