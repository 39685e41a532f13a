import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import test from 'ava';
import { ELECT } from '#cli/commands/elect.ts';
import { writeKeyFile } from '#core/node/keys-file.ts';
import { readLocalSetUp } from '#service-manager/set-up/local-set-up.ts';
import { describeDifferences } from '#service-manager/status/differences.ts';
import { probe, runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

async function setUpOf(flags: readonly string[], environment = {}) {
  const command = probe({ flags: ELECT.flags, child: 'optional' });
  await runCli(['probe', 'web', ...flags], { commands: [command], environment });
  return (await readLocalSetUp(command.seen.context!, 'web'))!;
}

test('a command, a check and a probe leave only digests, which depend on the encryption key', async (t) => {
  const withKey = async (byte: number) => {
    const path = join(temporaryFolder(t), 'key');
    await writeKeyFile(path, { role: 'client', bytes: new Uint8Array(32).fill(byte) });
    return setUpOf(['--key-file', path, '--check', 'a secret', '--probe', 'b secret', '--', 'c', 'secret']);
  };
  const [first, same, other] = [await withKey(1), await withKey(1), await withKey(2)];
  t.notRegex(JSON.stringify(first), /secret/);
  t.deepEqual(same, first);
  for (const name of ['command', 'check', 'probe']) t.not(other.digests[name], first.digests[name]);
});

test('the spelling of a setting, a default and a node’s name make no difference', async (t) => {
  const read = (line: string) => setUpOf(`--insecure ${line} -- true`.split(' '));
  t.deepEqual(
    await read('--folder /srv/a --exclude a,b --client-name n1'),
    await read('--folder /srv/a/ --exclude b,a --client-name n2 --ttl 30000ms --grace 5s'),
  );
});

test('a container’s version is its image, and unknown while the engine is down', async (t) => {
  const container = {
    Id: 'a'.repeat(64),
    Name: '/dns',
    Image: `sha256:${'b'.repeat(64)}`,
    State: {},
    HostConfig: {},
  };
  const server = createServer((_, response) =>
    response.end(JSON.stringify({ ...container, ApiVersion: '1.41' })),
  );
  const path = join(temporaryFolder(t), 's');
  const { inspector } = await setUpOf(['--insecure', '--container', 'dns'], {
    DOCKER_HOST: `unix://${path}`,
  });
  t.is(await inspector!.inspect(), null);
  await once(server.listen(path), 'listening');
  t.teardown(() => void server.close());
  t.like(await inspector!.inspect(), { version: 'image bbbbbbbbbbbb' });
});

test('equal images do not differ, although two image stores give them different ids', async (t) => {
  const read = async (place: string, id: string, image: object) => {
    const body = {
      Id: 'a'.repeat(64),
      Name: '/dns',
      Image: id,
      State: {},
      HostConfig: {},
      ApiVersion: '1.41',
    };
    const server = createServer((_, response) => response.end(JSON.stringify({ ...body, ...image })));
    const path = join(temporaryFolder(t), 's');
    await once(server.listen(path), 'listening');
    t.teardown(() => void server.close());
    const { inspector, ...setUp } = await setUpOf(['--insecure', '--container', 'dns'], {
      DOCKER_HOST: `unix://${path}`,
    });
    return { ...setUp, place, installation: await inspector!.inspect() } as never;
  };
  const image = { Created: '2026-01-02T03:04:05Z', RootFS: { Layers: ['one'] } };
  const classic = await read('pi1', 'aaaa', { ...image, Config: { Cmd: null } });
  t.deepEqual(describeDifferences([classic, await read('pi2', 'bbbb', image)]), []);
  const other = await read('pi2', 'bbbb', { ...image, RootFS: { Layers: ['two'] } });
  t.deepEqual(describeDifferences([classic, other]), ['it has image aaaa on pi1, but image bbbb on pi2']);
});
