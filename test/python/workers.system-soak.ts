// The Python client, over HTTPS, in the process models of gunicorn, uWSGI, Celery and multiprocessing.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import { startGateway } from '../support/gateways.ts';
import {
  eventually,
  freePort,
  type Running,
  sharedServer,
  startProgram,
  temporaryFolder,
} from '../support/processes.ts';
import { PYTHON_PACKAGE, pythonTools } from '../support/python.ts';

const TASKS = 3;
const CERTIFICATE =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1';
const tools = await pythonTools('workers');
const server = sharedServer(test);

async function setUp(t: ExecutionContext) {
  const model = t.title.replace(/:.*/, '').replace(/\W+/g, '-');
  const folder = temporaryFolder(t);
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  execFileSync('openssl', [...CERTIFICATE.split(' '), '-out', cert, '-keyout', key], { stdio: 'pipe' });
  const servers = [server().address];
  const { url } = await startGateway(t, servers, {
    flags: ['--insecure', '--tls-cert', cert, '--tls-key', key],
  });
  const client = await connect({ servers, insecure: true });
  t.teardown(() => client.close());
  const environment = {
    MODEL: model,
    GATEWAY: url,
    CAFILE: cert,
    PYTHONPATH: `${join(PYTHON_PACKAGE, 'src')}:${import.meta.dirname}`,
    HOME: folder,
  };
  const start = (line: string): Running => {
    const [program = '', ...args] = line.split(' ');
    const running = startProgram(t, join(tools, program), args, { folder, environment });
    // After SIGKILL, the workers would remain.
    t.teardown(async () => {
      running.kill('SIGINT');
      await running.ended;
    });
    return running;
  };
  const expectTasks = async (running: Running): Promise<void> => {
    const isDone = async () => (await client.kv.get(`${model}/done`))?.value === String(TASKS);
    await eventually(isDone, 'all tasks are done').then(
      () => t.pass(),
      () => t.fail(running.stderr),
    );
  };
  return { model, client, start, expectTasks };
}

// A preloaded application is the harder case, because its workers inherit the client. With gevent, preloading also
// decides whether the import comes before the patching.
const WSGI_SERVERS = [
  'gunicorn -k sync --preload',
  'gunicorn -k gthread --threads 3 --preload',
  'gunicorn -k gevent --preload',
  'gunicorn -k gevent',
  'pyuwsgi --master',
  'pyuwsgi --master --threads 3',
  'pyuwsgi --master --gevent 10 --gevent-monkey-patch',
];

for (const command of WSGI_SERVERS) {
  test.serial(`${command}: the recipes work, and a crashed worker's lock is released`, async (t) => {
    const { model, client, start, expectTasks } = await setUp(t);
    const address = `127.0.0.1:${await freePort()}`;
    // A worker that is still starting can miss the final signal.
    const where = command.startsWith('gunicorn')
      ? `--graceful-timeout 3 --bind ${address}`
      : `--worker-reload-mercy 3 --http-socket ${address} --module`;
    const running = start(`${command} --workers 2 ${where} worker_app`);
    const get = (path: string): Promise<boolean> =>
      fetch(`http://${address}${path}`, { headers: { connection: 'close' } }).then(
        ({ ok }) => ok,
        () => false,
      );
    await eventually(() => running.hasEnded || get('/'), 'it listens');
    const results = await Promise.all(Array.from({ length: TASKS }, () => get('/task')));
    t.false(results.includes(false), running.stderr);
    await expectTasks(running);
    await get('/crash');
    t.truthy(await client.kv.get(`${model}/crashed`));
    await eventually(async () => (await client.locks.find(`${model}.crash`)) === null, 'the lock is free');
  });
}

for (const pool of ['prefork', 'threads', 'gevent', 'eventlet']) {
  test.serial(`celery --pool ${pool}: the recipes work`, async (t) => {
    const { start, expectTasks } = await setUp(t);
    const { code, stderr } = await start(`python -m worker_app celery ${TASKS}`).ended;
    t.is(code, 0, stderr);
    await expectTasks(start(`celery --app worker_app worker --pool ${pool} --concurrency ${TASKS}`));
  });
}

for (const method of ['fork', 'forkserver']) {
  test.serial(
    `multiprocessing ${method}: the recipes work with an inherited and a pickled client`,
    async (t) => {
      const { start, expectTasks } = await setUp(t);
      const running = start(`python -m worker_app ${method} ${TASKS}`);
      t.is((await running.ended).code, 0, running.stderr);
      await expectTasks(running);
    },
  );
}
