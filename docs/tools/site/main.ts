/** `npm run docs [-- --port PORT]`: builds the manual into .artifacts/docs, and serves it until Ctrl-C. */

import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { readOptions } from '../../../deploy/options.ts';
import { ROOT } from '../files.ts';
import { buildSite, serveSite } from './site.ts';

const USAGE = 'Usage: npm run docs [-- --port PORT]\n';

const { port } = readOptions(USAGE, { options: { port: { type: 'string', default: '7790' } } }).values;
try {
  const folder = join(ROOT, '.artifacts/docs');
  // Listen first, so that a port in use fails before the build.
  const server = await serveSite(folder, Number(port));
  await buildSite(folder);
  console.log(`The manual is at http://127.0.0.1:${(server.address() as AddressInfo).port}/docs/`);
} catch (error) {
  console.error(`Cannot serve the manual: ${(error as Error).message}`);
  process.exit(1);
}
