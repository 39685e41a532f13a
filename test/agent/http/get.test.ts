import test from 'ava';
import { readJson } from '../../../agent/collectors/read-json.ts';
import { get } from '../../../agent/http/get.ts';
import { serve } from '../serve.ts';

test('get: follows a limited number of redirects, and sends credentials to no other origin', async (t) => {
  const other = await serve(t, ({ headers }, response) => response.end(`"${headers.authorization}"`));
  const moves: Record<string, string> = { '/near': '/', '/far': `http://${other}/`, '/loop': '/loop' };
  const own = await serve(t, ({ url = '', headers }, response) => {
    if (url in moves) response.writeHead(302, { location: moves[url] });
    response.end(`"${headers.authorization}"`);
  });
  const read = async (path: string) =>
    readJson(await get(`http://${own}${path}`, 60_000, { authorization: 'secret' }), 100);
  t.deepEqual([await read('/near'), await read('/far')], ['secret', 'undefined']);
  await t.throwsAsync(read('/loop'), { message: /redirects/ });
});

test('get: times out if the body never ends', async (t) => {
  const address = await serve(t, (_, response) => response.write('['));
  await t.throwsAsync(async () => readJson(await get(`http://${address}`, 100), 100), { message: /aborted/ });
});

test('get: times out if the response never begins', async (t) => {
  await t.throwsAsync(get(`http://${await serve(t, () => {})}`, 10), { message: /aborted/ });
});
