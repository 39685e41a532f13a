// `bramble elect` with values and observers, against a real server.

import test from 'ava';
import { startServer } from '../../support/processes.ts';

test('an observer follows the leaders and their values, and reports unknown when it is cut off', async (t) => {
  const server = await startServer(t);
  const leader = (...flags: string[]) => server.run(['elect', 'e', '--leader', ...flags]);
  const observer = server.start(['elect', 'e', '--observe']);
  await observer.line(/^none$/);
  t.like(await leader('--quiet'), { code: 1, stdout: Buffer.alloc(0), stderr: '' });

  const first = server.start(['elect', 'e', '--value', 'pi1:80']);
  const token = Number(await first.line(/^\d+$/));
  await observer.line(new RegExp(`^leader\t${token}\tpi1:80$`));
  const second = server.start(['elect', 'e', '--value', 'pi2:80', '--', 'cat'], { keepStdin: true });
  const state = JSON.parse((await leader('--json')).stdout.toString());
  t.deepEqual(state, { election: 'e', type: 'leader', token, value: 'pi1:80' });

  first.kill('SIGTERM');
  t.is((await first.ended).code, 0);
  await observer.line(/^leader\t\d+\tpi2:80$/);
  t.is((await leader()).stdout.toString(), 'pi2:80\n');
  server.start(['elect', 'e', '--', 'sleep', '600']);
  second.child.stdin?.end();
  await observer.line(/^leader\t\d+\t$/);

  await server.kill();
  await observer.line(/^unknown$/);
});
