// Prometheus 3 for the weekly tier. No stable suite of Debian has it, and neither does conda-forge, so Go builds a pinned
// version into the build's cache. The first build takes about ten minutes.

import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CACHE } from '../../deploy/build/places.ts';
import { condaProgram } from './conda.ts';

const VERSION = { release: '3.5.1', module: 'v0.305.1' };

// `go install` refuses this module by version, because its go.mod replaces a dependency.
const BUILD = `set -e
[ -e complete ] && exit
echo 'module tools' >go.mod
"$0" get -tool github.com/prometheus/prometheus/cmd/prometheus@$1 github.com/prometheus/prometheus/cmd/promtool@$1
"$0" build -buildvcs=false -ldflags "-s -X github.com/prometheus/common/version.Version=$2" -o bin/ tool
touch complete`;

/** Resolves to the folder of `prometheus` and `promtool`. */
export async function prometheus3(): Promise<string> {
  const folder = join(CACHE, `prometheus-${VERSION.release}`);
  mkdirSync(folder, { recursive: true });
  // Debian 12's Go is too old for it.
  const go = await condaProgram('go-nocgo', 'go');
  const args = [`${folder}.lock`, 'sh', '-c', BUILD, go, VERSION.module, VERSION.release];
  await promisify(execFile)('flock', args, { cwd: folder });
  return join(folder, 'bin');
}
