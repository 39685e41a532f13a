import test from 'ava';
import type { Client } from '#core/index.ts';
import { nodeClock } from '#core/node/clock.ts';
import type { VirtualAddress } from '#service-manager/vip/network.ts';
import { Vacancy } from '#service-manager/vip/vacancy.ts';
import { eventually } from '../../support/processes.ts';

for (const mac of ['02:00:00:00:00:01', null])
  test(`a standby whose probe finds ${mac} reads each holder once, so that the cluster becomes idle`, async (t) => {
    let [token, listings, reads] = [1, 0, 0];
    const findMany = async () => {
      listings += 1;
      return [{ lock: 'vip', grants: [{ token }] }];
    };
    const leader = async () => {
      reads += 1;
      return { token, value: 'pi1' };
    };
    const client = { clock: nodeClock, locks: { findMany }, elections: { leader } } as unknown as Client;
    const virtual = { probe: async () => mac } as unknown as VirtualAddress;
    const end = new AbortController();
    t.teardown(() => end.abort());
    void new Vacancy(client, '192.168.1.53').observeHolders(virtual, 'vip', end.signal);
    await eventually(() => listings >= 2, 'the second poll');
    t.is(reads, 1);
    token = 2;
    await eventually(() => reads === 2, 'the next holder is read');
  });
