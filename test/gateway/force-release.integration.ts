// The console's force-release: it spares a later holder, and needs an API token even at an open gateway.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connect } from 'bramble';
import { FORWARDED_BY_AGENT } from '../../http/forwarded.ts';
import { jsonOf, startGateway } from '../support/gateways.ts';
import { startServer, temporaryFolder } from '../support/processes.ts';

test('DELETE /v1/locks/NAME?up-to-token revokes the lock only from the holder that the user saw', async (t) => {
  const server = await startServer(t);
  const file = join(temporaryFolder(t), 'tokens.json');
  writeFileSync(file, '{}', { mode: 0o600 });
  const { ask } = await startGateway(t, [server.address], {
    flags: ['--insecure', '--optional-tokens', file],
  });
  await using client = await connect({ servers: [server.address], insecure: true });
  const release = (token: number, headers = {}) =>
    ask(`/locks/jobs%2Fa?up-to-token=${token}`, { method: 'DELETE', headers });
  const first = await client.lock('jobs/a');
  await first.release({ durable: true });
  const { token } = await client.lock('jobs/a', { ttlMs: 60_000 });
  t.like(await jsonOf(release(first.token)), { status: 409, reason: 'token-not-current' });
  t.is(
    (await release(token, { forwarded: FORWARDED_BY_AGENT, authorization: 'Bearer revoked' })).status,
    401,
  );
  t.like(await client.locks.list(), [{ grants: [{ token }] }]);
  t.is((await release(token)).status, 200);
  t.deepEqual(await client.locks.list(), []);
});
