import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { installCommands } from '../../../lab/monitoring/install-commands.ts';
import { findExporter, findGrafana, findPrometheus } from '../../../lab/monitoring/installations.ts';
import { brewGrafana, install, installGrafana } from '../../support/grafana.ts';
import { temporaryFolder } from '../../support/processes.ts';

/** An empty machine whose PATH has these directories. */
function machine(t: ExecutionContext, ...path: string[]) {
  const root = realpathSync(temporaryFolder(t));
  const at = (name: string): string => join(root, name);
  const environment = { PATH: path.map(at).join(':') };
  return { at, places: { root, home: at('home/me'), workingDirectory: at('project'), environment } };
}

test('finds nothing on an empty machine, or in a file that is not executable', (t) => {
  const { at, places } = machine(t, 'usr/bin');
  chmodSync(install(at('opt/prometheus/prometheus')), 0o644);
  install(at('usr/bin/grafana'));
  t.deepEqual([findPrometheus(places), findExporter(places), findGrafana(places)], [null, null, null]);
});

test('Debian: runs Grafana without its wrapper, and with the plugins that the package moved', (t) => {
  for (const path of [['usr/bin'], ['usr/sbin', 'usr/bin']]) {
    const { at, places } = machine(t, ...path);
    install(at('usr/sbin/grafana'), '#!/bin/sh\nexit 1\n');
    const program = installGrafana(at('usr/share/grafana'));
    const expected = { command: [program, 'server'], home: at('usr/share/grafana') };
    t.deepEqual(findGrafana(places), { ...expected, bundledPlugins: null });
    const bundledPlugins = at('var/lib/grafana/plugins-bundled');
    mkdirSync(bundledPlugins, { recursive: true });
    t.deepEqual(findGrafana(places), { ...expected, bundledPlugins });
    t.is(install(at('usr/bin/prometheus-node-exporter')), findExporter(places) ?? '');
  }
});

test('Homebrew: finds every prefix, although it is not on the PATH', (t) => {
  for (const prefix of ['opt/homebrew', 'usr/local', 'home/linuxbrew/.linuxbrew']) {
    const { at, places } = machine(t);
    const home = brewGrafana(at(prefix));
    t.like(findGrafana(places), { command: [at(`${prefix}/bin/grafana`), 'server'], home });
    t.is(install(at(`${prefix}/opt/prometheus/bin/prometheus`)), findPrometheus(places) ?? '');
  }
});

test('archives: finds the newest one, and prefers the PATH', (t) => {
  for (const parent of ['project', 'home/me', 'home/me/Downloads', 'opt', 'usr/local']) {
    const { at, places } = machine(t, 'usr/bin');
    const old = installGrafana(at(`${parent}/grafana-9.3.2`), 'grafana-server');
    t.deepEqual(findGrafana(places)?.command, [old]);
    installGrafana(at(`${parent}/grafana-v12.0.2`));
    t.is(findGrafana(places)?.home, at(`${parent}/grafana-v12.0.2`));
    install(at(`${parent}/prometheus-3.4.1.linux-arm64/prometheus`));
    t.is(install(at(`${parent}/prometheus-3.10.0.linux-arm64/prometheus`)), findPrometheus(places) ?? '');
    t.is(install(at(`${parent}/node_exporter-1.9.1.linux-arm64/node_exporter`)), findExporter(places) ?? '');
    t.is(install(at('usr/bin/prometheus')), findPrometheus(places) ?? '');
  }
});

test('installCommands: are valid shell commands for the platform', (t) => {
  t.deepEqual(installCommands('Grafana', 'homebrew'), ['brew install grafana']);
  t.regex(installCommands('Grafana', 'apt').join('\n'), /signed-by.*\n.*apt-get install grafana$/);
  t.regex(installCommands('Prometheus', 'archive', 'x64').join(), /linux-amd64\.tar\.gz \| tar -xz -C ~$/);
  const script = (['Prometheus', 'node_exporter', 'Grafana'] as const).flatMap((program) =>
    (['apt', 'homebrew', 'archive'] as const).flatMap((installer) => installCommands(program, installer)),
  );
  t.notThrows(() => execFileSync('sh', ['-n'], { input: script.join('\n') }));
});
