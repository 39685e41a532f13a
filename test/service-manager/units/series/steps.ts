// Draws the steps of a series. Some are invalid on purpose.

import type { Prng } from '#core/base/prng.ts';
import type { UnitId } from '#service-manager/units/description.ts';
import {
  isIdle,
  JOBS,
  type SettingName,
  selectValues,
  settingsOf,
  type Values,
} from '#service-manager/units/settings.ts';
import { FOLDERS } from './node.ts';

export const SAMPLES: Readonly<Record<SettingName, readonly string[]>> = {
  unit: ['mosquitto', 'redis.service'],
  container: ['wiki', 'db'],
  folder: [`${FOLDERS}/notes`, `${FOLDERS}/my $files 100%`],
  exclude: ['cache', '*.tmp,/a b'],
  'save-interval': ['9s', '1m'],
  log: ['jobs', 'uploads'],
  flags: ['--results done'],
  check: ['true', `test -e "$HOME/it's"`],
  'check-interval': ['2s', '500ms'],
  'check-timeout': ['4s'],
  'check-failures': ['1', '5'],
  probe: ['true', `curl -fsS "http://$BRAMBLE_VIP/it's"`],
  'probe-interval': ['2s'],
  'probe-timeout': ['3s'],
  'probe-failures': ['2'],
  'probe-start-timeout': ['2m'],
  prefer: ['pi1', 'pi2'],
  'prefer-after': ['10s'],
  with: ['broker', '10.0.0.83'],
  ttl: ['6s', '45s', '1m'],
  grace: ['200ms', '200ms', '7s'],
  'stop-signal': ['INT'],
  'stop-timeout': ['3s', '5m'],
  'history-size': ['256MiB', '0'],
  'holder-wait': ['2m'],
  command: ['sleep 1d', "sh -c 'echo $HOME --folder x'"],
  'last-resort': ['1'],
  interface: ['eth0'],
  'client-name': ['kitchen'],
};

export const HAND_EDITS = [
  '# Ours',
  'PASSWORD="a b"',
  "BRAMBLE_CHECK = 'test -d /'\r",
  'export BRAMBLE_PREFER=pi3',
  'BRAMBLE_STOP_TIMEOUT=8s',
];

export interface Step {
  readonly type: 'enable' | 'set' | 'disable' | 'entry';
  readonly values: Values;
  readonly unset: readonly SettingName[];
  readonly isFirst: boolean;
  readonly environment?: object | undefined;
}

/** `enable` refuses to change a declared unit, so entries begin later in a series. */
export function drawStep(
  random: Prng,
  { template }: UnitId,
  present: Values,
  hasEntries: boolean,
  hasProbes: boolean,
): Step {
  const types = ['enable', 'set', 'set', 'disable', ...Array(3).fill(hasEntries ? 'entry' : 'enable')];
  const type: Step['type'] = template === 'work' ? 'entry' : random.pick(types);
  if (type === 'disable' || random.chance(0.08)) return { type, values: {}, unset: [], isFirst: false };
  // The previous release has no --with.
  const names = settingsOf(template).filter(
    (name) => name !== 'with' && (hasProbes || !name.startsWith('probe')),
  );
  const isJob = (name: SettingName): boolean => JOBS.some((job) => job === name);
  const share = type === 'set' ? 0.12 : 0.35;
  const drawn: Values = Object.fromEntries(
    [
      ...names.filter((name) => !isJob(name) && random.chance(share)),
      ...(random.chance(2.5 * share) ? [random.pick(names.filter(isJob))] : []),
    ].map((name) => [name, random.pick(SAMPLES[name])]),
  );
  const all = type === 'set' ? { ...present, ...drawn } : drawn;
  const values = selectValues(drawn, (name) => !isIdle(name, all) || random.chance(0.03));
  return {
    type,
    values,
    unset: names.filter(
      (name) => type === 'set' && name in present && !(name in values) && random.chance(0.2),
    ),
    isFirst: 'folder' in values && random.chance(0.4),
    environment: random.pick([
      {},
      {},
      { environment: { TZ: 'UTC' } },
      { environment: { BRAMBLE_PREFER: 'pi3' } },
    ]).environment,
  };
}
