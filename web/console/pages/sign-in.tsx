// Signing in with an API token of the gateway, and the display of its rights.

import { useState } from 'preact/hooks';
import { pluralize } from '../format.ts';
import { discardAllDrafts, unsavedDraftCount } from './keys/drafts.ts';
import { go } from './router.ts';
import {
  apiToken,
  findRequiredTunnel,
  hasStatus,
  readGateway,
  setApiToken,
  type TokenScope,
} from './session.ts';
import { useCell, usePolling } from './state.ts';
import { Button, Card, Confirm, Problem } from './widgets.tsx';

/** A revoked token signs the page out within this time. */
const VERIFY_INTERVAL_MS = 3_000;

export type Session =
  | { readonly type: 'checking' }
  | { readonly type: 'unreachable'; readonly problem: string }
  | { readonly type: 'no-gateway' }
  | { readonly type: 'needs-tunnel'; readonly address: string }
  | { readonly type: 'signed-out'; readonly problem: string | null }
  | { readonly type: 'signed-in'; readonly scope: TokenScope };

export function useSession(): Session {
  const token = useCell(apiToken) ?? '';
  const { value, error } = usePolling<Session>(token, VERIFY_INTERVAL_MS, async (signal, previous) => {
    const address = await findRequiredTunnel(signal);
    // Without a valid token, nothing changes until the user enters another.
    const isUnchanged =
      address === null ? previous?.type === 'signed-out' && token === '' : previous?.type === 'needs-tunnel';
    if (previous && isUnchanged) return previous;
    if (address === null && /[^!-~]/.test(token))
      return { type: 'signed-out', problem: 'An API token has only visible ASCII characters.' };
    try {
      return { type: 'signed-in', scope: await readGateway<TokenScope>('token', {}, signal) };
    } catch (failure) {
      if (hasStatus(failure, 501)) return { type: 'no-gateway' };
      if (!hasStatus(failure, 401, 403)) throw failure;
      if (address !== null) return { type: 'needs-tunnel', address };
      return { type: 'signed-out', problem: token === '' ? null : failure.message };
    }
  });
  if (value !== undefined || error === null) return value ?? { type: 'checking' };
  return { type: isSecureContext ? 'signed-out' : 'unreachable', problem: error };
}

/** Leaves nothing for the next user of this tab. The URL's fragment names keys and searches. */
async function signOut(): Promise<void> {
  discardAllDrafts();
  setApiToken('');
  go(location.pathname, { replace: true });
}

export function Account({ scope: { name, may, prefixes } }: { readonly scope: TokenScope }) {
  const [isAsking, setAsking] = useState(false);
  return (
    <div class="account">
      <p>
        API token <strong>{name}</strong>: {may.join(', ')}
        {prefixes !== null && ` in ${prefixes.map((prefix) => `“${prefix}”`).join(', ')}`}
      </p>
      <Button onClick={() => (unsavedDraftCount() > 0 ? setAsking(true) : void signOut())}>Sign out</Button>
      {isAsking && (
        <Confirm
          title="Sign out?"
          action="Discard and sign out"
          run={signOut}
          onClose={() => setAsking(false)}
        >
          This discards {pluralize(unsavedDraftCount(), 'unsaved draft')}.
        </Confirm>
      )}
    </div>
  );
}

/** The local end of the tunnel. Unlike the page's own port, it never needs root. */
const TUNNEL_PORT = 7710;

function TunnelAdvice({ address, subject }: { readonly address: string; readonly subject: string }) {
  const host = location.hostname.replace(/^\[|\]$/g, '');
  const url = `http://localhost:${TUNNEL_PORT}${location.pathname}${location.search}`;
  return (
    <Card title="Sign in through an SSH tunnel">
      <p class="prose">
        {subject} need an API token, which this connection would send unencrypted. Run this on your computer:
      </p>
      <p class="prose">
        <code>{`ssh -L ${TUNNEL_PORT}:${address} ${host}`}</code>
      </p>
      <p class="prose">
        Then sign in at <a href={url}>{url}</a>. An HTTPS proxy works too. On a network that you trust, start
        the agent with <code>BRAMBLE_ALLOW_HTTP_SIGN_IN=1</code> instead.
      </p>
    </Card>
  );
}

/** `subject` names what needs the token, in the plural. */
export function SignIn({ session, subject }: { readonly session: Session; readonly subject: string }) {
  const [token, setToken] = useState('');
  if (session.type === 'no-gateway') {
    return (
      <Card title="This node has no gateway">
        <p class="prose">
          {subject} need a gateway, because the agent cannot read them itself. Run{' '}
          <code>bramble gateway --tokens FILE</code>, and start the agent with <code>--gateway URL</code>.
        </p>
      </Card>
    );
  }
  if (session.type === 'needs-tunnel') return <TunnelAdvice address={session.address} subject={subject} />;
  if (session.type === 'unreachable') return <Problem text={session.problem} />;
  if (session.type !== 'signed-out') return <p class="empty">Loading …</p>;
  const submit = (event: Event): void => {
    event.preventDefault();
    setApiToken(token.trim());
  };
  return (
    <Card title="Sign in">
      <p class="prose">
        {subject} need an API token of the gateway; <code>bramble gateway token NAME --tokens FILE</code>{' '}
        creates one. Only this tab keeps it.
      </p>
      <form class="toolbar sign-in" onSubmit={submit}>
        <input
          type="password"
          aria-label="API token"
          placeholder="API token"
          autocomplete="off"
          required
          value={token}
          onInput={(event) => setToken(event.currentTarget.value)}
        />
        <button type="submit" class="primary">
          Sign in
        </button>
      </form>
      <Problem text={session.problem} />
    </Card>
  );
}
