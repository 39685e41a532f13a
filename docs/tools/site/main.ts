/** `npm run docs [-- --port PORT]`: builds the manual into .artifacts/docs, and serves it until Ctrl-C. */

import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ROOT } from '../files.ts';
import { buildSite, serveSite } from './site.ts';

try {
  const { port } = parseArgs({ options: { port: { type: 'string', default: '7790' } } }).values;
  const folder = join(ROOT, '.artifacts/docs');
  // Listen first, so that a port in use fails before the build.
  const server = await serveSite(folder, Number(port));
  await buildSite(folder);
  console.log(`The manual is at http://127.0.0.1:${(server.address() as AddressInfo).port}/docs/`);
} catch (error) {
  console.error(`Cannot serve the manual: ${(error as Error).message}\nUsage: npm run docs [-- --port PORT]`);
  process.exit(1);
}
