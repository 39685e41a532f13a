/** The tools with which the lab generates a workload, records its history and checks it. */

export * from '../checker/index.ts';
export { Prng } from '../core/base/prng.ts';
export { RecordedClient } from './clients/recorded-client.ts';
export { type Ends, logsOf, type Mix, type Names, Worker } from './clients/worker.ts';
