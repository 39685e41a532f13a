// Signing in with an API token of the gateway, and the display of its rights.

import { useState } from 'preact/hooks';
import { apiToken, hasStatus, readGateway, setApiToken, type TokenScope } from './session.ts';
import { useCell, usePolled } from './state.ts';
import { Button, Card, Problem } from './widgets.tsx';

/** A revoked token signs the page out within this time. */
const VERIFY_INTERVAL_MS = 3_000;

export type Session =
  | { readonly type: 'checking' }
  | { readonly type: 'no-gateway' }
  | { readonly type: 'signed-out'; readonly problem: string | null }
  | { readonly type: 'signed-in'; readonly scope: TokenScope };

export function useSession(): Session {
  const token = useCell(apiToken) ?? '';
  const { value, error } = usePolled<Session>(token, VERIFY_INTERVAL_MS, async (signal, previous) => {
    // Without a valid token, nothing changes until the user enters another.
    if (previous?.type === 'signed-out' && token === '') return previous;
    if (/[^!-~]/.test(token))
      return { type: 'signed-out', problem: 'An API token has only visible ASCII characters.' };
    try {
      return { type: 'signed-in', scope: await readGateway<TokenScope>('token', {}, signal) };
    } catch (failure) {
      if (hasStatus(failure, 501)) return { type: 'no-gateway' };
      if (!hasStatus(failure, 401, 403)) throw failure;
      return { type: 'signed-out', problem: token === '' ? null : failure.message };
    }
  });
  return value ?? (error === null ? { type: 'checking' } : { type: 'signed-out', problem: error });
}

export function Account({ scope: { name, may, prefixes } }: { readonly scope: TokenScope }) {
  return (
    <div class="account">
      <p>
        API token <strong>{name}</strong>: {may.join(', ')}
        {prefixes !== null && ` in ${prefixes.map((prefix) => `“${prefix}”`).join(', ')}`}
      </p>
      <Button onClick={() => setApiToken('')}>Sign out</Button>
    </div>
  );
}

/** `subject` names what needs the token, in the plural. */
export function SignIn({ session, subject }: { readonly session: Session; readonly subject: string }) {
  const [token, setToken] = useState('');
  if (session.type === 'no-gateway') {
    return (
      <Card title="This node has no gateway">
        <p class="prose">
          {subject} are private, and the agent cannot read them itself. Run{' '}
          <code>bramble gateway --tokens FILE</code>, and start the agent with <code>--gateway URL</code>.
        </p>
      </Card>
    );
  }
  if (session.type !== 'signed-out') return <p class="empty">Loading …</p>;
  const submit = (event: Event): void => {
    event.preventDefault();
    setApiToken(token.trim());
  };
  return (
    <Card title="Sign in">
      <p class="prose">
        {subject} are private. Enter an API token of the gateway;{' '}
        <code>bramble gateway token NAME --tokens FILE</code> creates one. Only this tab keeps it.
      </p>
      {!isSecureContext && (
        <p class="prose caution">
          This connection is not encrypted. On a network that you do not trust, use an SSH tunnel or an HTTPS
          proxy.
        </p>
      )}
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
