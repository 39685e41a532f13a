// The API version in the requests, against a mock of the engines that the system tests do not have.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import test from 'ava';
import { Engine } from '#service-manager/container/engine.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('a request names a version in the engine’s range, also after an upgrade, and acts once', async (t) => {
  let [oldest, newest] = [12, 45];
  const accepted: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    const respond = (status: number, body: object) => response.writeHead(status).end(JSON.stringify(body));
    if (url === '/version') return respond(200, { MinAPIVersion: `1.${oldest}`, ApiVersion: `1.${newest}` });
    const minor = Number(/^\/v1\.(\d+)\//.exec(url)?.[1]);
    if (!(minor >= oldest && minor <= newest)) return respond(400, { message: 'unsupported version' });
    accepted.push(url);
    return url.includes('broken') ? respond(400, { message: 'no such file' }) : respond(200, {});
  });
  const path = join(temporaryFolder(t), 's');
  await once(server.listen(path), 'listening');
  t.teardown(() => void server.close());
  const engine = new Engine(`unix://${path}`);
  await engine.start('a');
  [oldest, newest] = [44, 52];
  await engine.start('b');
  [oldest, newest] = [12, 39];
  await t.throwsAsync(engine.start('broken'), { message: /refused: no such file/ });
  await t.throwsAsync(engine.start('broken'), { message: /refused: no such file/ });
  t.deepEqual(accepted, [
    '/v1.41/containers/a/start',
    '/v1.44/containers/b/start',
    '/v1.39/containers/broken/start',
    '/v1.39/containers/broken/start',
  ]);
});
