// Tests the gateway against its OpenAPI description with requests that Schemathesis generates.

import { join } from 'node:path';
import test from 'ava';
import { startGateway } from '../support/gateways.ts';
import { startProgram, startServer, temporaryFolder } from '../support/processes.ts';
import { pythonTools } from '../support/python.ts';

test('Schemathesis finds nothing', async (t) => {
  t.timeout(15 * 60_000);
  const [tools, server] = await Promise.all([pythonTools('schemathesis'), startServer(t)]);
  const { url } = await startGateway(t, [server.address]);
  const config = join(import.meta.dirname, 'schemathesis.toml');
  const args = ['--config-file', config, 'run', `${url}/v1/openapi.json`];
  const { code, stdout, stderr } = await startProgram(t, join(tools, 'schemathesis'), args, {
    folder: temporaryFolder(t),
    environment: { PYTHONPATH: import.meta.dirname, PYTHONDONTWRITEBYTECODE: '1' },
  }).ended;
  t.is(code, 0, `${stdout}${stderr}`);
  t.log(stdout.toString().match(/\d+ generated.*/)?.[0]);
});
