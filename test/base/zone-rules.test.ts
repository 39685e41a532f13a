// Time zones that are given as POSIX rules, compared with the IANA database.

import test from 'ava';
import { localTime, zoneOfRule } from '#core/base/time-zones.ts';
import { isZoneRule, ruleOffsetMs } from '#core/base/zone-rules.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

test('a rule gives the same local times as its zone, also around each change', (t) => {
  for (const [zone, rule] of Object.entries({
    'Europe/Berlin': 'CET-1CEST,M3.5.0,M10.5.0/3',
    'Europe/Dublin': 'IST-1GMT0,M10.5.0,M3.5.0/1',
    'America/New_York': 'EST5EDT',
    'America/Nuuk': '<-02>2<-01>,M3.5.0/-1,M10.5.0/0',
    'Asia/Kolkata': 'IST-5:30',
    'Australia/Lord_Howe': '<+1030>-10:30<+11>-11,M10.1.0,M4.1.0',
  })) {
    t.true(isZoneRule(rule), rule);
    const offsetAt = (time: number): number => localTime(time, zone) - time;
    const differences: string[] = [];
    for (let day = Date.UTC(2024, 0); day < Date.UTC(2026, 0); day += DAY_MS) {
      const stepMs = offsetAt(day) === offsetAt(day + DAY_MS) ? DAY_MS : HOUR_MS / 2;
      for (let time = day; time < day + DAY_MS; time += stepMs)
        if (localTime(time, zoneOfRule(rule)) !== time + offsetAt(time))
          differences.push(new Date(time).toISOString());
    }
    t.deepEqual(differences, [], rule);
  }
});

test('a day of the year counts 29 February only without J', (t) => {
  const hoursOnLeapDay = (rule: string) => ruleOffsetMs(Date.UTC(2028, 1, 29, 12), rule) / HOUR_MS;
  t.deepEqual(['AAA0BBB,J59,J300', 'AAA0BBB,J60,J300', 'AAA0BBB,59,300'].map(hoursOnLeapDay), [1, 0, 1]);
});

test('a name or an incomplete rule is no rule', (t) => {
  for (const setting of ['', 'CET', 'Europe/Berlin', 'CET-1CEST,M3.5.0'])
    t.false(isZoneRule(setting), setting);
});
