/** The package entry `bramble/sim`: the tools that make work, record it and judge it from outside. */

export * from '../checker/index.ts';
export { Prng } from '../core/base/prng.ts';
export { RecordedClient } from './clients/recorded-client.ts';
export { type Ends, logsOf, type Mix, type Names, Worker } from './clients/worker.ts';
