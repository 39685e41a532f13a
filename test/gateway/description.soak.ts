// A Python client generated from the gateway's OpenAPI description.

import { join } from 'node:path';
import test from 'ava';
import { pythonTools } from '../support/python.ts';
import { useEveryRoute } from './generated.ts';

test('a client that openapi-python-client generates uses every route that is not a stream', async (t) => {
  const tools = await pythonTools('openapi');
  const generate = 'generate --path openapi.json --meta none --output-path api'.split(' ');
  await useEveryRoute(
    t,
    [join(tools, 'openapi-python-client'), ...generate],
    [join(tools, 'python'), 'main.py'],
    {
      PATH: `${tools}:${process.env.PATH}`,
    },
  );
});
