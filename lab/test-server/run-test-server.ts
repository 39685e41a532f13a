/**
 * Runs `bramble test-server`: starts a server and perhaps a gateway, and executes the requests on stdin.
 *
 * Invariant: no process and no file outlives the test, even if the test or this process is killed.
 */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { excerpt } from '../../core/base/excerpt.ts';
import { readShortLines } from '../../host/io/lines.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { stopSignal, untilAborted } from '../../host/process/stop-signal.ts';
import { Child } from '../local/child.ts';
import { makeFolder } from '../local/folder.ts';
import { type IsolableServer, startIsolableServer } from './isolable-server.ts';

export async function runTestServer(context: Context): Promise<number> {
  const stop = stopSignal(context);
  const { promise: failure, resolve: onFailure } = Promise.withResolvers<Error>();
  const { directory, hold } = makeFolder();
  context.onEnd(() => rm(directory, { recursive: true, force: true }));
  const server = await startIsolableServer(join(directory, 'data'), context.version, onFailure);
  context.onEnd(server.stop);
  let gateway: string | null = null;
  if (context.settings.switch('gateway')) {
    const child = new Child({
      entry: context.entry,
      hold,
      what: 'gateway',
      args: ['gateway', '--insecure', '--listen', '127.0.0.1:0', '--servers', server.address],
      logFile: join(directory, 'gateway.log'),
      onEnd: (cause) => onFailure(new Error(`the gateway ended ${cause}`)),
    });
    context.onEnd(() => {
      // An isolated gateway would wait for the server before it exits.
      server.isIsolated = false;
      return child.stop();
    });
    await child.start();
    gateway = child.address;
  }
  await context.output.json({ event: 'listening', servers: [server.address], gateway, pid: process.pid });
  const end = await Promise.race([serveRequests(context, server), untilAborted(stop), failure]);
  if (end instanceof Error) throw new CommandError(`The test server failed: ${end.message}`, EXIT.no);
  return EXIT.fine;
}

async function serveRequests(context: Context, server: IsolableServer): Promise<void> {
  for await (const line of readShortLines(context.stdin())) {
    if (line === '') continue;
    const response = await execute(line, server).then(
      () => ({ ok: true }),
      (error: Error) => ({ ok: false, error: error.message }),
    );
    await context.output.json(response);
  }
}

async function execute(line: string, server: IsolableServer): Promise<void> {
  const { type, ...fields } = JSON.parse(line) ?? {};
  const names = Object.keys(fields).join();
  if (type === 'revoke-lock' && names === 'lock') await server.administrator.locks.forceRelease(fields.lock);
  else if (type === 'disconnect' && names === '') server.isIsolated = true;
  else if (type === 'reconnect' && names === '') server.isIsolated = false;
  else throw new Error(`Unknown request ${excerpt(line)}: see bramble test-server --help`);
}
