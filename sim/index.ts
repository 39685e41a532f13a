/** The package entry `bramble/sim`: tools to generate a workload, record its history and check it. */

export * from '../checker/index.ts';
export { Prng } from '../core/base/prng.ts';
export { RecordedClient } from './clients/recorded-client.ts';
export { type Ends, logsOf, type Mix, type Names, Worker } from './clients/worker.ts';
