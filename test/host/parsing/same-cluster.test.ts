// The variables must not send a command to another cluster than that of its --config.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { nodeCrypto } from '#core/node/crypto.ts';
import { deriveKey, formatKeyFile, type Key } from '#core/wire/keys.ts';
import type { Flag } from '#host/parsing/command.ts';
import { CLIENT_FLAGS } from '#host/parsing/flags.ts';
import { AGENTS_FLAGS } from '../../../agent/agents-flags.ts';
import { probe, runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

type Outcome = 'runs' | 'warns' | 'refuses';

/** Creates the files `real.ROLE`, `test.ROLE`, `real.token` and `test.token`. */
function twoClusters(t: ExecutionContext, flags: readonly Flag[] = CLIENT_FLAGS) {
  const folder = temporaryFolder(t);
  for (const [index, cluster] of ['real', 'test'].entries()) {
    const key: Key = { role: 'cluster', bytes: new Uint8Array(32).fill(index) };
    for (const role of ['cluster', 'client', 'observer'] as const) {
      const derived = deriveKey({ crypto: nodeCrypto, key, role }) as Key;
      writeFileSync(join(folder, `${cluster}.${role}`), formatKeyFile(derived));
    }
    writeFileSync(join(folder, `${cluster}.token`), cluster.repeat(4));
  }
  return async (
    file: object,
    environment: Record<string, string>,
    args = ['--config', 'c.json'],
  ): Promise<Outcome> => {
    writeFileSync(join(folder, 'c.json'), JSON.stringify(file));
    const command = probe({ flags });
    const { exit, stderr } = await runCli(['probe', ...args], { commands: [command], environment, folder });
    if (command.seen.context !== null) return stderr === '' ? 'runs' : 'warns';
    t.is(exit, 78);
    t.regex(stderr, /Cannot use c\.json: it and BRAMBLE_\w+ (may )?belong to different clusters/);
    return 'refuses';
  };
}

const REAL = { BRAMBLE_SERVERS: 'real', BRAMBLE_KEY_FILE: 'real.client' };

test('a command refuses a --config whose key belongs to another cluster than that of the variables', async (t) => {
  const run = twoClusters(t);
  for (const keyFile of ['test.client', 'test.cluster']) {
    t.is(await run({ servers: 'test', keyFile }, REAL), 'refuses');
    t.is(await run({ keyFile }, { BRAMBLE_KEY_FILE: 'real.cluster' }), 'refuses');
  }
  t.is(await run({ servers: 'test', insecure: true }, REAL), 'refuses');
  t.is(await run({ keyFile: 'test.client' }, { BRAMBLE_INSECURE: '1' }), 'refuses');
});

test('variables may give other addresses, and any key of the same cluster', async (t) => {
  const run = twoClusters(t);
  t.is(await run({ servers: 'inner', keyFile: 'real.client' }, { BRAMBLE_SERVERS: 'real' }), 'warns');
  t.is(await run({ servers: 'inner', keyFile: 'real.cluster' }, REAL), 'warns');
  t.is(await run({ servers: 'inner' }, REAL), 'warns');
  t.is(await run({ servers: 'real:7700,other', keyFile: 'real.client' }, REAL), 'runs');
  t.is(await run({ keyFile: 'real.observer' }, { BRAMBLE_KEY_FILE: 'real.cluster' }), 'runs');
  t.is(await run({ insecure: true }, { BRAMBLE_INSECURE: '1' }), 'runs');
});

test('if the keys cannot be compared, the addresses decide', async (t) => {
  const run = twoClusters(t);
  for (const keyFile of ['unreadable.key', 'test.observer']) {
    t.is(await run({ servers: 'test', keyFile }, REAL), 'refuses');
    t.is(await run({ servers: 'real', keyFile }, REAL), 'runs');
    t.is(await run({ servers: 'real', keyFile }, { BRAMBLE_KEY_FILE: 'real.client' }), 'runs');
  }
});

test('a flag overrides both sources, and the file of BRAMBLE_CONFIG is not compared', async (t) => {
  const run = twoClusters(t);
  const file = { servers: 'real', keyFile: 'test.client' };
  t.is(await run(file, REAL, ['--config', 'c.json', '--key-file', 'real.client']), 'runs');
  t.is(await run(file, REAL, ['--config', 'c.json', '--insecure']), 'runs');
  t.is(await run(file, { ...REAL, BRAMBLE_CONFIG: 'c.json' }, []), 'runs');
});

test('a server may get a new key from its variables while the file’s is its previous one', async (t) => {
  const run = twoClusters(t, [...CLIENT_FLAGS, { name: 'previous-key-file', type: 'text', help: '' }]);
  const variables = { BRAMBLE_KEY_FILE: 'real.cluster', BRAMBLE_PREVIOUS_KEY_FILE: 'test.cluster' };
  t.is(await run({ keyFile: 'test.cluster' }, variables), 'runs');
});

test('the fault commands compare the agent tokens', async (t) => {
  const run = twoClusters(t, AGENTS_FLAGS);
  const variables = { BRAMBLE_AGENTS: 'real', BRAMBLE_AGENT_TOKEN_FILE: 'real.token' };
  t.is(await run({ agents: 'test', tokenFile: 'test.token' }, variables), 'refuses');
  t.is(await run({ agents: 'inner', tokenFile: 'real.token' }, variables), 'warns');
});
