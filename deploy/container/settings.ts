// Reads the image's settings from the Dockerfile's last stage, so that both ways of building the image share them.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const HEALTHCHECK = /^--interval=(\d+)s --timeout=(\d+)s --start-period=(\d+)s CMD (\[.*\])$/;

/** The `config` object of an OCI image configuration, with Docker's extension `Healthcheck`. */
export function imageSettings(): Record<string, unknown> {
  const dockerfile = readFileSync(join(import.meta.dirname, 'Dockerfile'), 'utf8');
  const lastStage = dockerfile.slice(dockerfile.lastIndexOf('\nFROM ')).replace(/\\\r?\n\s*/g, '');
  const instructions = [...lastStage.matchAll(/^([A-Z]+) (.*)$/gm)];
  return Object.assign({}, ...instructions.map(([, name = '', value = '']) => setting(name, value)));
}

function setting(instruction: string, value: string): Record<string, unknown> {
  const setOf = (names: readonly string[]): object => Object.fromEntries(names.map((name) => [name, {}]));
  const health = HEALTHCHECK.exec(value);
  if (instruction === 'HEALTHCHECK' && health !== null) {
    const [Interval, Timeout, StartPeriod] = health.slice(1, 4).map((seconds) => Number(seconds) * 1e9);
    const Test = ['CMD', ...JSON.parse(health[4] as string)];
    return { Healthcheck: { Test, Interval, Timeout, StartPeriod } };
  }
  switch (instruction) {
    case 'FROM':
    case 'COPY':
      return {};
    case 'ENV':
      return { Env: value.split(' ') };
    case 'USER':
      return { User: value };
    case 'WORKDIR':
      return { WorkingDir: value };
    case 'VOLUME':
      return { Volumes: setOf(value.split(' ')) };
    case 'EXPOSE':
      return { ExposedPorts: setOf(value.split(' ')) };
    case 'ENTRYPOINT':
      return { Entrypoint: JSON.parse(value) };
    case 'CMD':
      return { Cmd: JSON.parse(value) };
    default:
      throw new Error(`Cannot build the image: the Dockerfile's "${instruction} ${value}" is not supported`);
  }
}
