// Shows the changes under a prefix as they are committed.

import { useEffect, useRef, useState } from 'preact/hooks';
import { formatCount, truncate, withControlPictures } from '../../format.ts';
import { State } from '../dated.tsx';
import { gateway, linesOf, readGateway } from '../session.ts';
import { isVisible, sleep, useCell } from '../state.ts';
import { Badge, Card, Spaced } from '../widgets.tsx';
import type { KeyPage } from './api.ts';

const CHANGES_SHOWN_MAX = 12;
const RENDER_INTERVAL_MS = 250;
const RETRY_MS = 2_000;

interface Change {
  readonly key: string;
  readonly value: string | null;
  readonly revision: number;
}

/** The event id after which a watch resumes. Null means the current revision. */
interface Cursor {
  id: string | null;
}

/**
 * Yields null once the watch is established, and then each change after `cursor`, which it advances. If the servers
 * cannot resume there, it clears the cursor and ends, because the gateway would send all keys.
 */
async function* watch(prefix: string, cursor: Cursor, signal: AbortSignal): AsyncGenerator<Change | null> {
  cursor.id ??= (await readGateway<KeyPage>('keys', { prefix, limit: 1 }, signal)).cursor;
  const response = await gateway('kv', { prefix, since: cursor.id, as: 'events' }, { signal });
  yield null;
  let id = cursor.id;
  for await (const line of linesOf(response)) {
    if (signal.aborted) return;
    if (line === 'event: reset') {
      cursor.id = null;
      return;
    }
    if (line.startsWith('id: ')) id = line.slice('id: '.length);
    if (!line.startsWith('data: ')) continue;
    const change: Change = JSON.parse(line.slice('data: '.length));
    cursor.id = id;
    yield change;
  }
}

export function Changes({ prefix }: { readonly prefix: string }) {
  const [changes, setChanges] = useState<readonly Change[]>([]);
  const [isLive, setLive] = useState(false);
  const cursor = useRef<Cursor>({ id: null }).current;
  const isActive = useCell(isVisible);
  useEffect(() => {
    const stop = new AbortController();
    let latest = changes;
    const timer = setInterval(() => setChanges(latest), RENDER_INTERVAL_MS);
    void (async () => {
      for (; isActive && !stop.signal.aborted; await sleep(RETRY_MS)) {
        try {
          for await (const change of watch(prefix, cursor, stop.signal)) {
            if (change === null) setLive(true);
            else latest = [change, ...latest.slice(0, CHANGES_SHOWN_MAX - 1)];
          }
        } catch {
          // The key list reports the cause.
        }
        // The next watch skips changes, so those in the list would only seem to be the latest.
        if (cursor.id === null) latest = [];
        setLive(false);
      }
    })();
    return () => {
      stop.abort();
      clearInterval(timer);
      setChanges(latest);
    };
  }, [isActive]);
  return (
    <Card
      title="Latest changes"
      actions={
        <State tone={isLive ? 'good' : 'warning'} otherwise="interrupted">
          {isLive ? 'watching' : 'connecting'}
        </State>
      }
    >
      <ol class="changes">
        {changes.map(({ key, value, revision }) => (
          <li key={revision}>
            <span class="literal">
              <Spaced text={key} />
            </span>
            {value === null ? (
              <Badge tone="bad">deleted</Badge>
            ) : (
              <span class="literal soft preview">{withControlPictures(truncate(value, 100))}</span>
            )}
            <small>{formatCount(revision)}</small>
          </li>
        ))}
      </ol>
      {changes.length === 0 && <p class="empty">Changes under this prefix appear here.</p>}
    </Card>
  );
}
