// Writes the single-file Python client to the path that it has in every checkout. `npm ci` runs this script.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundlePython } from '../../gateway/python-bundle.ts';
import { ROOT } from './places.ts';

const folder = join(ROOT, 'agent', 'gateway');
mkdirSync(folder, { recursive: true });
writeFileSync(join(folder, 'bramble.py'), bundlePython());
